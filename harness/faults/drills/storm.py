"""The drill `storm`: a random walk in which a few kinds of fault overlap.

Each other drill is a script for one family of bugs. A storm presumes nothing about the bug. Like the
simulators of FoundationDB and TigerBeetle, it draws a few kinds of fault for each trial, and lets them
mix. A step replaces the previous fault of its kind, and leaves all others in place. It comes at an
election, after a write has been served, a random time after the last step, or at a kind of event
that has met few faults (see `storm_aims`). Some faults are followed by steps that expose their damage.

Slow links widen every race. Most trials have few requests, because each write repairs the nodes' logs.
Others have floods and long values, which reach snapshots and limits in bytes. Before it heals the cluster,
a trial reads each replica.
"""

from collections.abc import Generator, Iterator, Sequence
from random import Random
from typing import Any, Final

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.catching_up import WRITES
from gong.harness.faults.drills.storm_aims import POWER_CUT
from gong.harness.faults.drills.storm_steps import (
    FLOOD_WAITS,
    KINDS,
    LENGTHS,
    OF_LEADERS,
    OF_LINKS,
    SHAPES,
    STEPS,
    StormSteps,
    general_kind,
)
from gong.harness.faults.plan import Moment, Step
from gong.harness.workloads.write_once import VALUE_BYTES

_OUTAGE_WEIGHTS: Final = {"partition-one": 5, "kill": 2, "pause": 1}
"""Each trial has one of these, which cause an election. Only a partition lets two leaders serve."""
_FAILOVER_MAX_S: Final = 40.0
_FLOODS: Final = (0, 0, 0, 5, 20, 75)
"""The writes of each of a trial's two floods. After the largest, a node needs a snapshot to catch up."""
_WRITERS: Final = (1, 4, 12)
_SIZES: Final = ((), VALUE_BYTES, (0, 1000, 16_000, 16_000))
"""The lengths of a trial's values. Long ones reach a limit in bytes with few requests."""
_AFTER_RETURN_SHARE, _AIMED_SHARE = 0.6, 0.2
"""The chance that a step waits for rare events if a node has just returned, and otherwise. Most steps
stay random, because gong may not see the events that matter."""
_AT_MESSAGE_SHARE: Final = 0.5
"""The chance that such a step also waits for a numbered message, which comes before most rare events."""
_AFTER_CAUSE_SHARE: Final = 0.06
"""The chance of repeating the cause of a rare event."""
_RETURNING_SHARE: Final = 0.6
"""The chance that a node which has missed a flood returns at once, and a step waits for its catch-up."""
_BEHIND_SHARE, _BEHIND_TRIES = 0.8, 6
"""The chance that a later trial aims at catch-ups. It has halved when they have met so many faults."""
_EXPOSING_SHARE, _RESTARTING_SHARE = 0.5, 0.1
"""The chance that the leader goes after a follower's fault, and that its followers restart after it."""
_OTHER_STEPS: Final = ("values", "serve", "heal")


class Storm(StormSteps):
    """Lets a few kinds of fault overlap at random, on slow links and with few requests."""

    optional = (*KINDS, "partition")

    @classmethod
    def usual_kinds(cls) -> list[str]:
        """Return the kinds that a correct system must survive, unless the test leaves them out."""
        left_out = {"clock-jump", *cls.left_out}
        if "partition" in left_out:
            left_out |= {*SHAPES, "partition-leader"}
        return [kind for kind in KINDS if kind not in left_out]

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Propose each step in view of the faults that are in place."""
        allowed = _allowed(cluster, cluster.stats.storm_kinds or self.usual_kinds())
        self._aims.allow(allowed, _OTHER_STEPS)
        self._allowed = allowed = [kind for kind in allowed if kind != POWER_CUT]
        outages = [kind for kind in allowed if general_kind(kind) in _OUTAGE_WEIGHTS]
        weights = [_OUTAGE_WEIGHTS[general_kind(kind)] for kind in outages]
        kinds = random.choices(outages, weights) if outages else []
        # With five nodes or more, a minority may consist of several.
        shapes = SHAPES[: 1 if len(cluster.nodes) < 5 else 2]
        self._may_cut, self._may_forget = {*shapes} <= {*allowed}, "kill-all" not in allowed
        if kinds and not cluster.stats.elections_s:
            yield from self._timing_steps(kinds[0])
        outage = kinds[0] if kinds and self._aims_at_catch_ups(random) else None
        # The kind with the fewest trials gets its turn, so that a short search has them all.
        others = random.sample(allowed, len(allowed))
        others[:1] = sorted(others, key=cluster.stats.styles.count)[:1]
        kinds += [*kinds, *others[: random.randint(1, 3)]]
        cluster.stats.styles += dict.fromkeys(kinds)
        if "slow" in allowed:
            yield _step("slow", {})
        if kinds:
            reset_share = random.choice((0.3, 1.0)) if "break" in allowed else 0.0
            for step in self._walk(kinds, outage, reset_share, random):
                before = self._returns
                yield step
                self._has_returned = self._returns > before
                self._aims.note_performed(step)
                if self._has_stalled:
                    break
            yield from self._reading_steps(resets=random.random() < reset_share)

    def _aims_at_catch_ups(self, random: Random) -> bool:
        """Draw whether this trial leaves a node far behind on purpose, which a walk seldom does.

        That begins only when each kind of fault has had a trial.
        """
        nodes, stats = self._cluster.nodes, self._cluster.stats
        if len(nodes) < 3 or not {*self._allowed} <= {*stats.styles}:
            return False
        tries = sum(map(stats.events.tries, self._numbering.large()))
        return random.random() < _BEHIND_SHARE / (1 + tries / _BEHIND_TRIES)

    def _walk(
        self, kinds: Sequence[str], outage: str | None, reset_share: float, random: Random
    ) -> Iterator[Step]:
        """Propose the load and the faults. If `outage` names a fault, it hits a node before each flood."""
        if sizes := _SIZES[-1] if outage else random.choice(_SIZES):
            yield _step("values", {"sizes": [*sizes]})
        writes, length = random.choice(_FLOODS), random.choice(LENGTHS)
        if outage:
            writes, length = WRITES, STEPS
        floods = sorted(random.sample(range(length), 2)) if writes else []
        faults = 0
        while faults < length:
            flood = _draw_flood(writes, random) if floods and floods[0] <= faults else {}
            if flood:
                del floods[0]
            resets = random.random() < reset_share
            steps = self._next_steps(kinds, flood, random, resets=resets)
            if flood and outage:
                steps = self._catch_up_steps(outage, random, resets=resets)
            for step in steps:
                yield step
                faults += step.kind not in {"serve", "values"} and not self._aims.has_missed(step)
        yield self._serve_step({"within_s": self._wait_s})

    def _next_steps(
        self, kinds: Sequence[str], flood: dict[str, int], random: Random, *, resets: bool
    ) -> Iterator[Step]:
        """Propose one fault, with the steps that lead to its moment and those that expose its damage."""
        step, when = None, dict[str, Any]()
        if flood:
            yield self._serve_step({"within_s": self._wait_s, **flood})
            step = yield from self._after_flood(random)
        elif self._viable():
            step = yield from self._aimed_steps(random)
        if step is None or self._aims.has_missed(step):
            if not (flood or step):
                when = self._draw_moment(random)
            if when.pop("serves", False):
                yield self._serve_step({"within_s": self._wait_s}, **when)
                when = {}
            step = self._draw_step(kinds, when, random, resets=resets)
            yield step
        yield from self._exposing_steps(step, random, resets=resets)

    def _catch_up_steps(self, outage: str, random: Random, *, resets: bool) -> Iterator[Step]:
        """Let one node miss a flood, bring it back, and inject a fault at its first large message."""
        while self._cuts or self._down or self._paused:
            yield _step("heal", {"resets": resets})
        aim = "leader" if outage in OF_LEADERS else "follower"
        yield _step(outage, {"aim": aim, **self._kill_options(outage)})
        flood = {"writes": WRITES, "writers": max(_WRITERS), "awaited": WRITES}
        yield self._serve_step({"within_s": self._wait_s, **flood})
        yield _step("heal", {"resets": "break" in self._allowed, "waits": False})
        if step := self._aims.at_one_of(self._numbering.large(), self._wait_s, random):
            yield _step("serve", {"within_s": self._wait_s, "waits": False})
            yield step
            if not self._aims.has_missed(step):
                yield from self._exposing_steps(step, random, resets=resets)

    def _after_flood(self, random: Random) -> Generator[Step, None, Step | None]:
        """Sometimes bring back a node that is now far behind, and return a fault for its catch-up."""
        is_behind = 0 < len(self._viable()) < len(self._cluster.nodes)
        if not is_behind or random.random() >= _RETURNING_SHARE:
            return None
        # What a cut has held back would let the node catch up without a snapshot.
        yield _step("heal", {"resets": "break" in self._allowed, "waits": False})
        return (yield from self._at_rare_event(self._numbering.large(), random))

    def _aimed_steps(self, random: Random) -> Generator[Step, None, Step | None]:
        """Sometimes propose a fault at an event, and return it."""
        if random.random() < _AFTER_CAUSE_SHARE:
            limits = {"slack_s": self._failover_s, "longest_s": FLOOD_WAITS * self._wait_s}
            return (yield from self._aims.after_cause(random, **limits))
        is_catching_up = self._has_returned and self._leader in self._viable()
        if random.random() >= (_AFTER_RETURN_SHARE if is_catching_up else _AIMED_SHARE):
            return None
        expected = self._numbering.expected() if random.random() < _AT_MESSAGE_SHARE else ()
        return (yield from self._at_rare_event(expected, random))

    def _at_rare_event(
        self, expected: Sequence[str], random: Random
    ) -> Generator[Step, None, Step | None]:
        if step := self._aims.at_rare_event(expected, self._wait_s, random):
            if random.random() < 0.5:  # some servers notice only at a write that a node is behind
                yield _step("serve", {"within_s": self._wait_s, "waits": False})
            yield step
        return step

    def _exposing_steps(self, last: Step, random: Random, *, resets: bool) -> Iterator[Step]:
        if step := self._exposing_step(last, random, resets=resets):
            yield step
            yield self._serve_step({"within_s": self._wait_s})

    def _exposing_step(self, last: Step, random: Random, *, resets: bool) -> Step | None:
        """Sometimes return a fault after which the nodes that the last one may have damaged decide.

        What a follower has lost shows only if the leader cannot repair it. What the followers have
        promised a leader that is cut off shows only if they forget it while that leader still serves.
        """
        options, nodes = last.options or {}, self._cluster.nodes
        if len(nodes) < 3 or last.kind == "heal":
            return None
        if self._leader not in self._viable():
            is_cut_off = last.kind.startswith("partition") and self._leader not in self._down
            if is_cut_off and "kill-all" in self._allowed and random.random() < _RESTARTING_SHARE:
                return _step("kill-all", {"spares": True, "restarts": True})
            # A crash in a bare majority leaves no node viable.
            if self._leader in self._down or self._viable():
                return None
        is_crash = last.kind == "kill" and options.get("aim") != "leader"
        may_damage = is_crash or options.get("aim") == "event"
        if not (may_damage and self._may_cut) or self._may_forget or self._paused:
            return None
        shape = "partition-one" if len(nodes) < 5 else "partition-half"
        step = _step(shape, {"resets": resets, "restarts": True})
        return step if random.random() < _EXPOSING_SHARE else None

    def _reading_steps(self, *, resets: bool) -> Iterator[Step]:
        """Propose a tour. If that is impossible, the followers may still serve reads."""
        nodes = self._cluster.nodes
        if self._may_cut and len(nodes) > 2 and self.ledger.hold.can_do_without(()):
            yield from self.tour.steps(resets=resets)
        for node in self._viable():
            if node not in self.tour.visited and not self._has_stalled:
                yield _step("read", {}, target=node)

    def _serve_step(self, options: dict[str, Any], **when: Any) -> Step:  # noqa: ANN401
        return _step("serve", options | {"may_cut": self._may_cut}, **when)

    def _timing_steps(self, outage: str) -> Iterator[Step]:
        """Measure the failover. If the leader is unknown, take out each node in turn."""
        nodes = self._cluster.nodes
        for node in [self._leader] if self._has_leaders else nodes:
            yield _step(outage, {"aim": "target", **self._kill_options(outage)}, target=node)
            within_s = _FAILOVER_MAX_S if len(nodes) > 2 else self._wait_s
            yield self._serve_step({"within_s": within_s, "is_timed": True})

    def _draw_moment(self, random: Random) -> dict[str, Any]:
        """Return the fields of a `Step` that say when it is due, and whether a write comes first."""
        later = {"start_s": round(1.5 * self._failover_s * random.random() ** 3, 3)}
        if not self._viable():
            return later
        if self._leader in self._viable() or not self._has_leaders:
            return random.choice((later, later, {"serves": True}))
        elected = {"at": Moment("election", within_s=self._wait_s, is_optional=True)}
        return random.choice(
            (later, elected, elected, elected | {"serves": True}, {"serves": True})
        )

    def _draw_step(
        self, kinds: Sequence[str], when: dict[str, Any], random: Random, *, resets: bool
    ) -> Step:
        """A system that can do nothing shows no bug, so it is soon given a majority again."""
        is_broken = self._cuts or self._down or self._paused
        waits = random.random() < 0.5  # otherwise the next step may hit a node that is starting
        if is_broken and random.random() < (0.1 if self._viable() else 0.6):
            return _step("heal", {"resets": resets, "waits": waits}, **when)
        kind = random.choice(kinds)
        aims = ("leader", "leader", "leader", "former leader", "follower")
        options = {
            "aim": "leader" if kind in OF_LEADERS else random.choice(aims),
            "writes": random.choice((0, 1, 1, 3)),
            "messages": random.choice((0, 0, random.randint(1, 2 * len(self._cluster.nodes)))),
        }
        if "at" in when:
            options["is_at_election"] = True
        if kind.startswith("partition"):
            options["resets"] = resets
        elif kind.startswith("kill"):
            options["restarts"] = kind == "kill-all" or random.random() < 0.5
            options["waits"] = waits
        return _step(kind, options | self._kill_options(kind), **when)

    def _kill_options(self, kind: str) -> dict[str, bool]:
        """A system that cannot lose all nodes at once may keep its state only in memory."""
        return {"may_forget": True} if kind.startswith("kill") and self._may_forget else {}


def _step(kind: str, options: dict[str, Any], **fields: Any) -> Step:  # noqa: ANN401
    return Step(kind=kind, options=options, stays=True, **fields)


def _draw_flood(writes: int, random: Random) -> dict[str, int]:
    """Return the options of a flood. Half of the floods are still going on at the next fault."""
    awaited = random.choice((writes, random.randint(1, writes)))
    return {"writes": writes, "writers": random.choice(_WRITERS), "awaited": awaited}


def _allowed(cluster: ClusterControl, kinds: Sequence[str]) -> list[str]:
    """Leave out the kinds that another includes, and those that this cluster is too small for."""
    useless = {name for name, general in OF_LEADERS.items() if general in kinds}
    if len(cluster.nodes) == 1:
        useless |= {*OF_LINKS, "kill-all"}
    if len(cluster.nodes) < 4:
        useless.add("partition-half")
    return [kind for kind in kinds if kind not in useless]
