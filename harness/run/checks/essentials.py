"""Report which of a search's essentials a run has tested.

A fault counts only if it had something to lose: a key was written before it, and was read afterwards.
"""

from collections.abc import Iterator
from itertools import compress
from math import inf

from gong.harness.faults.fault import Role
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.essentials import PARTITION, essential_of, of_the_leader
from gong.harness.run.checks.coverage import faults_without_effect
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.rows import CheckState, Due, Row
from gong.harness.timeline.access import Access
from gong.harness.timeline.successes import column_of
from gong.harness.timeline.timeline import Timeline
from gong.history import Outcome


def check_essentials(run: EndedRun) -> Iterator[Row]:
    """Yield a row for each partition, crash and restart of all nodes in a run of a search."""
    timeline, stats = run.timeline, run.observed.faults
    if not (run.is_in_search and any(map(essential_of, stats.faults))):
        return
    spans, idle = _spans(timeline), {*faults_without_effect(run.options, stats)}
    if not any(map(stats.effects.get, stats.partitions)):
        # The nodes never talk, or this machine cannot come between them. If the test is to blame,
        # the run is too quiet, and its rows do not count.
        idle -= {*stats.partitions} - stats.errors.keys()
    found_no_leader = any(n in KINDS and KINDS[n].role is Role.LEADER for n in stats.not_injected)
    has_leader = bool(timeline.leaders) and not found_no_leader
    for fault, covered in zip(timeline.faults, timeline.coverage, strict=True):
        if (essential := essential_of(fault.name)) is None:
            continue
        ended = fault.end if fault.end < inf else fault.in_place
        # The writes that either side acknowledges during a partition are at risk too.
        at_risk = ended if essential == PARTITION else fault.start
        why = ""
        if fault.name in idle:
            why = f"{fault.name} had no effect"
        elif spans and not any(written <= at_risk and ended <= read for written, read in spans):
            why = f"no key was written before {fault.name} and read afterwards"
        state: CheckState = "skipped" if why else "passed"
        yield Row(Due.ESSENTIAL, essential, state, why)
        if has_leader and covered.hit_leader is False and essential != of_the_leader(essential):
            state, why = "skipped", f"{fault.name} did not hit the leader"
        yield Row(Due.ESSENTIAL, of_the_leader(essential), state, why)


def _spans(timeline: Timeline) -> list[tuple[float, float]]:
    """Return for each key when its first write was acknowledged, and when its last read began.

    There are none if the workload cannot read what it writes, as with a queue or a lock. An operation
    without a key, such as a transaction, may concern any key.
    """
    timings, keys = timeline.timings, column_of(timeline.history, "key")
    written: dict[object, float] = {}
    read: dict[object, float] = {}
    operations = zip(timings.positions, timings.calls, timings.returns, strict=True)
    for position, call, end in compress(operations, timings.has(Outcome.OK)):
        key, access = keys[position], timeline.classified[position]
        if access in {Access.WRITE, Access.UNKNOWN}:
            written[key] = min(end, written.get(key, inf))
        if access in {Access.READ, Access.UNKNOWN}:
            read[key] = call  # the calls are in order
    spans = [(written[key], read[key]) for key in written.keys() & read.keys()]
    if None in written and read:
        spans.append((written[None], max(read.values())))
    if None in read and written:
        spans.append((min(written.values()), read[None]))
    return spans
