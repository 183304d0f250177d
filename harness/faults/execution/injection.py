"""One injection of a fault: perform its step, keep it in place, and heal it."""

from collections.abc import Awaitable, Callable
from dataclasses import replace

import trio
from msgspec import UNSET

from gong.harness.errors import StartError, UserCodeError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.execution.methods import Methods
from gong.harness.faults.execution.steps import Executor, default_aim
from gong.harness.faults.fault import Kind, instance_of
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.moments.watch import Event
from gong.harness.faults.plan import Aim, Step
from gong.harness.faults.when import When
from gong.node.runtime.nursery import bare_errors


class Injection:
    """Calls the methods of a fault in order."""

    def __init__(
        self, kind: Kind, target: Target, *, aim: Aim = None, event: Event | None = None
    ) -> None:
        """`event` has just occurred, and replaces any other moment."""
        fault = instance_of(kind.fault if isinstance(kind, When) else kind)
        target = replace(target, among=fault.among) if fault.among else target
        self.state = ActiveFault(number=0, nodes=())
        aim = aim or default_aim(fault)
        traits = kind if isinstance(kind, When) else fault
        self.cluster = ClusterControl(
            kind.name, target, self.state, aims_at_leader=aim == "leader", traits=traits
        )
        self.cluster.event = event
        at = (target.planned and target.planned.at) or (
            kind.at if isinstance(kind, When) else UNSET
        )
        self._step = Step(kind=kind.name, target=aim, at=UNSET if event else at)
        self._methods = Methods(fault, self.cluster, kind.name)
        self._executor = Executor(kind.name, self._methods, self.cluster, target, self.state)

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
            if self._methods.is_users:  # it may have changed something that outlives the run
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
                await self._executor.perform_entry(self._step)
                self.state.is_injected.set()
                task_status.started()
                if not self.state.began.is_set():
                    holding.cancel_scope.cancel()
            cluster.background.cancel_scope.cancel()

    async def heal(self) -> None:
        """Undo what is still in place."""
        self.cluster._note_healing()  # noqa: SLF001 - the public methods are for faults
        await self._call_heal()
        await self.cluster.restore()

    async def _call_heal(self) -> None:
        await self._executor.heal()
        if self.state.began.is_set():
            await self._methods.heal()
