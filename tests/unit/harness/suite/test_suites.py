"""Suites, with a stand-in for `gong run` that returns results at once."""

import json
import os
import signal
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
import trio

from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.workers.on_cluster import portable_job
from tests.support.command_line import caller
from tests.support.programs import small_store

GOOD, BAD = (f"{small_store.__file__}:{name}" for name in ("System", "Stale"))


class Runs:
    """The system BAD fails with even seeds."""

    def __init__(self):
        self.calls = []
        self.interrupt_at = None
        self.reason = None

    async def __call__(self, job, out):
        return RunResult.of(await self._result(job.options, out))

    async def _result(self, options, out):
        if len(self.calls) == self.interrupt_at:
            os.kill(os.getpid(), signal.SIGINT)
            await trio.sleep_forever()
        await trio.lowlevel.checkpoint()
        self.calls.append(options)
        run = out / f"run-{len(self.calls)}"
        run.mkdir(parents=True)
        (run / "run.json").touch()
        result = {"outcome": "passed", "run": str(run), "replay": f"gong run --replay {run}"}
        if self.reason:
            return result | {"outcome": "undecided", "reason": self.reason}
        if options.get("system") == BAD and options["seed"] % 2 == 0:
            found = {"anomaly": "stale read", "explanation": "Stale read of <b>|\x01.\nSteps"}
            return result | {"outcome": "failed", "counterexample": found}
        return result


@pytest.fixture
def runs(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", runs := Runs())
    return runs


@pytest.fixture
def gong(capsys):
    return caller(capsys)


BOTH = ("suite", "--system", GOOD, "--system", BAD, "--seed=1", "--repeat=4")


def test_failures_are_grouped_with_their_rate_and_replay_command(runs, gong):
    done = gong(*BOTH, "--clients=2", "--clients=3", "--json", "--junit=j.xml", "--markdown=s.md")
    result = json.loads(done.out)
    assert (done.code, result["outcome"], len(runs.calls)) == (1, "failed", 16)
    assert [cell["outcome"] for cell in result["cells"]] == ["passed"] * 2 + ["failed"] * 2
    group = result["failures"][0]
    assert (group["anomaly"], group["rate"], group["seeds"]) == ("stale read", 0.5, [2, 4])
    assert group["cell"] == f"{BAD} clients=2"
    assert Path(group["replay"].split()[-1]).is_dir()
    assert "[16/16]" in done.err
    report = ET.parse("j.xml").getroot()
    assert (report.get("tests"), report.get("failures")) == ("4", "2")
    assert "Stale read of <b>" in report.find("*/testcase/failure").text
    assert r"Stale read of \<b\>\|?" in Path("s.md").read_text()


def test_a_cell_that_is_expected_to_fail_passes_only_if_it_does(runs, gong):
    assert gong(*BOTH, "--expect-failure", BAD).code == 0
    done = gong(*BOTH, "--expect-failure", BAD, "--expect-failure", GOOD)
    assert done.code == 1
    assert "expected to fail, but every run passed" in done.out


def test_an_undecided_run_is_never_a_pass_or_an_expected_failure(runs, gong):
    runs.reason = "too quiet"
    done = gong(*BOTH, "--expect-failure", BAD, "--junit=j.xml")
    assert (done.code, done.out.split(":")[0]) == (2, "UNDECIDED")
    assert ET.parse("j.xml").getroot().get("errors") == "2"


def test_an_interrupted_suite_is_undecided_and_resumes_with_the_same_seeds(runs, gong):
    command = ("suite", "--system", GOOD, "--repeat=5", "--jobs=1")
    runs.interrupt_at = 2
    assert gong(*command).code == 2
    runs.interrupt_at = None
    done = gong(*command, "--resume")
    assert (done.code, "Resuming after 2 runs" in done.err) == (0, True)
    seeds = [call["seed"] for call in runs.calls]
    assert seeds == list(range(seeds[0], seeds[0] + 5))
    assert gong(*command, "--resume").code == 0
    assert len(list(Path("runs").iterdir())) == 2, "a finished suite starts anew"


def test_a_suite_resumes_only_on_request_because_the_code_may_have_changed(runs, gong):
    command = ("suite", "--system", GOOD, "--repeat=3", "--jobs=1")
    runs.interrupt_at = 2
    assert "--resume" in gong(*command).err
    runs.interrupt_at = None
    assert gong(*command).code == 0
    assert len(runs.calls) == 2 + 3


def test_a_suite_lists_its_runs_in_a_page(runs, gong):
    gong("suite", "--system", GOOD, "--repeat=1", "--jobs=1")
    (page,) = Path("runs").glob("suite-*/index.html")
    assert "1 passed" in page.read_text()


@pytest.mark.parametrize("step", ["write_overview", "as_markdown", "as_text"])
def test_a_bug_in_a_page_leaves_the_status_to_the_runs(runs, gong, break_step, step):
    break_step(f"gong.harness.cli.suite.{step}")
    done = gong(*BOTH, "--markdown=s.md")
    assert (done.code, "this is a bug in gong" in done.err) == (1, True)


def test_a_budget_ends_the_suite(runs, gong):
    assert gong("suite", "--system", GOOD, "--budget=0.05").code == 0
    assert runs.calls


def test_pruning_keeps_failed_runs_and_the_newest_passed_ones(runs, gong):
    gong(*BOTH, "--jobs=1")
    gong(*BOTH, "--jobs=1", "--keep-passed=1")
    left = sorted(int(path.name[4:]) for path in Path("runs").glob("*/cell-*/run-*"))
    assert left == [4, 8, 12, 15, 16]


def test_a_file_has_several_matrices_and_options_replace_its_entries(runs, gong):
    Path("s.toml").write_text(
        "seeds = [7]\n[options]\nrate = 10\ntime-limit = 9\n"
        '[[matrix]]\nprotocol = ["mdl", "epaxos"]\n'
        f'[[matrix]]\nsystem = "{GOOD}"\noverlap = false\n'
    )
    assert gong("suite", "s.toml", "--time-limit=1", "--jobs=1").code == 0
    common = {"rate": 10, "time_limit_s": 1, "seed": 7}
    assert runs.calls == [
        common | {"protocol": "mdl"},
        common | {"protocol": "epaxos"},
        common | {"system": GOOD, "overlap": False},
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "arguments"),
    [
        ("replicas = [3, 4]\nnemesis = 'kill'\nnemesis-interval = 2", ""),
        ("nodes = [3, 4]\nfaults = 'kill'\nfault-interval = 2", ""),
        ("nodes = 7\nfaults = 'pause'", "--replicas 3 --nodes 4 --nemesis kill --fault-interval 2"),
        ("replicas = 7\nnemesis = 'pause'", "--nodes 3 --nodes 4 --faults kill --fault-interval 2"),
    ],
)
def test_both_names_of_an_option_give_the_same_cells(runs, gong, text, arguments):
    Path("s.toml").write_text(f"[options]\n{text}")
    marks = ("--expect-failure", "nodes=3", "--expect-failure", "replicas=4")
    done = gong("suite", "s.toml", "--seed=1", "--jobs=1", "--json", *marks, *arguments.split())
    cells = json.loads(done.out)["cells"]
    assert [(cell["name"], cell["outcome"]) for cell in cells] == [
        (f"gong kill replicas={nodes}", "failed") for nodes in (3, 4)
    ]
    assert runs.calls[0] == {"nodes": 3, "faults": "kill", "fault_interval_s": 2, "seed": 1}


@pytest.mark.medium
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[matrix]\nnodes = 3\nreplicas = 5", "nodes and replicas are one option"),
        ("repeat = ", "s.toml: is not valid TOML: Invalid value"),
        ("repeat = 0", "Expected `int` >= 1 - at `$.repeat`"),
        ("system = 'etcd'", "unknown field `system`; expected one of repeat, budget"),
        ("[matrix]\nsistem = 'etcd'", "'sistem' is not one of the options system, workload,"),
        ("[matrix]\nsystem = []", "system is an empty list"),
        ("[matrix]\nsystem = ['gong', 'etdc']", "did you mean etcd?"),
        ("[matrix]\nclients = [1, 0]", "gong clients=0: Invalid value for '--clients'"),
        ("expect-failure = ['redis']", "'redis' matches no cell"),
    ],
)
def test_a_mistake_is_refused_before_any_run(runs, gong, text, message):
    Path("s.toml").write_text(text)
    done = gong("suite", "s.toml")
    assert (done.code, runs.calls, Path("runs").exists()) == (254, [], False)
    assert message in done.err


def test_each_test_file_gets_cells_of_its_own(runs, gong):
    Path("mine.py").write_text("import gong\ntest = other = gong.Test(system='gong')\n")
    Path("s.toml").write_text("seeds = [1]")
    done = gong("suite", "mine.py", "s.toml", "mine.py:other", "--json")
    assert done.code == 0, done.err
    assert [cell["name"] for cell in json.loads(done.out)["cells"]] == ["mine.py", "mine.py:other"]
    assert {"test": "mine.py:other", "seed": 1} in runs.calls
    assert "expected one TOML file" in gong("suite", "s.toml", "t.toml").err


def test_a_secret_reaches_the_runs_but_no_file_and_no_output(runs, gong):
    first, second = "requirepass=tangerine-4711", "requirepass=pineapple-0815"
    Path("s.toml").write_text(f'[options]\nsystem = "sqlite"\nsetting = ["{first}", "{second}"]')
    runs.interrupt_at = 1
    interrupted = gong("suite", "s.toml", "--jobs=1")
    runs.interrupt_at = None
    resumed = gong("suite", "s.toml", "--jobs=1", "--json", "--resume")
    assert "Resuming after 1 run" in resumed.err
    assert [each["settings"] for each in runs.calls] == [(first,), (second,)]
    Path("bad.toml").write_text(f'[options]\nsetting = ["{first}" "]')
    refused = gong("suite", "bad.toml")
    texts = [file.read_text() for file in Path("runs").rglob("*") if file.is_file()]
    texts += [each.out + each.err for each in (interrupted, resumed, refused)]
    assert "requirepass=**************" in resumed.out
    assert not [text for text in texts if "tangerine" in text or "pineapple" in text]


def test_a_suite_that_version_0_4_0_stored_with_its_secrets_resumes_and_loses_them(runs, gong):
    settings = ["requirepass=tangerine-4711", "requirepass=pineapple-0815"]
    Path("s.toml").write_text(f'[options]\nsystem = "sqlite"\nsetting = {json.dumps(settings)}')
    cells = [
        {"name": f"sqlite setting={each}", "options": {"system": "sqlite", "setting": each}}
        for each in settings
    ]
    stored = {
        "suite": 1,
        "definition": {"cells": cells, "seeds": [], "rounds": 1, "budget_s": None},
        "seeds": [608160],
        "is_complete": False,
        "runs": [{"cell": 0, "seed": 608160, "outcome": "passed"}],
    }
    file = Path("runs/suite-20260101T000000Z/suite.json")
    file.parent.mkdir(parents=True)
    file.write_text(json.dumps(stored))
    resumed = gong("suite", "s.toml", "--jobs=1", "--resume")
    assert resumed.code == 0
    assert [(each["settings"], each["seed"]) for each in runs.calls] == [((settings[1],), 608160)]
    assert json.loads(file.read_text())["is_complete"]
    for text in (file.read_text(), resumed.out, resumed.err):
        assert "tangerine" not in text
        assert "pineapple" not in text


def test_workers_get_relative_paths_to_tests_and_faults(runs, tmp_path):
    job = Job(
        options={"test": f"{tmp_path}/a.py", "faults": f"kill,{tmp_path}/a.py:Cut", "tls": True}
    )
    assert portable_job(job).options == {
        "test": "a.py",
        "faults": ("kill", "a.py:Cut"),
        "tls": True,
    }


def test_two_broken_assertions_are_two_groups_of_failures(monkeypatch, tmp_path, capsys):
    async def perform(job, out):
        subject = "paid once" if job.options["seed"] == 2 else "in stock"
        found = {"level": "failure", "kind": "broken assertion", "subject": subject, "text": ""}
        return RunResult.of({"outcome": "failed", "findings": [found]})

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    words = ("--faults=none", "--seed=1", "--repeat=3", f"--out={tmp_path}", "--json")
    groups = json.loads(caller(capsys)("suite", *words).out)["failures"]
    assert {g["subject"]: g["seeds"] for g in groups} == {"in stock": [1, 3], "paid once": [2]}
