"""Check that the load and the faults proved something. Otherwise a pass says too little."""

from bisect import bisect_left
from collections.abc import Collection, Iterator, Sequence
from math import inf
from typing import Final, NamedTuple

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.adapters.catalogue import MAELSTROM
from gong.harness.cluster.clocks.offsets import UNHANDLED_CALLS
from gong.harness.cluster.connections import TRAFFIC
from gong.harness.cluster.disk.notes import FILES
from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.injected import Injected
from gong.harness.faults.interface import NOT_REJOINED
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.obstacle import Obstacle, advised
from gong.harness.faults.traits import Need, Placement, Traits
from gong.harness.formatting.plurals import times
from gong.harness.planning.memory import FAULT, NAMED, by_subject
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.evidence import answered
from gong.harness.run.checks.failovers import check_failovers
from gong.harness.run.checks.findings import EndedRun, findings, hints
from gong.harness.run.checks.unexpected_replies import check_unexpected_replies
from gong.harness.run.rows import Due, Row
from gong.harness.run.topology import REPLICAS, Topology
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.timeline.bands import node_number
from gong.harness.timeline.coverage import Coverage, by_kind
from gong.harness.timeline.faults import Fault
from gong.harness.timeline.timeline import Timeline
from gong.harness.workloads.transactions import too_little_contention
from gong.harness.workloads.validity import too_few_successes, too_slow_before
from gong.history import Outcome

SPECIAL_FAULTS: Final = "special faults"
"""The subject of a run that is too quiet, and has only faults for which many systems offer no target."""
_BYPASS: Final = (
    "the nodes' traffic bypasses gong's proxies; allow network namespaces "
    "(see docs/running/ci.md), or give each node the addresses from `node.way_to`"
)


class _Gap(NamedTuple):
    text: str
    untested: str = ""
    """What was not tested during the fault. It is empty if the gap suggests a mistake in the test."""


def check_coverage(run: EndedRun) -> Iterator[Finding | Row]:
    """The load and the faults must have tested what the options ask for."""
    options, stats, operations = run.options, run.observed.faults, run.history.operations
    yield from _without_success(run)
    yield from check_unexpected_replies(run)
    first = min((fault.start for fault in run.timeline.faults), default=None)
    # A varied run may draw a rate at which only a few requests precede the first fault.
    rate_min = 0.0 if options.vary else min(1.0, (options.rate or inf) / 2)
    may_idle = stats.drills.has_survey
    is_paced = run.topology.has_short_operations and not may_idle
    is_paced = is_paced and run.observed.load.has_load_at_first_fault
    too_light = (
        too_little_contention(operations)
        or too_slow_before(operations, first if is_paced else None, rate=rate_min)
        or why_faults_proved_nothing(options, stats)
    )
    # Maelstrom's commands fix the load and the faults, which need not meet any message of the nodes.
    level = Level.NOTE if options.is_maelstrom_test else Level.INCONCLUSIVE
    if too_light and run.observed.problem is None:  # a run that was cut short had no chance
        subject = SPECIAL_FAULTS if _has_only_special_faults(options) else ""
        subject = Obstacle.of(too_light).place or subject
        text = advised(too_light, run.more_time)
        # A search tries every fault, so it is no mistake of the test that one finds no target.
        is_own_choice = run.is_in_search and not options.named_faults
        is_gap = is_own_choice and too_light == _why_none_had_effect(options, stats)
        untested = "faults that had no effect" if is_gap else ""
        kind = Kind.TOO_QUIET
        yield Finding(level, text, UNLESS_FAILED, kind=kind, subject=subject, untested=untested)
    yield from _gaps(run)
    yield from _injections(run)
    is_meant = options.vary or options.test == PYTEST or options.is_maelstrom_test
    if not (options.faults or run.timeline.coverage or is_meant):
        yield Finding(
            Level.NOTE,
            "no fault was injected, so this run does not show that the system tolerates faults; "
            "pass --faults all to inject many kinds of fault",
            outcomes=["passed"],
            kind=Kind.TOO_QUIET,
        )
    yield from findings(Level.NOTE, stats.points.notes, kind=Kind.COVERAGE)
    yield from hints(stats.points.warnings)
    if run.is_violated and stats.had(Need.CLOCK) and not options.virtual_time:
        yield Finding(Level.NOTE, UNHANDLED_CALLS)


def _gaps(run: EndedRun) -> Iterator[Finding | Row]:
    """Report what each kind of fault has left untested."""
    options, stats = run.options, run.observed.faults
    has_served_by = "served_by" in run.observed.start.client
    gaps = gaps_in_faults(
        run.timeline,
        has_served_by=has_served_by,
        named=options.named_faults,
        topology=run.topology,
        launches=run.observed.ends.launches,
    )
    without_failover = {each.subject for each in check_failovers(run)}  # that explains their gaps
    gaps = [each for each in gaps if each.subject not in without_failover or not each.untested]
    yield from gaps_in_drills(options, stats)
    for name, why in run.observed.load.failed_maintenance.items():
        text = f"the admin operation {name} never succeeded: {why}"
        yield Row.missed(Due.FAULT, _maintenance(name), text)
    yield from (Row.done(Due.FAULT, _maintenance(name)) for name in stats.maintained)
    found = [*gaps, *gaps_in_effects(options, stats, run.more_time)]
    yield from found
    with_gaps = {each.subject for each in found if isinstance(each, Row)}
    yield from (Row.done(Due.FAULT, name) for name in stats.faults if name not in with_gaps)
    yield from _unreached(run)
    for at, why in stats.missed.items():
        yield Row.missed(Due.STEP, at, advised(why, run.more_time), is_required=True)
    yield from (Row.done(Due.STEP, at) for at in stats.reached if at not in stats.missed)


def _injections(run: EndedRun) -> Iterator[Row]:
    """Report the faults that the run has injected or left out, except those that wait for a later run."""
    stats, choices = run.observed.faults, by_subject(dict(run.options.choices))
    yield from (Row.done(Due.INJECTION, name) for name in stats.faults)
    for name, why in stats.skipped.items():
        if not (why.needs_time and name in choices.get(FAULT, ())):
            yield Row.missed(Due.INJECTION, name, advised(why, run.more_time))
    # A run that has not tested one of these is too quiet, and a search then ignores its rows.
    taken = (name for name, is_taken in choices.get(NAMED, {}).items() if is_taken)
    yield from (Row.done(Due.NAMED_FAULT, name) for name in taken)


def _without_success(run: EndedRun) -> Iterator[Finding | Row]:
    """Each kind of operation must succeed.

    Some runs of a search send few requests on purpose. One kind of read and one of write suffice for
    those, and the others are rows, which the search requires of all its runs together.
    """
    if run.observed.problem and not run.history.operations:
        return  # the load has not begun
    doubts = {d.subject: d.text for d in run.checked.doubts if d.kind is Kind.NO_SUCCESS}
    # Unlike the checker, the run knows what the user asked for, however rarely it was sent.
    reasons = {
        f: doubts.get(f) or too_few_successes(run.history.operations, [f])
        for f in run.observed.load.asked
    }
    is_read = run.timeline.accesses.is_read
    served = {is_read(f) for f, why in reasons.items() if not why}
    for f, why in reasons.items():
        if why and is_read(f) in served:
            yield Row.missed(Due.OPERATION, f, why, is_required=True)
        elif why:
            yield Finding(Level.INCONCLUSIVE, why, kind=Kind.NO_SUCCESS, subject=f)
    yield from (Row.done(Due.OPERATION, f) for f in answered(run) if not reasons.get(f))


def _unreached(run: EndedRun) -> Iterator[Row]:
    """Report whether the files and the traffic were within reach of the faults."""
    gaps = [each for each in run.observed.remarks.findings if each.kind is Kind.FAULT_GAP]
    kinds = {name: KINDS.get(name.partition(":")[0]) for name in run.observed.faults.faults}
    for subject, is_needed in (
        (FILES, lambda need: need is Need.DISK),
        (TRAFFIC, lambda need: isinstance(need, Ability)),
    ):
        texts = [each.text for each in gaps if each.subject == subject]
        faults = {name for name, kind in kinds.items() if kind and any(map(is_needed, kind.needs))}
        is_named = not faults.isdisjoint(run.options.named_faults)
        yield from (Row.missed(Due.FAULT, subject, text, is_required=is_named) for text in texts)
        if faults and not texts:
            yield Row.done(Due.FAULT, subject)


def _has_only_special_faults(options: RunOptions) -> bool:
    """Return whether a search has given the run only faults such as those at locks or responses."""
    kinds = [KINDS.get(name.partition(":")[0]) for name in options.drawn_faults]
    return (
        bool(kinds)
        and not options.named_faults
        and all(
            kind and (Placement.OWN_RUNS in kind.placement or Need.VIRTUAL_TIME in kind.needs)
            for kind in kinds
        )
    )


def why_faults_proved_nothing(options: RunOptions, stats: Injected) -> str | None:
    """Return why a fault that the options ask for was not tested, or None if each was."""
    for name in options.named_faults:
        if not stats.faults.get(name):
            if obstacle := stats.not_injected.get(name):
                return obstacle.after(f"too quiet: {name} was never injected; ")
            return Obstacle(f"too quiet: {name} was never injected", needs_time=True)
        if why := _why_no_effect(name, options, stats):
            return f"too quiet: {why}"
    if options.faults and not any(stats.faults.values()):
        return Obstacle("too quiet: no fault was injected", needs_time=True)
    if _cut_traffic(stats) == 0 and _must_cut_traffic(options, stats):
        return (
            f"too quiet: no partition affected any traffic{_cause(options)}. To test without "
            "partitions, pass --faults all,-partition"
        )
    if why_none := _why_none_had_effect(options, stats):
        return why_none
    kills = [kill for kill in stats.kills if kill.new_leader_s is not None]
    is_named = any(kill.fault in options.named_faults for kill in kills)
    # A search draws a light load on purpose.
    if is_named and not options.vary and not any(kill.in_flight for kill in kills):
        return "too quiet: no kill of the leader interrupted a request; raise --rate"
    return None


def _why_none_had_effect(options: RunOptions, stats: Injected) -> str | None:
    reasons = [_why_no_effect(name, options, stats) for name in stats.faults]
    return f"too quiet: {reasons[0]}" if reasons and all(reasons) else None


def faults_without_effect(options: RunOptions, stats: Injected) -> list[str]:
    """Return the kinds of fault that were injected, but do not count as tested."""
    return [name for name in stats.faults if _why_no_effect(name, options, stats)]


def gaps_in_effects(options: RunOptions, stats: Injected, more_time: str) -> list[Finding | Row]:
    """Report each kind of fault that had no effect, failed at times, or could not go on."""
    gaps, remarks = [], []
    for name, count in stats.faults.items():
        if why := _why_no_effect(name, options, stats):
            if name not in options.named_faults:  # otherwise it is the reason for the verdict
                # A fault that always fails has a bug, which the summary must show in full.
                untested = "" if name in stats.errors else f"{name}, which had no effect"
                text = f"{why}; this fault does not count as tested"
                gaps.append(Row.missed(Due.FAULT, name, text, untested))
        elif errors := stats.errors.get(name):
            remarks.append(f"{name} failed in {len(errors)} of {count} attempts: {errors[-1]}")
    caveats = {name: advised(each, more_time) for name, each in stats.caveats.items()}
    absent = findings(Level.SUSPECT, [caveats.pop(NOT_REJOINED, None)], kind=Kind.NO_RECOVERY)
    return [*gaps, *absent, *hints([*remarks, *caveats.values()], UNLESS_FAILED)]


def gaps_in_drills(options: RunOptions, stats: Injected) -> Iterator[Row]:
    """Say which maintenance has always failed in a drill, and that snapshots may be untested."""
    drills = stats.drills
    for name, why in drills.failed_maintenance.items():
        text = f"the admin operation {name} never succeeded in the scenario: {why}"
        yield Row.missed(Due.FAULT, _maintenance(name), text)
    if not drills.presumes_snapshots:
        return
    text = "gong cannot see whether a follower was sent a snapshot or only the log"
    if drills.has_maintenance or options.settings:
        text += "; look for that in the servers' logs"
        yield Row.missed(Due.FAULT, "snapshots", text, "whether a snapshot was sent")
    else:
        text += (
            ", and did nothing to cause one; declare `varied_maintenance` that takes a snapshot, "
            "and make the server keep a short log"
        )
        untested = "snapshots, unless the server took them by itself"
        yield Row.missed(Due.FAULT, "snapshots", text, untested)


def _maintenance(name: str) -> str:
    return f"the maintenance {name}"


def _why_no_effect(name: str, options: RunOptions, stats: Injected) -> str:
    if (errors := stats.errors.get(name)) and len(errors) >= stats.faults[name]:
        return f"{name} failed in every attempt: {errors[-1]}"
    if stats.effects.get(name) != 0:
        return ""
    cause = _cause(options) if name in stats.partitions and name in options.named_faults else ""
    return f"{name} affected no {stats.affects.get(name, Traits.affects)}{cause}"


def _cut_traffic(stats: Injected) -> int | None:
    """Return how much traffic the partitions between nodes have met, if there were any."""
    cuts = [count for name, count in stats.effects.items() if name in stats.partitions]
    return sum(cuts) if cuts else None


def _must_cut_traffic(options: RunOptions, stats: Injected) -> bool:
    """Return whether partitions that meet no traffic suggest a mistake in the test."""
    # A call between two services shows that they use the proxies, although some links are idle.
    if stats.points.has_service_calls:
        return False
    # In namespaces and in virtual time, no connection can bypass gong.
    has_idle_nodes = options.virtual_time and not _is_maelstrom(options)
    if options.hosts or options.network != "proxies" or has_idle_nodes:
        return bool(options.hosts)
    # If gong has chosen the partitions, and had only proxies for them, the test is not to blame.
    is_own_choice = options.vary and not (stats.points.calls or _is_maelstrom(options))
    return not (is_own_choice and stats.had_only_proxies)


def do_nodes_talk(options: RunOptions, stats: Injected) -> bool | None:
    """Return whether the nodes send anything to each other, or None if the run does not show it."""
    traffic = _cut_traffic(stats)
    if traffic is None or (traffic == 0 and _must_cut_traffic(options, stats)):
        return None
    return traffic > 0


def _is_maelstrom(options: RunOptions) -> bool:
    return options.is_maelstrom_test or options.system.startswith(f"{MAELSTROM}:")


def _cause(options: RunOptions) -> str:
    if _is_maelstrom(options):
        return (
            ": no node sent a message to another across a cut link, and messages to clients and "
            "services are not cut; if the nodes do talk to each other, raise --rate"
        )
    if options.hosts:
        return ": no host received a packet from another's IPv4 addresses, as happens behind NAT"
    if options.virtual_time:
        return ": the nodes were idle, or did not use TCP or UDP"
    return f": {_BYPASS}" if options.network == "proxies" else ""


def gaps_in_faults(
    timeline: Timeline,
    *,
    has_served_by: bool = False,
    named: Collection[str] = (),
    topology: Topology = REPLICAS,
    launches: Sequence[tuple[str, int]] = (),
) -> list[Row]:
    """Return a row for each kind of fault that left something untested in a run."""
    history = timeline.history
    size = history.header.get("nodes", history.header.get("replicas"))
    unread, unstopped = timeline.unread_clocks, _unstopped(timeline, launches)
    of_failovers = {fault.name for fault in timeline.faults if fault.declared.tests_failover}
    found = []
    for kind, faults in by_kind(timeline.coverage).items():
        gaps: list[_Gap] = []
        # Nothing can succeed while all nodes are down. Such a fault tests the recovery.
        if any(topology.may_serve_without(len(each.nodes), size) for each in faults):
            gaps += _missing_operations(faults, timeline)
        if kind in of_failovers:
            gaps += _missing_failover(faults, size)
        if kind in unread:
            gaps.append(
                _Gap("the server never read its wall clock while it lasted", "the use of time")
            )
        if kind in unstopped:
            mistake = (
                "the client's `served_by` names the wrong node"
                if has_served_by
                else "the client uses other nodes and should set `served_by` (in a "
                "`ProgramClient`, `chooses_node`)"
            )
            text = "its target kept answering throughout, so either the server was not stopped, or "
            gaps.append(_Gap(text + mistake))
        if gaps:
            reasons, parts = zip(*gaps, strict=True)
            text = f"{kind} was injected {times(len(faults))}: {'; '.join(reasons)}"
            untested = f"{' and '.join(parts)} during {kind}" if all(parts) else ""
            # If gong has ended the process itself, a client that hides its node is the likely cause.
            is_doubtful = kind in unstopped and (has_served_by or not launches)
            is_required = is_doubtful and kind in named
            found.append(Row.missed(Due.FAULT, kind, text, untested, is_required=is_required))
    return found


def _unstopped(timeline: Timeline, launches: Sequence[tuple[str, int]]) -> set[str]:
    """Return the kinds of kill and pause whose targets served in every quarter of their downtime.

    A hook may do nothing, and a signal to a wrapper such as `docker run` misses the server.
    """
    stops = [f for f in timeline.faults if f.is_crash or f.is_pause]
    # A server may drain for long, and it serves between its crashes at crash points.
    faults = [f for f in stops if not (f.declared.stops_gradually or f.crash_points)]
    served: dict[object, list[tuple[float, float]]] = {}
    for each in timeline.history.operations if faults else ():
        if each.outcome is Outcome.OK:
            served.setdefault(each.node, []).append((each.call_time, each.return_time or inf))

    def kept_serving(node: str, start: float, end: float) -> bool:
        times, quarter = served.get(node, []), (end - start) / 4
        return end < inf and all(
            any(
                done < at + quarter
                for _, done in times[
                    bisect_left(times, (at,)) : bisect_left(times, (at + quarter,))
                ]
            )
            for at in (start + number * quarter for number in range(4))
        )

    return {
        f.name
        for f in faults
        if f.nodes and kept_serving(f.nodes[0], f.start, _down_until(f, launches))
    }


def _down_until(fault: Fault, launches: Sequence[tuple[str, int]]) -> float:
    """Return from when on the first target of a kill or a pause may serve again.

    The fault may end much later: it may have further steps, and a restart ends only when all its
    nodes are healthy. A PostgreSQL primary serves five seconds before its standbys reconnect.
    """
    target = node_number(fault.nodes[0])
    own = (time for node, time in launches if node_number(node) == target)
    relaunched = next((time for time in own if time > fault.start), inf)
    return min(relaunched, fault.first_end)


def _missing_failover(faults: Sequence[Coverage], size: object) -> list[_Gap]:
    """Say why these faults tested no failover in a cluster of this size, if they did not."""
    if all(each.hit_leader is False for each in faults):
        return [_Gap("it never hit the leader, so it tested no failover", "a failover")]
    if all(each.leader_changed is False for each in faults) and any(
        each.hit_leader and each.nodes and len(each.nodes) != size for each in faults
    ):
        return [
            _Gap(
                "it hit the leader but no other node took over, so it tested no failover",
                "a failover",
            )
        ]
    return []


def _missing_operations(faults: Sequence[Coverage], timeline: Timeline) -> list[_Gap]:
    """Say which of the workload's operations never succeeded during these faults."""
    reads, writes = sum(each.reads for each in faults), sum(each.writes for each in faults)
    if not reads and not writes:
        return [
            _Gap(
                "no operation succeeded while it lasted, so only the recovery was tested",
                "requests",
            )
        ]
    are_reads = [timeline.accesses.is_read(f) for f in timeline.names if not f.startswith("final-")]
    if not reads and any(are_reads):
        return [_Gap("no read succeeded while it lasted, so a stale read could not show", "reads")]
    if not writes and not all(are_reads):
        return [
            _Gap(
                "no write succeeded while it lasted, so only earlier writes were at risk", "writes"
            )
        ]
    return []
