"""Process faults: kill a leader, any node or all nodes and restart them, or pause a node.

If a process runs replicas of several shards, a kill takes down one replica of each. Leaders are
targeted shard by shard, and every shard that lost its leader must elect a new one before the next
fault.
"""

from collections.abc import Mapping, Sequence
from typing import ClassVar, Final

import trio

from gong.harness.faults.fault import ELECTION_TIMEOUT_S, Fault
from gong.harness.faults.interface import Kill, Target
from gong.harness.faults.plan import Aim

CROWD_MIN: Final = 10
"""The number of operations that must be in flight when a leader is killed. Fewer prove little."""
CROWD_TRIES: Final = 20
DOWN_MIN_S: Final = 0.5
"""The downtime of a killed node if no plan says otherwise. The others make progress without it."""
_CROWD_LOOKS: Final = 50
"""The number of turns of the event loop that released clients get to send their requests."""


async def wait_in_flight(target: Target, tries: int = 1) -> None:
    """Wait for a moment at which many operations are in flight, at different stages."""
    size = min(CROWD_MIN, target.clients)
    if target.recorder.in_flight >= size:
        return  # holding clients back now would let a busy system clear its backlog
    if target.active:
        return  # the timing relative to the other fault matters more
    for attempt in range(tries):
        await target.barrier.gather(size + (target.clients - size) // 2, timeout_s=1.0)
        if attempt == 0:
            # After this delay, some requests have reached the leader, some its disk and some
            # its followers. A very fast system has answered them all, so later attempts skip it.
            await trio.sleep(target.random.random() * 0.004)
        for _ in range(_CROWD_LOOKS):
            if target.recorder.in_flight >= size:
                return
            await trio.lowlevel.checkpoint()


class _OfProcesses(Fault):
    """The base class of faults that are most revealing while many operations are in flight."""

    _barrier_tries = 1

    async def _wait_moment(self) -> None:
        await wait_in_flight(self._target, self._barrier_tries)

    def _running(self, nodes: Sequence[int]) -> list[int]:
        self._target.cluster.check_alive()
        return [node for node in nodes if self._target.cluster.is_up(node)]


class Kills(_OfProcesses):
    """The base class of kills. Killed nodes are restarted, at the latest by the final heal."""

    restarts = True

    async def strike(self) -> None:
        """Kill the target while many operations are in flight, and restart it."""
        if nodes := self._running(await self._choose()):
            await self._kill(nodes)
            await self._hold()
            await self.heal()

    async def heal(self) -> None:
        """Start every node that is down, unless another fault keeps it down."""
        target, cluster = self._target, self._target.cluster
        cluster.check_alive()
        held = {
            target.host_of(node)
            for fault in target.active
            if fault.keeps_down and fault is not self._fault
            for node in fault.nodes
        }
        await self._restart([node for node in cluster.nodes if target.host_of(node) not in held])
        self._end()

    async def _restart(self, nodes: Sequence[int], **limits: float) -> None:
        down = [node for node in nodes if not self._target.cluster.is_up(node)]
        await self._target.cluster.start(*down, **limits)
        for node in down:
            self._annotate_end("restart", [node])

    async def _kill(
        self, nodes: Sequence[int], details: Mapping[str, object] | None = None
    ) -> None:
        self._signal_all(nodes)
        fault = self._begin(nodes)
        fault.keeps_down = fault.causes_failover = True
        await self._target.cluster.settle()
        for node in nodes:
            self._annotate_start("kill", [node], details)

    def _signal_all(self, nodes: Sequence[int]) -> None:
        for node in nodes:
            if self._target.cluster.is_up(node):  # it may have shared a process with another node
                self._signal(node)

    def _signal(self, node: int) -> None:
        self._target.cluster.kill(node)

    async def _hold(self) -> None:
        if self._target.hold is None:
            await trio.sleep(DOWN_MIN_S)
        else:
            await super()._hold()


class KillLeader(Kills):
    """Kills the leader while many operations are in flight."""

    name = "kill-leader"
    default_aim: ClassVar[Aim] = "leader"
    _barrier_tries = CROWD_TRIES

    async def strike(self) -> None:
        """Kill a leader, wait for a new leader, and restart the killed node."""
        target = self._target
        leaders = self._running(await self._choose())
        if not leaders:
            return
        # Nothing is awaited between here and the signal, so this snapshot stays accurate.
        leadership = target.cluster.leadership(*leaders)
        kill = Kill(leaders[0], leadership.ballot, target.recorder.in_flight)
        is_alone = not target.active  # another fault may well prevent an election
        await self._kill(leaders, leadership.details)
        killed_at = trio.current_time()
        async with trio.open_nursery() as waiting:
            waiting.start_soon(self._hold)
            if is_alone:
                target.fault_stats.kills.append(kill)
                with trio.move_on_after(ELECTION_TIMEOUT_S):
                    await leadership.wait_successors()
                    kill.new_leader_s = trio.current_time() - killed_at
        await self.heal()


class KillOne(Kills):
    """Kills a node, whether or not it is the leader."""

    name = "kill"


class KillMain(Kills):
    """Kills only the main process of a node. Its children live on, as after a real crash."""

    name = "kill-main"

    def _signal(self, node: int) -> None:
        self._target.cluster.kill_main(node)


class KillAll(Kills):
    """Kills all nodes at once, so that only the state on disk survives."""

    name = "kill-all"

    async def strike(self) -> None:
        """Kill all nodes while many operations are in flight, and restart them."""
        cluster = self._target.cluster
        await self._wait_moment()
        cluster.check_alive()
        leadership = cluster.leadership(*cluster.nodes)
        await self._kill(cluster.nodes)
        await self._hold()
        await self.heal()
        with trio.move_on_after(ELECTION_TIMEOUT_S):
            await leadership.wait_successors()


class PauseOne(_OfProcesses):
    """Pauses a node with SIGSTOP. It looks dead, and then resumes unaware of the pause."""

    name = "pause"

    async def strike(self) -> None:
        """Pause the target for the planned length."""
        nodes = self._running(await self._choose())
        if not nodes:
            return
        for node in nodes:
            self._target.cluster.pause(node)
        self._begin(nodes).causes_failover = True
        await self._target.cluster.settle()
        self._annotate_start("pause", nodes)
        await self._hold()
        await self.heal()

    async def heal(self) -> None:
        """Resume the nodes if they are still paused."""
        if self._fault is not None:
            # Record the end first, or the responses that follow would seem to fall into the pause.
            self._annotate_end("resume", self._fault.nodes)
            for node in self._fault.nodes:
                self._target.cluster.resume(node)
            await self._target.cluster.settle()
            self._end()


class PauseLeader(PauseOne):
    """Pauses the leader, which on resuming does not know that it may have been replaced."""

    name = "pause-leader"
    default_aim: ClassVar[Aim] = "leader"
