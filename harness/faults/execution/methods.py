"""Call the methods of a fault, and explain the errors in a user's code."""

from math import inf
from random import Random

import trio

from gong.clients import Indeterminate
from gong.harness.cluster.calling import ask_with
from gong.harness.cluster.disk.mount import DiskError
from gong.harness.cluster.hosts.shell import HostError
from gong.harness.errors import StartError, UserCodeError
from gong.harness.faults.control import ClusterControl, NodeClient
from gong.harness.faults.execution.missing_await import missing_await
from gong.harness.faults.fault import Fault, is_built_in
from gong.harness.user_code import with_place


class Methods:
    """The methods of one instance of a fault, which is recorded under `name`."""

    def __init__(self, fault: Fault, cluster: ClusterControl, name: str) -> None:
        self.fault, self._cluster, self._name = fault, cluster, name
        self.is_users = not is_built_in(fault)
        self._has_failed = self._is_healed = False
        self._bugs: list[str] = []

    async def inject(self, random: Random) -> None:
        """Record the start of the fault unless it does so itself, and put it in place."""
        for name in ("wait", "inject", "heal"):  # a fault that cannot be healed must not start
            if self.is_users and (place := missing_await(getattr(self.fault, name))):
                what = f"{name}() of the fault {self.fault.name}"
                raise UserCodeError(f"{what} is async, so this call needs `await` ({place})")
        if not self.fault.marks_start:
            self._cluster.begin(*self._cluster.targets)
        await self.call("inject", random)

    async def heal(self) -> None:
        """Call the fault's `heal`, but only once."""
        if not self._is_healed:
            self._is_healed = True
            with trio.CancelScope(shield=self.is_users):  # bounded by its timeout_s
                await self.call("heal")

    async def call(self, name: str, *arguments: object) -> None:
        """Call a method of the fault if it has one, and explain an error in a user's code."""
        fault, method = self.fault, getattr(self.fault, name)
        if getattr(type(fault), name) is getattr(Fault, name):
            return
        what = f"{name}() of the fault {fault.name}"
        with trio.move_on_after(fault.timeout_s if self.is_users else inf):
            try:
                await ask_with(method, self._cluster, *arguments, parts=NodeClient)
            except (Exception, SystemExit) as error:
                if not self.is_users or isinstance(
                    error, StartError | DiskError | HostError | UserCodeError
                ):
                    raise
                problem = with_place(error, method)
                if not self._is_refusal(error) or not (name == "inject" or self._has_failed):
                    # An error in `heal` must not hide the error in `inject` that led to it.
                    self._bugs.append(f"{what} raised {problem}")
                    raise UserCodeError("; then ".join(self._bugs)) from error
                if not self._has_failed:
                    self._has_failed, self._cluster.results["error"] = True, problem
                    self._cluster.stats.errors.setdefault(self._name, []).append(problem)
            return
        raise UserCodeError(f"{what} did not return within its timeout_s of {fault.timeout_s:g} s")

    def _is_refusal(self, error: BaseException) -> bool:
        """Return whether the error is one that a node under other faults can cause."""
        is_unanswered = isinstance(error, ConnectionError | TimeoutError | Indeterminate)
        return is_unanswered or self._cluster.system.is_definite(error)
