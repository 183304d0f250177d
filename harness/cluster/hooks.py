"""Inject faults into servers that gong did not start, by calling the adapter's hooks.

Such servers outlive the run. `Hooks` therefore notes each fault before it calls the hook, never
cancels a hook, and undoes the remaining faults however the run ends.
"""

from collections.abc import Sequence
from typing import Final

import trio

from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.network.direct import Direct
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.servers import prepare
from gong.harness.concurrency.interrupts import discard_lost_output
from gong.harness.errors import StartError

UNDO: Final = {"pause": "resume", "kill": "start", "partition": "heal"}
"""The hook that undoes each fault. They are called in this order, because `heal` may need a running
node."""
NO_NETWORK: Final = "the adapter has no `command`, so its servers do not use the networks of gong"
_UNDO_TRIES: Final = 3
"""A second Ctrl-C also reaches the programs that a hook runs, so one attempt is not enough."""


def missing_hooks(system: System, hook: str) -> str:
    """Return why the adapter cannot inject the fault `hook`, or "" if it can."""
    if system.implements("command"):
        return ""
    missing = [f"`{name}`" for name in (hook, UNDO[hook]) if not system.implements(name)]
    if not missing:
        return ""
    return f"the adapter has no `command`, so it must implement {' and '.join(missing)}"


class Hooks:
    """Calls the hooks of one node in the background, one at a time and in order."""

    def __init__(self, system: System, node: Node, nursery: trio.Nursery) -> None:
        self.node = node
        self.errors: list[str] = []
        """A description of each hook that failed."""
        self._system = system
        self._nursery = nursery
        self._owed: set[str] = set()
        """The hooks that must still succeed to undo the faults."""
        self._last_done: trio.Event | None = None

    def call_soon(self, name: str, *arguments: object) -> None:
        """Call a hook with the node and `arguments`, after the hooks that were requested before."""
        before, done = self._last_done, trio.Event()
        self._last_done = done

        async def call() -> None:
            with trio.CancelScope(shield=True):  # bounded by start_timeout_s for each hook
                if before is not None:
                    await before.wait()
                await self._call(name, *arguments)
                done.set()

        self._nursery.start_soon(call)

    async def _call(self, name: str, *arguments: object) -> None:
        if name in UNDO:
            self._owed.add(UNDO[name])  # a hook that fails may still have had an effect
        try:
            await prepare(self._system, getattr(self._system, name), self.node, *arguments)
        except StartError as error:
            self.errors.append(f"on {self.node.name}, {error}")
        else:
            self._owed -= {name, "resume"} if name == "kill" else {name}

    async def settle(self) -> None:
        """Wait until the hooks that were requested so far have returned."""
        if self._last_done is not None:
            await self._last_done.wait()

    async def undo_all(self) -> None:
        """Undo the faults that may still be active. The caller must shield this."""
        await self.settle()
        for fault, name in UNDO.items():
            known = len(self.errors)
            for _ in range(_UNDO_TRIES):
                if name in self._owed:
                    discard_lost_output()
                    await self._call(name)
            if name in self._owed:
                self.errors.append(f"the {fault} of {self.node.name} must be undone by hand")
            else:
                del self.errors[known:]  # a later attempt succeeded


class HookedServer:
    """A server that was running before the run, and that keeps running after it."""

    program = ""

    def __init__(self, hooks: Hooks) -> None:
        self._hooks = hooks

    async def launch(self, *, is_first: bool) -> None:
        """Call `start`, unless the run is only beginning."""
        if not is_first:
            known = len(self._hooks.errors)
            self._hooks.call_soon("start")
            await self.settle()
            if errors := self._hooks.errors[known:]:
                raise StartError("; ".join(errors))

    def kill(self) -> None:
        """Have `kill` called."""
        self._hooks.call_soon("kill")

    def pause(self) -> None:
        """Have `pause` called."""
        self._hooks.call_soon("pause")

    def resume(self) -> None:
        """Have `resume` called."""
        self._hooks.call_soon("resume")

    async def settle(self) -> None:
        """Wait until the hooks have returned."""
        await self._hooks.settle()

    def exit_status(self) -> int | None:
        """Return None, because gong cannot see the server's processes."""
        return None

    def processes(self) -> Sequence[int]:
        """Return no processes."""
        return ()

    def last_words(self) -> str:
        """Return a reminder in place of the log, which gong cannot see."""
        return "the adapter has no `command`, so the server must already be running"

    async def close(self) -> None:
        """Undo all faults, including partitions."""
        await self._hooks.undo_all()


class HookedNetwork(Direct):
    """Cuts the links between nodes with the adapter's `partition` and `heal`.

    gong cannot see this traffic, so `hits` counts the calls of `partition` instead.
    """

    abilities = frozenset({Ability.CUT})

    def __init__(self, hooks: Sequence[Hooks]) -> None:
        self._hooks = {each.node.number: each for each in hooks}
        self._asked: dict[int, list[Node]] = {}
        """For each node that has not been told yet, the nodes that it must stop hearing."""
        self._cut: list[int] = []

    def cut(self, source: int, target: int) -> None:
        """Note the link. `apply` passes all links that end at one node to one call of the hook."""
        if CLIENTS in (source, target):
            raise NotImplementedError("the `partition` hook cuts only links between nodes")
        if not self._asked:
            trio.lowlevel.current_trio_token().run_sync_soon(self.apply)
        self._asked.setdefault(target, []).append(self._hooks[source].node)

    def apply(self) -> None:
        """Have `partition` called for the links that were cut since the last call."""
        asked, self._asked = self._asked, {}
        for target, sources in asked.items():
            self._hooks[target].call_soon("partition", tuple(sources))
            self._cut.append(target)
            self.hits += 1

    def heal(self) -> None:
        """Have `heal` called for each node that was partitioned."""
        for target in dict.fromkeys(self._cut):
            self._hooks[target].call_soon("heal")
        self.forget()

    def forget(self) -> None:
        """Forget all cuts, including those that have not been applied yet."""
        self._asked.clear()
        self._cut.clear()
