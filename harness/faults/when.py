"""`gong.When`, which ties a fault to an event, and the names with `@` in `--faults`."""

import re
from collections.abc import Iterable, Mapping, Sequence
from math import inf
from random import Random
from typing import Any, Final

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from gong.harness.errors import InputError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Kind, Need, Role
from gong.harness.faults.kinds import AT_POINTS, KINDS
from gong.harness.faults.moments.sources import SOURCES
from gong.harness.faults.moments.watch import FILE, LEADER, LOG, RECEIVED, SENT, Event
from gong.harness.faults.plan import Moment, Plan, PlannedFault, Source

_SOURCES: Final[dict[str, Source]] = {
    LOG: LOG,
    LEADER: LEADER,
    SENT: SENT,
    RECEIVED: RECEIVED,
    "point": FILE,
    "call": "response",
}
"""The source for each argument of `When`."""
_LENGTH_S: Final = 2.0
_INHERITED: Final = (
    "nodes_min",
    "is_momentary",
    "is_confined",
    "excuses_crashes",
    "stops_gradually",
    "counts_traffic",
    "affects",
    "family",
)


class When(Fault):
    """Injects a fault at an event, into the node that had the event.

    Name exactly one event. The run is undecided if it never occurs. Raises InputError.

    gong watches for most events during the whole load. A fault at a crash point or at a call instead
    takes turns with the other faults, and waits for its event when it is due.

    Args:
        fault: a `gong.Fault`, or a name as for `--faults`.
        log: a regular expression that is searched in each new log line.
        leader: whether the event is that another node becomes the leader.
        sent: the type of a message that a Maelstrom node sends to another.
        received: the type of a message that a Maelstrom node receives from another.
        point: a regular expression that is searched in the name of each crash point.
        call: a regular expression that is searched in the name of each call, at its response.
        length_s: how long the fault lasts. The default is 2 s, or varies if the fault takes turns.
    """

    tests_failover = False  # the event decides which node is hit

    def __init__(
        self,
        fault: Kind | str,
        *,
        log: str | None = None,
        leader: bool = False,
        sent: str | None = None,
        received: str | None = None,
        point: str | None = None,
        call: str | None = None,
        length_s: float | None = None,
    ) -> None:
        given = zip(_SOURCES, (log, leader and LEADER, sent, received, point, call), strict=True)
        events = [(argument, text) for argument, text in given if text]
        if len(events) != 1 or not isinstance(events[0][1], str):
            raise InputError(
                'expected exactly one event: log="PATTERN", point="PATTERN", call="PATTERN", '
                'leader=True, sent="TYPE" or received="TYPE"'
            )
        if length_s is not None and (type(length_s) not in {int, float} or not 0 <= length_s < inf):
            raise InputError(f"length_s is {length_s!r}; expected a number of seconds")
        argument, self._text = events[0][0], events[0][1]
        self.source = _SOURCES[argument]
        pattern = checked_pattern(log or point or call or "")
        self.moment = Moment(self.source, sent or received or "", pattern, nodes="same")
        self.length_s = _LENGTH_S if length_s is None and is_standing(self) else length_s
        base, _, self.target = fault.partition(":") if isinstance(fault, str) else (fault, "", "")
        kind = _kind(base)
        # Commas separate the names in `--faults`.
        event = LEADER if leader else f"{argument}:{self._text}".replace(",", r"\x2c")
        self.name = f"{kind.name}{self.target and f':{self.target}'}@{event}"
        self.bind(
            AT_POINTS.get(kind, kind) if point and isinstance(kind, type) and not length_s else kind
        )

    def bind(self, kind: Kind) -> None:
        """Set the fault that is injected, and take over what it declares."""
        self.fault = kind = kind.at_event(self.source, self._text) if kind.chooses_moment else kind
        of_role = (Need.LEADER,) if kind.role is Role.LEADER else ()
        self.needs = (*kind.needs, *of_role, *SOURCES[self.source].needs)
        for trait in _INHERITED:
            setattr(self, trait, getattr(kind, trait))

    @property
    def at(self) -> Moment | UnsetType:
        """The moment of its steps, unless the fault waits for the event by itself."""
        return UNSET if self.fault.chooses_moment else self.moment

    def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Raise InputError. A run injects `fault` instead, and nothing else waits for the event."""
        raise InputError(f"{self.name} waits for an event, so list it in the faults of a gong.Test")

    def matches(self, event: Event) -> bool:
        """Return whether an event from `source` is the one that the fault waits for."""
        return event.is_at(self.moment) and event.node in (self.fault.among or [event.node])

    @property
    def missing(self) -> str:
        """Says that the event did not occur, and what may help."""
        return SOURCES[self.source].missing


def is_standing(kind: Kind) -> bool:
    """Return whether a fault waits for its event during the whole run, instead of taking turns."""
    return isinstance(kind, When) and not kind.moment.holds_node


def with_parsed(custom: Sequence[Kind], names: Iterable[str]) -> list[Kind]:
    """Add to a user's own faults those that `names` tie to an event. Raises InputError."""
    known = {kind.name for kind in custom}
    new = [name for name in dict.fromkeys(names) if "@" in name and name not in known]
    return [*custom, *map(_parse, new)]


def standing_plan(kinds: Iterable[Kind], seed: int) -> Plan:
    """Return one entry for each standing fault among the kinds. It waits from the start of the run."""
    return tuple(
        PlannedFault(
            kind=kind.name, start_s=0.0, length_s=kind.length_s or 0.0, seed=seed, at=kind.at
        )
        for kind in kinds
        if isinstance(kind, When) and is_standing(kind)
    )


def with_moments(plan: Plan, kinds: Mapping[str, Kind]) -> Plan:
    """Give the turns of each `When` its moment and its length. The later faults make room."""
    faults, late_s = [], 0.0
    for fault in plan:
        moved = replace(fault, start_s=round(fault.start_s + late_s, 3))
        if isinstance(when := kinds[fault.kind], When):
            length_s = fault.length_s if when.length_s is None else when.length_s
            moved = replace(moved, at=when.at, length_s=length_s)
            late_s += max(0.0, length_s - fault.length_s)
        faults.append(moved)
    return tuple(faults)


def _parse(name: str) -> Kind:
    """Return the fault for a name such as `kill@log:snapshot`. Raises InputError."""
    fault, _, event = name.partition("@")
    source, _, text = event.partition(":")
    if event != LEADER and not (source in _SOURCES.keys() - {LEADER} and text):
        raise InputError(
            f"{name}: expected log:PATTERN, point:PATTERN, call:PATTERN, leader, "
            "sent:TYPE or received:TYPE after @",
            where="--faults",
        )
    arguments: dict[str, Any] = {source: text or True}
    try:
        return When(fault, **arguments)
    except InputError as why:
        raise InputError(f"{name}: {why}", where="--faults") from why


def checked_pattern(pattern: str) -> str:
    """Return a regular expression, or raise InputError if it is invalid."""
    try:
        return re.compile(pattern).pattern
    except re.error as error:
        raise InputError(f"{pattern!r} is not a regular expression: {error}") from error


def _kind(fault: Kind | str) -> Kind:
    kind = KINDS.get(fault) if isinstance(fault, str) else fault
    cls = kind if isinstance(kind, type) else type(kind)
    if kind is None or not issubclass(cls, Fault):
        raise InputError(f"{fault!r} is neither a gong.Fault nor one of {', '.join(KINDS)}")
    if issubclass(cls, When):
        raise InputError(f"{kind.name} chooses its own moment, so it cannot wait for an event")
    return kind
