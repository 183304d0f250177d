"""Report which of a test's checks have run.

The result stores these rows as `checks` too. A run is undecided if it had to skip a check, and the
check of a fix counts only the runs in which the checks that had failed ran again.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from gong.checker import Invalid, NotLinearizable, Undecided
from gong.findings import Column, Finding, Kind, Level
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.rows import Due, Row
from gong.history import Outcome

FINAL_READS: Final = "the final reads"


def ran(check: str, *, has_failed: bool = False) -> Row:
    """Return the row of a check, whose name is the same in all runs, such as "the invariant total"."""
    return Row(Due.CHECK, check, "failed" if has_failed else "passed")


def skipped(check: str, why: str) -> Row:
    """Return the row of a check that was due, and has not run."""
    text = f"{check} did not run to its end, because {why}"
    return Row.missed(Due.CHECK, check, text, is_required=True)


def operation_check(f: str) -> str:
    """Name the check of an operation's results. A command of a test template is an operation too."""
    return f"the command {f}" if "/" in f else f"the operation {f}"


def evidence_of(run: EndedRun, found: Sequence[Finding | Row]) -> Iterator[Row]:
    """Yield the checks that systems of all kinds have, given the findings of the run."""
    observed, workload = run.observed, run.test.own_workload
    failures = [each for each in found if isinstance(each, Finding) and each.level is Level.FAILURE]
    has_model = workload is None or workload.model is not None
    if has_model and not (run.checked.has_broken_invariant or isinstance(run.verdict, Undecided)):
        yield ran("the model", has_failed=run.is_violated)
    for name, holds in run.checked.invariants.items():
        yield ran(f"the invariant {name}", has_failed=not holds)
    if observed.final_reads and observed.final_reads.has_successes:
        yield ran(FINAL_READS)
    for f in answered(run):
        yield ran(operation_check(f))
    for f in _accused(run, failures):
        yield ran(operation_check(f), has_failed=True)
    broken = {each.subject for each in failures if each.kind is Kind.BROKEN_ASSERTION}
    for each in run.assertions:
        if each.is_evaluated and (each.result == "held" or each.message in broken):
            yield ran(f'the assertion "{each.message}"', has_failed=each.message in broken)
    matched = {each.subject for each in failures if each.kind is Kind.LOG_PATTERN}
    for pattern in run.log_patterns:
        yield ran(f"the log pattern {pattern}", has_failed=pattern in matched)


def answered(run: EndedRun) -> list[str]:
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
    yield from (each.subject for each in failures if each.kind in Column.OF_OPERATION.kinds)
    if isinstance(run.verdict, NotLinearizable | Invalid) and run.verdict.counterexample.operations:
        revealing = run.history.operations[run.verdict.counterexample.operation]
        if revealing.outcome is Outcome.OK:
            yield revealing.f
