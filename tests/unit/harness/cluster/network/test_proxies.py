"""Proxies on loopback, with real sockets: what faults do to streams, and that streams stay streams."""

import os
import socket
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from hashlib import sha256
from pathlib import Path
from random import Random
from typing import Final

import pytest
import trio
import trio.testing

from gong.harness.cluster.calls.tracking import Calls, Conversation
from gong.harness.cluster.network.interface import CLIENTS, Ability, Network
from gong.harness.cluster.network.opening import open_network
from gong.node.runtime.nursery import bare_errors
from tests.support.processes import wait_until

TIMEOUT_S: Final = 10.0
SILENCE_S: Final = 0.05
"""A request through a proxy takes less than a millisecond."""


class _Callers:
    """Whoever connects in a test."""

    def __init__(self) -> None:
        self.streams: list[trio.SocketStream] = []

    async def connect(self, way: str) -> trio.SocketStream:
        """As soon as the proxy has seen that somebody listens."""
        while True:
            try:
                return await self.try_connecting(way)
            except OSError:
                await trio.sleep(0.005)

    async def try_connecting(self, way: str) -> trio.SocketStream:
        host, port = way.split(":")
        self.streams.append(await trio.open_tcp_stream(host, int(port)))
        return self.streams[-1]

    async def accept(self, listener: socket.socket, stream: trio.SocketStream) -> trio.SocketStream:
        """The other end of `stream`, which must be the first connection that the listener gets."""
        await stream.send_all(b"!")
        await trio.lowlevel.wait_readable(listener)
        end = trio.SocketStream(trio.socket.from_stdlib_socket(listener.accept()[0]))
        self.streams.append(end)
        assert await end.receive_some(1) == b"!"
        return end


@asynccontextmanager
async def _proxies() -> AsyncIterator[tuple[Network, _Callers]]:
    callers = _Callers()
    with trio.fail_after(TIMEOUT_S):
        try:
            async with open_network("proxies", nodes=3, random=Random(1)) as network:
                yield network, callers
        finally:
            for stream in callers.streams:
                stream.socket.close()


@asynccontextmanager
async def _echo(port: int = 0) -> AsyncIterator[int]:
    """A server that sends back all, and ends a connection when its client has; gives its port."""

    async def answer(stream: trio.SocketStream) -> None:
        try:
            async for data in stream:
                await stream.send_all(data)
        except trio.BrokenResourceError:
            pass

    with bare_errors():
        async with trio.open_nursery() as nursery:
            listeners = await nursery.start(partial(trio.serve_tcp, answer, port, host="127.0.0.1"))
            yield listeners[0].socket.getsockname()[1]
            nursery.cancel_scope.cancel()


async def _ask(stream: trio.SocketStream, question: bytes) -> bytes:
    await stream.send_all(question)
    return await _read(stream, len(question))


async def _read(stream: trio.SocketStream, count: int) -> bytes:
    data = b""
    while len(data) < count:
        more = await stream.receive_some(count - len(data))
        assert more, f"ended after {data!r}"
        data += more
    return data


async def _is_silent(stream: trio.SocketStream) -> bool:
    with trio.move_on_after(SILENCE_S):
        await stream.receive_some()
        return False
    return True


async def test_bytes_and_ends_pass_both_ways() -> None:
    async with _proxies() as (network, callers), _echo() as port:
        stream = await callers.connect(network.way(1, 2, port))
        assert await _ask(stream, b"hello") == b"hello"
        await stream.send_eof()
        assert await stream.receive_some() == b""
        assert network.hits == 0


async def test_each_way_has_a_port_of_its_own_that_stays_the_same() -> None:
    async with _proxies() as (network, _), _echo() as port:
        ways = {network.way(source, 3, port) for source in (CLIENTS, 1, 2, CLIENTS)}
        assert len(ways) == 3
        assert network.way(3, 3, port) == f"127.0.0.1:{port}"
        assert await trio.to_thread.run_sync(network.way, 1, 3, port) in ways
        assert await trio.to_thread.run_sync(network.way, 1, 2, port) not in ways


@pytest.mark.parametrize("held", ["question", "answer"])
async def test_a_cut_holds_one_direction_and_what_it_held_arrives_in_order(held: str) -> None:
    async with _proxies() as (network, callers), _echo() as port:
        cut, spared = (
            await callers.connect(network.way(1, 2, port)),
            await callers.connect(network.way(3, 2, port)),
        )
        clients = await callers.connect(network.way(CLIENTS, 2, port))
        assert await _ask(cut, b"before") == b"before"
        network.cut(*((1, 2) if held == "question" else (2, 1)))
        for word in (b"one", b"two", b"three"):
            await cut.send_all(word)
        assert await _is_silent(cut)
        assert network.hits > 0
        assert await _ask(spared, b"others") == b"others"
        assert await _ask(clients, b"clients") == b"clients"
        network.heal()
        assert await _read(cut, 11) == b"onetwothree"


async def test_a_cut_of_a_direction_holds_it_in_connections_of_either_side() -> None:
    async with _proxies() as (network, callers), _echo() as port:
        there, back = (
            await callers.connect(network.way(1, 2, port)),
            await callers.connect(network.way(2, 1, port)),
        )
        assert await _ask(there, b"a") == await _ask(back, b"a") == b"a"
        network.cut(1, 2)
        await there.send_all(b"question")  # held itself
        await back.send_all(b"question")  # arrives, and the answer is held
        assert await _is_silent(there)
        assert await _is_silent(back)
        network.heal()
        assert await _read(there, 8) == await _read(back, 8) == b"question"


async def test_no_connection_crosses_a_cut_link() -> None:
    async with _proxies() as (network, callers), _echo() as port:
        (await callers.connect(network.way(CLIENTS, 1, port))).socket.close()
        network.cut(1, CLIENTS)
        stream = await callers.connect(network.way(CLIENTS, 1, port))
        await stream.send_all(b"late")
        assert await _is_silent(stream)
        assert network.hits > 0
        network.heal()
        assert await _read(stream, 4) == b"late"


async def test_a_slow_link_takes_its_time_and_keeps_the_order() -> None:
    async with _proxies() as (network, callers), _echo() as port:
        stream = await callers.connect(network.way(1, 2, port))
        await _ask(stream, b"warm")
        network.slow(1, 2, delay_s=0.05)
        started = trio.current_time()
        await _ask(stream, b"slow")
        assert 0.05 <= trio.current_time() - started < 1.0
        assert network.sizes.take() == {(1, 2, 4): 1}
        network.slow(1, 2, delay_s=0.0, jitter_s=0.01)
        words = [f"{number:04}".encode() for number in range(40)]
        for word in words:
            await stream.send_all(word)
            await trio.sleep(0.0005)
        network.heal()
        await stream.send_all(b"last")
        assert await _read(stream, 164) == b"".join(words) + b"last"
        assert network.hits > 20


async def test_a_delayed_request_keeps_the_time_at_which_it_was_sent(monkeypatch):
    """These times separate the calls, so that jitter cannot split one."""
    delays_ns = []
    monkeypatch.setattr(
        Conversation, "note_request", lambda _, __, sent, now, **___: delays_ns.append(now - sent)
    )
    async with _proxies() as (network, callers), _echo() as port:
        network.follow_calls(Calls(str))
        network.slow(1, 2, delay_s=0.2)
        await _ask(await callers.connect(network.way(1, 2, port)), b"slow")
        assert delays_ns[0] > 20_000_000


@pytest.mark.medium
@pytest.mark.parametrize("is_slow", [False, True])
async def test_no_byte_of_a_long_stream_is_lost_while_links_are_cut_and_healed(
    is_slow: bool,
) -> None:
    random = Random(1)
    data = random.randbytes(4 * 1024 * 1024)
    async with _proxies() as (network, callers), _echo() as port:
        stream = await callers.connect(network.way(1, 2, port))
        received = sha256()

        async def read() -> None:
            count = 0
            while count < len(data):
                part = await stream.receive_some()
                assert part
                count += len(part)
                received.update(part)
            disturbing.cancel_scope.cancel()

        async def disturb() -> None:
            while True:
                if is_slow:
                    network.slow(1, 2, delay_s=0.002, jitter_s=0.001)
                    network.slow(2, 1, delay_s=0.001)
                await trio.sleep(0.01)
                network.cut(*random.choice([(1, 2), (2, 1)]))
                await trio.sleep(0.003)
                network.heal()

        async with trio.open_nursery() as disturbing:
            disturbing.start_soon(read)
            disturbing.start_soon(disturb)
            await stream.send_all(data)
        assert received.digest() == sha256(data).digest()


@pytest.mark.parametrize("delay_s", [0.0, 0.001])
async def test_a_receiver_that_does_not_read_blocks_the_sender(delay_s: float) -> None:
    async with _proxies() as (network, callers):
        network.slow(1, 2, delay_s=delay_s)
        with socket.create_server(("127.0.0.1", 0)) as lazy:
            stream = await callers.connect(network.way(1, 2, lazy.getsockname()[1]))
            sent = 0
            with trio.move_on_after(0.2) as patience:
                while sent < 32 * 1024 * 1024:  # the kernel's buffers take some
                    await stream.send_all(bytes(64 * 1024))
                    sent += 64 * 1024
            assert patience.cancelled_caught


async def test_a_broken_connection_is_reset_at_both_ends_and_the_next_one_works() -> None:
    async with _proxies() as (network, callers):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            way = network.way(1, 2, listener.getsockname()[1])
            for _ in range(2):
                stream = await callers.connect(way)
                end = await callers.accept(listener, stream)
                network.break_connections(2, 1)
                for each in (stream, end):
                    with pytest.raises(trio.BrokenResourceError):
                        await each.receive_some()
            assert network.hits == 2


async def test_behind_a_cut_link_a_broken_connection_is_half_open() -> None:
    async with _proxies() as (network, callers), _echo() as port:
        stream = await callers.connect(network.way(1, 2, port))
        await _ask(stream, b"hello")
        network.cut(2, 1)
        network.break_connections(1, 2)
        await stream.send_all(b"anybody there?")
        assert await _is_silent(stream)
        network.heal()
        with pytest.raises(trio.BrokenResourceError):
            await stream.receive_some()


async def test_a_reset_of_one_end_reaches_the_other() -> None:
    async with _proxies() as (network, callers):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            stream = await callers.connect(network.way(1, 2, listener.getsockname()[1]))
            end = await callers.accept(listener, stream)
            end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            await end.aclose()
            with pytest.raises(trio.BrokenResourceError):
                await stream.receive_some()


async def test_a_reset_is_never_taken_for_eof_whichever_side_is_sending() -> None:
    async with _proxies() as (network, callers):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            way = network.way(1, 2, listener.getsockname()[1])
            for _ in range(20):
                stream = await callers.connect(way)
                end = await callers.accept(listener, stream)
                end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                # The kernel tells an error once: here to the proxy when it sends, not when it reads.
                os.write(stream.socket.fileno(), b"too late")
                end.socket.close()
                with pytest.raises(trio.BrokenResourceError):
                    await stream.receive_some()


async def test_a_port_refuses_connections_while_its_target_has_no_listener() -> None:
    async with _proxies() as (network, callers):
        async with _echo() as port:
            way = network.way(CLIENTS, 1, port)
            stream = await callers.connect(way)
            assert await _ask(stream, b"up") == b"up"
        for _ in range(2):
            # The first may still be accepted: it is reset, and counts as unknown.
            with pytest.raises((OSError, trio.BrokenResourceError)):
                await (await callers.try_connecting(way)).receive_some()
        with pytest.raises(OSError, match="failed"):
            await callers.try_connecting(way)
        async with _echo(port):
            assert await _ask(await callers.connect(way), b"again") == b"again"


async def test_no_server_can_take_the_port_of_a_proxy_that_waits_for_its_target() -> None:
    async with _proxies() as (network, _):
        with socket.socket() as target, socket.socket() as server:
            target.bind(("127.0.0.1", 0))
            host, port = network.way(CLIENTS, 1, target.getsockname()[1]).split(":")
            await trio.testing.wait_all_tasks_blocked()
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            with pytest.raises(OSError, match="in use"):
                server.bind((host, int(port)))


async def test_a_port_works_again_after_it_refused_several_connections_together() -> None:
    async with _proxies() as (network, callers):
        async with _echo() as port:
            way = network.way(CLIENTS, 1, port)
            assert await _ask(await callers.connect(way), b"up") == b"up"
        # The cut holds both connections in the proxy, so both find the server down.
        network.cut(CLIENTS, 1)
        streams = [await callers.try_connecting(way) for _ in range(2)]
        await wait_until(lambda: network.hits >= 2, what="two held connections")
        network.heal()
        for stream in streams:
            with pytest.raises(trio.BrokenResourceError):
                await stream.receive_some()
        async with _echo(port):
            assert await _ask(await callers.connect(way), b"again") == b"again"


async def test_leaving_ends_every_connection_and_closes_every_socket() -> None:
    def open_files() -> int:
        return len(list(Path("/proc/self/fd").iterdir()))

    before = open_files()
    async with _echo() as port:
        around = open_files()
        async with _proxies() as (network, callers):
            streams = [await callers.connect(network.way(1, 2, port)) for _ in range(40)]
            assert [await _ask(stream, b"x") for stream in streams] == [b"x"] * 40
            network.cut(1, 2)
            await streams[0].send_all(b"held")
            held = open_files()
        assert held > around + 120
        await wait_until(lambda: open_files() == around, what="the server hears of it")
    assert open_files() == before


async def test_an_error_in_the_block_comes_out_as_it_is() -> None:
    with pytest.raises(ZeroDivisionError):
        async with _proxies():
            raise ZeroDivisionError


async def test_a_network_rejects_unsupported_faults() -> None:
    async with _proxies() as (network, _):
        assert network.abilities == {Ability.CUT, Ability.SLOW, Ability.BREAK}
        with pytest.raises(NotImplementedError, match="1 → 2"):
            network.disturb(1, 2, lose=0.5)
    async with open_network("direct", nodes=3, random=Random(1)) as direct:
        assert not direct.abilities
        assert direct.way(1, 2, 80) == f"{direct.host(2)}:80"
        with pytest.raises(NotImplementedError, match="1 → 2"):
            direct.cut(1, 2)


@pytest.mark.parametrize("has_tables", [True, False])
async def test_a_proxy_opens_without_a_connection_to_its_target(monkeypatch, has_tables) -> None:
    monkeypatch.setattr("gong.harness.cluster.network.listeners.has_tables", lambda: has_tables)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        async with _proxies() as (network, callers):
            stream = await callers.connect(network.way(1, 2, listener.getsockname()[1]))
            await callers.accept(listener, stream)
