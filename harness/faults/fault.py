"""What all nemeses share: choosing a target, lasting as planned, and annotating the history."""

from collections.abc import Mapping, Sequence
from typing import ClassVar, Final

import trio

from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.plan import Aim

ELECTION_TIMEOUT_S: Final = 10.0
"""How long a fault waits for a leader to appear."""


class Fault:
    """The base class of nemeses.

    A subclass's `strike` injects the fault, calls `_begin`, `_annotate_start` and `_hold`, and then
    heals. Its `heal` undoes the fault if `_fault` is set, and calls `_annotate_end` and `_end`.
    """

    name: ClassVar[str]
    default_aim: ClassVar[Aim] = None
    """The target if the plan names none."""
    restarts: ClassVar[bool] = False
    """Whether healing the fault starts nodes."""

    def __init__(self, target: Target) -> None:
        self._target = target
        self._fault: ActiveFault | None = None
        self._effects: Mapping[str, object] = {}
        """What the fault turned out to do, for the annotation of its end."""

    async def strike(self) -> None:
        """Inject the fault, keep it in place for its planned length, and undo it."""
        raise NotImplementedError

    async def heal(self) -> None:
        """Undo the fault if it is still in place."""
        raise NotImplementedError

    @property
    def _aim(self) -> Aim:
        planned = self._target.planned
        return (planned and planned.target) or self.default_aim

    async def _wait_moment(self) -> None:
        """Wait for the best moment to inject the fault. By default, any moment will do."""

    async def _choose(self) -> list[int]:
        """Wait for the right moment, and return the nodes to hit. There may be none."""
        target, aim = self._target, self._aim
        if aim == "leader":
            with trio.move_on_after(ELECTION_TIMEOUT_S):
                while True:
                    leader = await target.cluster.wait_leader()
                    await self._wait_moment()
                    if target.cluster.leads(leader):
                        return [leader]
            return []
        node = aim or target.random.choice(target.hosts)
        await self._wait_moment()
        if node != "others":
            return [node]
        hit = {target.host_of(each) for fault in target.active for each in fault.nodes}
        return [each for each in target.hosts if each not in hit]

    def _begin(self, nodes: Sequence[int]) -> ActiveFault:
        """Count the fault, which has just been injected, and mark it as active."""
        fault_stats = self._target.fault_stats
        fault_stats.count(self.name)
        self._fault = ActiveFault(number=sum(fault_stats.faults.values()), nodes=tuple(nodes))
        self._target.active.append(self._fault)
        return self._fault

    async def _hold(self) -> None:
        """Wait until the fault is due to end."""
        assert self._fault is not None
        if self._target.hold is None:
            await trio.sleep(self._target.interval_s / 2)
        else:
            await self._target.hold(self._fault)

    def _end(self) -> None:
        """Mark the fault as over."""
        if self._fault is not None:
            self._target.active.remove(self._fault)
            self._fault = None

    def _annotate_start(
        self, f: str, nodes: Sequence[int], details: Mapping[str, object] | None = None
    ) -> None:
        """Record that the fault is in place on these nodes."""
        assert self._fault is not None
        value = {**self._named(nodes), **(details or {})}
        if self._aim == "leader":
            value.setdefault("leader", True)
        value |= {"nemesis": self.name, "starts": self._fault.number}
        self._target.recorder.annotate("nemesis", f, value)

    def _annotate_end(self, f: str, nodes: Sequence[int] = ()) -> None:
        """Record that the fault is over on these nodes, by default on all."""
        value = self._named(nodes)
        if self._fault is not None:
            value |= {**self._effects, "ends": self._fault.number}
        self._target.recorder.annotate("nemesis", f, value)

    def _named(self, nodes: Sequence[int]) -> dict[str, object]:
        """Return fields such as `{"node": "n2"}` for one node, or `{"nodes": […]}` for several."""
        names = [self._target.cluster.named(node) for node in nodes]
        if len(names) <= 1:
            return dict(*names)
        return {f"{field}s": [name[field] for name in names] for field in names[0]}
