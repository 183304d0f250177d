"""Count one injection of a fault, and record its start, its steps and its end in the history."""

import time
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import to_builtins

from gong.harness.concurrency.waiting import notify
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.moments.watch import Event
from gong.harness.faults.traits import Traits
from gong.harness.timeline.faults import LEADER_LOSS, LeaderLoss

AUDIT: Final = "audit"
"""The step in which a drill only reads."""
HOLD, HOLD_ENDS = "wait-for-majority", "end-of-wait"
"""The annotations around a drill's wait. The first has the majority's `nodes`, and the `grace_s` that
it gets in addition to the bound. The second says whether the wait `is_cut_short`."""
_RECORDED: Final = ("family", "is_confined", "tests_failover", "excuses_crashes", "stops_gradually")
"""The traits that are needed to interpret a history. `gong.harness.timeline.declared` reads them."""


class FaultRecord:
    """What one injection of a fault says about itself. Nothing here acts on the cluster."""

    affected: Sequence[int] = ()
    """The nodes that this fault has hit so far. The action of a step sees only its own."""

    def __init__(
        self,
        name: str,
        run: Target,
        state: ActiveFault,
        *,
        aims_at_leader: bool = False,
        traits: Traits | type[Traits] = Traits,
    ) -> None:
        self.stats = run.fault_stats
        self.results: dict[str, object] = {}
        """What the fault turned out to do, for the annotation of its end."""
        self.event: Event | None = None
        """The event at which the current step is performed, if any."""
        self._name, self._traits, self._state = name, traits, state
        self._run, self._cluster = run, run.cluster
        self._aim = {"leader": True} if aims_at_leader else {}
        self._step = ""
        """The name of the annotation that `begin` has opened, if `end` has not closed it."""
        self._step_nodes: Sequence[int] = ()
        self._parts: dict[str, tuple[str, Sequence[int]]] = {}
        """The name and the nodes of each part that is in place."""

    @property
    def is_alone(self) -> bool:
        """Whether no other fault is in place."""
        return all(fault is self._state for fault in self._run.active)

    def leaves_out(self, kind: str) -> bool:
        """Return whether `--faults` leaves this kind out by name. gong skips such steps of a strategy."""
        return kind in self._run.left_out

    def name_of(self, node: int) -> str:
        """Return the name of the node's end of a link."""
        return str(self._cluster.named(node).get("node", f"n{node}"))

    def note(self, event: str, node: int | None, **details: object) -> None:
        """Record an event that neither starts nor ends a fault. It need not concern a `node`."""
        named = {} if node is None else self._cluster.named(node)
        value = to_builtins({**named, **details}, enc_hook=repr)
        self._run.recorder.annotate("nemesis", event, value)

    def count_effect(self, times: int = 1) -> None:
        """Count what the fault has affected. A fault whose counts are all 0 is not credited."""
        self.stats.count_effect(self._name, times)

    def begin(
        self, *nodes: int, details: Mapping[str, object] | None = None, step: str = ""
    ) -> None:
        """Record that the fault, or a named step of it, is in place. This ends the previous step."""
        self.end()
        self._annotate_start(step or self._name, nodes, details, is_step=bool(step))
        self._step, self._step_nodes = step or self._name, nodes

    def end(self, name: str = "") -> None:
        """Record the end of what `begin` has recorded, by default under the name `heal-…`."""
        step, nodes, self._step, self._step_nodes = self._step, self._step_nodes, "", ()
        if step:
            self._annotate_end(name or f"heal-{step}", nodes)

    def begin_part(
        self, part: str, name: str, *nodes: int, details: Mapping[str, object] | None = None
    ) -> None:
        """Record an action of a fault that `has_parts`. It ends only the previous one of this `part`."""
        self.end_part(part)
        self._annotate_start(name, nodes, {**(details or {}), "part": part}, is_step=True)
        self._parts[part] = name, nodes

    def end_part(self, part: str) -> None:
        """Record the end of a part, if it is in place."""
        if part in self._parts:
            name, nodes = self._parts.pop(part)
            self._annotate(f"heal-{name}", nodes, {"part": part, "ends": self._state.number})

    def _note_leaders(self, nodes: Sequence[int]) -> None:
        """Remember what the nodes lead, before the fault's first action takes them out."""
        if not self._traits.is_confined or self._state.causes_failover:
            return
        out = self._run.on_hosts_of(nodes)
        if len(out) < len(self._cluster.nodes) and any(map(self._cluster.leads, out)):
            self._state.leadership = self._cluster.leadership(*nodes)

    def _note_healing(self) -> None:
        """Add what the measurement of a failover needs to the annotation of the fault's end."""
        run, state = self._run, self._state
        if state.leadership is not None and LEADER_LOSS not in self.results:
            self.results[LEADER_LOSS] = LeaderLoss(
                nodes=tuple(map(self.name_of, run.on_hosts_of(state.nodes))),
                shards=tuple(state.leadership.shards),
                until=time.monotonic_ns(),
                bound_s=run.failover_bound_s,
                is_tolerable=run.tolerates(state),
                rejoin_max_s=run.rejoin_max_s,
            )

    def _hit(self, nodes: Sequence[int]) -> None:
        """Add nodes to the fault. The first call counts the fault and makes it active."""
        self._state.nodes = tuple(dict.fromkeys((*self._state.nodes, *nodes)))
        self.affected = tuple(dict.fromkeys((*self.affected, *nodes)))
        if not self._state.number:
            self.stats.count(self._name)
            self.stats.traits[self._name] = self._traits
            self._state.number = sum(self.stats.faults.values())
        if self._state not in self._run.active:
            self._run.active.append(self._state)
            notify()

    def _annotate_start(
        self,
        f: str,
        nodes: Sequence[int],
        details: Mapping[str, object] | None,
        *,
        is_step: bool = False,
    ) -> None:
        self._hit(nodes)
        if f != AUDIT and not self._is_within_step(nodes):
            self.stats.injections += 1
        declares = {name: getattr(self._traits, name) for name in _RECORDED}
        if is_step:
            declares["family"] = ""  # a fault that kills may also have a partition as a step
        identity = {"nemesis": self._name, "starts": self._state.number, "declares": declares}
        if self._traits.has_parts and f != AUDIT:
            identity["is_part"] = True
        if self.event is not None and not {"event", "crash_point"} & {*(details or ())}:
            identity["event"] = self.event.describe(self.name_of(self.event.node))
        self._annotate(f, nodes, {**self._aim, **(details or {}), **identity})
        self._state.began.set()

    def _annotate_end(self, f: str, nodes: Sequence[int]) -> None:
        is_active = self._state in self._run.active
        self._annotate(f, nodes, {**self.results, "ends": self._state.number} if is_active else {})

    def _is_within_step(self, nodes: Sequence[int]) -> bool:
        return bool(nodes) and set(nodes) <= set(self._step_nodes)

    def _annotate(self, f: str, nodes: Sequence[int], details: Mapping[str, object]) -> None:
        if self._is_within_step(nodes):
            return  # the action is a part of the step, which a second end would cut short
        names = [self._cluster.named(node) for node in nodes]
        if len(names) > 1:
            names = [{f"{field}s": [name[field] for name in names] for field in names[0]}]
        value = to_builtins({**dict(*names), **details}, enc_hook=repr)
        self._run.recorder.annotate("nemesis", f, value)
