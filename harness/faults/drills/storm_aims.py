"""Choose the steps of a storm that wait for an event, and the fault that each injects there.

A server's bugs lie in the code that it seldom runs, such as a catch-up or the installation of a
snapshot. That code runs only after a first fault, so a second fault has to hit a short window.

A step names its event before it waits, so a replay needs none of the tables that have guided the choice.
"""

from collections import Counter, deque
from collections.abc import Collection, Generator, Sequence
from random import Random
from typing import Any, Final, NamedTuple, cast

import trio
from msgspec.structs import replace

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.moments.watch import FILE, LEADER, LOG, MESSAGE, SENT
from gong.harness.faults.plan import Moment, Source, Step

POWER_CUT: Final = "power-cut"
_ALL_SOURCES: Final = (LOG, SENT, MESSAGE, LEADER, FILE)
_ROUTINE: Final = 4
"""An event that each node has had more often before any fault probably belongs to every request."""
_CAUSE_STEPS, _CAUSE_STEPS_MAX = 3, 6
"""Three steps can take a node out, write without it, and bring it back. A cause is longer if it then
includes a flood, and the fault before that."""


class Aim(NamedTuple):
    """A fault at an event."""

    kind: str
    victim: str
    """It is "event" for the node that has the event, and "peer" for the one that it talks to."""

    @property
    def sources(self) -> tuple[str, ...]:
        """Those of the events that it suits. Only a crash separates two file operations."""
        if self.victim == "peer":
            return LOG, SENT, MESSAGE
        return (LOG, SENT, MESSAGE, LEADER) if self.kind == "break" else _ALL_SOURCES

    def __str__(self) -> str:
        name = self.kind.removesuffix("-one")
        return f"{name} of the peer" if self.victim == "peer" else name


AIMS: Final = (
    *(Aim(kind, "event") for kind in ("kill", POWER_CUT, "break")),
    *(Aim(kind, "peer") for kind in ("kill", "partition-one")),
)
"""A reset leaves the node running, whereas a restart would erase what it has half finished."""


class Aims:
    """What one trial learns about the causes of events, and the steps that it aims at them."""

    def __init__(self, cluster: ClusterControl) -> None:
        self._cluster, self._coverage = cluster, cluster.stats.events
        self._causes = cluster.stats.causes
        self._aims: list[Aim] = []
        self._kinds: Collection[str] = ()
        self._recent = deque[Step](maxlen=_CAUSE_STEPS_MAX)
        self._values: list[Step] = []
        self._new = Counter[str]()
        self._looked_at, self._interval_s = trio.current_time(), 0.0

    def allow(self, faults: Collection[str], other_steps: Collection[str]) -> None:
        """Set the kinds of fault that the trial may inject, and the other kinds of step that it has."""
        self._kinds = {*faults, *other_steps}
        self._aims = [aim for aim in AIMS if aim.kind in faults]
        for aim in self._aims:
            self._coverage.offer(str(aim), *aim.sources)

    async def look(self) -> None:
        """Count the events since the last look. Each action does this when it is due.

        A replay does so too, because in virtual time it would otherwise take another course.
        """
        cluster, now = self._cluster, trio.current_time()
        self._new = cluster.events.learn() + cluster.events.learn_sizes()
        if cluster.has_disks:
            self._new += await cluster.events.learn_files()
        self._looked_at, self._interval_s = now, now - self._looked_at
        if self._causes.routine is None:
            limit = _ROUTINE * len(cluster.nodes)
            self._causes.routine = frozenset(e for e, count in self._new.items() if count > limit)

    def note_performed(self, step: Step) -> None:
        """Attribute the events that the step has found at its start to the steps before it."""
        if self._recent and self._new:
            self._causes.add(self._cause(), self._interval_s, self._new)
        self._new = Counter()
        if step.kind == "values":
            self._values = [step]
        else:
            self._recent.append(step)

    def _cause(self) -> list[Step]:
        steps = [*self._recent]
        floods = [at for at, each in enumerate(steps) if "writers" in (each.options or ())]
        if not floods:
            return steps[-_CAUSE_STEPS:]
        first = min(floods[-1] - 1, len(steps) - _CAUSE_STEPS)
        return [*self._values, *steps[max(0, first) :]]

    def at_one_of(self, signatures: Sequence[str], within_s: float, random: Random) -> Step | None:
        """Return a step for one of the events that are about to occur, or None if there is no fault."""
        if not (self._aims and signatures):
            return None
        (signature,) = random.choices(signatures, [*map(self._coverage.weight, signatures)])
        return self._step_at(signature, within_s, random)

    def after_cause(
        self, random: Random, *, slack_s: float, longest_s: float
    ) -> Generator[Step, None, Step | None]:
        """Repeat the steps that have led to a rare event, and aim at it. Return the step that did."""
        # Only some runs have gong's disks, so those mostly use them.
        sources: list[str] = random.sample((LOG, SENT, MESSAGE), 3)
        if self._cluster.has_disks and any(FILE in aim.sources for aim in self._aims):
            sources.insert(random.choice((0, 0, 0, 3)), FILE)
        found = (self._causes.choose(self._coverage, s, self._kinds, random) for s in sources)
        if not (self._aims and (chosen := next(filter(None, found), None))):
            return None
        signature, cause = chosen
        *earlier, last = cause.steps
        yield from earlier
        yield replace(last, options={**(last.options or {}), "waits": False})
        within_s = round(min(2 * cause.within_s + slack_s, longest_s), 3)
        if (
            last.kind != "serve"
        ):  # many events need a write, and an earlier one may have been pending
            yield Step(kind="serve", options={"within_s": within_s, "waits": False}, stays=True)
        step = self._step_at(signature, within_s, random)
        yield step
        if self._cluster.event is None:
            self._causes.note_miss(signature)
        return step

    def _step_at(self, signature: str, within_s: float, random: Random) -> Step:
        """If the event does not occur, the step injects its fault anyway."""
        source, _, point = signature.partition(":")
        aims = [aim for aim in self._aims if source in aim.sources]
        random.shuffle(aims)
        aim = min(aims, key=lambda each: self._coverage.tries_of(str(each), signature))
        at = Moment(cast("Source", source), point=point, within_s=within_s, is_optional=True)
        options: dict[str, Any] = {"aim": aim.victim, "waits": False}
        if aim.kind == "partition-one":
            options["resets"] = "break" in self._kinds and random.random() < 0.5
        elif aim.kind != "break":
            options["restarts"] = random.random() < 0.5
            if "kill-all" not in self._kinds:
                options["may_forget"] = True
        return Step(kind=aim.kind, at=at, options=options, stays=True)
