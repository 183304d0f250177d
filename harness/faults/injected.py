"""What the faults of a run have done, as plain data that the run stores and its checks read."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Self

from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.cluster.shards import ReplicaSets
from gong.harness.faults.coverage.handover import Handover
from gong.harness.faults.drills.drill import handover_of
from gong.harness.faults.interface import FaultStats, Kill
from gong.harness.faults.obstacle import Obstacle
from gong.harness.faults.plan import FaultTimes
from gong.harness.faults.traits import Need, Role, separates_nodes


@dataclass(frozen=True, slots=True, kw_only=True)
class Points:
    """The crash points, events and calls that a run has seen and tried."""

    crash_points: dict[str, Any] | None = None
    events: dict[str, Any] | None = None
    calls: dict[str, Any] | None = None
    tried: Sequence[str] = ()
    """These four are the fields of the same names in the run's result."""
    notes: Sequence[str] = ()
    warnings: Sequence[str] = ()
    disk_errors: Sequence[str] = ()
    """The kinds of `--faults all` that a drill's disk errors have stood in for."""
    has_service_calls: bool = False
    """Whether one service has called another."""

    @classmethod
    def of(cls, stats: FaultStats) -> Self:
        """Sum up the counts, which a long run has for thousands of points."""
        return cls(
            crash_points=stats.crash_points.as_json(),
            events=stats.events.as_json(),
            calls=stats.calls.as_json(),
            tried=[name for points in stats.points for name in points.tried_names()],
            notes=[*stats.crash_points.notes(), *stats.events.notes(), *stats.calls.notes()],
            warnings=stats.calls.hints(),
            disk_errors=stats.crash_points.injected_errors(),
            has_service_calls=any(call.caller != CLIENTS_ROLE for call in stats.calls.calls),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Drills:
    """What the drills of a run have done. See `Survey`."""

    has_survey: bool = False
    has_maintenance: bool = False
    presumes_snapshots: bool = False
    failed_maintenance: Mapping[str, str] = field(default_factory=dict)
    """The methods that have neither succeeded nor reached a crash point, each with an error."""
    handover: Handover | None = None

    @classmethod
    def of(cls, stats: FaultStats) -> Self:
        """Leave out what only guides the drills."""
        survey = stats.survey
        return cls(
            has_survey=bool(survey.amounts),
            has_maintenance=bool(survey.maintenance),
            presumes_snapshots=survey.presumes_snapshots,
            # A drill that aims at crash points makes the maintenance fail on purpose.
            failed_maintenance={
                name: why
                for name, why in survey.maintenance_errors.items()
                if name not in survey.maintained and not survey.points.get(name)
            },
            handover=handover_of(stats),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Injected:
    """The fields without a description have the meanings of those in `FaultStats`."""

    faults: dict[str, int] = field(default_factory=dict)
    injections: int = 0
    times: list[FaultTimes] = field(default_factory=list)
    kills: list[Kill] = field(default_factory=list)
    turns: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    effects: dict[str, int] = field(default_factory=dict)
    errors: Mapping[str, Sequence[str]] = field(default_factory=dict)
    caveats: Mapping[str, Obstacle] = field(default_factory=dict)
    missed: Mapping[str, Obstacle] = field(default_factory=dict)
    not_injected: Mapping[str, Obstacle] = field(default_factory=dict)
    reached: list[str] = field(default_factory=list)
    replica_sets: ReplicaSets = field(default_factory=ReplicaSets)
    skipped: Mapping[str, Obstacle] = field(default_factory=dict)
    """The kinds of fault that were left out, each with the reason and the remedy."""
    had_only_proxies: bool = False
    """Whether a search has used proxies because the machine allows no network namespaces."""
    affects: dict[str, str] = field(default_factory=dict)
    """The noun for the effects of each fault."""
    needs: Sequence[str] = ()
    """The names of the needs of all injected faults."""
    partitions: Sequence[str] = ()
    """The faults whose effect is the traffic between nodes that their cuts have met."""
    on_leaders: Sequence[str] = ()
    """The faults that take out the leader."""
    maintained: list[str] = field(default_factory=list)
    """The adapter's methods of maintenance that have succeeded."""
    points: Points = field(default_factory=Points)
    drills: Drills = field(default_factory=Drills)

    @classmethod
    def of(cls, stats: FaultStats, skipped: Mapping[str, str] = {}) -> Self:
        """Take the statistics of faults that have ended."""
        traits = stats.traits
        needs = (need for each in traits.values() for need in each.needs)
        return cls(
            faults=dict(stats.faults),
            injections=stats.injections,
            times=[*stats.times],
            kills=[*stats.kills],
            turns=dict(stats.turns),
            effects=dict(stats.effects),
            errors={name: [*map(str, errors)] for name, errors in stats.errors.items()},
            caveats=obstacles(stats.caveats),
            missed=obstacles(stats.missed),
            not_injected=obstacles(stats.not_injected),
            reached=sorted(stats.reached),
            replica_sets=stats.replica_sets,
            skipped=obstacles(skipped),
            affects={name: each.affects for name, each in traits.items()},
            needs=sorted({need.name for need in needs if isinstance(need, Need)}),
            partitions=[name for name, each in traits.items() if separates_nodes(each)],
            on_leaders=[name for name, each in traits.items() if each.role is Role.LEADER],
            maintained=sorted(stats.survey.maintained),
            points=Points.of(stats),
            drills=Drills.of(stats),
        )

    def had(self, need: Need) -> bool:
        """Return whether any injected fault had this need."""
        return need.name in self.needs


def obstacles(reasons: Mapping[str, str]) -> dict[str, Obstacle]:
    """Accept the plain strings of users' faults."""
    return {name: Obstacle.of(why) for name, why in reasons.items() if why}
