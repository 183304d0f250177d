"""Whole runs in virtual time: they repeat, they compare themselves, and they say what they cannot do."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from dataclasses import replace
from datetime import date
from pathlib import Path

import pytest

import gong
from gong.harness.adapters.connection import Connection
from gong.harness.adapters.redis_sentinel import Commands
from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.cluster.keeper import children_of
from gong.harness.errors import InputError
from gong.harness.faults.fault import Need
from gong.harness.loading.jobs import prepare
from gong.harness.run.stored.replay import restated
from gong.harness.run.user_tests.pickling import pickled_test
from gong.harness.run.user_tests.references import UNNAMED
from gong.harness.virtual.supervisor import why_not
from tests.support.command_line import caller
from tests.support.needed import is_missing
from tests.support.programs import small_store

pytestmark = pytest.mark.process

NOBODY = 65534

NODE = """
import json, os, random, sys, time
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    print(time.time(), os.getpid(), os.getcwd(), file=sys.stderr)
    time.sleep(random.random() / 10)
    body |= {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "id": random.random()}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""
"""A node for the workload unique-ids, whose output differs in every real run."""


@pytest.fixture(autouse=True)
def _needs_the_supervisor():
    if problem := why_not():
        is_missing(problem)


@pytest.fixture
def command(capsys):
    """Runs a command, and returns its result."""

    def call(*words):
        done = caller(capsys)(*words[:2], "--json", *words[2:])
        assert done.out, done.err
        return json.loads(done.out)

    return call


@pytest.fixture
def maelstrom(tmp_path, command):
    """Tests the node in the file `node.py`."""
    (tmp_path / "node.py").write_text(NODE)

    def call(*more, out="runs"):
        options = ("-w", "unique-ids", "--node-count", "2", "--time-limit", "5", "--virtual-time")
        program = ("--bin", sys.executable, "--", tmp_path / "node.py")
        return command("maelstrom", "test", *options, "--out", tmp_path / out, *more, *program)

    return call


def test_a_seed_decides_the_history_the_messages_and_the_logs(maelstrom):
    first, again = maelstrom("--seed=1"), maelstrom("--seed=1", out="elsewhere")
    assert (first["outcome"], first["digest"]) == ("passed", again["digest"])
    assert first["latency_ms"]["p50"] > 0
    assert first["messages"]["all"]["sent"] > 2 * first["operations"] > 20
    for name in ("history.jsonl", "messages.jsonl", "logs/n0.log"):
        assert Path(first["run"], name).read_bytes() == Path(again["run"], name).read_bytes() != b""
    assert "All times are virtual" in Path(first["run"], "report.html").read_text()
    assert first["replay"] == first["replay_command"] == f"gong replay {first['run']}"


def test_a_replay_says_whether_it_is_identical_or_else_where_and_why(maelstrom, command, tmp_path):
    first = maelstrom("--nemesis=pause", "--nemesis-interval=1")
    same = maelstrom("--nemesis=pause", "--nemesis-interval=1", "--replay", first["run"])
    assert (same["replay"], same["digest"]) == ("identical", first["digest"])

    (tmp_path / "node.py").write_text(NODE.replace("/ 10", "/ 11"))
    other = command("run", f"--replay={tmp_path}/runs/latest")
    assert (other["replay"], other["outcome"]) == ("diverged", first["outcome"])
    assert other["replay_command"] == f"gong replay {other['run']}"
    (note,) = (each for each in other["notes"] if "diverged" in each)
    assert "the schedule first differs after 0." in note
    assert f"Known differences: {tmp_path}/node.py changed" in note


def test_a_run_starts_tomorrow_and_its_replays_on_the_same_day(maelstrom, command, monkeypatch):
    def start_of(result):
        return float(Path(result["run"], "logs/n0.log").read_text().split()[0]) // 60 * 60

    before, first = time.time_ns() / 1e9, maelstrom()
    assert before < start_of(first) <= time.time_ns() / 1e9 + 86400
    monkeypatch.setattr("gong.harness.virtual.supervisor.next_date", lambda: date(2099, 1, 1))
    assert start_of(command("run", f"--replay={first['run']}", "--time-limit=1")) == start_of(first)

    inputs = Path(first["run"], "virtual-time/inputs.json")
    of_an_earlier_version = json.loads(inputs.read_text())
    del of_an_earlier_version["day"]
    inputs.write_text(json.dumps(of_an_earlier_version))
    assert start_of(command("run", f"--replay={first['run']}")) == 1798761600


def test_a_run_that_compiles_its_modules_is_repeated_from_their_cache(
    maelstrom, tmp_path, monkeypatch
):
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setenv("PYTHONPYCACHEPREFIX", str(tmp_path / "cache"))
    first = maelstrom("--seed=1")
    assert first["outcome"] == "passed"
    assert list((tmp_path / "cache").rglob("supervised/child.*.pyc"))
    assert maelstrom("--seed=1")["digest"] == first["digest"]


def test_the_first_run_of_a_new_module_is_like_the_second(maelstrom, tmp_path):
    (tmp_path / "part.py").write_text("things = [object() for _ in range(3)]")
    addresses = "import part, sys; print([id(each) for each in part.things], file=sys.stderr)"
    (tmp_path / "node.py").write_text(addresses + NODE)
    assert maelstrom("--seed=1")["digest"] == maelstrom("--seed=1")["digest"]
    assert not (tmp_path / "__pycache__").exists()


@pytest.mark.parametrize("is_on_path", [False, True])
def test_a_new_file_does_not_change_a_replay(maelstrom, command, tmp_path, monkeypatch, is_on_path):
    # The file's name would take the place of a string of its length.
    strings = "[f'{n:09}' for n in range(2000)]"
    addresses = f"import json, sys; print([hex(id(s)) for s in {strings}], file=sys.stderr)"
    (tmp_path / "node.py").write_text(addresses + NODE)
    if is_on_path:
        monkeypatch.setenv("PYTHONPATH", str(tmp_path))
        monkeypatch.chdir(tmp_path)
    first = maelstrom("--seed=1")
    (tmp_path / "notes.txt").touch()
    again = command("run", f"--replay={first['run']}")
    assert again["replay"] == "identical"
    assert any(f"left out {tmp_path}/notes.txt" in each for each in again["notes"])
    seen_by_snapshot = Path(again["run"], "virtual-time/snapshot-listings").read_bytes()
    assert (b"node.py" in seen_by_snapshot) == is_on_path


LATE_IMPORT = """
import gong
from tests.support.programs import small_store

class System(small_store.System):
    def client(self, node):
        import late
        return super().client(node)

test = gong.Test(System, faults=[], virtual_time=True, time_limit_s=1, rate=10, clients=1)
"""


def test_a_client_does_not_fill_the_cache_while_servers_run(command, tmp_path):
    (tmp_path / "late.py").touch()
    (test := tmp_path / "imports_late.py").write_text(LATE_IMPORT)
    assert command("run", test, "--out", tmp_path / "runs")["operations"]
    assert not list(tmp_path.glob("__pycache__/late.*"))


@pytest.mark.parametrize("family", [socket.AF_UNIX, socket.AF_INET])
def test_a_node_that_needs_a_program_outside_the_run_is_not_blamed(maelstrom, tmp_path, family):
    with socket.socket(family) as server:
        server.bind(str(tmp_path / "s") if family == socket.AF_UNIX else ("127.0.0.1", 0))
        server.listen()
        connect = f"import socket; socket.socket({family:d}).connect({server.getsockname()!r})"
        (tmp_path / "node.py").write_text(connect + NODE)
        result = maelstrom()
    assert result["outcome"] == "undecided"
    assert "node.py) connects to" in result["reason"]
    assert "outside the run" in result["reason"]


@pytest.mark.parametrize(
    ("victim", "number", "reason"),
    [
        ("gong", signal.SIGINT, "interrupted by SIGINT"),
        ("supervisor", signal.SIGKILL, "the supervisor ended unexpectedly in virtual time"),
        ("gong", signal.SIGKILL, None),
    ],
)
def test_a_signal_ends_the_run_and_leaves_no_process(tmp_path, victim, number, reason):
    (tmp_path / "node.py").write_text(NODE)
    options = ["-w", "unique-ids", "--node-count=1", "--time-limit=1000000", "--virtual-time"]
    words = [sys.executable, "-m", "gong", "maelstrom", "test", *options, "--json"]
    program = ["--bin", sys.executable, "--", tmp_path / "node.py"]
    log = tmp_path / "runs" / "latest" / "logs" / "n0.log"
    with subprocess.Popen([*words, *program], cwd=tmp_path, stdout=subprocess.PIPE) as process:
        try:
            while not (log.exists() and log.stat().st_size):
                assert process.poll() is None
                time.sleep(0.05)
            descendants = list(children_of({process.pid}))
            os.kill(process.pid if victim == "gong" else descendants[1], number)
            printed = process.communicate(timeout=120)[0]
        finally:
            process.kill()
    assert len(descendants) >= 4
    deadline = time.monotonic() + (0 if reason else 60)  # a killed gong cannot wait for them
    while children_of({0}).keys() & descendants:
        assert time.monotonic() < deadline
        time.sleep(0.01)
    if reason:
        assert (json.loads(printed)["outcome"], json.loads(printed)["reason"]) == (
            "undecided",
            reason,
        )


def test_an_ordinary_user_can_perform_a_run_and_learns_what_disks_need():
    with tempfile.TemporaryDirectory() as scratch:
        (home := Path(scratch)).chmod(0o777)
        (home / "node.py").write_text(NODE)
        user = {"user": NOBODY, "group": NOBODY, "extra_groups": ()} if os.geteuid() == 0 else {}

        def as_user(*words):
            return subprocess.run(
                words, cwd=home, capture_output=True, text=True, check=False, **user
            )

        if as_user("/bin/sh", "-c", '"$0" -c "import gong"', sys.executable).returncode:
            pytest.skip("gong is installed where only root can read it")
        words = (sys.executable, "-m", "gong", "run", "--virtual-time", "--time-limit=2", "--json")
        node = (f"--system=maelstrom:{sys.executable} {home}/node.py", "--workload=unique-ids")
        done = as_user(*words, *node, "--replicas=1", "--rate=20")
        assert json.loads(done.stdout)["outcome"] == "passed", done.stderr
        if as_user("test", "-c", "/dev/fuse", "-a", "!", "-w", "/dev/fuse").returncode == 0:
            refused = as_user(*words, "--nemesis=power-cut")
            assert "disk faults need access to /dev/fuse" in refused.stderr


class Redis(gong.System):
    """Two servers, of which the second copies the first. Neither knows of gong's proxies."""

    nodes = 2

    def command(self, node):
        master = min((node, *node.others), key=lambda each: each.number)
        follow = f"--replicaof {master.host} {master.port()}" * (master is not node)
        return f"redis-server --port {node.port()} --repl-diskless-sync-delay 0 {follow}"

    def client(self, node):

        master = min((node, *node.others), key=lambda each: each.number)
        return Commands(Connection(master.address()))


def test_partitions_reach_servers_that_use_each_others_own_addresses(tmp_path):
    shutil.which("redis-server") or is_missing("apt install redis-server")
    test = gong.Test(Redis, "register", ["partition"], virtual_time=True, clients=2, rate=20)
    first = gong.run(replace(test, time_limit_s=5, fault_interval_s=2, seed=1), out=tmp_path)
    assert first.result["bites"]["partition"] > 0, first
    assert gong.run(test, replay=first.path).result["replay"] == "identical"


def test_clock_faults_reach_a_go_program(command, tmp_path):
    shutil.which("etcd") or is_missing("apt install etcd-server")
    options = "--system=etcd --replicas=1 --workload=register --clients=2 --rate=20 --time-limit=3"
    faults = ("--seed=1", "--nemesis=clock-jump", "--nemesis-interval=1")
    result = command("run", "--virtual-time", *options.split(), *faults, f"--out={tmp_path}")
    assert result["outcome"] == "passed", result["reason"]
    assert result["faults"]["clock-jump"] > 0
    values = [each.value for each in gong.load(Path(result["run"], "history.jsonl")).annotations]
    assert any(isinstance(value, dict) and value.get("clock_was_read") for value in values)


def test_a_power_cut_loses_the_same_writes_in_a_replay(command, tmp_path):
    shutil.which("redis-server") or is_missing("apt install redis-server")
    if problem := why_no_disks():
        is_missing(problem)
    options = "--system=redis --clients=3 --rate=30 --time-limit=3 --seed=1"
    faults = ("--nemesis=power-cut", "--nemesis-interval=1")
    first = command("run", "--virtual-time", *options.split(), *faults, f"--out={tmp_path}")
    again = command("run", f"--replay={first['run']}")
    assert first["verdict"] == "not-linearizable"
    assert (again["replay"], again["counterexample"]) == ("identical", first["counterexample"])


def read_x(context):
    return gong.Request("get", key="x")


def test_a_workload_can_be_passed_to_the_process_that_performs_the_run():
    test = gong.Test(Redis, gong.Workload(read_x, model="kv"), virtual_time=True)
    assert b"Workload" in pickled_test(prepare({"test": UNNAMED}, test=test).test)


class Unmanaged(gong.System):
    def client(self, node):
        raise AssertionError(node)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"network": "namespaces"}, "in virtual time, gong uses proxies"),
        ({"faults": ["lose"]}, "in virtual time, gong cannot lose packets"),
        ({"system": Unmanaged}, "gong must start the servers itself"),
        ({"system": type("Local", (Redis,), {})}, "needs its test in another process"),
    ],
)
def test_what_virtual_time_cannot_do_is_refused_before_the_run(tmp_path, fields, message):
    with pytest.raises(InputError, match=message):
        gong.run(gong.Test(virtual_time=True, **fields), out=tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_a_search_ends_with_a_run_that_fails_again_in_the_same_way(command, tmp_path):
    (node := tmp_path / "node.py").write_text(NODE.replace('"id": random.random()', '"id": 1'))
    options = ("-w", "unique-ids", "--node-count", "2", "--time-limit", "3", "--rate", "5")
    program = ("--bin", sys.executable, "--", node)
    found = command(
        "maelstrom", "test", *options, "--search=60", "--out", tmp_path / "runs", *program
    )
    assert (found["outcome"], found["runs"] > 0) == ("failed", True)
    again = command("run", f"--replay={tmp_path}/runs/latest")
    assert (again["outcome"], again["replay"]) == ("failed", "identical")


def test_a_test_that_the_supervised_process_refuses_is_undecided(command, tmp_path):
    (test := tmp_path / "moody.py").write_text(
        'import os, gong\nif "GONG_VIRTUAL_TIME" not in os.environ:\n    test = gong.Test()\n'
    )
    result = command("run", test, "--virtual-time", "--out", tmp_path / "runs")
    assert result["outcome"] == "undecided"
    assert "cannot start in virtual time" in result["reason"]


def test_all_faults_of_the_store_are_those_that_the_supervised_process_accepts():
    run = prepare({"virtual_time": True, "faults": "all", "time_limit_s": 600.0})
    assert "membership" in run.faults_skipped
    assert prepare(restated(run.options, {}), plan=run.plan).plan == run.plan


class WithThreads(small_store.System):
    """The small store, in a process that first runs the program `threads`."""

    def command(self, node):
        python, *rest = super().command(node)
        serve = "import runpy, sys; del sys.argv[0]; runpy.run_path(sys.argv[0], None, '__main__')"
        return [python, "-c", self.threads + serve, *rest]


SYNCING = """
import os, threading, time
def sync():
    with open("synced", "wb", buffering=0) as file:
        while file.write(b"."):
            os.fsync(file.fileno())
            time.sleep(0.01)
threading.Thread(target=sync, daemon=True).start()
"""


class Syncing(WithThreads):
    """A server with a thread that syncs a file again and again."""

    threads = SYNCING


class PauseInSync(gong.Fault):
    needs = (Need.DISK, Need.PAUSE)

    async def inject(self, cluster, random):
        (disk,) = cluster.disks(1)
        await disk.inject("slow", 0.5)
        await cluster.sleep(0.1)
        await cluster.pause(1)
        await disk.heal("slow")
        await cluster.sleep(0.5)

    async def heal(self, cluster):
        await cluster.resume()


def test_a_server_that_is_paused_while_it_waits_for_its_disk_resumes(tmp_path):
    if problem := why_no_disks():
        is_missing(problem)
    options = {"fault_interval_s": 3, "time_limit_s": 4, "rate": 10, "clients": 2}
    test = gong.Test(Syncing(), faults=[PauseInSync()], virtual_time=True, **options)
    gong.run(test, out=tmp_path, seed=1).assert_passed()


SHARING = """
import os, threading, time
def churn(name):
    while True:
        with open(name, "wb", buffering=0) as file:
            os.fsync(file.fileno())
        os.mkdir(f"{name}.d")
        os.rename(name, f"{name}.d/file")
        os.truncate(f"{name}.d/file", 1)
        os.listdir()
        os.unlink(f"{name}.d/file")
        os.rmdir(f"{name}.d")
        time.sleep(0.1)
for name in "abc":
    threading.Thread(target=churn, args=[name], daemon=True).start()
"""


class Sharing(WithThreads):
    """A server whose threads change one directory at once, and so wait for its lock."""

    threads = SHARING


def test_a_thread_may_wait_for_a_directory_that_another_is_changing(tmp_path):
    if problem := why_no_disks():
        is_missing(problem)
    options = {"fault_interval_s": 1, "time_limit_s": 2, "rate": 10, "clients": 2}
    test = gong.Test(Sharing(), faults=["disk-slow"], virtual_time=True, **options)
    gong.run(test, out=tmp_path, seed=1).assert_passed()
