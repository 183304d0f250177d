"""The drills that bring each kind of crash and disk error to each step of a server's housekeeping.

The first trial of a run is a survey. It writes, reads, calls the maintenance and perhaps waits, and
notes which crash points each kind of work reaches. Every later trial picks the least tried pair of a
fault and a point, and performs the work that leads there. In a search, a run may take over the survey of
an earlier one, and may have a focus, whose targets then come first.
"""

from collections.abc import Collection, Iterator, Mapping
from math import ceil, inf
from random import Random
from typing import Any, ClassVar, Final

import trio

from gong.harness.cluster.disk.tripwire import IN_RECOVERY, operations_at
from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.coverage.crashes import POINT_FAULTS
from gong.harness.faults.coverage.housekeeping import CRASHES, READ_ERROR, Cause, Cell, least_tried
from gong.harness.faults.drills.focus import next_target
from gong.harness.faults.drills.storage_trial import StorageTrial
from gong.harness.faults.drills.work import BATCH, BULK_WRITES, IDLE, READS, WRITES, WRITES_PER_STEP
from gong.harness.faults.fault import Need
from gong.harness.faults.moments.watch import FILE, Choice
from gong.harness.faults.plan import Moment, Step

GROUPS: Final[Mapping[str, tuple[str, ...]]] = {
    "kill": ("crash-points",),
    "power-cut": ("crash-points",),
    "torn-write": ("crash-points", "power-cut"),
    "disk-write-error": ("disk-error",),
    "disk-sync-error": ("disk-error",),
    READ_ERROR: ("disk-error",),
    "disk-full": (),
}
"""For each of the `POINT_FAULTS`, the other kinds with which a test names it or leaves it out."""
_FOR_CUTS: Final = ("partition", "partition-one", "partition-half", "kill-all", "power-cut-all")
"""A system that cannot lose all nodes at once may rely on the others for what one has not stored."""
_PATIENCE: Final = 3
"""A trial performs up to this many times the work that has reached its point on average."""
_NEW_VICTIM_SHARE: Final = 0.25
"""Mostly the same node crashes again, which reveals a recovery that has appended to a damaged log."""
_LASTING_SHARE: Final = 0.3
"""The share of the errors that also hit all retries. A server may overlook only a single error."""
_REPEATING_SHARE: Final = 0.6
"""The share of the errors after which the work is repeated. That reveals some damage, and repairs other."""
_TAKE_OVER_SHARE: Final = 0.5
"""The share of the errors after which a follower leads. That shows its memory, but copies its log."""
_RECOVERY_SHARE: Final = 0.5
"""The share of the recoveries that a fault hits too, which costs another start."""


class SoleWitness(StorageTrial):
    """Crashes a node or fails its disk at a crash point, and reads while no other node has the data."""

    needs = (Need.KILL, Need.DISK, Need.REQUESTS)
    variant_of, family = "kill", "disk"
    optional = (*POINT_FAULTS, "crash-points", "disk-error", "break", *_FOR_CUTS)
    writes: ClassVar[int] = 200
    """The limit on the writes of the survey, unless a search has chosen one."""

    @classmethod
    def faults(cls) -> list[str]:
        """Return the faults that the test allows at crash points."""
        return [f for f, groups in GROUPS.items() if {f, *groups}.isdisjoint(cls.left_out)]

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step | Choice]:
        """Propose the survey, or else a fault during some work, and perhaps another in the recovery."""
        survey, coverage = cluster.stats.survey, cluster.stats.crash_points
        self._cluster, self._writes_max = cluster, survey.writes_max or self.writes
        if not survey.victim:  # clients may never read what another node has stored
            survey.victim = random.choice([*filter(cluster.leads, cluster.nodes)] or cluster.nodes)
        elif random.random() < _NEW_VICTIM_SHARE:
            survey.victim = random.choice(cluster.nodes)
        if not survey.amounts:
            yield from self._surveys()
            yield self._step("restart")
            return
        may_cut = cluster.supports(Ability.CUT) and {*_FOR_CUTS}.isdisjoint(self.left_out)
        if may_cut and len(cluster.nodes) > 2:
            yield self._step("cut-off", resets="break" not in self.left_out)
        yield from self._fault_during_work(random)
        yield self._step("restart")
        points = dict.fromkeys(point for point in coverage.known if point.endswith(IN_RECOVERY))
        while random.random() < _RECOVERY_SHARE and (cell := self._least_tried(points, random)):
            reads = max(1, coverage.seen[cell.point]) / max(1, len(cluster.stats.restarts_s))
            yield from self._strike(cell, random, reads, 0)
            if cluster.event is None:
                break
            yield self._step("restart")

    def _fault_during_work(self, random: Random) -> Iterator[Step | Choice]:
        survey, coverage = self._cluster.stats.survey, self._cluster.stats.crash_points
        causes, faults = self._causes(), self.faults()
        if target := next_target(survey, faults, causes, random):
            faults, counts = target.faults, survey.points[target.work]
            total = survey.amounts[target.work]
            causes = {point: [Cause(target.work, total / counts[point])] for point in target.points}
        cell = least_tried(coverage, survey.turns, faults, causes, random)
        if cell is None:
            yield self._step("work", work=WRITES, amount=BATCH)
            return
        # Maintenance reaches a point with fewer requests than other work, and more surely.
        weights = [3 if each.work in survey.maintenance else 1 for each in causes[cell.point]]
        [(work, amount)] = random.choices(causes[cell.point], weights)
        reads = survey.points[work][cell.point] / survey.amounts[work]
        amount = ceil(_PATIENCE * amount) + (BATCH if work in {WRITES, READS} else 0)
        # Concurrent writes could reach the point first, and the fault would miss the maintenance.
        may_write = work in survey.maintenance and target is None
        yield self._step(
            "work",
            work=work,
            amount=amount if work in {WRITES, READS, IDLE} else 1,
            drops_cache=cell.fault == READ_ERROR,
            has_writes=may_write and random.random() < 0.5,
        )
        struck_before = coverage.met.total()
        yield from self._strike(cell, random, reads, amount if work == IDLE else 0)
        if target and coverage.met.total() > struck_before:
            survey.hits[target.name] += 1

    def _step(self, kind: str, **options: object) -> Step:
        return Step(
            kind=kind, target=self._cluster.stats.survey.victim, options=options, stays=True
        )

    def _survey_step(self, work: str, amount: float = 1) -> Step:
        drops_cache = READ_ERROR in self.faults()
        return self._step("survey", work=work, amount=amount, drops_cache=drops_cache)

    def _surveys(self) -> Iterator[Step]:
        survey, known = self._cluster.stats.survey, set[str]()
        while (written := survey.amounts[WRITES]) < self._writes_max:
            amount = min(written, WRITES_PER_STEP, self._writes_max - written)
            yield self._survey_step(WRITES, max(BATCH, round(amount)))
            before, known = known, survey.operations(WRITES)
            survey.early = survey.early or known
            if self._has_seen_enough(before, known):
                break
        yield self._survey_step(READS, BATCH)
        for name in (*survey.maintenance,) * 2:  # the first call may have more to do
            yield self._survey_step(name)

    def _has_seen_enough(self, before: set[str], known: set[str]) -> bool:
        """Return whether the server has discarded old data, and the last writes showed nothing new."""
        discards = any(each.startswith(("remove ", "rename ", "truncate ")) for each in known)
        return discards and known == before

    def _causes(self) -> dict[str, list[Cause]]:
        """Return the ways to each point that the rest of the run can afford."""
        survey = self._cluster.stats.survey
        limits = {
            WRITES: max(BATCH, _PATIENCE * self._writes_max - survey.writes),
            IDLE: self._cluster.deadline - trio.current_time(),
        }
        return {
            point: affordable
            for point, causes in survey.causes().items()
            if point not in survey.missed
            if (
                affordable := [each for each in causes if each.amount <= limits.get(each.work, inf)]
            )
        }

    def _least_tried(self, points: Collection[str], random: Random) -> Cell | None:
        stats = self._cluster.stats
        reachable = dict.fromkeys(point for point in points if point not in stats.survey.missed)
        return least_tried(stats.crash_points, stats.survey.turns, self.faults(), reachable, random)

    def _strike(
        self, cell: Cell, random: Random, repeats: float, idle_s: float
    ) -> Iterator[Choice]:
        """Inject the fault at its point, which one call or one recovery reaches `repeats` times."""
        cluster, options = self._cluster, dict[str, Any]()
        if cell.fault in (*CRASHES, "torn-write"):
            if cell.fault == "power-cut" and random.random() < 0.5:
                options["survivors"] = random.getrandbits(32)
            step = self._step("crash", how=cell.fault.replace("-", " "), **options)
        else:
            # The kernel retries a failed read, and most libraries retry the rest of a short write.
            if cell.fault == READ_ERROR:
                options = {"times": 2, "after": random.randrange(ceil(repeats))}
            elif operations_at(cell.point)[1].startswith("write ") and random.random() < 0.5:
                options = {"times": 2, "is_short": True}
            options["repeats"] = random.random() < _REPEATING_SHARE
            options["takes_over"] = random.random() < _TAKE_OVER_SHARE
            if random.random() < _LASTING_SHARE:
                options["times"] = None
            step = self._step("fail", fault=cell.fault, **options)
        at = Moment(FILE, nodes="same", within_s=idle_s + cluster.system.start_timeout_s)
        yield Choice(at, lambda _: step, lambda event: 0 if cell.accepts(event.text) else inf)
        if cluster.event is None:
            cluster.stats.survey.missed.add(cell.point)


class Housekeeping(SoleWitness):
    """Writes megabytes and waits for minutes, and then breaks the rare work that this has caused."""

    writes = BULK_WRITES

    def _surveys(self) -> Iterator[Step]:
        yield from super()._surveys()
        # The trials need the time to wait for the same timer again.
        yield self._survey_step(IDLE, round((self._cluster.deadline - trio.current_time()) / 3))

    def _has_seen_enough(self, before: set[str], known: set[str]) -> bool:
        """Go on, because a deeper level of a compaction has the same file operations as the first."""
        return False

    def _causes(self) -> dict[str, list[Cause]]:
        """Leave the file operations of ordinary requests to the cheaper drill."""
        causes, early = super()._causes(), self._cluster.stats.survey.early
        return {p: each for p, each in causes.items() if not {*operations_at(p)} <= early} or causes
