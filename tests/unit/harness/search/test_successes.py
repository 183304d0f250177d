"""What must succeed in a whole search, and what a search does about a busy loop."""

import json

import pytest

from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due, Row
from tests.support.programs import small_store

pytestmark = pytest.mark.medium

SEARCH = ("search", f"--system={small_store.__file__}:System", "--seed=1", "--jobs=1", "--json")
RUNS = {
    "lacks": {"rows": [Row.missed(Due.OPERATION, "delete", "no delete", is_required=True)]},
    "has": {"rows": [Row.done(Due.OPERATION, "delete")]},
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
    assert (result["outcome"], "no delete" in str(result["findings"])) == (outcome, is_noted)


def test_a_search_gives_up_if_one_kind_of_operation_never_succeeds(runs, gong):
    runs.fields = lambda _: RUNS["lacks"]
    result = json.loads(gong(*SEARCH, "--no-virtual-time").out)
    assert (result["outcome"], result["verdict"], result["runs"]) == ("undecided", "undecided", 4)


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
