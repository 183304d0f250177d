"""One injection of a fault: choose its targets, inject it, keep it in place, and heal it."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import trio

from gong.harness.cluster.calling import ask
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Kind, Role
from gong.harness.faults.interface import Target
from gong.harness.faults.plan import Aim

ELECTION_TIMEOUT_S: Final = 10.0
"""How long a fault waits for a leader to appear."""


class Injection:
    """Calls the methods of a fault in order."""

    def __init__(self, kind: Kind, target: Target, *, aim: Aim = None) -> None:
        self._fault = kind if isinstance(kind, Fault) else kind()
        self._target = target
        self._aim = aim or ("leader" if kind.role in {Role.LEADER, Role.ELECTION} else None)
        self._is_healed = False
        self.cluster = ClusterControl(kind.name, target, aims_at_leader=self._aim == "leader")

    async def run(
        self,
        until: Callable[[], Awaitable[object]],
        *,
        task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Inject the fault, and heal it when both its `inject` and `until` have returned.

        `until` is called when the fault starts. If this is cancelled, the fault stays in place.
        """
        cluster = self.cluster

        async def hold() -> None:
            await cluster.began.wait()
            await until()

        async with trio.open_nursery() as cluster.background:
            async with trio.open_nursery() as holding:
                holding.start_soon(hold)
                if await self._choose():
                    await self._inject()
                task_status.started()
                if not cluster.began.is_set():
                    holding.cancel_scope.cancel()
            cluster.background.cancel_scope.cancel()
        await self.heal()

    async def heal(self) -> None:
        """Undo what is still in place."""
        if self.cluster.began.is_set() and not self._is_healed:
            self._is_healed = True
            if type(self._fault).heal is not Fault.heal:
                await ask(self._fault.heal, self.cluster)
        await self.cluster.restore()

    async def _inject(self) -> None:
        if not self._fault.marks_start:
            self.cluster.begin(*self.cluster.targets)
        await ask(self._fault.inject, self.cluster, self._target.random)

    async def _choose(self) -> bool:
        """Wait for the right moment, and set the targets. Return False if there are none to hit."""
        target, cluster, aim = self._target, self.cluster, self._aim
        wait = partial(ask, self._fault.wait, cluster)
        if aim == "leader":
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
        elif aim or self._fault.role is Role.NODE:
            cluster.targets = [aim or target.random.choice(target.hosts)]
        await wait()
        return bool(cluster.targets) or aim is None
