"""Choose the steps of a storm that wait for an event, and the fault that each injects there.

A server's bugs lie in the code that it seldom runs, such as a catch-up or the installation of a
snapshot. That code runs only after a first fault, so a second fault has to hit a short window.

gong cannot foresee which step will lead to such an event, so a step waits for the first of several. It
lists nearly all rare events, and seldom a frequent one, which would come first. With that list, a replay
needs none of the tables that have guided the choice.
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
AT_EVENTS: Final = ("event", "peer")
"""The values of a step's `aim` that need an event."""
_ALL_SOURCES: Final = (LOG, SENT, MESSAGE, LEADER, FILE)
_ROUTINE: Final = 4
"""An event that each node has had more often before any fault probably belongs to every request."""
_CAUSE_STEPS, _CAUSE_STEPS_MAX = 3, 6
"""Three steps can take a node out, write without it, and bring it back. A cause is longer if it then
includes a flood, and the fault before that."""
_LISTED_SHARE: Final = 0.2
"""The chance that a step waits for the most frequent event too. An event that is five times rarer is
in every list until it has met the step's fault."""
_TRIES_MAX: Final = 3
"""Further tries do not lower that chance, so that a long search still aims."""
_LISTED_MAX: Final = 24
"""Each step stores its list."""
_LATER_MESSAGES: Final = (0, 0, 0, 1, 2, 4)
"""The messages that reach the node between its event and the fault. A transfer that is interrupted at its
first chunk leaves nothing half finished."""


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

    def has_missed(self, step: Step) -> bool:
        """Return whether the step that has just been performed has waited for its events in vain."""
        return (step.options or {}).get("aim") in AT_EVENTS and not self._cluster.event

    def note_performed(self, step: Step) -> None:
        """Attribute the events that the step has found at its start to the steps before it."""
        if self._recent and self._new:
            self._causes.add(self._cause(), self._interval_s, self._new)
        self._new = Counter()
        if step.kind == "values":
            self._values = [step]
        elif not self.has_missed(step):
            self._recent.append(step)

    def _cause(self) -> list[Step]:
        steps = [*self._recent]
        floods = [at for at, each in enumerate(steps) if "writers" in (each.options or ())]
        if not floods:
            return steps[-_CAUSE_STEPS:]
        first = min(floods[-1] - 1, len(steps) - _CAUSE_STEPS)
        return [*self._values, *steps[max(0, first) :]]

    def at_rare_event(
        self, expected: Sequence[str], within_s: float, random: Random
    ) -> Step | None:
        """Return a step for the rare events, and for one of the `expected` ones that are about to occur.

        None means that there is no such event, or no fault.
        """
        if not self._aims:
            return None
        aim = random.choice(self._aims)
        events = self._draw_rare(aim, random)
        if expected:
            events += random.choices(expected, [*map(self._coverage.weight, expected)])
        return self._step_at(aim, events, within_s, random) if events else None

    def at_one_of(self, events: Sequence[str], within_s: float, random: Random) -> Step | None:
        """Return a step that waits for only one of these events, with the fault that it has met least."""
        if not self._aims:
            return None
        (signature,) = random.choices(events, [*map(self._coverage.weight, events)])
        return self._step_at(self._least_tried(signature, random), [signature], within_s, random)

    def _least_tried(self, signature: str, random: Random) -> Aim:
        aims = [aim for aim in self._aims if signature.partition(":")[0] in aim.sources]
        random.shuffle(aims)
        return min(aims, key=lambda each: self._coverage.tries_of(str(each), signature))

    def _draw_rare(self, aim: Aim, random: Random) -> list[str]:
        """Return the events that a fault waits for, with the most promising first."""
        sources = {*aim.sources} - (set() if self._cluster.has_disks else {FILE})
        chances = {}
        for signature, rarity in self._causes.rarities().items():
            source, _, point = signature.partition(":")
            if source in sources and point:
                tries = min(self._coverage.tries_of(str(aim), signature), _TRIES_MAX)
                chances[signature] = _LISTED_SHARE * rarity / (1 + tries)
        drawn = [signature for signature, chance in chances.items() if random.random() < chance]
        return sorted(drawn, key=chances.__getitem__, reverse=True)[:_LISTED_MAX]

    def after_cause(
        self, random: Random, *, slack_s: float, longest_s: float
    ) -> Generator[Step, None, Step | None]:
        """Repeat the steps that have led to a rare event, and aim at it. Return the step that did."""
        # Only some runs have gong's disks, so those mostly use them.
        sources: list[str] = random.sample((LOG, SENT, MESSAGE), 3)
        if self._cluster.has_disks and any(FILE in aim.sources for aim in self._aims):
            sources.insert(random.choice((0, 0, 0, 3)), FILE)
        found = (self._causes.choose(self._coverage, s, self._allows, random) for s in sources)
        if not (self._aims and (chosen := next(filter(None, found), None))):
            return None
        signature, cause = chosen
        *earlier, last = cause.steps
        yield from earlier
        yield replace(last, options={**(last.options or {}), "waits": False})
        within_s = round(min(2 * cause.within_s + slack_s, longest_s), 3)
        # Many events need a write, and an earlier one may have been pending.
        if last.kind != "serve":
            yield Step(kind="serve", options={"within_s": within_s, "waits": False}, stays=True)
        step = self._step_at(self._least_tried(signature, random), [signature], within_s, random)
        yield step
        if self._cluster.event is None:
            self._causes.note_miss(signature)
        return step

    def _allows(self, step: Step) -> bool:
        """A cause may stem from a run with other faults, or with disks."""
        needs_disks = bool(step.at and FILE in step.at.sources)
        return step.kind in self._kinds and (self._cluster.has_disks or not needs_disks)

    def _step_at(self, aim: Aim, events: Sequence[str], within_s: float, random: Random) -> Step:
        """If none of the events occurs, the step injects no fault."""
        source, _, point = events[0].partition(":")
        among = tuple(dict.fromkeys(events)) if events[1:] else ()
        at = Moment(cast("Source", source), point, within_s=within_s, is_optional=True, among=among)
        options: dict[str, Any] = {"aim": aim.victim, "waits": False}
        if messages := random.choice(_LATER_MESSAGES):
            options["messages"] = messages
        if aim.kind == "partition-one":
            options["resets"] = "break" in self._kinds and random.random() < 0.5
        elif aim.kind != "break":
            options["restarts"] = random.random() < 0.5
            if "kill-all" not in self._kinds:
                options["may_forget"] = True
        return Step(kind=aim.kind, at=at, options=options, stays=True)
