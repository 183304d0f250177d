"""Connect to a replica that may be down, and detect a connection that no longer delivers.

   connected ──no acknowledgements──▶ unheard: dial in parallel ──new connection──▶ replaced
       ▲                                   │
       └──── acknowledgements resume ──────┘

After a partition, TCP's exponential backoff can keep a connection silent for as long again as the
partition lasted. A link therefore redials a peer continuously while it is unheard, and keeps the
existing connection until a new one succeeds. This costs nothing if the link was merely slow.

A link carries no responses, but the peer's kernel acknowledges the data that arrives, whatever the
process is doing. So an idle link, a paused replica and an overloaded replica do not count as
unheard.
"""

import socket
import struct
from collections.abc import Awaitable, Callable
from random import Random
from typing import Final, Protocol

import trio

from gong.node.runtime.forks import keep_from_children
from gong.node.types import Address

BACK_OFF_MIN_S: Final = 0.02
BACK_OFF_MAX_S: Final = 0.1
"""With jitter, this is at most half of the default election timeout. A restarted replica must hear
from the leader before it campaigns, or every restart would depose the leader.
"""

QUICK_S: Final = 0.3
"""The timeout of a quick connection attempt. The kernel retransmits a lost SYN only after one
second, and then after two, whereas a new attempt sends one at once. Together with the backoff, this
bounds the recovery time after a partition.
"""

PATIENT_S: Final = 10.0
"""The timeout of one parallel attempt, for links that are too slow for the quick ones."""

LOOK_EVERY_S: Final = 0.1
"""How often to poll a link that has unacknowledged data."""

LOOK_AT_IDLE_EVERY_S: Final = 1.0
"""How often to poll a link that was used but had nothing in flight at the last poll. Unused links
are not polled, because a process with many shards has hundreds of them.
"""

UNANSWERED_MAX: Final = 2
"""The retransmissions after which a peer is unheard. TCP's timeout starts at the round-trip time,
but at least 0.2 s, and doubles each time. So this takes 0.6 s, or longer on slow links.
"""

_TCP_INFO: Final[int | None] = getattr(socket, "TCP_INFO", None)
_WAITING: Final = struct.Struct("=2xB21xI")
"""Extracts `tcpi_retransmits` (since the last ACK) and `tcpi_unacked` from Linux's `tcp_info`."""


class _Asked(Protocol):
    """The part of a stream's `socket` that is used here. Trio and the simulator both provide it."""

    def getsockopt(self, level: int, option: int, size: int, /) -> bytes: ...


def is_unheard(stream: trio.abc.Stream) -> bool:
    """Return whether the other end has stopped acknowledging data, or False if that is unknown."""
    return _look(stream)[0] >= UNANSWERED_MAX


def _look(stream: trio.abc.Stream) -> tuple[int, int]:
    """Return the number of retransmissions and the number of unacknowledged packets."""
    asked: _Asked | None = getattr(stream, "socket", None)
    if _TCP_INFO is None or asked is None:
        return 0, 0
    try:
        info = asked.getsockopt(socket.IPPROTO_TCP, _TCP_INFO, _WAITING.size)
    except OSError:
        return 0, 0  # the connection has ended, and its user will get the error
    unanswered, packets = _WAITING.unpack(info)
    return unanswered, packets


async def wait_unheard(
    stream: trio.abc.Stream, wait_used: Callable[[], Awaitable[None]] = trio.lowlevel.checkpoint
) -> None:
    """Wait until the other end stops acknowledging data, or forever if that cannot be detected.

    `wait_used` must return once data has been sent since its previous return.
    """
    if _TCP_INFO is None or not hasattr(stream, "socket"):
        await trio.sleep_forever()
    while True:  # the kernel has no notification for this, so poll
        unanswered, packets = _look(stream)
        if unanswered >= UNANSWERED_MAX:
            return
        if not packets:
            await wait_used()
        await trio.sleep(LOOK_EVERY_S if packets else LOOK_AT_IDLE_EVERY_S)


async def wait_heard(stream: trio.abc.Stream) -> None:
    """Wait until the other end acknowledges data again."""
    while is_unheard(stream):  # noqa: ASYNC110 - likewise
        await trio.sleep(LOOK_EVERY_S)


async def dial(address: Address, random: Random) -> trio.SocketStream:
    """Connect to `address`, retrying indefinitely."""
    stream = await _Dialling(address, random).run()
    assert stream is not None
    return stream


async def dial_beside(
    stream: trio.abc.Stream, address: Address, random: Random
) -> trio.SocketStream | None:
    """Dial a replacement for `stream`, which stays open. Return None if `stream` recovers first."""
    return await _Dialling(address, random).run(beside=stream)


class _Dialling:
    """Attempts to connect, at most two at a time; the first that succeeds is taken."""

    def __init__(self, address: Address, random: Random) -> None:
        self._address = address
        self._random = random
        self._found: trio.SocketStream | None = None
        self._is_patient = False
        """Whether a patient attempt is in progress."""

    async def run(self, beside: trio.abc.Stream | None = None) -> trio.SocketStream | None:
        """Return a connection, or None if the existing connection `beside` recovers first."""
        try:
            async with trio.open_nursery() as attempts:
                if beside is not None:
                    attempts.start_soon(self._listen, beside, attempts)
                await self._try_again_and_again(attempts)
        except BaseException:
            if self._found is not None:  # the caller will not receive it
                await trio.aclose_forcefully(self._found)
            raise
        return self._found

    async def _try_again_and_again(self, attempts: trio.Nursery) -> None:
        back_off_s = BACK_OFF_MIN_S
        while self._found is None:
            was_silent = await self._attempt(QUICK_S, attempts)
            if was_silent and not self._is_patient:
                self._is_patient = True
                attempts.start_soon(self._be_patient, attempts)
            # Jitter keeps the peers of a restarted replica from all connecting at once.
            await trio.sleep(back_off_s * (0.5 + self._random.random()))
            back_off_s = min(2 * back_off_s, BACK_OFF_MAX_S)

    async def _be_patient(self, attempts: trio.Nursery) -> None:
        await self._attempt(PATIENT_S, attempts)
        self._is_patient = False

    async def _attempt(self, timeout_s: float, attempts: trio.Nursery) -> bool:
        """Try once, and cancel all other attempts on success. Return whether it timed out."""
        with trio.move_on_after(timeout_s) as limit:
            try:
                stream = await trio.open_tcp_stream(self._address.host, self._address.port)
            except OSError:
                return False
            if isinstance(stream, trio.SocketStream):  # a simulated stream has no descriptor
                keep_from_children(stream.socket)
            if self._found is None:
                self._found = stream
                attempts.cancel_scope.cancel()
            else:
                await trio.aclose_forcefully(stream)
        return limit.cancelled_caught

    async def _listen(self, stream: trio.abc.Stream, attempts: trio.Nursery) -> None:
        await wait_heard(stream)
        attempts.cancel_scope.cancel()
