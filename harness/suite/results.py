"""Decide the outcome of each cell from its runs, and group the failures by anomaly.

runs of the cell                       outcome      if it is expected to fail
at least one failed                    failed       passed
else one was undecided, or none ran    undecided    undecided
all passed                             passed       failed
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, get_args

from msgspec import Struct
from msgspec.structs import asdict

from gong.findings import Outcome
from gong.harness.report.remarks import Label, Remark, remarks_of
from gong.harness.run.result import CODES
from gong.harness.suite.definition import Cell, Scalar

OUTCOMES: Final = tuple(CODES)
_NUMBER: Final = re.compile(r"0x[0-9a-f]+|\d[\d,.]*( times)?|\bonce\b")


class RunRecord(Struct, frozen=True, kw_only=True):
    """One finished run."""

    cell: int
    """The index of its cell."""
    seed: int
    outcome: Outcome
    anomaly: str | None = None
    """Why it failed, in a few words."""
    subject: str = ""
    """What tells failures with one anomaly apart, such as the message of an assertion."""
    reason: str | None = None
    """The first line of its explanation, or why it is undecided."""
    run: str | None = None
    """Its directory, relative to the suite's. None if it never started, or has been pruned."""
    replay: str | None = None
    seconds: float = 0.0
    failures: list[str] = []
    faults_skipped: dict[str, str] = {}
    warnings: list[str] = []
    notes: list[str] = []
    """These four are the fields of the run's own result."""


class CellRemark(Struct, frozen=True, kw_only=True):
    """A remark on the verdicts of a cell's runs. Remarks that differ only in numbers count as one."""

    label: Label
    text: str
    runs: int
    """The number of runs that have it."""
    seed: int
    """The seed of the first of them, from which the text comes."""


class CellResult(Struct, frozen=True, kw_only=True):
    """The outcome of one cell."""

    name: str
    options: dict[str, Scalar | list[Scalar]]
    expects_failure: bool
    outcome: Outcome
    reason: str | None
    """Why the outcome is not simply that all runs passed."""
    runs: int
    passed: int
    failed: int
    undecided: int
    seconds: float
    remarks: list[CellRemark] = []


class FailureGroup(Struct, frozen=True, kw_only=True):
    """The runs of one cell that failed with one anomaly and one subject."""

    anomaly: str
    subject: str = ""
    cell: str
    is_expected: bool
    count: int
    runs: int
    """The number of runs of the cell."""
    rate: float
    seeds: list[int]
    reason: str | None
    """The explanation of the first of these runs."""
    replay: str | None


class SuiteResult(Struct, frozen=True, kw_only=True):
    """The object that `gong suite --json` prints."""

    outcome: Outcome
    suite: str
    """The suite's directory."""
    is_complete: bool
    seconds: float
    cells: list[CellResult]
    failures: list[FailureGroup]
    """Sorted by anomaly, unexpected ones first."""
    runs: list[RunRecord]


def summarize(
    cells: Sequence[Cell],
    runs: Iterable[RunRecord],
    *,
    suite: str,
    is_complete: bool,
    seconds: float,
) -> SuiteResult:
    """Return the result of a suite. One that was interrupted has not passed."""
    ordered = sorted(runs, key=lambda run: (run.cell, run.seed))
    by_cell: list[list[RunRecord]] = [[] for _ in cells]
    for run in ordered:
        by_cell[run.cell].append(run)
    results = list(map(_cell_result, cells, by_cell))
    outcomes = {cell.outcome for cell in results} | ({"undecided"} if not is_complete else set())
    failures = [group for pair in zip(cells, by_cell, strict=True) for group in _failures(*pair)]
    return SuiteResult(
        outcome=next(outcome for outcome in OUTCOMES if outcome in outcomes),
        suite=suite,
        is_complete=is_complete,
        seconds=round(seconds, 1),
        cells=results,
        failures=sorted(failures, key=lambda group: (group.is_expected, group.anomaly)),
        runs=ordered,
    )


def _cell_result(cell: Cell, runs: Sequence[RunRecord]) -> CellResult:
    counts = Counter(run.outcome for run in runs)
    outcome: Outcome = "passed"
    reason = None
    if counts["failed"]:
        outcome = "passed" if cell.expects_failure else "failed"
        anomalies = dict.fromkeys(run.anomaly or "" for run in runs if run.outcome == "failed")
        expected = " as expected" if cell.expects_failure else ""
        reason = f"{counts['failed']} of {len(runs)} failed{expected}: {', '.join(anomalies)}"
    elif not runs:
        outcome, reason = "undecided", "no run finished"
    elif counts["undecided"]:
        first = next(run for run in runs if run.outcome == "undecided")
        outcome, reason = "undecided", f"{counts['undecided']} of {len(runs)}: {first.reason}"
    elif cell.expects_failure:
        outcome, reason = "failed", "it was expected to fail, but every run passed"
    return CellResult(
        name=cell.name,
        options=cell.options,
        expects_failure=cell.expects_failure,
        outcome=outcome,
        reason=reason,
        runs=len(runs),
        passed=counts["passed"],
        failed=counts["failed"],
        undecided=counts["undecided"],
        seconds=round(sum(run.seconds for run in runs), 1),
        remarks=_remarks(runs),
    )


def _remarks(runs: Sequence[RunRecord]) -> list[CellRemark]:
    similar: dict[str, dict[int, Remark]] = {}
    # Seeds choose different faults, so a cell has tested a fault if any of its runs has.
    skipped = [r.faults_skipped for r in runs if r.faults_skipped or r.outcome != "undecided"]
    never = {kind for first in skipped[:1] for kind in first}.intersection(*skipped)
    for run in runs:
        untested = {kind: why for kind, why in run.faults_skipped.items() if kind in never}
        for remark in remarks_of(asdict(run) | {"faults_skipped": untested}):
            similar.setdefault(_NUMBER.sub("", str(remark)), {}).setdefault(run.seed, remark)
    found = []
    for by_seed in similar.values():
        seed, (label, text) = next(iter(by_seed.items()))
        found.append(CellRemark(label=label, text=text, runs=len(by_seed), seed=seed))
    # Within a label, the remarks that quote a log come first, so that a summary has room for them.
    return sorted(found, key=lambda r: (get_args(Label).index(r.label), "\n" not in r.text))


def _failures(cell: Cell, runs: Sequence[RunRecord]) -> list[FailureGroup]:
    by_anomaly: dict[tuple[str, str], list[RunRecord]] = {}
    for run in runs:
        if run.outcome == "failed":
            by_anomaly.setdefault((run.anomaly or "failed", run.subject), []).append(run)
    return [
        FailureGroup(
            anomaly=anomaly,
            subject=subject,
            cell=cell.name,
            is_expected=cell.expects_failure,
            count=len(failed),
            runs=len(runs),
            rate=round(len(failed) / len(runs), 4),
            seeds=[run.seed for run in failed],
            reason=failed[0].reason,
            replay=failed[0].replay,
        )
        for (anomaly, subject), failed in by_anomaly.items()
    ]
