"""The check of a fix aims the faults of calls that are gone at those that have replaced them."""

from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from gong.findings import Finding
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.faults.plan import Moment, PlannedFault, Step
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.search.replacements import Replacements, calls_in
from gong.harness.search.retries import Retry
from gong.harness.search.scenario import Scenario

STEP = Step(kind="lose-response", at=Moment("response", 'worker → db: "INSERT a"'))
ENTRY = PlannedFault(kind="calls", start_s=1, length_s=1, steps=(STEP,))


def result(calls, point=""):
    """A run that hit this point if it occurred. Calls are on one link unless they name a callee."""
    listed = [
        {"caller": "worker", "callee": callee or "db", "request": f'"{words}"', "seen": seen}
        | {"may_write": not words.startswith(("SELECT", "BEGIN")), "tried": {}}
        for name, seen in calls.items()
        for callee, _, words in [name.rpartition(": ")]
    ]
    is_hit = any(point.endswith(each["request"]) for each in listed)
    return RunResult(
        outcome="passed" if is_hit else "undecided",
        calls={"calls": listed},
        faults={"calls": 1} if is_hit else {},
        reached=[f"the call {point}"] if is_hit else [],
    )


def checked(*calls_of_runs, before=None, entry=ENTRY):
    """Return the check when it has ended, and the words of the calls at which it aimed."""
    replaced = Replacements(calls_in(result(before or {"INSERT a": 50, "DELETE a": 50})))
    scenario = Scenario(anomaly="lost", options={}, steps=(entry,))
    retry = Retry(Path(), scenario, replaced=replaced, recurrence=Recurrence(failed=3))
    aims = []
    while not retry.had_its_chance:
        steps = retry.next_job(Job(options={"seed": 1})).plan
        point = steps[0].steps[0].at.point if steps else ""
        retry.add(result(calls_of_runs[len(aims) % len(calls_of_runs)], point))
        aims.append(point.partition('"')[2].rstrip('"'))
    return retry, aims


def test_each_new_call_on_the_link_gets_the_fault():
    others = {"DELETE a": 50, "BEGIN a": 50, "CREATE INDEX": 1, "cache: SET a": 50}
    retry, aims = checked({"SELECT b": 50, "UPSERT b": 50} | others)
    assert aims == ["INSERT a", "UPSERT b", "SELECT b", "UPSERT b", "SELECT b"]
    assert retry.is_verified
    assert 'aimed its faults at the call worker → db: "UPSERT b" and' in retry.replacements()[0]


def test_a_call_that_still_occurs_keeps_its_fault():
    retry, aims = checked({"INSERT a": 50, "UPSERT b": 50})
    assert (aims, retry.is_verified) == (["INSERT a"] * 4, True)


@pytest.mark.parametrize("calls", [[{"DELETE a": 50}], [{"GET x": 9}, {"GET y": 9}]])
def test_a_call_that_is_gone_without_a_regular_successor_shows_no_fix(calls):
    retry, _ = checked(*calls)
    assert not retry.is_verified
    assert "no longer reaches" in retry.why_untested()


def test_the_fix_is_not_blamed_for_steps_that_were_missed_before_it_too():
    retry, _ = checked({"DELETE a": 50})
    retry.recurrence = Recurrence(run_cpu_s=5.0)
    assert retry.why_untested().endswith("undo the fix and shrink the run further")


def test_the_write_gets_the_fault_if_a_fix_has_dropped_the_read_before_it():
    at = replace(STEP.at, point=STEP.at.point.replace("INSERT", "SELECT"))
    entry = replace(ENTRY, steps=(replace(STEP, at=at),))
    retry, aims = checked({"INSERT a": 50}, before={"SELECT a": 50, "INSERT a": 50}, entry=entry)
    assert (aims, retry.is_verified) == (["SELECT a", *["INSERT a"] * 4], True)


def test_a_call_that_was_replaced_is_not_missed():
    retry, _ = checked({"UPSERT b": 50})
    for kind in ("step not reached", "too quiet"):
        miss = partial(Finding, level="note", kind=kind)
        assert retry.is_about_replaced_call(miss(subject=STEP.at.place))
        assert not retry.is_about_replaced_call(miss(subject="another", text=STEP.at.place))


OLD_POINT = "after `rename table` and before `write log`"
SPLIT = ["after `rename table` and before `fsync .`", "after `fsync .` and before `write log`"]
USUAL = "after `fsync log` and before `write log`"


@pytest.mark.parametrize(
    ("points", "aims", "is_verified"),
    [
        ([USUAL, *SPLIT], SPLIT, True),
        ([USUAL, OLD_POINT, *SPLIT], [], True),
        ([USUAL, "after `write other` and before `write log`"], [], False),
    ],
    ids=["split by a sync", "still there", "not come up"],
)
def test_a_crash_point_that_a_fix_has_split_is_tried_at_both_halves(points, aims, is_verified):
    step = Step(kind="crash", at=Moment("file", OLD_POINT))
    entry = PlannedFault(kind="crash-points", start_s=1, length_s=1, steps=(step,))
    retry = Retry(Path(), Scenario(anomaly="lost", options={}, steps=(entry,), neighbours=(USUAL,)))
    tried, seen = set(), {"points": [{"point": each, "seen": 3} for each in points]}
    while not retry.had_its_chance:
        plan = retry.next_job(Job(options={"seed": 1})).plan
        moments = [s.at for each in plan for s in each.steps if s.at.point in points]
        tried |= {each.point for each in moments}
        fields = {"reached": [each.place for each in moments], "crash_points": seen}
        retry.add(RunResult(outcome="passed", faults={"crash-points": 1}, **fields))
    assert (tried - {OLD_POINT}, retry.is_verified) == ({*aims}, is_verified)
