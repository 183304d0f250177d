"""Faults that a test injects and ends by hand.

`inject` carries out any `Fault` as a plan would. The other methods act on the cluster directly, and
are recorded as the faults that they resemble. Ending one of those never restarts a node.
"""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Final, Literal, NamedTuple, get_args

import trio

from gong.harness.cluster.calling import ask
from gong.harness.cluster.clocks.offsets import Clock, Skew
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.hooks import missing_hooks
from gong.harness.cluster.hosts.network import NO_CLIENT_LINKS, HostNetwork
from gong.harness.cluster.interface import Node
from gong.harness.cluster.leadership import wait_leaders
from gong.harness.cluster.network.interface import CLIENTS, Ability, hits_of
from gong.harness.cluster.network.partitions import apart, cut_links
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.concurrency.own_pauses import extended_by_pauses, skipping_pauses
from gong.harness.errors import InputError
from gong.harness.faults import KINDS, ClusterControl, Fault, Need, Target
from gong.harness.faults.actions.clock import ClockDrift, ClockJump, ClockStrobe, SkewedClock
from gong.harness.faults.actions.disk import Corrupt, DiskErrors, DiskFull, DiskSlow, PowerCut
from gong.harness.faults.actions.process import KillOne, PauseOne
from gong.harness.faults.execution.injection import Injection
from gong.harness.faults.fault import Kind, variant
from gong.harness.faults.interface import ActiveFault
from gong.harness.faults.record import FaultRecord
from gong.harness.faults.traits import why_not
from gong.harness.planning.faults import select_faults
from gong.harness.streams import stream
from gong.harness.testing.errors import Misuse, NoAnswer, NotJudged
from gong.harness.testing.recording import Marks
from gong.harness.testing.verdict import ManualRun
from gong.harness.workloads import Gate
from gong.node.runtime.nursery import bare_errors

DiskFailure = Literal["full", "write-error", "sync-error", "read-error", "slow", "corrupt"]

_DISK_FAULTS: Final = {"full": DiskFull, "slow": DiskSlow, "corrupt": Corrupt}
_REACHABLE_TIMEOUT_S: Final = 5.0
"""Bounds `wait_reachable`, because a node is never reachable if the test has cut its links."""
_LOOK_AGAIN_S: Final = 0.02


class _Begun(NamedTuple):
    """A fault that stays in place until the test ends it."""

    record: FaultRecord
    state: ActiveFault


class ManualFaults:
    """The methods of `RunningSystem` that inject and end faults."""

    def __init__(
        self,
        cluster: SystemCluster,
        run: ManualRun,
        disks: Mapping[int, Disk],
        clocks: Mapping[int, Clock],
        nursery: trio.Nursery | None,
    ) -> None:
        """`nursery` runs the tasks that keep clocks wrong."""
        self.cluster = cluster
        """The underlying cluster, for anything that this class does not offer."""
        self.recording = run.recording
        """The history of this system's clients. The first system of a test shares it with the
        fixture `recording`."""
        self._nursery = nursery
        self._system = run.prepared.system
        self._options = run.context.options
        self._target = Target(
            cluster=cluster,
            recorder=Marks(run.recording),
            barrier=Gate(),
            clients=0,
            interval_s=0.0,
            random=stream(run.context.options.seed, "faults"),
            fault_stats=run.context.fault_stats,
            disks=disks,
            clocks=clocks,
        )
        self._kills: list[ActiveFault] = []
        self._cuts: list[ActiveFault] = []
        self._hits_before_cuts = 0
        self._paused: dict[int, _Begun] = {}
        self._failing: dict[int, tuple[_Begun, DiskFailure]] = {}
        self._skewed: dict[int, tuple[_Begun, SkewedClock]] = {}

    @property
    def nodes(self) -> Sequence[int]:
        """The numbers of all nodes."""
        return self.cluster.nodes

    def node(self, node: int = 1) -> Node:
        """Return the node as clients reach it, with its address, ports and data directory."""
        return self.cluster.client_places[node - 1]

    async def leader(self, *, timeout_s: float = 30.0) -> int:
        """Wait until exactly one running, unpaused node claims to lead, and return its number.

        A leader that has just been isolated may still be that node. If `leads` names shards, this
        waits until each has exactly one leader, and returns one of those.

        Raises:
            NoAnswer: no node, or more than one, has claimed to lead for `timeout_s`.
        """
        if not self.cluster.system.implements("leads"):
            raise Misuse("cannot tell which node leads: the adapter must implement `leads`")
        known = self.cluster.known_leaders
        for left_s in extended_by_pauses(timeout_s):
            with trio.move_on_after(left_s):
                leaders = await wait_leaders(
                    self.cluster, lambda found: len(found) == 1 or known.is_settled
                )
                return leaders[0]
        raise NoAnswer(f"no single node has claimed to lead within {timeout_s:g} s")

    @asynccontextmanager
    async def inject(
        self, fault: Kind | str, node: int | None = None, *, length_s: float = 2.0
    ) -> AsyncIterator[Sequence[int]]:
        """Keep a fault in place during the block, whose value is the nodes that the fault has hit.

        Args:
            fault: a `gong.Fault`, or the name of a built-in one.
            node: the target. By default, the fault's role and the seed choose it.
            length_s: the length of a fault that times its own steps, such as `kill-voters`.

        Raises:
            NotJudged: the fault found nothing to hit, or the system refused it.
            UserCodeError: the fault has a bug.
        """
        kind = await self._available(fault)
        if node is not None:
            self._require(node)
        injection = Injection(kind, replace(self._target, interval_s=2 * length_s), aim=node)
        left, healed = trio.Event(), trio.Event()

        async def keep_in_place(task_status: trio.TaskStatus[None]) -> None:
            await injection.run(left.wait, task_status=task_status)
            healed.set()

        with bare_errors():
            async with trio.open_nursery() as injecting:
                await injecting.start(keep_in_place)
                try:
                    await self.settle()
                    error = injection.cluster.results.get("error")
                    if error or not injection.state.began.is_set():
                        why = error or "it found nothing to hit"
                        raise NotJudged(f"the fault {kind.name} was not injected: {why}")
                    yield injection.state.nodes
                finally:
                    left.set()
                    await healed.wait()
        await self.settle()

    async def _available(self, fault: Kind | str) -> Kind:
        """Return the kind of a fault, or raise Misuse if this system cannot have it."""
        kind = KINDS.get(fault.partition(":")[0]) if isinstance(fault, str) else fault
        if kind is None or not issubclass(kind if isinstance(kind, type) else type(kind), Fault):
            raise Misuse(f"{fault!r} is not a gong.Fault or one of {', '.join(KINDS)}")
        name = fault if isinstance(fault, str) else kind.name
        options = replace(self._options, faults=(name,))
        custom = [] if KINDS.get(kind.name) is type(kind) else [kind]
        try:
            select = partial(select_faults, options, self._system, custom=custom)
            selected = await trio.to_thread.run_sync(select)  # it may run programs
        except InputError as why:
            problem = why.problem if why.where == "--faults" else str(why)
            raise Misuse(f"cannot inject {problem}") from why
        # Only a run finds the leader by its writes. A test function may have no load at the moment.
        if not self.cluster.system.implements("leads") and why_not(kind, {Need.LEADER: "leads"}):
            raise Misuse(f"cannot inject {name}: the adapter does not implement `leads`")
        for need in kind.needs:
            self._require_set_up(need)
        chosen = selected.kinds[name]
        return chosen if custom else variant(kind, tests_failover=chosen.tests_failover)

    def kill(self, node: int = 1) -> None:
        """Send SIGKILL to all processes of a node.

        They are gone when this returns. The data directory is kept.
        """
        self._require(node, is_up=True, hook="kill")
        if self._is_running(node):
            self.cluster.kill(node)
            self._kills.append(self._begin(KillOne, node, keeps_down=True).state)
        self._end_pauses(node)

    def pause(self, node: int = 1) -> None:
        """Freeze a node with SIGSTOP. Its clients and peers are not notified."""
        self._require(node, is_up=True, hook="pause")
        if node not in self._paused and self._is_running(node):
            self.cluster.pause(node)
            self._paused[node] = self._begin(PauseOne, node)

    def resume(self, node: int = 1) -> None:
        """Resume a paused node with SIGCONT."""
        self._require(node, is_up=True)
        self._end_pauses(node)

    def isolate(self, node: int = 1, *, from_clients: bool = False) -> None:
        """Cut a node's links to all other nodes, and to the clients if `from_clients` is set.

        `heal` restores the links. This needs a network that can cut links, such as `system(Adapter,
        network="proxies")`.
        """
        self._require(node, hook="partition")
        if from_clients and not self.cluster.system.implements("command"):
            raise Misuse("the `partition` hook cuts only links between nodes, not those of clients")
        network = self.cluster.network
        if isinstance(network, HostNetwork) and (from_clients or network.why_no_cuts):
            raise Misuse(f"cannot isolate a node: {network.why_no_cuts or NO_CLIENT_LINKS}")
        self._require_set_up(Ability.CUT)
        others = set(self.nodes) - {node}
        if from_clients:
            others.add(CLIENTS)
        cut = partial(cut_links, apart([node], others))
        if not self._cuts:
            self._hits_before_cuts = hits_of(network, Ability.CUT)
        cut(network)
        self._cuts.append(self._begin(_Isolation, node, step="isolate").state)
        self._cuts[-1].set_links = cut

    def heal(self) -> None:
        """Restore all links."""
        network = self.cluster.network
        # Hooks count no traffic, and other hosts report it only later.
        is_counted = self.cluster.system.implements("command") and not self._options.hosts
        if self._cuts and is_counted:
            hits = hits_of(network, Ability.CUT) - self._hits_before_cuts
            self._target.fault_stats.count_effect(_Isolation.name, hits)
        network.heal()
        while self._cuts:
            self._forget(self._cuts.pop(), *self.nodes)
        # In a history, a plain "heal" would end the other faults too.
        has_others = self._has_active_fault() or self._skewed
        self.recording.mark("heal-isolate" if has_others else "heal")

    async def power_cut(self, *nodes: int) -> None:
        """Kill the given nodes, by default all, and discard what they had not synced.

        This needs `system(Adapter, disks=True)`, as the other disk faults do.
        """
        self._require_set_up(Need.DISK)
        for node in nodes:
            self._require(node)
        cut, state = (
            PowerCut(loses_all=True),
            ActiveFault(number=0, nodes=(*(nodes or self.nodes),)),
        )
        control = ClusterControl(cut.name, self._target, state, aims_at_leader=False, traits=cut)
        control.targets = list(state.nodes)
        await cut.inject(control, self._target.random)
        self._kills.append(state)
        self._end_pauses(*control.targets)
        await cut.heal(control)

    async def fail_disk(self, node: int, failure: DiskFailure, *, delay_s: float = 0.5) -> None:
        """Make a node's disk fail until `repair_disk`. The server may exit meanwhile.

        Args:
            node: the node's number.
            failure: "full" returns ENOSPC. "read-error", "write-error" and "sync-error" return EIO.
                "slow" delays every sync, and "corrupt" flips one bit on a node that is down.
            delay_s: the delay of a slow disk.
        """
        self._require_set_up(Need.DISK)
        self._require(node)
        if failure not in get_args(DiskFailure):
            raise Misuse(f"{failure!r} is not one of {', '.join(get_args(DiskFailure))}")
        if node in self._failing:
            raise Misuse(f"the disk of node {node} has already failed: call repair_disk first")
        if failure == "corrupt" and self.cluster.is_up(node):
            raise Misuse(f"node {node} is running: kill it before its data is corrupted")
        disk, may_exit = self._target.disks[node], failure != "slow"
        if failure == "corrupt" and not await disk.flip_bit(self._target.random.getrandbits(32)):
            raise Misuse(f"node {node} has stored no data that could be corrupted")
        self.cluster.allow_exit(node, is_allowed=may_exit)
        if failure != "corrupt":
            await disk.inject(failure, delay_s)
        kind = _DISK_FAULTS.get(failure, DiskErrors)
        fault = self._begin(kind, node, keeps_down=may_exit, details={"fault": failure})
        self._failing[node] = fault, failure

    async def repair_disk(self, node: int = 1) -> None:
        """End the fault of a node's disk. Call `start` afterwards, in case the server has exited.

        If the node is down, this also restores a flipped bit and drops the data of failed syncs.
        """
        self._require_set_up(Need.DISK)
        self._require(node)
        if node not in self._failing:
            raise Misuse(f"the disk of node {node} has not failed")
        fault = await self._heal_disk(node)
        self.cluster.allow_exit(node, is_allowed=False)
        if not self._is_running(node):
            await self._target.disks[node].repair()
        self._end(fault)

    async def _heal_disk(self, node: int) -> _Begun:
        """Note what a disk fault has affected. One without any effect does not excuse an exit."""
        fault, failure = self._failing.pop(node)
        if failure != "corrupt":
            hits = await self._target.disks[node].heal(failure)
            fault.record.results["affected_operations"] = hits
        return fault

    async def _end_disk_faults(self) -> None:
        """End those that the test has left in place, because only their end shows their effect."""
        self.cluster.check_alive()  # an exit counts from when it is noticed
        for node in [*self._failing]:
            self._end(await self._heal_disk(node))

    def skew_clock(
        self,
        node: int = 1,
        offset_s: float = 0.0,
        *,
        rate: float = 1.0,
        strobe_s: float | None = None,
    ) -> None:
        """Make a node's wall clock wrong, or with only `node`, set it to the true time again.

        This needs `system(Adapter, clocks=True)`.

        Args:
            node: the node's number.
            offset_s: how far the clock jumps ahead of the true time, or behind it if negative.
            rate: how many seconds the clock advances in one true second.
            strobe_s: if given, the offset is switched on and off at this interval.
        """
        self._require_set_up(Need.CLOCK)
        self._require(node)
        skew = Skew(offset_s, rate, strobe_s)
        if rate < 0 or (strobe_s is not None and strobe_s <= 0):
            raise Misuse(f"expected a rate of at least 0 and a positive strobe_s, but got {skew}")
        if node in self._skewed:
            fault, clock = self._skewed.pop(node)
            fault.record.results["clock_was_read"] = clock.reset()
            self._end(fault)
        if skew != Skew():
            kind = ClockDrift if rate != 1 else ClockStrobe if strobe_s else ClockJump
            assert self._nursery is not None
            clock = SkewedClock(self._target.clocks[node], skew, self._nursery)
            self._skewed[node] = self._begin(kind, node, details=skew.details), clock

    async def settle(self) -> None:
        """Wait until the faults so far have taken effect. Hooks and other hosts take time.

        Raises NotJudged if a hook has failed or a host is lost.
        """
        with skipping_pauses():
            await self.cluster.settle()
        self._refuse_lost_hosts()
        if errors := self.cluster.hook_errors:
            raise NotJudged("; ".join(errors))

    def _refuse_lost_hosts(self) -> None:
        network = self.cluster.network
        if isinstance(network, HostNetwork) and network.problems:
            raise NotJudged("; ".join(network.problems))

    async def start(self, *nodes: int) -> None:
        """Start the given nodes, by default all that are down, and wait until they are healthy.

        Raises StartError if a node fails to start.
        """
        for node in nodes:
            self._require(node, is_up=False)
        nodes = nodes or tuple(node for node in self.nodes if not self.cluster.is_up(node))
        with skipping_pauses():
            await self.cluster.start(*nodes)
        await self.wait_reachable(*nodes)
        for node in nodes:
            self.recording.mark("restart", node=self.node(node).name)
        for kill in self._kills:
            self._forget(kill, *nodes)

    async def wait_reachable(self, *nodes: int) -> None:
        """Wait briefly for the nodes' links, which accept connections shortly after the servers."""
        if not self.cluster.network.abilities or not self.cluster.system.implements("command"):
            return
        with skipping_pauses(), trio.move_on_after(_REACHABLE_TIMEOUT_S):
            for node in nodes:
                while not await self._is_reachable(node):  # noqa: ASYNC110 - must be polled
                    await trio.sleep(_LOOK_AGAIN_S)

    async def _is_reachable(self, node: int) -> bool:
        try:
            return bool(await ask(self.cluster.system.is_healthy, self.node(node)))
        except OSError:
            return False

    def _has_active_fault(self) -> bool:
        is_down = not all(map(self.cluster.is_up, self.nodes))
        return is_down or len(self._target.active) > len(self._skewed)

    def _is_running(self, node: int) -> bool:
        self.cluster.check_alive()
        return self.cluster.is_up(node)

    def _begin(
        self,
        kind: type[Fault],
        node: int,
        *,
        keeps_down: bool = False,
        details: Mapping[str, object] | None = None,
        step: str = "",
    ) -> _Begun:
        """Record that the test has done to a node what this kind of fault does."""
        state = ActiveFault(number=0, nodes=(), keeps_down=keeps_down)
        record = FaultRecord(kind.name, self._target, state, traits=kind)
        record.begin(node, details=details, step=step)
        return _Begun(record, state)

    def _end(self, fault: _Begun, name: str = "") -> None:
        fault.record.end(name)
        self._forget(fault.state, *self.nodes)

    def _forget(self, fault: ActiveFault, *nodes: int) -> None:
        """Note that a fault is over for these nodes."""
        fault.nodes = tuple(node for node in fault.nodes if node not in nodes)
        if not fault.nodes and fault in self._target.active:
            self._target.active.remove(fault)

    def _end_pauses(self, *nodes: int) -> None:
        for node in nodes:
            if pause := self._paused.pop(node, None):
                self._end(pause, "resume")
                self.cluster.resume(node)

    def _require_set_up(self, need: Need | Ability) -> None:
        if need is Need.DISK and not self._target.disks:
            raise Misuse("disk faults need gong's file system: use system(Adapter, disks=True)")
        if need is Need.CLOCK and not self._target.clocks:
            raise Misuse("clock faults must be enabled: use system(Adapter, clocks=True)")
        if isinstance(need, Ability) and need not in self.cluster.network.abilities:
            kind = "proxies" if need in {Ability.CUT, Ability.SLOW, Ability.BREAK} else "namespaces"
            raise Misuse(f'this network cannot {need.value}: use system(Adapter, network="{kind}")')

    def _require(self, node: int, *, is_up: bool | None = None, hook: str = "") -> None:
        if node not in self.nodes:
            raise Misuse(f"there is no node {node}: the nodes are numbered 1 to {len(self.nodes)}")
        if is_up is not None and self.cluster.is_up(node) != is_up:
            raise Misuse(f"node {node} is {'down' if is_up else 'already running'}")
        if hook and (problem := missing_hooks(self.cluster.system, hook)):
            raise Misuse(f"cannot {hook} a node: {problem}")


class _Isolation(Fault):
    name, affects = "partition", "traffic"
