"""Call an adapter's client as `gong run` does: with a deadline, and on one thread."""

from dataclasses import dataclass
from typing import Final

import trio

from gong.harness.cluster.interface import DEFECTS, Node, System
from gong.harness.cluster.session import Session

CLOSE_TIMEOUT_S: Final = 2.0
"""The time within which a call must end after it has timed out."""


@dataclass(slots=True)
class Asked:
    """The outcome of one call."""

    answer: object = None
    error: Exception | None = None
    has_returned: bool = False
    was_made: bool = False
    """Whether the client was created, so that any error came from its method."""
    is_stuck: bool = False
    """Whether the call kept running after it had timed out."""

    @property
    def said(self) -> str:
        """A description of the error."""
        if self.error is None:
            return "no answer in time"
        return f"{type(self.error).__name__}: {self.error}"

    @property
    def is_defect(self) -> bool:
        """Whether the error indicates a bug in the adapter."""
        return isinstance(self.error, DEFECTS)


class Caller:
    """Calls an adapter's client, which it creates on first use. Its owner must close it."""

    def __init__(self, system: System, node: Node) -> None:
        self._system = system
        self._session = Session(system, node)

    async def methods(self) -> set[str]:
        """Return the names of the client's public methods."""
        if self._session.made is None:
            await self._session.open()
        return self._session.methods()

    async def call(self, f: str, *arguments: object) -> Asked:
        """Call a method. If it blocks for too long, close the client."""
        asked, has_ended = Asked(), trio.Event()

        async def wait() -> None:
            try:
                await self.methods()
                asked.was_made = True
                asked.answer = await self._session.call(f, *arguments)
                asked.has_returned = True
            except Exception as error:
                asked.error = error
            has_ended.set()

        async with trio.open_nursery() as calling:
            calling.start_soon(wait)
            with trio.move_on_after(self._system.operation_timeout_s):
                await has_ended.wait()
            if self._session.is_blocked:
                await self.close()
                with trio.move_on_after(CLOSE_TIMEOUT_S):
                    await has_ended.wait()
                # As in a run, whatever the call returns or raises after its timeout is ignored.
                asked = Asked(was_made=True, is_stuck=not has_ended.is_set())
            calling.cancel_scope.cancel()
        return asked

    async def close(self, times: int = 1) -> Exception | None:
        """Close the client, and return any exception."""
        try:
            try:
                with trio.move_on_after(CLOSE_TIMEOUT_S):
                    for _ in range(times - 1):
                        await self._session.close_client()
            finally:
                await self._session.close()
        except Exception as error:
            return error
        return None
