"""Interpret a history's annotations as fault intervals (bands), single events and leaderships.

An annotation whose value has `"starts": ID` opens a band, and one with `"ends": ID` closes it,
whatever their names are. Faults can therefore overlap, and a new kind needs no change here.

`read_run` reads the annotations of gong's own runs, and guesses nothing. `foreign_faults` translates
those of all other histories.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import inf
from typing import Any, Final

from msgspec import UNSET

from gong.harness.timeline.load import OWN_PAUSES
lazy from gong.harness.formatting.text import detail_text, name_text
lazy from gong.harness.timeline.declared import declared_by, family_of, is_crash, label_of
lazy from gong.harness.timeline.results import (
    Miss,
)
lazy from gong.history import Event

LEADERS: Final = frozenset({"leader", "leader-change", "new-leader", "elected"})
NO_LEADERS: Final = "no-leaders"
"""The annotation that retracts all earlier leaders, because the system turned out to have none, or
another number of them."""
NUMBERED_SHARD: Final = "#"
"""The prefix of a shard that gong has numbered, because the adapter does not name it."""
KEY_SHARDS: Final = "key-shards"
"""The annotation whose value lists the keys of each shard."""
NO_EVENTS: Final = (KEY_SHARDS, OWN_PAUSES)
"""The annotations that only carry data, and whose times mean nothing."""
TARGETS: Final = ("replica", "node", "target", "id", "replicas", "nodes", "targets")
_BOOKKEEPING: Final = ("starts", "ends", "nemesis", "declares", "brief_event")
"""The fields of a value that only gong's own rules read, and that are not shown as details."""
REPLICA: Final = "replica"
"""The word before the number in the name of a replica."""
CLUSTER: Final = "cluster"
"""The target of a fault that names none."""
_NUMBERED: Final = re.compile(r"(?:n|node |replica[ -])(\d+)")


@dataclass(slots=True, kw_only=True)
class Band:
    """A fault in effect from `start` to `end`; `end` is None when nothing ended it."""

    kind: str
    target: str
    start: int
    end: int | None = None
    detail: str = ""
    heal: int | None = field(default=None, repr=False)
    """The time of a general heal during a crash. It ends the band unless a restart follows."""
    value: Mapping[str, Any] = field(default_factory=dict, repr=False, compare=False)
    """The value of the annotation that opened the band, if it is a mapping."""
    results: Mapping[str, Any] = field(default_factory=dict, repr=False, compare=False)
    """The value of the annotation with which gong ended it."""
    effect: str = field(default="", repr=False, compare=False)
    """For a fault without an ID, `crash`, `pause`, `partition` or `clock`, if that is known."""
    in_place: int | None = field(default=None, repr=False, compare=False)
    """When the action that began the fault completed, if the history records that separately."""
    healed: int | None = field(default=None, repr=False, compare=False)
    """When the action that ended the fault completed. `end` is when it was invoked."""
    certain_until: float = field(default=inf, repr=False, compare=False)
    """For a pause, the time of the first restart that may have replaced the paused process."""
    is_unconfirmed: bool = field(default=False, repr=False, compare=False)
    """Whether the action names no node and has no result, so that it may have done nothing."""

    @property
    def fault(self) -> str:
        """The name of the fault of which this band is a part."""
        return str(self.value.get("nemesis", self.kind))

    @property
    def family(self) -> str:
        """A key of `FAMILIES`, or "other"."""
        return declared_by(self.fault, self.value).family or self.effect or family_of(self.label)

    @property
    def label(self) -> str:
        """The name under which the band is shown."""
        return label_of(self.kind, self.fault)


@dataclass(frozen=True, slots=True, kw_only=True)
class Mark:
    """A single event."""

    f: str
    target: str
    time: int
    detail: str = ""
    is_healing: bool = field(default=False, compare=False)
    """Whether it is meant to end a fault. Without a `miss`, there was none for it to end."""
    miss: Miss | None = field(default=None, compare=False)
    """Why the action did not happen, if it did not."""
    until: float | None = field(default=None, compare=False)
    """For a fault that threw or did not complete, when it would have ended if it had happened."""

    @property
    def is_unknown(self) -> bool:
        """Whether it happened, and gong cannot tell whether it begins or ends a fault."""
        return not (self.is_healing or self.miss)

    @property
    def may_be_fault(self) -> bool:
        """Whether it may have harmed the system, although the history does not show that."""
        return not self.is_healing and self.miss in (None, Miss.THREW, Miss.UNFINISHED)

    @property
    def remark(self) -> str:
        """The detail, after the reason why the action did not happen."""
        return ": ".join(filter(None, (self.miss, self.detail)))


@dataclass(frozen=True, slots=True, kw_only=True)
class Leader:
    """`name` leads from `time` on, until it is killed or another node leads the shard."""

    name: str
    time: int
    detail: str = ""
    shard: str = ""
    killed: float = inf


@dataclass(slots=True)
class Faults:
    """The bands, single events and leaders of a history, with the history's own times."""

    bands: list[Band] = field(default_factory=list)
    marks: list[Mark] = field(default_factory=list)
    leaders: list[Leader] = field(default_factory=list)


class Collector:
    """What both readers share: the bands so far, and the leaders that they have not killed."""

    def __init__(self) -> None:
        self._faults = Faults()
        self._leading: dict[str, int] = {}
        """The position of each shard's leader among all leaders, until it is killed."""

    def finish(self) -> Faults:
        """Return what the annotations have said."""
        for band in self._faults.bands:
            if band.end is None:
                band.end = band.heal
        return self._faults

    def _add_band(self, band: Band) -> None:
        self._faults.bands.append(band)
        if band.effect == "crash" or is_crash(band.kind, band.value):
            for shard, place in [*self._leading.items()]:
                leader = self._faults.leaders[place]
                if node_number(leader.name) in nodes_of(band):
                    self._faults.leaders[place] = replace(leader, killed=band.start)
                    del self._leading[shard]

    def _read_leader(self, band: Band, target: str | None) -> None:
        if band.kind == NO_LEADERS:
            self._faults.leaders.clear()
            self._leading.clear()
        elif target is not None:
            shard = detail_text(band.value.get("shard"))
            self._add_leader(Leader(name=target, time=band.start, detail=band.detail, shard=shard))

    def _add_leader(self, leader: Leader) -> None:
        leaders, place = self._faults.leaders, self._leading.get(leader.shard)
        if place is None or leaders[place].name != leader.name:
            self._leading[leader.shard] = len(leaders)
            leaders.append(leader)


def read_run(annotations: Iterable[Event]) -> Faults:
    """Sort the annotations of one of gong's runs into bands, events and leaders."""
    reader = _RunReader()
    for event in annotations:
        if event.time is not None and event.f is not None and event.f not in NO_EVENTS:
            reader.read(event, event.f, event.time)
    return reader.finish()


class _RunReader(Collector):
    """Only an ID begins a fault. The same ID ends it, and so do gong's `heal` and `restart`."""

    def __init__(self) -> None:
        super().__init__()
        self._open: list[tuple[Band, set[str]]] = []
        """Each band that nothing has ended, with its nodes that have not been restarted."""

    def read(self, event: Event, f: str, time: int) -> None:
        """Interpret the next annotation."""
        target, detail = target_of(event), detail_of(event)
        value = event.value if isinstance(event.value, Mapping) else {}
        band = Band(kind=f, target=target or CLUSTER, start=time, detail=detail, value=value)
        mark = Mark(f=f, target=band.target, time=time, detail=detail)
        if "starts" in value:
            self._add_band(band)
            self._open.append((band, nodes_of(band)))
        elif f in LEADERS or f == NO_LEADERS:
            self._read_leader(band, target)
        elif "ends" in value or f in ("heal", "restart"):
            has_ended = self._end(value, target, time) if "ends" in value else self._heal(mark)
            if not has_ended:
                self._faults.marks.append(replace(mark, is_healing=True))
            self._open = [(each, nodes) for each, nodes in self._open if each.end is None]
        else:
            self._faults.marks.append(mark)

    def _end(self, value: Mapping[str, Any], target: str | None, time: int) -> bool:
        """End the fault's band on this target, or else all its bands. Return whether it had any."""
        bands = [band for band, _ in self._open if band.value["starts"] == value["ends"]]
        bands = [band for band in bands if band.value.get("part") == value.get("part")]
        on_target = [band for band in bands if band.target == target]
        for band in on_target or bands:
            band.end = band.healed = time
            band.results = value
        return bool(bands)

    def _heal(self, mark: Mark) -> bool:
        """Read a `heal` or a `restart` that belongs to no fault. Return whether it concerned any."""
        has_found = False
        for band, down in self._open:
            is_kill = is_crash(band.kind, band.value)
            if mark.f == "heal" and is_kill:
                band.heal = band.healed = mark.time
            elif mark.f == "heal":
                band.end = band.healed = mark.time
            elif is_kill and down & nodes_of(mark):
                down.difference_update(nodes_of(mark))
                if not down:
                    band.end = band.healed = mark.time
            else:
                continue
            has_found = True
        return has_found


def nodes_of(band: Band | Mark) -> set[str]:
    """Return the `node_number` of each target. A keyword such as `:majority` names no node."""
    names = () if band.target == CLUSTER else band.target.split(", ")
    return {node_number(name) for name in names if not name.startswith(":") or name[-1].isdigit()}


def nodes_text(nodes: Sequence[str]) -> str:
    """List the nodes of a fault briefly, as in `replica 1, 2`."""
    others = [name.removeprefix(f"{REPLICA} ") for name in nodes[1:]]
    return ", ".join([*nodes[:1], *others]) or CLUSTER


def node_number(node: str) -> str:
    """Return a name that is the same for `n2`, `node 2` and `replica 2`."""
    numbered = _NUMBERED.fullmatch(node)
    return numbered[1] if numbered else node


def detail_of(event: Event) -> str:
    """Describe the annotation's value, without the target."""
    value = event.value
    if isinstance(value, Mapping):
        hidden = (*TARGETS, *_BOOKKEEPING)
        is_from_gong = "starts" in value
        value = {name: each for name, each in value.items() if name not in hidden}
        # gong describes the event or the call at which a fault struck in a whole sentence.
        event_text = detail_text(value.pop("event", None)) if is_from_gong else ""
        if event_text and (ids := value.pop("ids", None)):
            value["the call mentioned"] = ids
        return "; ".join(filter(None, (event_text, detail_text(value))))
    return "" if event.node is None and target_of(event) is not None else detail_text(value)


def target_of(event: Event) -> str | None:
    """Return the target of a fault: the annotation's node, or the node that its value names."""
    if event.node is not None:
        return name_text(event.node)
    value: Any = event.value
    if value is UNSET or value is None or isinstance(value, bool | float):
        return None
    if isinstance(value, Mapping):
        for name in TARGETS:
            if (named := value.get(name, value.get(f":{name}"))) is not None:
                return _target_name(name, named)
        return None
    return _target_name("replica", value) if isinstance(value, int | str) else None


def _target_name(field_name: str, value: object) -> str:
    if isinstance(value, list):
        return ", ".join(_target_name(field_name, each) for each in value) or CLUSTER
    if isinstance(value, int):
        return f"{'node' if field_name.startswith('node') else REPLICA} {value}"
    return name_text(value)
