"""One injection of a fault: choose its targets, inject it, keep it in place, and heal it."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from math import inf

import trio

from gong.clients import Indeterminate
from gong.harness.cluster.calling import ask_with
from gong.harness.cluster.disk.mount import DiskError
from gong.harness.cluster.hosts.shell import HostError
from gong.harness.errors import StartError, UserCodeError
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl, NodeClient
from gong.harness.faults.execution.missing_await import missing_await
from gong.harness.faults.fault import Fault, Kind, Role
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.moments.events import Event
from gong.harness.faults.plan import Aim
from gong.harness.user_code import with_place
from gong.node.runtime.nursery import bare_errors


class Injection:
    """Calls the methods of a fault in order."""

    def __init__(
        self,
        kind: Kind,
        target: Target,
        *,
        aim: Aim = None,
        when: Fault | None = None,
        event: Event | None = None,
    ) -> None:
        """`when` gives the fault its name and traits, and `event` replaces its own `wait`."""
        self._name = (when or kind).name
        self._fault = kind if isinstance(kind, Fault) else kind()
        self._target = target = replace(target, among=kind.among) if kind.among else target
        self._aim = aim or ("leader" if kind.role in {Role.LEADER, Role.ELECTION} else None)
        self._is_healed = self._has_failed = False
        self._bugs: list[str] = []
        self._is_users = not type(self._fault).__module__.startswith("gong.")
        self.state = ActiveFault(number=0, nodes=())
        self.cluster = ClusterControl(
            self._name,
            target,
            self.state,
            aims_at_leader=self._aim == "leader",
            traits=when or self._fault,
        )
        self.cluster.event = event

    async def run(
        self,
        until: Callable[[], Awaitable[object]],
        *,
        task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Inject the fault, and heal it when both its `inject` and `until` have returned.

        `until` is called when the fault starts. If this is cancelled, what the fault has done through
        the cluster stays in place. A bug in a user's fault raises UserCodeError.
        """
        try:
            with bare_errors(StartError, UserCodeError):
                await self._keep_in_place(until, task_status)
            await self.heal()
        except BaseException:
            if self._is_users:  # it may have changed something that outlives the run
                await self._call_heal()
            raise
        finally:
            await self.cluster.close_clients()

    async def _keep_in_place(
        self, until: Callable[[], Awaitable[object]], task_status: trio.TaskStatus[None]
    ) -> None:
        cluster = self.cluster

        async def hold() -> None:
            await self.state.began.wait()
            await until()

        async with trio.open_nursery() as cluster.background:
            async with trio.open_nursery() as holding:
                holding.start_soon(hold)
                has_targets = False
                with trio.move_on_at(self._target.end):
                    has_targets = await self._choose()
                if has_targets:
                    await self._inject()
                task_status.started()
                if not self.state.began.is_set():
                    holding.cancel_scope.cancel()
            cluster.background.cancel_scope.cancel()

    async def heal(self) -> None:
        """Undo what is still in place."""
        await self._call_heal()
        await self.cluster.restore()

    async def _call_heal(self) -> None:
        if self.state.began.is_set() and not self._is_healed:
            self._is_healed = True
            with trio.CancelScope(shield=self._is_users):  # bounded by its timeout_s
                await self._call("heal")

    async def _inject(self) -> None:
        for name in ("wait", "inject", "heal"):  # a fault that cannot be healed must not start
            if self._is_users and (place := missing_await(getattr(self._fault, name))):
                what = f"{name}() of the fault {self._fault.name}"
                raise UserCodeError(f"{what} is async, so this call needs `await` ({place})")
        if not self._fault.marks_start:
            self.cluster.begin(*self.cluster.targets)
        await self._call("inject", self._target.random)

    async def _call(self, name: str, *arguments: object) -> None:
        """Call a method of the fault if it has one, and explain an error in a user's code."""
        fault, method = self._fault, getattr(self._fault, name)
        if getattr(type(fault), name) is getattr(Fault, name):
            return
        what = f"{name}() of the fault {fault.name}"
        with trio.move_on_after(fault.timeout_s if self._is_users else inf):
            try:
                await ask_with(method, self.cluster, *arguments, parts=NodeClient)
            except (Exception, SystemExit) as error:
                if not self._is_users or isinstance(error, StartError | DiskError | HostError):
                    raise
                problem = with_place(error, method)
                if not self._is_refusal(error) or not (name == "inject" or self._has_failed):
                    # An error in `heal` must not hide the error in `inject` that led to it.
                    self._bugs.append(f"{what} raised {problem}")
                    raise UserCodeError("; then ".join(self._bugs)) from error
                if not self._has_failed:
                    self._has_failed, self.cluster.results["error"] = True, problem
                    self._target.fault_stats.errors.setdefault(self._name, []).append(problem)
            return
        raise UserCodeError(f"{what} did not return within its timeout_s of {fault.timeout_s:g} s")

    def _is_refusal(self, error: BaseException) -> bool:
        """Return whether the error is one that a node under other faults can cause."""
        is_unanswered = isinstance(error, ConnectionError | TimeoutError | Indeterminate)
        return is_unanswered or self.cluster.system.is_definite(error)

    async def _choose(self) -> bool:
        """Wait for the right moment, and set the targets. Return False if there are none to hit."""
        target, cluster, aim = self._target, self.cluster, self._aim
        wait = trio.lowlevel.checkpoint if cluster.event else partial(self._call, "wait")
        if aim == "leader":
            target.fault_stats.not_injected[self._name] = "gong found no leader in time"
            with trio.move_on_after(ELECTION_TIMEOUT_S):
                while True:
                    cluster.targets = [await target.cluster.wait_leader()]
                    await wait()
                    if target.cluster.leads(*cluster.targets):
                        return True
            return False
        if aim == "others":
            hit = target.on_hosts_of(node for fault in target.active for node in fault.nodes)
            cluster.targets = [node for node in target.hosts if node not in hit]
        elif aim == "follower":
            shuffled = target.random.sample(target.hosts, len(target.hosts))
            cluster.targets = [min(shuffled, key=cluster.leads)]
        elif aim or self._fault.role is Role.NODE:
            cluster.targets = [aim or target.random.choice(target.hosts)]
        await wait()
        return bool(cluster.targets) or aim is None
