"""How the rows of runs add up, and which misses become findings."""

from random import Random

import pytest

from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due, Row, findings_of
from gong.harness.search.gaps import with_gaps
from gong.harness.search.tally import Tally


def searched(runs, declared=()):
    tally = Tally(first_seed=1, limit_s=60)
    for rows in runs:
        tally.add(RunResult(outcome="passed", verdict="linearizable", ok=9, rows=rows))
    return with_gaps(tally.result(None), tally.gaps(), declared)


def any_row(random):
    kind, subject = random.choice([*Due]), random.choice("ab")
    if random.random() < 0.15:
        return Row(kind, subject, random.choice(["passed", "failed"]))
    why, untested = random.choice(["too late", "too few"]), random.choice(["", "reads", "writes"])
    return Row.missed(kind, subject, why, untested, is_required=random.random() < 0.2)


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(20))
def test_the_order_of_the_runs_does_not_matter_and_only_what_none_has_done_is_missed(seed):
    random = Random(seed)
    runs = [[any_row(random) for _ in range(9)] for _ in range(random.randint(1, 8))]
    first, second = searched(runs), searched(random.sample(runs, len(runs)))
    for name in (
        "outcome",
        "reason",
        "findings",
        "rows",
        "checks",
        "faults_skipped",
        "unsatisfied",
    ):
        assert getattr(first, name) == getattr(second, name), name
    rows = [row for run in runs for row in run]
    assert {row.key for row in first.rows} == {row.key for row in rows}
    assert {r.key for r in first.rows if r.is_done} == {r.key for r in rows if r.is_done}


@pytest.mark.parametrize(
    ("kind", "misses_min"),
    [(Due.FAULT, 1), (Due.OPERATION, 2), (Due.CHECK, 4), (Due.RECOVERY, 4), (Due.STEP, 4)],
)
def test_a_search_is_undecided_after_enough_misses_of_what_the_user_asked_for(kind, misses_min):
    missed = [Row.missed(kind, "it", "it was missed", is_required=True)] * 2
    assert searched([[], *[missed] * (misses_min - 1)]).outcome == "passed"
    result = searched([[], *[missed] * misses_min])
    assert (result.outcome, result.findings[0].subject) == ("undecided", "it")
    assert result.reason.endswith(": it was missed")
    assert searched([missed] * 9, [result.findings[0].kind]).outcome == "passed"
    assert searched([*[missed] * 9, [Row.done(kind, "it")]]).outcome == "passed"
    assert searched([[Row.missed(kind, "it", "it was missed")]] * 9).outcome == "passed"


def test_a_miss_that_suggests_a_mistake_outranks_others_and_has_its_own_count():
    usual = [Row.missed(Due.FAULT, "kill", "it never hit the leader", "a failover")]
    mistake = [Row.missed(Due.FAULT, "kill", "its target kept answering")]
    assert "in 1 run: its target kept answering" in searched([usual, mistake, usual]).notes


def test_a_single_run_is_undecided_after_one_required_miss():
    missed = Row.missed(Due.CHECK, "it", "it was skipped", is_required=True)
    assert [each.level for each in findings_of([missed])] == ["inconclusive"]
    assert [*findings_of([missed, Row.done(Due.CHECK, "it")])] == []


def test_a_result_with_a_note_that_was_owed_still_opens():
    found = {"level": "note", "kind": "skipped check", "text": "it was skipped", "is_owed": True}
    result = RunResult.of({"outcome": "passed", "findings": [found]})
    assert [each.text for each in result.findings_of("note")] == ["it was skipped"]
