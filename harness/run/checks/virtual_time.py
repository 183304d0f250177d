"""What the supervisor has seen of a run in virtual time, and what its result says in addition."""

from collections.abc import Iterator
from typing import Final

from gong.findings import IF_FAILED, Finding, Kind, Level
from gong.harness.faults.traits import Need
from gong.harness.run.checks.findings import EndedRun
from gong.history.analysis import NS_PER_S

SPIN_MIN_S: Final = 10.0
"""A thread that has been in a busy loop for this much virtual time is a sign of a defect."""


def check_busy_loops(run: EndedRun) -> Iterator[Finding]:
    """A node must not begin to spin. If one did so from the start, the server polls by design."""
    spin, successes = run.observed.setting.spin, run.timeline.timings.ok_returns
    if not (spin and successes and spin.length_ns >= SPIN_MIN_S * NS_PER_S):
        return
    if spin.first_began > successes[0]:
        at_s = (spin.began - run.timeline.timings.calls[0]) / NS_PER_S
        text = (
            f"busy loop: a thread of {spin.node} stopped waiting at {at_s:.1f} s, and then "
            f"spun for {spin.length_ns / NS_PER_S:.0f} s\n    Look in the node's log for what it "
            "did at that time, such as handling an error or a closed connection"
        )
        yield Finding(Level.SUSPECT, text, kind=Kind.BUSY_LOOP, time=spin.began)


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
            kind=Kind.REPLAY_DIVERGED,
        )
    if names := ", ".join(run.observed.setting.job_variables):
        yield Finding(Level.NOTE, f"The run did not get these variables of the CI job: {names}.")
    has_stalls = run.observed.faults.had(Need.BREAKPOINTS)
    turns = "system calls and at some locks and functions" if has_stalls else "system calls"
    yield Finding(
        Level.NOTE,
        "All times are virtual, so they say nothing about performance. Threads took turns only at "
        f"{turns}, which hides data races.",
        kind=Kind.COVERAGE,
    )
