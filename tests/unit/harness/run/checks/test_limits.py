"""The limits of a run's check come from the test, and reach every process that checks."""

import sys
import time
from pathlib import Path

import pytest
import trio

import gong
from gong.checker.budget import default_memory_limit_mb, resident_mb, sharing_memory
from gong.harness.errors import UserCodeError
from gong.harness.run.checks.invariants import check_invariants
from gong.harness.run.job import Job
from gong.harness.run.user_tests.references import load_reference
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.failures import Failures
from gong.harness.workers.local import reusing_workers, runs_being_checked
from gong.harness.workers.placement import place_runs
from gong.history import History
from tests.support.strategies import timeline

SOURCE = """\
import os, time, gong
from gong.checker.limits import current_meter
from gong.harness.workloads import limit

class Store(gong.System):
    nodes = 1

    def client(self, node):
        return Client()

class Client:
    def read(self):
        return 0

class Waiting(gong.Model):
    name, initial = "waiting", 0

    def step(self, state, action):
        if not os.path.exists("limit"):
            with open("limit", "w") as file:
                print(current_meter().budget.memory_limit_mb, file=file)
        while os.path.exists("wait"):
            time.sleep(0.01)
        return state if action.output in (state, gong.UNKNOWN) else gong.ILLEGAL

workload = gong.Workload(limit(lambda context: gong.Request("read"), 20), model=Waiting())
test = gong.Test(Store, workload, clients=1, time_limit_s=60)
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("waiting.py").write_text(SOURCE)
    yield
    for name in ("waiting", "wrong"):
        sys.modules.pop(name, None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "reason"),
    [
        ({"check_memory_limit_mb": 1}, "the memory limit of 1 MB was reached"),
        ({"check_time_limit_s": 1e-9}, "the time limit of 1e-09 s was reached"),
    ],
)
def test_a_test_sets_the_limits_of_its_check(limit, reason):
    finished = gong.run(load_reference("waiting.py", gong.Test), **limit)
    assert finished.outcome == "undecided"
    assert reason in finished.result["reason"]


@pytest.mark.slow
def test_a_run_doubts_a_model_that_rejects_nothing_and_confirms_a_violation():
    Path("waiting.py").write_text(SOURCE.replace("else gong.ILLEGAL", "else state"))
    result = gong.run(load_reference("waiting.py", gong.Test)).result
    assert (result["outcome"], result["findings"][0]["kind"]) == ("undecided", "blind model")
    Path("wrong.py").write_text(SOURCE.replace("return 0", "return 1"))
    assert gong.run(load_reference("wrong.py", gong.Test)).result["counterexample"]["confirmed"]


@pytest.mark.process
async def test_a_run_in_a_worker_gets_its_share_and_says_when_it_is_checking():
    await trio.Path("wait").touch()
    perform, _ = place_runs(None, 3, shares_servers=False)
    with reusing_workers(), trio.fail_after(120):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(perform, Job(options={"test": "waiting.py"}), Path("runs"))
            while not runs_being_checked():  # noqa: ASYNC110 - the progress line polls too
                await trio.sleep(0.01)
            await trio.Path("wait").unlink()
        assert runs_being_checked() == 0
    limit_mb = float(await trio.Path("limit").read_text())
    with sharing_memory(3):  # a worker is smaller than this process, whose limit may be raised
        assert limit_mb <= default_memory_limit_mb()


def test_an_invariant_is_stopped_at_the_memory_limit():
    def hoarding(_history):
        kept = []
        while len(kept) < 200:
            kept.append(b"x" * 2**20)
            time.sleep(0.001)

    history = History(operations=timeline(("read", None, 0, 0, 1)))
    with pytest.raises(UserCodeError, match=r"memory limit of .* in the invariant hoarding"):
        check_invariants(history, [hoarding], 60, memory_limit_mb=resident_mb() + 5)


def test_a_pytest_function_sets_the_limits_of_its_check(tmp_path):
    evidence = Evidence("test_it", Failures(tmp_path / "failures"))
    evidence.recording.budget = gong.Budget(memory_limit_mb=1)
    evidence.recording({"a": 1}, model="kv").get("a")
    with pytest.raises(gong.ConsistencyError, match="the memory limit of 1 MB"):
        evidence.judge()
