"""How long the system waits for the other side of a connection."""

import socket

import pytest
import trio

from gong.node.runtime.network.handshake import keep_alive


@pytest.mark.parametrize("read_timeout_s", [0, 30, 300])
async def test_the_system_does_not_give_a_client_up_before_its_time_to_read_is_over(
    read_timeout_s: int,
) -> None:
    listeners = await trio.open_tcp_listeners(0, host="127.0.0.1")
    address = listeners[0].socket.getsockname()
    async with listeners[0], await trio.open_tcp_stream(*address) as stream:
        keep_alive(stream, read_timeout_s)
        waits_ms = stream.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT)
    assert isinstance(waits_ms, int)
    assert waits_ms >= 30_000
    assert 1000 * read_timeout_s < waits_ms <= 1000 * (read_timeout_s + 35)
