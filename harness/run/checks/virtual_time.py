"""What the result of a run in virtual time says in addition."""

from collections.abc import Iterator

from gong.harness.faults.traits import Need
from gong.harness.run.checks.findings import IF_FAILED, EndedRun, Finding, Level
from gong.harness.run.result import FindingKind


def remark_on_virtual_time(run: EndedRun) -> Iterator[Finding]:
    """Say that the times are virtual, and whether a replay has failed to repeat its run."""
    if not run.options.virtual_time:
        if run.options.vary:
            note = "This run was in real time, so a replay may not repeat its failure."
            yield Finding(Level.NOTE, note, IF_FAILED)
        return
    if (virtual := run.observed.setting.virtual_time) and virtual.difference is not None:
        yield Finding(
            Level.NOTE,
            f"{virtual.comparison}: {virtual.difference}",
            kind=FindingKind.REPLAY_DIVERGED,
        )
    if names := ", ".join(run.observed.setting.job_variables):
        yield Finding(Level.NOTE, f"The run did not get these variables of the CI job: {names}.")
    has_stalls = run.observed.faults.had(Need.BREAKPOINTS)
    turns = "system calls and at some locks and functions" if has_stalls else "system calls"
    yield Finding(
        Level.NOTE,
        "All times are virtual, so they say nothing about performance. Threads took turns only at "
        f"{turns}, which hides data races.",
        kind=FindingKind.COVERAGE,
    )
