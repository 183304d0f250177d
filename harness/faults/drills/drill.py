"""The base class of drills, and how one run of a drill continues another."""

from collections import Counter
from random import Random
from typing import ClassVar, Final

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.coverage.handover import Handover
from gong.harness.faults.drills.ledger import Ledger
from gong.harness.faults.drills.tour import Tour
from gong.harness.faults.fault import Kind, Need, Needs, Placement, Strategy, variant
from gong.harness.faults.interface import FaultStats
from gong.harness.faults.record import AUDIT

_AFTER_TOUR: Final = 8
"""The keys that a trial reads once more if it has read all of them through each node."""


class Drill(Strategy):
    """A strategy that pauses the load, and sends the requests that it needs through its `ledger`.

    Each injection is one trial, so explanations, shrinking and checks of fixes treat a trial like any
    other fault. A replay does not call `propose`, so a step's options must hold all of its decisions.
    """

    needs: Needs = (Need.REQUESTS,)
    placement = (Placement.DRILL, Placement.ALONE)
    chooses_moment = splits_replicas = True
    in_all = tests_failover = False
    optional: ClassVar[tuple[str, ...]] = ()
    """The kinds of fault whose effects the drill has, unless a test leaves them out."""
    left_out: tuple[str, ...] = ()
    """Those of the `optional` kinds that this run leaves out."""
    ledger: Ledger
    tour: Tour

    @classmethod
    def without(cls, kind: str) -> Kind | None:
        """Return the drill without the steps that have the effect of this kind."""
        return variant(cls, left_out=(*cls.left_out, kind)) if kind in cls.optional else None

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform one trial, and undo it."""
        self.ledger = Ledger(cluster)
        self.tour = Tour(cluster, self.ledger)
        with cluster.steering.taken_over(is_quiet=True):
            await self.perform_trial(cluster, random)
            await cluster.undo()

    async def perform_trial(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps. Override this to add something that shrinking must not remove."""
        await cluster.perform(self.propose(cluster, random))

    async def heal_and_read(self, cluster: ClusterControl, random: Random) -> None:
        """Undo the trial's faults, and visit the whole cluster."""
        await cluster.undo()
        cluster.begin(step=AUDIT)
        nodes = random.sample(cluster.nodes, len(cluster.nodes))
        # After a whole tour, only the messages that the last cut has held back can do new damage.
        keys = self.ledger.sample(random, _AFTER_TOUR) if self.tour.is_complete else None
        await self.tour.visit(nodes, random, keys=keys)


def handover_of(stats: FaultStats) -> Handover | None:
    """Return what a run's drill has learned, if it had one."""
    survey = stats.survey
    handover = Handover(
        styles=dict(Counter(stats.styles)),
        causes=stats.causes.distinct(),
        catch_ups_s=tuple(stats.catch_ups_s[-3:]),
        turns=tuple((*turn, count) for turn, count in survey.turns.items()),
        points={work: dict(counts) for work, counts in survey.points.items()},
        amounts=dict(survey.amounts),
        early=tuple(sorted(survey.early)),
        seen=dict(stats.crash_points.known),
        hits=dict(survey.hits),
    )
    if stats.crash_points.met and survey.amounts:  # the survey is whole, and still leads to points
        return handover
    if survey.hits and not survey.amounts:  # the drill finds its targets without a survey
        return handover
    return handover.without_survey() if stats.styles or survey.amounts else None


def take_over(handover: Handover, stats: FaultStats) -> None:
    """Begin a run with what an earlier one has learned."""
    stats.styles += Counter(handover.styles).elements()
    stats.storm_kinds = handover.storm_kinds
    stats.causes.take_over(handover.causes)
    stats.catch_ups_s += handover.catch_ups_s
    stats.survey.turns.update({(fault, when): count for fault, when, count in handover.turns})
    stats.survey.points.update({work: Counter(each) for work, each in handover.points.items()})
    stats.survey.focus = handover.focus
    stats.survey.early.update(handover.early)
    stats.survey.amounts.update(handover.amounts)
    stats.crash_points.seen_earlier.update(handover.seen)
