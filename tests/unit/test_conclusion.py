"""One function decides the outcome of checks, runs and searches."""

from itertools import permutations

import pytest

from gong.conclusion import Declaration, conclude
from gong.findings import IF_FAILED, Column, Finding, Kind, Level
from gong.harness.errors import InputError
from gong.harness.run.declarations import Vocabulary

STUCK = Finding(Level.FAILURE, "stuck: n1", kind=Kind.STUCK)
QUIET = Finding(Level.INCONCLUSIVE, "too quiet", kind=Kind.TOO_QUIET)
CUT = Finding(Level.INCOMPLETE, "interrupted", kind=Kind.CUT_SHORT)
NOTE = Finding(Level.NOTE, "see the log", IF_FAILED)


def declared(*values):
    return [Declaration.parse(each) for each in values]


@pytest.mark.parametrize(
    ("found", "outcome", "reason"),
    [
        ([NOTE], "passed", None),
        ([NOTE, QUIET], "undecided", "too quiet"),
        ([NOTE, QUIET, STUCK], "failed", "stuck: n1"),
        ([QUIET, STUCK, CUT], "undecided", "interrupted"),
    ],
)
def test_the_most_serious_finding_decides_in_any_order(found, outcome, reason):
    for order in permutations(found):
        conclusion = conclude(order)
        assert (conclusion.outcome, conclusion.reason) == (outcome, reason)
        assert (NOTE.stored() in conclusion.shown()) == (outcome == "failed")


def test_an_accepted_finding_lets_the_next_one_decide():
    assert conclude([STUCK, QUIET], declared("stuck")).outcome == "undecided"
    assert conclude([STUCK, QUIET], declared("stuck: n2", "too quiet")).outcome == "failed"
    conclusion = conclude([STUCK, QUIET], declared("stuck,too quiet"))
    assert conclusion.outcome == "passed"
    assert [found for _, found in conclusion.accepted] == [STUCK, QUIET]


def test_a_declaration_with_a_fault_needs_that_fault():
    after_kill = declared("stuck after kill")
    assert conclude([STUCK], after_kill).outcome == "failed"
    assert conclude([STUCK], after_kill, after=lambda *_: False).outcome == "failed"
    assert conclude([STUCK], after_kill, after=lambda *_: True).outcome == "passed"


def test_only_a_check_may_pass_without_a_verdict():
    late, accepting = Finding.doubt(Kind.NOT_CHECKED, "time is up"), declared("not checked")
    assert conclude([late], accepting, where=Column.CHECK).outcome == "passed"
    assert conclude([late], accepting).outcome == "undecided"


def test_a_violation_is_accepted_only_by_its_anomalies():
    whole = Finding(Level.VIOLATION, kind=Kind.VIOLATION)
    assert conclude([whole], declared("violation")).outcome == "failed"


def test_a_run_refuses_the_names_that_can_accept_nothing():
    vocabulary = Vocabulary(faults=(), places=(), invariants=())
    vocabulary.refuse_misspelt(Column.RUN.kinds)
    for kind in {*Kind} - Column.RUN.kinds:
        with pytest.raises(InputError, match="a run cannot accept"):
            vocabulary.refuse_misspelt([kind])
