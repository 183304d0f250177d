"""What must succeed in a whole search, and what a search does about a busy loop."""

import json

import pytest

from gong.harness.run.checks.progress import PROMISE
from gong.harness.run.result import RunResult
from tests.support.programs import small_store

pytestmark = pytest.mark.medium

SEARCH = ("search", f"--system={small_store.__file__}:System", "--seed=1", "--jobs=1", "--json")
LACKING = {"level": "note", "kind": "no success", "subject": "delete", "text": "no delete"}
RUNS = {
    "lacks": {"findings": [LACKING], "notes": ["no delete"]},
    "has": {"checks": {"the operation delete": "passed"}},
    "other": {},
}


@pytest.mark.parametrize(
    ("kinds", "outcome", "is_noted"),
    [
        ("lacks has lacks", "passed", False),
        ("lacks", "undecided", True),
        ("other lacks lacks", "undecided", True),
        ("other other lacks", "passed", True),
    ],
)
def test_each_kind_of_operation_must_succeed_in_some_run(runs, gong, kinds, outcome, is_noted):
    fields = [RUNS[kind] for kind in kinds.split()]
    runs.fields, runs.last = lambda seed: fields[seed - 1], len(fields)
    result = json.loads(gong(*SEARCH, "--no-virtual-time").out)
    assert (result["outcome"], "no delete" in str(result["notes"])) == (outcome, is_noted)


@pytest.mark.parametrize("is_tested", [True, False])
def test_the_promise_of_progress_must_be_tested_in_some_run(runs, gong, is_tested):
    gap = LACKING | {"kind": "no progress", "subject": PROMISE, "text": "no minority"}
    note = gap | {"level": "note", "kind": "remark", "text": "served"}
    fields = [{"findings": [gap]}, {"findings": [note if is_tested else gap]}]
    runs.fields, runs.last = lambda seed: fields[seed - 1], len(fields)
    result = json.loads(gong(*SEARCH, "--no-virtual-time").out)
    assert ("no minority" in str(result["notes"])) != is_tested


@pytest.mark.parametrize(("maintained", "is_noted"), [("transfer", False), ("snapshot", True)])
def test_maintenance_must_succeed_in_some_run(runs, gong, maintained, is_noted):
    gap = LACKING | {"kind": "gap in a fault", "subject": "the maintenance transfer"}
    fields = [{"maintained": [maintained]}, {"findings": [gap | {"text": "no transfer"}]}]
    runs.fields, runs.last = lambda seed: fields[seed - 1], len(fields)
    result = json.loads(gong(*SEARCH, "--no-virtual-time").out)
    assert ("no transfer" in str(result["notes"])) == is_noted


@pytest.mark.parametrize(
    ("has_busy_loop", "ok_in_real_time", "outcome", "has_changed"),
    [(True, 200, "passed", True), (True, 40, "undecided", False), (False, 200, "passed", False)],
)
def test_a_busy_loop_leads_to_real_time_or_to_no_verdict(  # noqa: PLR0917
    runs, gong, monkeypatch, has_busy_loop, ok_in_real_time, outcome, has_changed
):
    monkeypatch.setattr("gong.harness.run.preparation.why_no_virtual_time", lambda: None)
    runs.fields, runs.last = lambda _: {"ok": ok_in_real_time}, 1

    async def perform(job, out):
        if not job.options["virtual_time"] or job.options["seed"] > 1:
            return await runs(job, out)
        virtual = {"digest": "", "has_busy_loop": has_busy_loop}
        return RunResult.of({"outcome": "passed", "ok": 36, "virtual_time": virtual})

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    result = json.loads(gong(*SEARCH).out)
    assert result["outcome"] == outcome
    assert ("changed to real time" in str(result["notes"])) == has_changed
