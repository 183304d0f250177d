"""Where a port is bound, and what becomes of those who knock when no descriptor is left."""

import errno
import os
import resource
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from random import Random

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from gong.harness.cluster.network.ports import free_ports
from gong.node.errors import ConfigError
from gong.node.runtime.counters import Counters
from gong.node.runtime.descriptors import check_room_for, clients_below, links_below, raise_limit
from gong.node.runtime.network.listening import listen
from gong.node.runtime.nursery import bare_errors
from gong.node.types import Address

ELSEWHERE = "192.0.2.1"
"""For documentation (RFC 5737): no machine has it."""


@asynccontextmanager
async def listening(
    address: Address, *, at: Address | None = None, counters: Counters | None = None
) -> AsyncIterator[None]:
    async def greet(stream: trio.SocketStream) -> None:
        async with stream:
            await stream.send_all(b"hello")

    with bare_errors(ConfigError):
        async with trio.open_nursery() as nursery:
            await listen(
                nursery, address, greet, port="client", counters=counters or Counters(), at=at
            )
            yield
            nursery.cancel_scope.cancel()


async def heard_from(port: int) -> bytes:
    async with await trio.open_tcp_stream("127.0.0.1", port) as stream:
        return bytes(await stream.receive_some())


async def test_a_non_local_address_is_served_on_all_interfaces(
    caplog: pytest.LogCaptureFixture,
) -> None:
    (port,) = free_ports(1, Random())
    async with listening(Address(ELSEWHERE, port)):
        assert await heard_from(port) == b"hello"
    assert f"{ELSEWHERE}:{port} is not an address of this machine" in caplog.text


async def test_an_explicit_listen_address_is_used_as_given() -> None:
    known, bound = free_ports(2, Random())
    async with listening(Address(ELSEWHERE, known), at=Address("127.0.0.1", bound)):
        assert await heard_from(bound) == b"hello"
        with pytest.raises(OSError, match="connect"):
            await heard_from(known)
    with pytest.raises(ConfigError, match=f"cannot listen on {ELSEWHERE}:{bound}: Cannot assign"):
        async with listening(Address("127.0.0.1", known), at=Address(ELSEWHERE, bound)):
            pass


async def test_an_unresolvable_name_is_an_error_with_a_remedy(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def unknown(*_: object, **__: object) -> None:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(trio, "open_tcp_listeners", unknown)
    with pytest.raises(
        ConfigError, match="service not known; if only other machines can resolve this name"
    ):
        async with listening(Address("db-1.example", 7411)):
            pass


@pytest.mark.parametrize("number", [errno.EMFILE, errno.ENFILE])
async def test_a_connection_is_rejected_at_once_when_no_descriptor_is_left(
    monkeypatch: pytest.MonkeyPatch, number: int, caplog: pytest.LogCaptureFixture
) -> None:
    accept, close = trio.SocketListener.accept, os.close
    is_full = True
    free = 0

    async def accept_if_free(listener: trio.SocketListener) -> trio.SocketStream:
        if is_full and not free:
            raise OSError(number, os.strerror(number))
        return await accept(listener)

    def close_and_count(descriptor: int) -> None:
        nonlocal free
        close(descriptor)
        free += 1

    monkeypatch.setattr(trio.SocketListener, "accept", accept_if_free)
    monkeypatch.setattr("gong.node.runtime.network.listening.os.close", close_and_count)
    (port,) = free_ports(1, Random())
    counters = Counters()
    async with listening(Address("127.0.0.1", port), counters=counters):
        with trio.fail_after(5):
            assert await heard_from(port) == b"", "closed without a word"
        is_full = False
        assert await heard_from(port) == b"hello"
    assert counters.ended["client: TooManyFiles"] == 1
    assert os.strerror(number) in caplog.text


async def test_connections_are_served_when_descriptors_are_available_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Whatever the system said before anybody was there."""
    accept = trio.SocketListener.accept
    is_full = True

    async def accept_if_free(listener: trio.SocketListener) -> trio.SocketStream:
        if is_full:
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        return await accept(listener)

    monkeypatch.setattr(trio.SocketListener, "accept", accept_if_free)
    (port,) = free_ports(1, Random())
    async with listening(Address("127.0.0.1", port)):
        await wait_all_tasks_blocked()
        is_full = False
        assert await heard_from(port) == b"hello"


def test_the_soft_limit_is_raised_and_a_small_hard_one_is_named(
    caplog: pytest.LogCaptureFixture,
) -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 512), hard))
    try:
        raise_limit()
        check_room_for(10)
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (hard, hard)
        assert caplog.records == []
        check_room_for(hard)
        assert f"{hard} open files leaves room for fewer than" in caplog.text
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@pytest.mark.parametrize(
    ("limit", "clients", "links"), [(1024, 896, 960), (64, 48, 56), (40, 24, 32)]
)
def test_files_come_before_links_and_links_before_clients(
    monkeypatch: pytest.MonkeyPatch, limit: int, clients: int, links: int
) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (limit, limit))
    assert (clients_below(), links_below()) == (clients, links)


async def test_a_limit_that_leaves_nothing_for_clients_is_refused_at_the_start(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (17, 17))
    (port,) = free_ports(1, Random())
    with pytest.raises(ConfigError, match="leaves no descriptor for a client"):
        async with listening(Address("127.0.0.1", port)):
            pass
