"""Follow the calls on connections that the supervisor relays.

The supervisor copies the first bytes of each chunk to a capture, which this process reads in batches.
While a fault waits for a call, the supervisor instead stops each chunk until this process lets it pass.
It hands over the sockets of a connection only when a fault ends that connection.
"""

import struct
from collections.abc import Callable
from enum import IntEnum
from functools import partial
from typing import Final

import trio

from gong.harness.cluster.calls.tracking import Calls, Connection, Conversation, Hold

_HEAD: Final = struct.Struct("Q2q2i2HI")
"""The struct `Captured` of `network/links.hpp`."""
_Kind = IntEnum("_Kind", "PASSED STOPPED ENDED", start=0)


class _CapturedConnection:
    """A `Connection` that remembers how a fault has ended it, until its sockets arrive."""

    def __init__(self, hand_over: Callable[[], None]) -> None:
        self._hand_over = hand_over
        self.ending: Callable[[Connection], None] | None = None
        self.holds: dict[int, trio.CancelScope] = {}
        """The latest hold of each direction."""

    def reset(self) -> None:
        self._end(lambda real: real.reset())

    def answer(self, response: bytes) -> None:
        self._end(lambda real: real.answer(response))

    def reset_caller(self, in_flight: bytes, arrives: trio.Event) -> None:
        self._end(lambda real: real.reset_caller(in_flight, arrives))

    def cancel_holds(self) -> None:
        for scope in self.holds.values():
            scope.cancel()

    def _end(self, ending: Callable[[Connection], None]) -> None:
        self.ending = self.ending or ending
        self.cancel_holds()
        self._hand_over()


class Capture:
    """Shows `calls` what the supervisor has captured. The supervisor numbers the connections."""

    def __init__(
        self,
        calls: Calls,
        nursery: trio.Nursery,
        *,
        let_pass: Callable[[int, int], None],
        hand_over: Callable[[int], None],
    ) -> None:
        self._calls, self._nursery = calls, nursery
        self._let_pass, self._hand_over = let_pass, hand_over
        self._open: dict[int, tuple[_CapturedConnection, Conversation]] = {}

    def read(self, batch: bytes) -> None:
        """Note a batch of entries, and let each stopped chunk pass unless a fault holds it."""
        end = 0
        while end < len(batch):
            number, sent, time, caller, callee, kind, side, size = _HEAD.unpack_from(batch, end)
            end += _HEAD.size + size
            if number not in self._open:
                new = _CapturedConnection(partial(self._hand_over, number))
                self._open[number] = new, Conversation(self._calls, (caller, callee), new)
            connection, conversation = self._open[number]
            if kind == _Kind.ENDED:
                connection.cancel_holds()
                del self._open[number]
                continue
            is_stopped = kind == _Kind.STOPPED and connection.ending is None
            note = conversation.note_response if side else conversation.note_request
            if hold := note(batch[end - size : end], sent, time, may_hold=is_stopped):
                scope = connection.holds[side] = trio.CancelScope()
                self._nursery.start_soon(self._pass_after, hold, scope, number, side)
            elif is_stopped:
                self._let_pass(number, side)

    def end(self, number: int, connection: Connection) -> None:
        """End a connection that has been handed over, in the way that its fault has chosen."""
        captured, _ = self._open.pop(number)
        assert captured.ending is not None
        captured.ending(connection)

    async def _pass_after(
        self, hold: Hold, scope: trio.CancelScope, number: int, side: int
    ) -> None:
        with scope:
            await hold()
            self._let_pass(number, side)
