"""Call an adapter's `after_start` in the background, until it succeeds or the server is ended.

The calls belong to the launch and not to a wait for the node's health, which a fault may give up.
"""

from typing import Final

import trio

from gong.harness.cluster.interface import DEFECTS, MISREADINGS, Node, System
from gong.harness.cluster.servers import prepare
from gong.harness.concurrency.waiting import note_disturbance
from gong.harness.errors import StartError

_PAUSES_S: Final = (0.02, 0.5)
"""The bounds on the pause after an error, which doubles. The server usually does not listen yet."""


class AfterStart:
    """The calls of the hook for all nodes. The owner must call `cancel` for each before it ends."""

    def __init__(self, system: System, nursery: trio.Nursery, defects: list[str]) -> None:
        """A bug in the hook is added to `defects`."""
        self._system, self._nursery, self._defects = system, nursery, defects
        self._scopes: dict[int, trio.CancelScope] = {}
        self.pending: dict[int, str] = {}
        """The nodes for which the hook has not succeeded since their start, each with the reason."""
        self._misread: set[int] = set()
        """The nodes for which the hook's latest error was one of `MISREADINGS`."""

    def call_soon(self, node: Node) -> None:
        """Begin the calls for a server that has just been launched."""
        if self._system.implements("after_start"):
            self.cancel(node.number)
            self._misread.discard(node.number)
            self.pending[node.number] = "the adapter's after_start() has not returned"
            scope = self._scopes[node.number] = trio.CancelScope()
            self._nursery.start_soon(self._call, node, scope)

    def cancel(self, node: int) -> None:
        """Stop the calls for a server that has ended."""
        if scope := self._scopes.pop(node, None):
            scope.cancel()

    def blame(self, node: int) -> None:
        """Note that a node has not become healthy. If the hook keeps misreading, that is its fault."""
        if node in self._misread and self.pending[node] not in self._defects:
            self._defects.append(self.pending[node])

    async def _call(self, node: Node, scope: trio.CancelScope) -> None:
        pause_s, longest_s = _PAUSES_S
        with scope:
            while error := await self._try(node):
                self.pending[node.number] = str(error)
                is_misread = isinstance(error.__cause__, MISREADINGS)
                (self._misread.add if is_misread else self._misread.discard)(node.number)
                if isinstance(error.__cause__, DEFECTS):
                    self.blame(node.number)
                    return
                await trio.sleep(pause_s)
                pause_s = min(2 * pause_s, longest_s)
            if not scope.cancel_called:  # otherwise the hook has served an earlier process
                del self.pending[node.number]
                self._misread.discard(node.number)
                note_disturbance()

    async def _try(self, node: Node) -> StartError | None:
        try:
            await prepare(self._system, self._system.after_start, node)
        except StartError as error:
            return error
        return None
