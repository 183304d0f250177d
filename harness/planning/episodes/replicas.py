"""Generate a plan of faults for a group of replicas. The kinds of fault take turns.

Most replication bugs need a failover, so the plan is built around faults that take out the leader
for long enough. If the system does not say which node leads, they take out every node in turn.

If all kinds were equally frequent, each new kind would make failovers rarer. `all` therefore repeats a
*round* of one long fault and a few short ones. A fault declares its place with its `role` and `placement`.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, count, cycle, islice, pairwise
from typing import Final

from msgspec.structs import replace

from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.actions.process import DOWN_MIN_S
from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.plan import WAIT_S, Aim, Plan, PlannedFault
from gong.harness.planning.episodes.plans import (
    FAILOVER_S,
    LONG,
    MOMENT_S,
    Settings,
    log_uniform,
    plan_of,
    planned,
    shuffled,
)
from gong.harness.planning.groups import hits_elections
from gong.harness.streams import stream

_SHORT: Final = (0.1, 1.0)
"""The length of a short fault in failover times. It ends before or during the election."""
_ABSENCE: Final = 2.5
"""How many failover times a follower is taken out for, so that it has much to catch up on."""
_TWO_ELECTIONS: Final = 1.75
"""The length in failover times of a fault that disturbs an election, and then awaits another."""
_GAP: Final = (0.4, 0.8)
"""The length of a quiet gap in failover times."""
_DENSE_GAP: Final = (0.1, 0.4)
_BUILD_UP: Final = (1.6, 1.8)
"""The time in failover times for which a fault with `Placement.LONG_BEFORE` is in place before
another starts. A follower resends a request only after its own timeout, so a shorter lag would cause
few resends."""
_CLUSTER_WAIT_S: Final = 7.0
"""How long a fault may wait for its moment in a cluster, which needs most of the run for failovers."""
_TIMEOUT_MAX_S: Final = 10.0
"""No fault is planned to outlast a longer client timeout, which would use up the run."""


def make_plan(kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]) -> Plan:
    """Return the plan for these kinds of fault. Equal arguments give equal plans."""
    return plan_of(
        lambda: _Planner(kinds, settings, registry).episodes(), kinds, settings, registry
    )


def _next_of(names: Iterator[str]) -> list[str]:
    """Return a list with the next name, which is empty if the run has no such kinds."""
    return list(islice(names, 1))


class _Planner:
    """Generates endless episodes.

    All draws come from one stream of the seed, so their order is a part of the plan. Episodes do not
    overlap unless the user has chosen an interval; only the faults within an episode do.
    """

    def __init__(
        self, kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]
    ) -> None:
        self._registry = registry
        self._kinds = kinds
        self._settings = settings
        self._random = stream(settings.seed, "plan")
        self._nodes = {name: self._shuffled(range(1, settings.nodes + 1)) for name in kinds}
        self._long_faults = count()
        self._healings = count()
        self._measured = Counter[str]()
        """How many long faults of the leader, and of each other kind, could have timed a failover."""
        self._crashes = self._shuffled((True, True, False))
        """Whether the other side of each partition is taken out before it heals."""
        self._builds_up_before_long = cycle((True, False))
        self._builds_up_before_short = cycle((True, False, True, False, False, False))
        """Whether a fault that builds up precedes each failover, and each other fault."""
        self._background = self._with_role(Role.BACKGROUND)
        has_followers = settings.shuffles and settings.nodes > 2 and self._with_role(Role.LEADER)
        self._of_followers = self._placed(Placement.ON_FOLLOWER) if has_followers else []
        """The kinds whose long faults hit a follower, because other kinds take out the leader."""
        self._building = self._placed(Placement.LONG_BEFORE)
        self._preceding = settings.preceding if settings.overlaps else None
        self._build_ups = cycle(self._building)
        self._delays = cycle(self._placed(Placement.BEFORE_FAILOVER))
        self._backgrounds = self._shuffled([n for n in self._background if n not in self._building])

    def episodes(self) -> Iterator[list[PlannedFault]]:
        """Yield the faults of each episode, in the order of their starts."""
        settings, interval_s = self._settings, self._settings.interval_s
        at = FAILOVER_S if interval_s is None else interval_s / 2
        for (name, is_long), (following, _) in pairwise(self._turns()):
            episode = self._episode(name, at, is_long=is_long)
            yield episode
            if interval_s is not None:
                at += interval_s
                continue
            at = max(fault.end_s for fault in episode)
            if following == name or following not in self._placed(Placement.DURING_RECOVERY):
                at += self._seconds(_DENSE_GAP if settings.is_dense else _GAP)
            else:
                at += MOMENT_S  # rounding must not make the two overlap

    def _turns(self) -> Iterator[tuple[str, bool]]:
        """Return the kind of each episode's main fault, with whether it lasts long."""
        if not self._settings.shuffles:
            return self._in_rotation()
        if self._settings.is_dense:
            return self._swarm()
        return self._mixed()

    def _swarm(self) -> Iterator[tuple[str, bool]]:
        """Yield the kinds in a new order each round. The first round measures the failover time."""
        turns = [name for name in self._kinds if name != self._preceding]
        kinds = chain(self._settings.named, self._shuffled(turns))
        for number, name in enumerate(kinds):
            is_first_round = number < len(self._kinds)
            yield name, is_first_round or self._random.random() < 0.5

    def _in_rotation(self) -> Iterator[tuple[str, bool]]:
        """Yield the kinds in their order, each with whether it lasts long."""
        for number in count():
            # A fault of one node is long until it has hit every node, and therefore the leader.
            is_early = number < self._settings.nodes
            for name in self._kinds:
                yield name, is_early or self._random.random() < 0.7

    def _mixed(self) -> Iterator[tuple[str, bool]]:
        """Yield long faults that cause a failover, with a few short ones of other kinds between.

        The share of the long faults thus does not depend on the number of kinds.
        """
        main = self._failovers()
        if not main:  # no fault can cause a failover
            for name in chain(self._settings.named, self._shuffled(self._kinds)):
                yield name, True
            return
        elections = self._with_role(Role.ELECTION)
        frequent = self._placed(Placement.EVERY_ROUND)
        alternate = self._placed(Placement.EVERY_OTHER_ROUND)
        rest = [
            name for name in self._kinds if name not in (*main, *elections, *frequent, *alternate)
        ]
        if self._settings.overlaps:  # the background faults then come with the others
            rest = [name for name in rest if name not in self._background]
        others = self._shuffled(rest)
        # A round has two places for other kinds. The second is shared with the alternating ones.
        second_sources = cycle([others])
        if alternate:
            second_sources = cycle([self._shuffled(alternate), others])
        absences = self._shuffled(self._of_followers)
        for number, name in enumerate(cycle(main)):
            yield name, True
            if number == 0:  # even a short run must reach the faults that the user has named
                named = [other for other in self._settings.named if other != name]
                yield from ((other, other in main) for other in named)
            absence = _next_of(absences) if number % 3 == 0 else []
            first = absence or _next_of(others)
            second = _next_of(next(second_sources))
            if self._settings.nodes == 1:  # without replication, the bugs are in the storage
                between = [*frequent * 3, *first, *frequent * 2, *second]
            elif elections and number == 0:  # they often miss their moment, so a minute needs three
                between = [*elections, *frequent, *first, *elections, *second, *frequent]
            else:
                between = [*(elections or frequent), *frequent, *first, *frequent, *second]
            yield from ((other, other in (*elections, *absence)) for other in between)

    def _failovers(self) -> list[str]:
        """Return the faults that are meant to cause a failover, in the order of their turns.

        A partition comes first and most often, because only then do two leaders serve at once.
        """
        known = self._with_role(Role.LEADER)
        aimed = known or self._with_role(Role.NODE)
        cuts = [name for name in aimed if Ability.CUT in self._registry[name].needs]
        others = [name for name in aimed if name not in cuts][:2]  # a kill and a pause
        self._random.shuffle(others)
        if known:
            return [*cuts, *others[:1], *cuts, *others[1:]]
        # The leader is unknown, so each node is cut off in turn.
        return [*cuts * self._settings.nodes, *others]

    def _episode(self, name: str, at: float, *, is_long: bool) -> list[PlannedFault]:
        kind, settings = self._registry[name], self._settings
        aim = self._aim(name)
        fault = self._fault(name, at, self._length(name, is_long=is_long), aim)
        if Placement.DURING_RECOVERY in kind.placement and settings.shuffles:
            wait_s = WAIT_S if settings.nodes == 1 else _CLUSTER_WAIT_S
            return [replace(fault, wait_s=wait_s)]
        if hits_elections(kind) and settings.shuffles and not settings.is_dense:
            return [replace(fault, wait_s=_CLUSTER_WAIT_S)]
        if Placement.ALONE in kind.placement:
            return [fault]
        if is_long and name in self._of_followers and settings.interval_s is None:
            fault = replace(fault, target="follower", length_s=_ABSENCE * FAILOVER_S)
            if not settings.overlaps:
                return [fault]
            return self._after(next(self._build_ups, None), fault)
        may_fail_over = is_long and aim is not None and not kind.is_momentary
        if may_fail_over and settings.interval_s is None and settings.nodes > 1:
            fault = replace(fault, awaits_failover=self._times_failover(name, aim))
        if not settings.overlaps or kind.role in {Role.BACKGROUND, Role.ELECTION}:
            return [fault]
        return self._overlapped(kind, fault, may_fail_over=may_fail_over)

    def _aim(self, name: str) -> Aim:
        """Return the node that the next fault of this kind takes out, if it takes one out."""
        role = self._registry[name].role
        if role in {Role.LEADER, Role.ELECTION}:
            return "leader"
        if role in {Role.NODE, Role.SPLIT}:
            return next(self._nodes[name])
        return None

    def _times_failover(self, name: str, aim: Aim) -> bool:
        """Count a long fault, and return whether it waits for a failover in order to time it."""
        if aim == "leader":  # one failover shows how long the system takes
            self._measured["leader"] += 1
            return self._measured["leader"] == 1
        # Any node may be the one that leads, so each gets a try.
        self._measured[name] += 1
        return self._measured[name] <= self._settings.nodes

    def _overlapped(
        self, kind: Kind, fault: PlannedFault, *, may_fail_over: bool
    ) -> list[PlannedFault]:
        """Return the fault with those that are in place when it begins or ends."""
        if kind.during in self._settings.named:
            return self._after(kind.during, fault)
        if self._preceding:
            return self._after(self._preceding, fault)
        if not may_fail_over:
            return self._after(self._background_before_short(), fault)
        episode = self._after(self._delay_before(fault), fault)
        if Ability.CUT in kind.needs:
            episode += self._before_healing(episode[-1])
        return episode

    def _background_before_short(self) -> str | None:
        """Choose the background fault, if any, that is in place when a short fault begins.

        Those that build up have a fixed share, because a single one has little effect.
        """
        if len(self._building) > 0 and next(self._builds_up_before_short):
            return next(self._build_ups)
        return next(self._backgrounds, None) if self._random.random() < 0.7 else None

    def _delay_before(self, fault: PlannedFault) -> str | None:
        """Choose the kind of delay, if any, that is in place when a failover begins.

        A fault that builds up leaves one candidate far behind. It also delays the election, so it
        would distort a measured failover time.
        """
        if self._building and not fault.awaits_failover and next(self._builds_up_before_long):
            return next(self._build_ups)
        has_delay = self._placed(Placement.BEFORE_FAILOVER) and self._random.random() < 0.75
        return next(self._delays) if has_delay else None

    def _length(self, name: str, *, is_long: bool) -> float:
        kind, settings = self._registry[name], self._settings
        if kind.is_momentary:
            return MOMENT_S
        if settings.interval_s is not None:
            if Need.KILL in kind.needs and kind.role is not Role.ELECTION:
                return DOWN_MIN_S
            return settings.interval_s / 2  # the other half is for the recovery
        if kind.role is Role.ELECTION:
            return _TWO_ELECTIONS * FAILOVER_S
        if Need.KILL in kind.needs:
            if kind.role is Role.LEADER:
                is_long = True  # it lasts until there is a successor in any case
            elif kind.role is Role.CLUSTER or settings.nodes == 1:
                is_long = False  # nothing happens while all nodes are down
        if not is_long:
            return self._seconds(_SHORT)
        has_failover = settings.nodes > 1
        length_s = self._seconds(LONG if has_failover else _SHORT)
        if next(self._long_faults) % 4 == 3 and settings.timeout_s <= _TIMEOUT_MAX_S:
            # Clients give up their requests, which may still take effect after the fault.
            return max(length_s, settings.timeout_s + self._seconds(_GAP))
        return length_s

    def _before_healing(self, cut: PlannedFault) -> list[PlannedFault]:
        """Usually take out the nodes on the other side of a partition just before it heals.

        After a kill, they know only what they stored, and meet a leader that they had replaced.
        """
        kinds = self._placed(Placement.END_OF_PARTITION)
        of_nodes = [name for name in kinds if self._registry[name].role is Role.NODE]
        if not of_nodes or not next(self._crashes):
            return []
        # The nodes go down shortly before the partition heals, and return just after it.
        at = cut.end_s - cut.length_s / 8
        length_s = cut.length_s / 6
        chosen = of_nodes[next(self._healings) % len(of_nodes)]
        return [
            self._fault(chosen, at, length_s, "others"),
            *(self._fault(name, at, length_s, None) for name in kinds if name not in of_nodes),
        ]

    def _after(self, background: str | None, fault: PlannedFault) -> list[PlannedFault]:
        """Start a background fault first, which ends soon after `fault` has started."""
        if background is None:
            return [fault]
        lead_s = self._seconds(_BUILD_UP if background in self._building else _GAP)
        if self._settings.interval_s is not None:
            lead_s = self._settings.interval_s / 4
        length_s = lead_s + min(lead_s, fault.length_s) / 4
        first = self._fault(background, fault.start_s, length_s, None)
        return [first, replace(fault, start_s=fault.start_s + lead_s)]

    def _fault(self, name: str, at: float, length_s: float, aim: Aim) -> PlannedFault:
        return planned(name, at, length_s, self._random, aim)

    def _seconds(self, failovers: tuple[float, float]) -> float:
        """Return a time in this range of failover times, uniform on a logarithmic scale."""
        return round(FAILOVER_S * log_uniform(failovers, self._random), 2)

    def _shuffled[Item](self, items: Sequence[Item]) -> Iterator[Item]:
        return shuffled(items, self._random)

    def _with_role(self, role: Role) -> list[str]:
        return [name for name in self._kinds if self._registry[name].role is role]

    def _placed(self, placement: Placement) -> list[str]:
        """Return the kinds with this placement, in an order that naming one does not change."""
        return [
            name
            for name, kind in self._registry.items()
            if placement in kind.placement and name in self._kinds
        ]
