"""Record which of a test's checks have run. This is what a pass rests on.

Every kind of system reports its checks as `Evidence`, and the result stores that as `checks`. A run
is undecided if it had to skip a check, a search is undecided if all its runs skipped one, and the
check of a fix counts only the runs in which the checks that had failed ran again.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from gong.checker import Invalid, NotLinearizable, Undecided
from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.result import CheckState
from gong.history import Outcome

FINAL_READS: Final = "the final reads"
_WORST_FIRST: Final[tuple[CheckState, ...]] = ("failed", "passed", "skipped")
_ABOUT_OPERATIONS: Final = (Kind.HUNG, Kind.NO_RECOVERY)


class Evidence(NamedTuple):
    """What has become of one check in a run."""

    check: str
    """A name that is the same in all runs of the test, such as "the invariant no_overdraft"."""
    state: CheckState
    why_skipped: str = ""


def operation_check(f: str) -> str:
    """Name the check of an operation's results. A command of a test template is an operation too."""
    return f"the command {f}" if "/" in f else f"the operation {f}"


def evidence_of(run: EndedRun, found: Sequence[Finding]) -> Iterator[Evidence]:
    """Yield the checks that systems of all kinds have, given the findings of the run."""
    observed, workload = run.observed, run.test.own_workload
    failures = [each for each in found if each.level is Level.FAILURE]
    has_model = workload is None or workload.model is not None
    if has_model and not (run.checked.has_broken_invariant or isinstance(run.verdict, Undecided)):
        yield Evidence("the model", "failed" if run.is_violated else "passed")
    for name, holds in run.checked.invariants.items():
        yield Evidence(f"the invariant {name}", "passed" if holds else "failed")
    if observed.final_reads and observed.final_reads.has_successes:
        yield Evidence(FINAL_READS, "passed")
    for f in _answered(run):
        yield Evidence(operation_check(f), "passed")
    for f in _accused(run, failures):
        yield Evidence(operation_check(f), "failed")
    broken = {each.subject for each in failures if each.kind is Kind.BROKEN_ASSERTION}
    for each in run.assertions:
        if each.is_evaluated and (each.result == "held" or each.message in broken):
            state: CheckState = "failed" if each.message in broken else "passed"
            yield Evidence(f'the assertion "{each.message}"', state)
    matched = {each.subject for each in failures if each.kind is Kind.LOG_PATTERN}
    for pattern in run.log_patterns:
        yield Evidence(f"the log pattern {pattern}", "failed" if pattern in matched else "passed")


def _answered(run: EndedRun) -> list[str]:
    """Return the names of the operations that have succeeded at least once."""
    missing = {*run.timeline.names}
    for each in run.history.operations:
        if each.outcome is Outcome.OK:
            missing.discard(each.f)
            if not missing:
                break
    return [f for f in run.timeline.names if f not in missing]


def _accused(run: EndedRun, failures: Sequence[Finding]) -> Iterator[str]:
    """Yield the names of the operations that have revealed the failure."""
    yield from (each.subject for each in failures if each.kind in _ABOUT_OPERATIONS)
    if isinstance(run.verdict, NotLinearizable | Invalid) and run.verdict.counterexample.operations:
        revealing = run.history.operations[run.verdict.counterexample.operation]
        if revealing.outcome is Outcome.OK:
            yield revealing.f


def states_of(evidence: Iterable[Evidence]) -> dict[str, CheckState]:
    """Return the field `checks` of a result. A check that has run once does not count as skipped."""
    states: dict[str, CheckState] = {}
    for check, state, _ in evidence:
        states[check] = min(state, states.get(check, state), key=_WORST_FIRST.index)
    return states


def skipped_checks(evidence: Sequence[Evidence], level: Level) -> Iterator[Finding]:
    """Report each check that was due, and has not run."""
    states = states_of(evidence)
    for check, _, why in evidence:
        if states[check] == "skipped":
            text = f"{check} did not run to its end, because {why}"
            yield Finding(level, text, UNLESS_FAILED, kind=Kind.SKIPPED_CHECK, subject=check)
