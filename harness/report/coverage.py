"""Work out what each fault of a history covered: whom it hit, and what succeeded while it lasted.

Everything comes from the annotations, so no kind of fault is treated specially.
"""

import re
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import compress, count, filterfalse, pairwise
from math import inf
from operator import and_, not_
from typing import Any, Final

from msgspec.structs import replace

from gong.harness.report.declared import Declared, declared_by, is_crash, is_pause
from gong.harness.report.faults import CLUSTER, Band, Leader, read_faults
from gong.harness.report.latency import names_of
from gong.harness.report.text import name_text, visible
from gong.history import Event, History, Invocation, Operation, Outcome
from gong.history.analysis import NS_PER_S, Timings
from gong.history.columns import FALSE, TEXT, Columns, OperationsView

READS: Final = frozenset({"contains", "final-read", "get", "peek", "range", "read", "watch"})
"""The operations that count as reads. So do read-only transactions, and operations that returned
false, such as a cas mismatch."""
_LOG_READS: Final = frozenset({"poll", "final-poll", "list-committed-offsets"})
_CLIENT_CONTROL: Final = frozenset({"assign", "subscribe", "crash", "debug-topic-partitions"})
"""The operations of a Kafka client that neither read nor write the log."""
FAILOVER_S: Final = 10.0
"""A new leader is attributed to a fault until this long after its end, or until the next fault that
does not start during the election."""
COVERAGE_COLUMNS: Final = {
    "fault": False,
    "target": False,
    "at": True,
    "lasted": True,
    "hit leader": False,
    "new leader": False,
    "reads ok": True,
    "writes ok": True,
}
"""The headings for `coverage_row`, and whether each column holds numbers."""
_LINK: Final = re.compile(r"(.+)→(.+)")
_NUMBERED: Final = re.compile(r"(?:n|node |replica[ -])(\d+)")
_TXN: Final = "txn"
_READ: Final = (["r"], [":r"], ["rp"], [":rp"])
_WRITE: Final = re.compile(rb'[\[,]\["(?!:?(?:rp?|range|and|mod|[<=>]=?)")')
"""The start of a micro-operation that is not a read or a predicate, in JSON without blanks."""
_CLIENTS: Final = "clients"


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """One injection of a fault, which may have several bands, with the history's own times."""

    name: str
    nodes: tuple[str, ...]
    """The nodes that it was aimed at. There are none if it concerns the whole cluster."""
    start: float
    in_place: float
    """When the fault had certainly begun. Jepsen records that separately."""
    end: float
    """Infinity if nothing ended the fault."""
    value: Mapping[str, Any]
    is_crash: bool = False
    is_pause: bool = False
    """Whether the fault began with a kill, or with a pause."""
    crash_points: tuple[str, ...] = ()
    event: str = ""
    """A description of the event that the fault waited for."""
    action: str = ""
    """What the fault did to a call between services, if its name does not say."""

    @property
    def declared(self) -> Declared:
        """What the fault says about itself."""
        return declared_by(self.name, self.value)

    @property
    def moment(self) -> str:
        """The crash points, the event or the call at which the fault struck, if it chose any."""
        return "; then ".join(self.crash_points) or self.event

    def __str__(self) -> str:
        name = self.action or self.name
        is_named = not self.nodes or self.nodes == (name.partition(":")[2],)
        text = name if is_named else f"{name} on {', '.join(self.nodes)}"
        return f"{text} ({self.moment})" if self.moment else text


@dataclass(frozen=True, slots=True, kw_only=True)
class Coverage:
    """What one fault covered. Times are seconds since the first call."""

    fault: str
    nodes: tuple[str, ...]
    start_s: float
    seconds: float | None
    """None if nothing ended the fault."""
    hit_leader: bool | None
    leader_changed: bool | None
    """Both are None if the history does not say which node was the leader."""
    reads: int
    writes: int
    """The numbers of operations that started and succeeded while the fault lasted."""
    moment: str = ""
    action: str = ""
    """Both are those of `Fault`."""


def faults_of(history: History) -> list[Fault]:
    """Return the faults of a history, in the order in which they started."""
    annotations = _timed(history)
    in_place = {
        first.time: second.time
        for first, second in pairwise(annotations)
        if (first.process, first.f) == (second.process, second.f)
        and (history.format.startswith("jepsen") or isinstance(first, Invocation))
        and second.time is not None
    }
    injections: dict[object, list[Band]] = {}
    for number, band in enumerate(read_faults(annotations).bands):
        identity = repr(band.value["starts"]) if "starts" in band.value else number
        injections.setdefault(identity, []).append(band)
    size = history.header.get("nodes", history.header.get("replicas"))
    found = [
        Fault(
            name=name_text(bands[0].fault),
            nodes=_nodes(bands, size if isinstance(size, int) else 0),
            start=bands[0].start,
            in_place=in_place.get(bands[0].start, bands[0].start),
            end=max(inf if band.end is None else band.end for band in bands),
            value=bands[0].value,
            is_crash=is_crash(bands[0].kind, bands[0].value),
            is_pause=is_pause(bands[0].kind, bands[0].value),
            event=visible(max(str(band.value.get("event", "")) for band in bands)),
            action=_action(bands[0]),
            crash_points=tuple(
                visible(str(point)) for band in bands if (point := band.value.get("crash_point"))
            ),
        )
        for bands in injections.values()
    ]
    return sorted(found, key=lambda fault: fault.start)


def _action(band: Band) -> str:
    """Return the action that a fault chose at a call. Such a fault records the request's `ids`."""
    is_chosen = "ids" in band.value and band.kind != band.fault.partition(":")[0]
    return name_text(band.kind) if is_chosen else ""


def _nodes(bands: Sequence[Band], size: int) -> tuple[str, ...]:
    """Return the targets of the bands. A partition that singles out none has those it isolates.

    A node is isolated if it is cut off from the clients, or from a majority of the `size` nodes.
    """
    named = [node for band in bands if band.target != CLUSTER for node in band.target.split(", ")]
    cut = bands[0].value.get("cut")
    if not isinstance(cut, list) or (named and len(named) != size):
        return tuple(dict.fromkeys(named))
    links = {frozenset(link.groups()) for each in cut if (link := _LINK.fullmatch(str(each)))}
    lost = Counter(node for link in links for node in link if node != _CLIENTS)
    size = max(size, len(lost))
    return tuple(
        name_text(node)
        for node in sorted(lost)
        if 2 * lost[node] >= size or frozenset((node, _CLIENTS)) in links
    )


def coverage(history: History, timings: Timings | None = None) -> list[Coverage]:
    """Return the coverage of each fault. `timings` are those of the history's operations."""
    faults = faults_of(history)
    if not faults:
        return []
    timings = timings or Timings(history.operations)
    origin = timings.calls[0] if timings.calls else faults[0].start
    leaders = read_faults(_timed(history)).leaders
    reads, writes = successes(history, timings)
    vacant = _vacancies(faults, leaders, writes)
    starts = [fault.start for fault in compress(faults, map(not_, vacant))]
    found = []
    for fault, is_vacant in zip(faults, vacant, strict=True):
        following = bisect_left(starts, fault.end)
        until = min([fault.end + FAILOVER_S * NS_PER_S, *starts[following : following + 1]])
        before = _last_seen(leaders, fault.start)
        after = [leader for leader in leaders if fault.start < leader.time <= until]
        found.append(
            Coverage(
                fault=fault.name,
                nodes=fault.nodes,
                start_s=round((fault.start - origin) / NS_PER_S, 3),
                seconds=None
                if fault.end == inf
                else round((fault.end - fault.start) / NS_PER_S, 3),
                hit_leader=_hit_leader(fault, before, is_vacant=is_vacant),
                leader_changed=_has_changed(before, after),
                reads=reads.between(fault.in_place, fault.end),
                writes=writes.between(fault.in_place, fault.end),
                moment=fault.moment,
                action=fault.action,
            )
        )
    return found


def _last_seen(leaders: Sequence[Leader], time: float) -> dict[str, str]:
    """Return the node that was last seen as the leader of each shard."""
    return {leader.shard: leader.name for leader in leaders if leader.time <= time}


def _vacancies(
    faults: Sequence[Fault], leaders: Sequence[Leader], writes: "Successes"
) -> list[bool]:
    """Return for each fault whether it started after the leader's crash, with no successor yet.

    A leader that is elected again is not annotated again, but a successful write reveals it.
    """
    vacant = []
    crash: Fault | None = None
    for fault in faults:
        seen = _last_seen(leaders, fault.start)
        if crash is not None and (
            fault.value.get("leader") is True
            or seen != _last_seen(leaders, crash.start)
            or writes.between(crash.start, fault.start)
        ):
            crash = None
        vacant.append(crash is not None)
        if fault.is_crash and _hit_leader(fault, seen, is_vacant=vacant[-1]):
            crash = fault
    return vacant


def _hit_leader(fault: Fault, leaders: Mapping[str, str], *, is_vacant: bool) -> bool | None:
    if isinstance(recorded := fault.value.get("leader"), bool):
        return recorded
    if not leaders:
        return None
    if not fault.nodes:
        return "cut" not in fault.value  # such a partition left every node with a majority
    if is_vacant:
        return False
    return not {*map(node_number, fault.nodes)}.isdisjoint(map(node_number, leaders.values()))


def node_number(node: str) -> str:
    """Return a name that is the same for `n2`, `node 2` and `replica 2`."""
    numbered = _NUMBERED.fullmatch(node)
    return numbered[1] if numbered else node


def _has_changed(before: Mapping[str, str], after: Sequence[Leader]) -> bool | None:
    if not before:
        return None
    return any(leader.name != before.get(leader.shard, leader.name) for leader in after)


class Successes:
    """The times of some successful operations, sorted by call time."""

    def __init__(self, timings: Timings, is_chosen: bytes) -> None:
        is_chosen = bytes(map(and_, is_chosen, timings.has(Outcome.OK)))
        self._calls = list(compress(timings.calls, is_chosen))
        self.returns = list(compress(timings.returns, is_chosen))

    def between(self, start: float, end: float) -> int:
        """Count the operations that both started and succeeded between these times."""
        first, last = bisect_left(self._calls, start), bisect_right(self._calls, end)
        if end == inf:
            return last - first
        return sum(time <= end for time in self.returns[first:last])


def reads_among(names: Collection[str]) -> frozenset[str]:
    """Return the reads among a history's operations, which are given by their lower-case names.

    A poll reads a log, to which clients send, but it removes an element from a priority queue.
    """
    return (READS | _LOG_READS if "send" in names else READS).intersection(names)


def successes(history: History, timings: Timings) -> tuple[Successes, Successes]:
    """Return the successful reads and the successful writes."""
    operations = history.operations
    names = names_of(operations)
    lowered = {name: name.lower() for name in set(names)}
    names = [lowered[name] for name in names]
    distinct = set(lowered.values())
    reads, ignored = reads_among(distinct), _CLIENT_CONTROL if "send" in distinct else ()
    if isinstance(operations, OperationsView) and _TXN not in distinct:
        outputs = operations.columns.native.output
        are_reads = [f in reads or out == FALSE for f, out in zip(names, outputs, strict=True)]
    elif isinstance(operations, OperationsView) and distinct == {_TXN}:
        are_reads = _are_read_only(operations.columns)
    else:
        are_reads = [is_read(operation, reads) for operation in operations]
    order = timings.positions
    return (
        Successes(timings, bytes(are_reads[n] for n in order)),
        Successes(timings, bytes(not (are_reads[n] or names[n] in ignored) for n in order)),
    )


def _are_read_only(columns: Columns) -> list[bool]:
    """Examine transactions as text, because decoding them takes longer than checking them."""
    text, starts, search = columns.text_bytes, [0, *columns.native.text_ends], _WRITE.search
    return [
        word & 3 == TEXT and not search(text, starts[word >> 2], starts[(word >> 2) + 1])
        for word in columns.native.value
    ]


def is_read(operation: Operation, reads: Collection[str]) -> bool:
    """Return whether the operation changes nothing, given the names of the reads."""
    if operation.f == _TXN and isinstance(operation.value, list):
        return all(isinstance(step, list) and step[:1] in _READ for step in operation.value)
    return operation.f.lower() in reads or operation.output is False


def _timed(history: History) -> Sequence[Event]:
    """Return the annotations with times.

    In a history without times, operations use their positions in the file, and the annotations take
    the remaining positions.
    """
    if history.has_times or not history.annotations:
        return history.annotations
    if history.columns is None:
        taken = {time for o in history.operations for time in (o.call_time, o.return_time)}
    else:
        taken = {*history.columns.native.call_time, *history.columns.native.return_time}
    gaps = filterfalse(taken.__contains__, count())
    return [replace(event, time=next(gaps)) for event in history.annotations]


def columns_for(faults: Sequence[Coverage]) -> dict[str, bool]:
    """Return `COVERAGE_COLUMNS`, without those about the leader if it was never known."""
    knows_leader = any(each.hit_leader is not None for each in faults)
    return {
        heading: is_number
        for heading, is_number in COVERAGE_COLUMNS.items()
        if knows_leader or "leader" not in heading
    }


def coverage_row(fault: Mapping[str, Any]) -> tuple[str, ...]:
    """Format the JSON form of a `Coverage` as the cells below `COVERAGE_COLUMNS`."""
    answers = {True: "yes", False: "no", None: "-"}
    return (
        fault.get("action") or fault["fault"],
        ", ".join(fault["nodes"]).replace(", replica ", ", ") or CLUSTER,
        f"{fault['start_s']:.1f} s",
        "to the end" if fault["seconds"] is None else f"{fault['seconds']:.1f} s",
        answers[fault["hit_leader"]],
        answers[fault["leader_changed"]],
        f"{fault['reads']:,}",
        f"{fault['writes']:,}",
    )
