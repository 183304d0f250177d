"""Connecting to who is slow or away, and links that give up a connection on which nobody is heard."""

import socket
import struct
from random import Random
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from gong.node.core.multipaxos.messages import Fetch
from gong.node.runtime.network import dialing, peerlink
from gong.node.runtime.network.dialing import BACK_OFF_MAX_S, PATIENT_S, QUICK_S, dial
from gong.node.runtime.network.outbox import PeerOutbox
from gong.node.runtime.network.peerlink import PeerLink
from gong.node.types import Address, ReplicaId
from gong.node.wire.framing import frame
from gong.node.wire.messages import FRAME_BYTES_MAX, PeerHello
from tests.support.node.codecs import PEER_CODEC
from tests.support.node.streams import FakeNetwork, MemoryStream, Talker, fake_network

PEER = Address("peer", 1)
HELLO = PeerHello("test", ReplicaId(1), ReplicaId(2), 5)


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    return fake_network(monkeypatch)


class Far:
    """Connects after a while; counts who tries at the same time."""

    def __init__(self, network: FakeNetwork, answers_after_s: float) -> None:
        self._connect = network.open_tcp_stream
        self._answers_after_s = answers_after_s
        self.attempts = self.most = self._now = 0

    async def open_tcp_stream(self, host: str, port: int) -> MemoryStream:
        self.attempts += 1
        self._now += 1
        self.most = max(self.most, self._now)
        try:
            await trio.sleep(self._answers_after_s)
        finally:
            self._now -= 1
        return await self._connect(host, port)


async def ignore(talker: Talker) -> None:
    while await talker.hear() is not None:
        pass


@pytest.mark.parametrize("answers_after_s", [0.0, QUICK_S / 2, 3.0, 0.9 * PATIENT_S])
async def test_a_peer_that_responds_late_is_reached(
    answers_after_s: float,
    network: FakeNetwork,
    monkeypatch: pytest.MonkeyPatch,
    autojump_clock: MockClock,
) -> None:
    far = Far(network, answers_after_s)
    monkeypatch.setattr(trio, "open_tcp_stream", far.open_tcp_stream)
    began = trio.current_time()
    async with network.serve(PEER, ignore):
        stream = await dial(PEER, Random(1))
        assert trio.current_time() - began < answers_after_s + QUICK_S + 2 * BACK_OFF_MAX_S
        assert len(network.connections) == 1
        await stream.aclose()


async def test_dialing_a_silent_peer_is_limited_to_two_at_a_time_and_a_few_per_second(
    network: FakeNetwork, monkeypatch: pytest.MonkeyPatch, autojump_clock: MockClock
) -> None:
    far = Far(network, 1000)
    monkeypatch.setattr(trio, "open_tcp_stream", far.open_tcp_stream)
    with trio.move_on_after(60):
        await dial(PEER, Random(1))
    assert far.most == 2
    assert 60 < far.attempts < 60 / QUICK_S + 60 / PATIENT_S


class Heard:
    """Whether the first connection leads anywhere, as the test says."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.first: object = None
        self.is_silent = False
        monkeypatch.setattr(peerlink, "wait_unheard", self.wait_unheard)
        monkeypatch.setattr(dialing, "wait_heard", self.wait_heard)

    async def wait_unheard(self, stream: object, _wait_used: object) -> None:
        self.first = self.first or stream
        while not (self.is_silent and stream is self.first):  # noqa: ASYNC110 - as the real one
            await trio.sleep(0.1)

    async def wait_heard(self, stream: object) -> None:
        while self.is_silent and stream is self.first:  # noqa: ASYNC110 - as the real one
            await trio.sleep(0.1)


class Socket:
    """Says of itself what Linux would, and counts who asks."""

    def __init__(self) -> None:
        self.unanswered = self.packets = self.looks = 0

    def getsockopt(self, _level: int, _option: int, size: int) -> bytes:
        self.looks += 1
        # struct tcp_info: eight bytes, four numbers, and the packets that wait.
        info = struct.pack("=8B5I", 1, 0, self.unanswered, *[0] * 9, self.packets)
        return info[:size]


@pytest.mark.skipif(not hasattr(socket, "TCP_INFO"), reason="the system does not tell")
async def test_a_link_is_rarely_checked_unless_data_is_unacknowledged(
    autojump_clock: MockClock,
) -> None:
    stream: Any = object.__new__(trio.SocketStream)
    stream.socket = link = Socket()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(dialing.wait_unheard, stream)
        await trio.sleep(10)
        assert link.looks < 12, "idle"
        link.packets = 3
        await trio.sleep(2)
        link.unanswered = 1
        before = link.looks
        await trio.sleep(10)
        assert link.looks - before > 90
        link.unanswered = 2
        began = trio.current_time()
    assert trio.current_time() - began < 0.2


@pytest.mark.skipif(not hasattr(socket, "TCP_INFO"), reason="the system does not tell")
async def test_a_link_is_not_checked_until_it_is_used(autojump_clock: MockClock) -> None:
    stream: Any = object.__new__(trio.SocketStream)
    stream.socket = link = Socket()
    outbox = PeerOutbox()
    with trio.fail_after(100):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(dialing.wait_unheard, stream, outbox.wait_used)
            await trio.sleep(10)
            assert link.looks == 1
            put(outbox, Fetch(1))
            link.packets, link.unanswered = 1, 2
            began = trio.current_time()
    assert trio.current_time() - began < 1.1


def put(outbox: PeerOutbox, message: object) -> None:
    outbox.put(frame(PEER_CODEC.encode(message), FRAME_BYTES_MAX))
    outbox.flush()


async def test_a_link_leaves_a_silent_connection_when_it_has_another_one_and_not_before(
    network: FakeNetwork, monkeypatch: pytest.MonkeyPatch, autojump_clock: MockClock
) -> None:
    heard = Heard(monkeypatch)
    lives: list[list[Any]] = []

    async def listen(talker: Talker) -> None:
        lives.append(life := [])
        while (message := await talker.hear()) is not None:
            life.append(message)

    outbox = PeerOutbox()
    link = PeerLink(hello=HELLO, address=PEER, outbox=outbox, random=Random(1))
    async with network.serve(PEER, listen, PEER_CODEC), trio.open_nursery() as nursery:
        nursery.start_soon(link.run)
        await trio.sleep(1)
        connect = trio.open_tcp_stream
        monkeypatch.setattr(trio, "open_tcp_stream", Far(network, 1000).open_tcp_stream)
        heard.is_silent = True
        await trio.sleep(30)
        assert [link.is_connected] == [False]
        put(outbox, Fetch(1))  # perhaps it was only slow
        await trio.sleep(1)
        heard.is_silent = False
        await trio.sleep(1)
        assert link.is_connected
        assert lives == [[HELLO, Fetch(1)]]

        monkeypatch.setattr(trio, "open_tcp_stream", connect)
        heard.is_silent = True
        await trio.sleep(1)
        put(outbox, Fetch(2))
        await trio.sleep(1)
        assert link.is_connected
        assert lives == [[HELLO, Fetch(1)], [HELLO, Fetch(2)]]
        nursery.cancel_scope.cancel()
