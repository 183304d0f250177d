"""The faults of a history, each with its times, its nodes and the links that it has cut."""

import dataclasses
import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import count, filterfalse
from math import inf
from typing import Any, Final

from msgspec import Struct, ValidationError, convert
from msgspec.structs import asdict, replace

lazy from gong.harness.formatting.text import name_text, visible
lazy from gong.harness.timeline.bands import CLUSTER, Band, Faults, node_number, read_run
lazy from gong.harness.timeline.declared import Declared, declared_by, family_of, is_crash, is_pause
lazy from gong.harness.timeline.earlier_runs import has_ids
lazy from gong.harness.timeline.foreign_faults import read_faults
lazy from gong.harness.timeline.load import rounded_s
lazy from gong.history import Event, History, Invocation

CLIENTS: Final = "clients"
"""The end of a link at which the clients are."""
_LINK: Final = re.compile(r"(.+)→(.+)")
_LOSSES: Final = ("files_with_lost_data", "lost_names")
_DISK_ERRORS: Final = ("write-error", "sync-error", "read-error")
EXITS_ALLOWED_UNTIL: Final = "exits_allowed_until"
"""The field of a fault's end that says from when on its nodes had to work again."""
PAIRS: Final = "fault_pairs"
"""The field of a history's header in which the user names the annotations that belong together."""
LEADER_LOSS: Final = "leader_loss"
"""The field of a fault's end that has a `LeaderLoss`."""


class LeaderLoss(Struct, frozen=True, kw_only=True):
    """What a run records about a fault that has taken out a leader."""

    nodes: tuple[str, ...]
    """The nodes that were out, with the replicas in their processes."""
    shards: tuple[str, ...]
    """The shards that they led, if the system has several."""
    until: int
    """When the healing began. A restarted node may serve or vote long before the fault's end."""
    bound_s: float
    """After this long, the failover is missing."""
    is_tolerable: bool
    """Whether so few nodes were out that a failover is to be expected."""
    rejoin_max_s: float = 0.0
    """For how long after its restart another node that refuses writes counts as out."""

    def includes(self, node: object) -> bool:
        """Return whether the node with this name was out."""
        return node_number(str(node)) in map(node_number, self.nodes)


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
    healing: float = 0
    """How long the action took that was invoked at `end`. The fault ended at some time during it."""
    certain_until: float = inf
    """When another action may have ended the fault before its `end`."""
    value: Mapping[str, Any]
    first_end: float = inf
    """When the first of its bands ended."""
    is_crash: bool = False
    is_pause: bool = False
    """Whether the fault began with a kill, or with a pause."""
    crash_points: tuple[str, ...] = ()
    event: str = ""
    """A description of the event that the fault waited for."""
    brief_event: str = ""
    """The `event` without the name of its call. It is empty unless the history has recorded it."""
    action: str = ""
    """What the fault did to a call between services, if its name does not say."""
    cut: tuple[tuple[str, str], ...] | None = None
    """The links that a partition has cut. Each end is `CLIENTS` or a `node_number`."""
    excuses_crashes: bool = False
    """Whether any of its steps declares that."""
    excused: tuple[tuple[float, float], ...] = ()
    """The periods of those steps. Each ends when the disk is repaired, which precedes the restart."""
    has_lost_data: bool | None = None
    """Whether a power cut has discarded anything on disk. It is None for other faults."""
    has_effect: bool = True
    """It is false if the disk has reported that the fault hit no operation."""
    leader_loss: LeaderLoss | None = None
    parts: tuple[Fault, ...] = ()
    """The actions of a fault such as a storm, each under its own name."""

    @property
    def until(self) -> float:
        """The end that the figures show. The loss of a leader ends when its healing begins."""
        return min(self.leader_loss.until, self.end) if self.leader_loss else self.end

    @property
    def seconds(self) -> float | None:
        """The length that the figures show, or None if nothing ended the fault."""
        return None if self.until == inf else rounded_s(self.until - self.start)

    @property
    def healed(self) -> float:
        """When the fault had certainly ended."""
        return self.end + self.healing

    @property
    def exact_name(self) -> str:
        """The name, or that of the one error which `disk-error` has chosen."""
        if (error := self.value.get("fault")) in _DISK_ERRORS:
            return re.sub("^disk-error", f"disk-{error}", self.name)
        return self.action or self.name

    @property
    def node_numbers(self) -> frozenset[str]:
        """The `node_number` of each of its nodes."""
        return frozenset(map(node_number, self.nodes))

    @property
    def declared(self) -> Declared:
        """What the fault says about itself."""
        return declared_by(self.name, self.value)

    @property
    def kills(self) -> bool:
        """Whether it has killed a node, either at its start or at a call."""
        return self.is_crash or family_of(self.action) == "crash"

    @property
    def stops_caller(self) -> bool:
        """Whether it has killed or paused a node at a call."""
        return family_of(self.action) in ("crash", "pause")

    @property
    def moment(self) -> str:
        """The crash points, the event or the call at which the fault struck, if it chose any."""
        return "; then ".join(self.crash_points) or self.event

    def excuses_crash(self, node: str, time: float) -> bool:
        """Return whether a process of the node may crash at this time.

        There is no period of grace, because gong kills the processes that a failing disk has hit.
        """
        is_during = any(start <= time <= end for start, end in self.excused)
        return is_during and self.has_effect and node in self.nodes

    def __str__(self) -> str:
        name = self.exact_name
        is_named = not self.nodes or self.nodes == (name.partition(":")[2],)
        text = name if is_named else f"{name} on {', '.join(self.nodes)}"
        return f"{text} ({self.moment})" if self.moment else text


def annotations_of(history: History) -> Faults:
    """Return what the annotations of a history say."""
    pairs = history.header.get(PAIRS)
    annotations = [*timed_annotations(history)]
    if "nemesis" in history.header and not pairs and has_ids(annotations):
        return read_run(annotations)
    return read_faults(annotations, pairs if isinstance(pairs, Mapping) else None)


def faults_of(history: History) -> list[Fault]:
    """Return the faults of a history, in the order in which they started."""
    injections: dict[object, list[Band]] = {}
    for number, band in enumerate(annotations_of(history).bands):
        identity = repr(band.value["starts"]) if "starts" in band.value else number
        injections.setdefault(identity, []).append(band)
    faults = [_with_parts(bands, cluster_size(history)) for bands in injections.values()]
    return sorted(faults, key=lambda fault: fault.start)


def separate_faults(history: History) -> list[Fault]:
    """Return the faults of a history, with the `parts` of a fault in its place."""
    return [part for fault in faults_of(history) for part in fault.parts or [fault]]


def _with_parts(bands: Sequence[Band], size: int) -> Fault:
    parts = (
        dataclasses.replace(_fault_of([band], size), name=name_text(band.kind))
        for band in bands
        if band.value.get("is_part")
    )
    return dataclasses.replace(_fault_of(bands, size), parts=tuple(parts))


def cluster_size(history: History) -> int:
    """Return the number of nodes, or 0 if the history does not say."""
    size = history.header.get("nodes", history.header.get("replicas"))
    return size if isinstance(size, int) else 0


def _fault_of(bands: Sequence[Band], size: int) -> Fault:
    """Join the bands of one injection into a cluster of `size` nodes."""
    first = bands[0]
    points = [band.value.get("crash_point") for band in bands]
    losses = [band.results[name] for band in bands for name in _LOSSES if name in band.results]
    excusing = [b for b in bands if declared_by(name_text(b.fault), b.value).excuses_crashes]
    end = max(inf if band.end is None else band.end for band in bands)
    described = max(bands, key=lambda band: str(band.value.get("event", "")))
    return Fault(
        name=name_text(first.fault),
        nodes=_nodes(bands, size),
        start=first.start,
        in_place=first.in_place or first.start,
        end=end,
        healing=max(0, *((band.healed or 0) - end for band in bands)),
        certain_until=first.certain_until,
        value=first.value,
        first_end=inf if first.end is None else first.end,
        is_crash=first.effect == "crash" or is_crash(first.kind, first.value),
        is_pause=first.effect == "pause" or is_pause(first.kind, first.value),
        event=visible(str(described.value.get("event", ""))),
        brief_event=visible(str(described.value.get("brief_event", ""))),
        action=_action(first),
        cut=_cut(first),
        excuses_crashes=bool(excusing),
        excused=tuple(map(_excused_period, excusing)),
        has_lost_data=any(losses) if losses else None,
        has_effect=any(band.results.get("affected_operations") != 0 for band in bands),
        crash_points=tuple(visible(str(point)) for point in points if point),
        leader_loss=_leader_loss(first),
    )


def _leader_loss(band: Band) -> LeaderLoss | None:
    try:
        loss: LeaderLoss | None = convert(band.results.get(LEADER_LOSS), LeaderLoss | None)
    except ValidationError:  # an annotation may have any value, so this one is not gong's
        return None
    return loss


def _excused_period(band: Band) -> tuple[float, float]:
    end = inf if band.end is None else band.end
    until = band.results.get(EXITS_ALLOWED_UNTIL)
    return band.start, min(end, until) if isinstance(until, int) else end


def _action(band: Band) -> str:
    """Return the action that a fault chose at a call. Such a fault records the request's `ids`."""
    is_chosen = "ids" in band.value and band.kind != band.fault.partition(":")[0]
    return name_text(band.kind) if is_chosen else ""


def _cut(band: Band) -> tuple[tuple[str, str], ...] | None:
    if not isinstance(listed := band.value.get("cut"), list):
        return None
    ends = (str(link).partition("→") for link in listed)
    return tuple((node_number(source), node_number(target)) for source, _, target in ends)


def _nodes(bands: Sequence[Band], size: int) -> tuple[str, ...]:
    """Return the targets of the bands. If a partition names none or all, return the isolated nodes.

    A node is isolated if it is cut off from the clients, or from a majority of the `size` nodes.
    """
    named = [node for band in bands if band.target != CLUSTER for node in band.target.split(", ")]
    cut = bands[0].value.get("cut")
    if not isinstance(cut, list) or (named and len(bands[0].target.split(", ")) != size):
        return tuple(dict.fromkeys(named))
    links = {frozenset(link.groups()) for each in cut if (link := _LINK.fullmatch(str(each)))}
    links_lost = Counter(node for link in links for node in link if node != CLIENTS)
    size = max(size, len(links_lost))
    return tuple(
        name_text(node)
        for node in sorted(links_lost)
        if 2 * links_lost[node] >= size or frozenset((node, CLIENTS)) in links
    )


def timed_annotations(history: History) -> Sequence[Event]:
    """Return the annotations as `read_faults` needs them: with times, and with their invocations.

    In a history without times, operations use their positions in the file, and the annotations take
    the remaining positions.
    """
    annotations = history.annotations
    if history.format.startswith("jepsen"):
        annotations = _with_invocations(annotations)
    if history.has_times or not annotations:
        return annotations
    if history.columns is None:
        taken = {time for o in history.operations for time in (o.call_time, o.return_time)}
    else:
        taken = {*history.columns.native.call_time, *history.columns.native.return_time}
    gaps = filterfalse(taken.__contains__, count())
    return [replace(event, time=next(gaps)) for event in annotations]


def _with_invocations(annotations: Sequence[Event]) -> Sequence[Event]:
    """Jepsen's nemesis records each action as two `info` events. Make the first an invocation.

    The events of a process that are not all in such pairs were written by another tool, and stay.
    """
    places = defaultdict[object, list[int]](list)
    for place, event in enumerate(annotations):
        places[event.process].append(place)
    found = list(annotations)
    for own in places.values():
        pairs = list(zip(own[::2], own[1::2], strict=False))  # a test may end during an action
        if all(found[first].f == found[second].f for first, second in pairs):
            # A lone event with a value may be a result that another tool has recorded.
            has_invocations = bool(pairs) or found[own[0]].value is None
            for first in own[::2] if has_invocations else ():
                fields = asdict(found[first])
                found[first] = Invocation(
                    **{name: fields[name] for name in Event.__struct_fields__}
                )
    return found
