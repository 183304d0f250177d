"""Run gong on the project of a case, as a user would."""

import json
import os
import select
import shlex
import signal
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from gong.harness.run.display import summary
from gong.harness.run.result import CODES, RunResult
from gong.harness.virtual.usage import tree_cpu_s
from tests.generated.case import BUSY, DISK_FAULTS
from tests.support.system_calls import pidfd_open

CPU_LIMIT_S = float(os.environ.get("GONG_CASE_CPU_S", "150"))
REAL_LIMIT_S = 900
"""A command that needs more than either of these counts as one that never ends."""
REFUSED = 254
ONE_RUN = ("--search=0.001", "--jobs=1")
"""A search finishes one run however short it is, and the check of a fix as many as it needs."""
LONG_SEARCH_CPU_S = 20
"""The limit also ends the first run, so it leaves room for that of a stack."""
STUCK_CPU_S = 12
"""A search must notice a run that has used this much. It gets the time for that if a case loops."""
MAELSTROM = {"kv": "lin-kv", "eventual-set": "g-set", "txn-list-append": "txn-list-append"}


@dataclass
class Answer:
    """What one command has printed. `status` is None if it did not end."""

    words: list[str]
    status: int | None
    out: str
    err: str

    @property
    def result(self):
        """The JSON that it printed, or else that of the run which it names."""
        if "--json" in self.words:
            return json.loads(self.out or "{}")
        return json.loads((self.run / "result.json").read_text()) if self.run else {}

    @property
    def screen(self):
        """The summary in the terminal. With `--json`, it is the one that gong would have printed."""
        if ("--json" in self.words and self.out) or (self.pytest_status is not None and self.run):
            return summary(RunResult.of(self.result))
        return self.out

    run: Path | None = None
    """The run directory that it has kept."""
    pytest_status: int | None = None


def gong(project, *words, stop=None):
    """Perform a command. `stop` is a signal that it gets when a history has some operations."""
    return _python(project, ["-P", "-m", "gong"], words, stop)


def judge(project, run):
    """A run does not store a secret setting, so the user passes it again, as for a replay."""
    before = dict(project.variables)
    if secret := project.secrets.get("setting"):
        project.variables["GONG_SETTING_SETTING_TOKEN"] = secret
    answer = gong(project, "judge", str(run), "--json")
    project.variables = before
    return answer


def _python(project, program, words, stop=None):
    cwd = project.user if project.case.change("path") == "outside" else project.path
    kept = {name: os.environ[name] for name in ("PATH", "XDG_CACHE_HOME") if name in os.environ}
    variables = {**kept, "LANG": "C.UTF-8", **project.variables}
    before = _latest(project)
    with TemporaryFile() as out, TemporaryFile() as err:
        command = [sys.executable, *program, *words]
        process = subprocess.Popen(
            command, cwd=cwd, env=variables, stdin=subprocess.DEVNULL, stdout=out, stderr=err
        )
        try:
            status = _wait(process, project, stop)
        finally:
            _end(process)
        texts = [os.pread(each.fileno(), 1 << 24, 0).decode() for each in (out, err)]
    after = _latest(project)
    return Answer([*words], status, *texts, run=after if after != before else None)


def _latest(project):
    latest = project.out / "latest"
    return latest.resolve() if (latest / "result.json").exists() else None


def _wait(process, project, stop):
    deadline = time.monotonic() + REAL_LIMIT_S
    while time.monotonic() < deadline and tree_cpu_s(process.pid) < CPU_LIMIT_S:
        with suppress(subprocess.TimeoutExpired):
            return process.wait(0.05 if stop else 0.5)
        with suppress(FileNotFoundError):
            if stop and any(
                p.stat().st_size > 1000 for p in project.out.glob(".*/*/history.jsonl")
            ):
                return _stop(process, stop)
    return None


def _stop(process, number):
    """Send a signal, and wait for the workers too, which stop their runs if they lose the command."""
    tasks = Path(f"/proc/{process.pid}/task").iterdir()
    children = [int(pid) for task in tasks for pid in (task / "children").read_text().split()]
    workers = [*map(pidfd_open, children)]
    process.send_signal(number)
    for worker in workers:
        select.select([worker], [], [], REAL_LIMIT_S)
        os.close(worker)
    return process.wait(REAL_LIMIT_S)


def _end(process):
    process.terminate()
    with suppress(subprocess.TimeoutExpired):
        process.wait(90)
    process.kill()
    process.wait()


def _rate(case):
    # A pass of transactions needs more of them, and Maelstrom's `lin-kv` has no final reads.
    is_fast = case.workload == "txn-list-append" or (case.kind, case.workload) == (
        "maelstrom",
        "kv",
    )
    return (2 if case.commands else 24 if is_fast else 6) * (3 if case.is_busy else 1)


def _length_s(case):
    if "sole-witness" in case.faults:  # its survey comes first
        return 15
    return 3 * (1 + max(len(case.faults), 1) + case.is_busy + (case.kind == "maelstrom"))


def _with_python(project, case):
    options = {"seed": case.seed, "out": str(project.out), "clients": 3, "rate": _rate(case)}
    options |= {"time_limit_s": _length_s(case), "fault_interval_s": 3, "virtual_time": True}
    options |= {"keys": 3} if case.workload == "kv" else {}
    return _python(project, [str(project.path / "with_python.py")], [json.dumps(options)])


def _with_pytest(project, case):
    """Return the run's own status, and keep pytest's for the rule that the two agree."""
    has_disks = any(each.startswith(DISK_FAULTS) for each in case.faults)
    project.variables |= {"RATE": str(_rate(case)), "HAS_DISKS": "yes" if has_disks else ""}
    project.out.mkdir(exist_ok=True)
    options = f"--basetemp={project.out}/pytest", f"--gong-seed={case.seed}", "-pno:cacheprovider"
    plugins = "-pgong.harness.simulation.pytest_plugin", f"-ogong_failures={project.out}/failures"
    project.variables["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"  # the others only take time
    words = "-q", str(project.path / "with_pytest.py"), *options, *plugins
    answer = _python(project, ["-m", "pytest"], words)
    answer.pytest_status = answer.status
    if stored := sorted(project.out.glob("pytest/virtual0/tmp/system0/[!l]*/result.json")):
        answer.run = stored[0].parent
        answer.status = CODES[answer.result["outcome"]]
    elif answer.status == 1:  # the system has not started
        answer.status = REFUSED
    return answer


def try_out(project, case, *more, stop=None):
    """Start a run or a search of the project."""
    options = [f"--seed={case.seed}", f"--out={project.spelled('runs')}", "--clients=3"]
    options.append(f"--rate={_rate(case)}")
    if not case.change("no-limit"):
        options.append(f"--time-limit={_length_s(case)}")
        options += () if case.is_busy else ("--fault-interval=3",)
    if case.behaviour in BUSY and case.mode != "long-search":
        options.append("--busy-limit=3")
    if declared := case.change("known"):
        options += [f"--known-failure={each}" for each in declared.split("+")]
    if case.change("defaults"):
        options += ["--disk-model=ext4", "--no-fail-fast"]
    options.append("--no-virtual-time" if case.mode == "real-time" else "--virtual-time")
    if case.workload in ("kv", "txn-list-append"):
        options.append("--keys=30" if case.is_busy and case.workload == "kv" else "--keys=3")
    if case.workload == "txn-list-append":
        options.append(f"--consistency={case.change('level', 'serializable')}")
    if "setting" in project.secrets:
        options.append(f"--setting=SETTING_TOKEN={project.secrets['setting']}")
    faults = f"--faults={','.join(project.faults(case)) or 'none'}"
    if case.kind == "templates":
        test = [project.spelled("compose.yaml"), f"--images={project.spelled('images')}", faults]
    elif case.kind == "maelstrom":
        node = project.spelled("node") if case.change("path") else "./node"
        test = [
            f"--system=maelstrom-test:{shlex.quote(node)}",
            f"--workload={MAELSTROM[case.workload]}",
        ]
        test += [f"--nodes={case.nodes}", faults]
    else:
        test = [project.spelled("definition.py")]
    return gong(project, "run", *test, *options, *more, stop=stop)


def perform(project, case, failed=None):
    """Do what the mode of the case says, and return the answers. `failed` is the run before a fix."""
    # A search that passes stores no result. Its text matters most if there are canaries.
    as_json = () if case.secrets and case.seed % 2 else ("--json",)
    if case.start != "command":
        return [{"python": _with_python, "pytest": _with_pytest}[case.start](project, case)]
    if case.mode == "fix":
        if secret := project.secrets.get("setting"):
            project.variables["GONG_SETTING_SETTING_TOKEN"] = secret
        limit = ("--busy-limit=3",) if case.behaviour in BUSY else ()
        options = f"--replay={failed}", f"--seed={case.seed}", *limit
        return [gong(project, "run", *options, *ONE_RUN, *as_json)]
    if case.mode == "search":
        return [try_out(project, case, *ONE_RUN, *as_json)]
    if case.mode == "long-search":
        cpu_s = LONG_SEARCH_CPU_S + (STUCK_CPU_S if case.behaviour in BUSY else 0)
        limits = f"--search={REAL_LIMIT_S}", f"--cpu={cpu_s}", "--jobs=1"
        return [try_out(project, case, *limits, "--json")]
    if case.mode in ("interrupted", "killed"):
        stop = signal.SIGINT if case.mode == "interrupted" else signal.SIGKILL
        stopped = try_out(project, case, f"--search={REAL_LIMIT_S}", "--jobs=1", stop=stop)
        return [stopped, try_out(project, case, *ONE_RUN, *as_json)]
    return [try_out(project, case, *(("--verbose",) if case.secrets and case.seed % 2 else ()))]
