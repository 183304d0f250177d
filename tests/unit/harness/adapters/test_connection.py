"""What may be concluded from an error depends on whether anything was sent before it."""

import socket
import time

import pytest
import trio

from gong.harness.adapters import connection
from gong.harness.adapters.connection import Connection, Declined, Unreachable, connect, has_ended
from tests.support.harness.scripted_connections import answered


def test_a_refused_connection_is_a_definite_failure() -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))  # and nobody listens
        with pytest.raises(Unreachable, match="refused"):
            connect(f"127.0.0.1:{taken.getsockname()[1]}")


def test_looking_whether_an_idle_connection_has_ended_takes_no_time() -> None:
    near, far = socket.socketpair()
    with near, far:
        near.settimeout(5)  # for which a plain recv would wait, whatever its flags
        began = time.monotonic()
        assert not has_ended(near)
        assert time.monotonic() - began < 1
        far.sendall(b"unasked")
        assert not has_ended(near)
        assert near.recv(7) == b"unasked", "it only looked"
        far.close()
        assert has_ended(near)


def test_a_connection_that_ended_while_idle_is_replaced_before_anything_is_sent(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, connection, b"one\r\n", b"two\r\n") as peer:
        client = Connection("server:1")
        client.open()
        assert client.line() == b"one"
        peer.hang_up()
        client.open()
        assert client.line() == b"two"
        client.close()


def test_eof_in_the_middle_of_a_response_is_not_a_definite_failure(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, connection, b"hal") as peer:
        client = Connection("server:1")
        client.open()
        peer.hang_up()
        with pytest.raises(EOFError):
            client.line()
        client.close()


def test_a_refused_handshake_is_a_definite_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    def greet(_: Connection) -> None:
        raise Declined("the database is starting up")

    with answered(monkeypatch, connection, b""), pytest.raises(Unreachable, match="starting up"):
        Connection("server:1", greet).open()


def test_a_late_response_is_not_taken_for_the_next_one(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, connection, b"la", b"next\r\n"):
        client = Connection("server:1", timeout_s=0.01)
        client.open()
        with pytest.raises(TimeoutError):
            client.line()
        client.open()
        assert client.line() == b"next"


def test_a_connection_that_another_thread_has_closed_raises_a_connection_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, connection, b""):
        client = Connection("server:1")
        client.open()
        client.close()
        with pytest.raises(ConnectionError, match="closed"):
            client.send(b"request")


@pytest.fixture
def connected():
    """An open connection, and the server's end of it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = Connection(f"127.0.0.1:{listener.getsockname()[1]}")
        client.open()
        with listener.accept()[0] as server:
            yield client, server
        client.close()


@pytest.mark.slow
async def test_an_exchange_on_trio_carries_lines_that_are_larger_than_the_buffers(connected):
    client, server = connected
    line = b"x" * 8_000_000

    def echo():
        server.sendall(server.recv(len(line) + 2, socket.MSG_WAITALL))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(trio.to_thread.run_sync, echo)
        assert await client.exchange_line(line + b"\r\n") == line


async def test_the_response_to_a_cancelled_exchange_is_not_taken_for_the_next(connected):
    client, server = connected
    with trio.move_on_after(0):
        await client.exchange_line(b"first\n")
    server.sendall(b"late\r\n")
    with pytest.raises(ConnectionError, match="is closed"):
        await client.exchange_line(b"second\n")
