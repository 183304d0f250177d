"""`gong.When`, which ties a fault to an event, and the names with `@` in `--faults`."""

import re
from collections.abc import Iterable, Sequence
from math import inf
from random import Random
from typing import Any, Final

from gong.harness.errors import InputError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Kind, Need, Role
from gong.harness.faults.kinds import AT_POINTS, KINDS
from gong.harness.faults.moments.events import LEADER, LOG, RECEIVED, SENT, SOURCES, Event
from gong.harness.faults.plan import Plan, PlannedFault

_POINT: Final = "point"
_NEEDS: Final = {
    LOG: (),
    LEADER: (Need.LEADER,),
    SENT: (Need.MESSAGES,),
    RECEIVED: (Need.MESSAGES,),
}


class When(Fault):
    """Injects a fault whenever an event occurs, into the node that had the event.

    Name exactly one event. The run is undecided if it never occurs. Raises InputError.

    Args:
        fault: a `gong.Fault`, or a name as for `--faults`.
        log: a regular expression that is searched in each new log line.
        leader: whether the event is that another node becomes the leader.
        sent: the type of a message that a Maelstrom node sends to another.
        received: the type of a message that a Maelstrom node receives from another.
        length_s: how long the fault lasts.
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
        length_s: float = 2.0,
    ) -> None:
        given = zip(SOURCES, (log, leader and LEADER, sent, received), strict=True)
        events = [(source, text) for source, text in given if text]
        if len(events) != 1 or not isinstance(events[0][1], str):
            raise InputError(
                'expected exactly one event: log="PATTERN", leader=True, sent="TYPE" or '
                'received="TYPE"'
            )
        if type(length_s) not in {int, float} or not 0 <= length_s < inf:
            raise InputError(f"length_s is {length_s!r}; expected a number of seconds")
        self.source, self._text = events[0][0], events[0][1]
        self._pattern = _compile(log or "")
        base, _, self.target = fault.partition(":") if isinstance(fault, str) else (fault, "", "")
        kind = _kind(base)
        self.fault = kind = kind.at_event(self.source, self._text) if kind.chooses_moment else kind
        self.length_s = length_s
        # Commas separate the names in `--faults`.
        event = LEADER if leader else f"{self.source}:{self._text}".replace(",", r"\x2c")
        self.name = f"{kind.name}{self.target and f':{self.target}'}@{event}"
        of_role = (Need.LEADER,) if kind.role is Role.LEADER else ()
        self.needs, self.nodes_min = (*kind.needs, *of_role, *_NEEDS[self.source]), kind.nodes_min
        self.is_confined, self.excuses_crashes = kind.is_confined, kind.excuses_crashes
        self.stops_gradually, self.counts_traffic = kind.stops_gradually, kind.counts_traffic
        self.affects, self.family = kind.affects, kind.family

    def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Raise InputError. A run injects `fault` instead, and nothing else waits for the event."""
        raise InputError(f"{self.name} waits for an event, so list it in the faults of a gong.Test")

    def matches(self, event: Event) -> bool:
        """Return whether an event from `source` is the one that the fault waits for."""
        if self.fault.among and event.node not in self.fault.among:
            return False
        if self.source == LOG:
            return self._pattern.search(event.text) is not None
        return self.source == LEADER or event.text == self._text

    @property
    def missing(self) -> str:
        """Says that the event did not occur, and what may help."""
        if self.source == LEADER:
            return "the leader never changed; add a fault such as partition-leader"
        what = "logged a matching line" if self.source == LOG else f"{self.source} such a message"
        return f"no node {what} during the load; check the event, or add a fault that causes it"


def with_parsed(custom: Sequence[Kind], names: Iterable[str]) -> list[Kind]:
    """Add to a user's own faults those that `names` tie to an event. Raises InputError."""
    known = {kind.name for kind in custom}
    new = [name for name in dict.fromkeys(names) if "@" in name and name not in known]
    return [*custom, *map(_parse, new)]


def standing_plan(kinds: Iterable[Kind], seed: int) -> Plan:
    """Return one entry for each `When` among the kinds. It waits from the start of the run."""
    return tuple(
        PlannedFault(kind=kind.name, start_s=0.0, length_s=kind.length_s, seed=seed)
        for kind in kinds
        if isinstance(kind, When)
    )


def _parse(name: str) -> Kind:
    """Return the fault for a name such as `kill@log:snapshot`. Raises InputError."""
    fault, _, event = name.partition("@")
    source, _, text = event.partition(":")
    if event != LEADER and not (source in {LOG, _POINT, SENT, RECEIVED} and text):
        raise InputError(
            f"--faults: {name}: expected log:PATTERN, point:PATTERN, leader, sent:TYPE or "
            "received:TYPE after @"
        )
    arguments: dict[str, Any] = {source: text or True}
    try:
        return _at_points(name, fault, text) if source == _POINT else When(fault, **arguments)
    except InputError as why:
        raise InputError(f"--faults: {name}: {why}") from why


def _at_points(name: str, fault: str, pattern: str) -> Kind:
    """Return a fault that the plan schedules, and that then waits for a matching crash point."""
    if fault not in AT_POINTS:
        raise InputError(f"only {', '.join(AT_POINTS)} can be aimed at a crash point")
    base = AT_POINTS[fault]
    traits = {"name": name, "pattern": _compile(pattern).pattern, "placement": ()}
    return type(base.__name__, (base,), {"__module__": base.__module__, **traits})


def _compile(pattern: str) -> re.Pattern[str]:
    try:
        return re.compile(pattern)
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
