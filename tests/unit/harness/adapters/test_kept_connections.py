"""A kept connection never gives a request another's reply, or the outcome "not sent"."""

import socket
from pathlib import Path

import pytest

from gong import Node
from gong.harness.adapters import text_clients
from gong.harness.adapters.text_clients import HttpClient, LineClient, RespClient, Unreachable

NODE = Node(number=1, host="127.0.0.1", data=Path(), ports=len, links=None, group=list)
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nv1"


class Server:
    """It has sent its reply as soon as a request has been written."""

    def __init__(self):
        self.ends, self.replies, self.is_down = [], [], False

    def connect(self, address, _timeout_s):
        if self.is_down:
            raise Unreachable(address)
        ours, theirs = socket.socketpair()
        self.ends.append(theirs)
        replies = self.replies

        class End(socket.socket):
            def sendall(self, _request):
                if (reply := replies.pop(0)) is None:
                    theirs.close()
                else:
                    theirs.sendall(reply)

        return End(fileno=ours.detach())


@pytest.fixture
def server(monkeypatch):
    made = Server()
    monkeypatch.setattr(text_clients, "connect", made.connect)
    yield made
    for end in made.ends:
        end.close()


def client_of(kind):
    client = kind(NODE)
    client.keeps_connections, client.timeout_s = True, 0.001
    return client


@pytest.mark.parametrize(
    ("kind", "reply", "connections"),
    [
        (RespClient, b"+OK\r\n", 1),
        (HttpClient, OK, 1),
        (HttpClient, b"HTTP/1.1 204 No Content\r\n\r\n", 1),
        (
            HttpClient,
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
            1,
        ),
        (HttpClient, OK.replace(b"1.1", b"1.0"), 2),
        (HttpClient, OK.replace(b"OK", b"OK\r\nConnection: close"), 2),
        (LineClient, b"OK\n", 2),
    ],
)
def test_a_connection_is_kept_only_if_the_protocol_ends_each_reply(
    server, kind, reply, connections
):
    client = client_of(kind)
    server.replies += [reply, reply]
    assert client.send("GET /k") == client.send("GET /k")
    assert len(server.ends) == connections
    client.close()
    assert server.ends[-1].recv(1) == b""


def test_the_rest_of_a_long_reply_does_not_reach_the_next_request(server, monkeypatch):
    monkeypatch.setattr(text_clients, "_REPLY_BYTES_MAX", 2)
    client = client_of(HttpClient)
    server.replies += [b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nabc", OK]
    assert [client.send("GET /k") for _ in range(2)] == ["200 ab", "200 v1"]
    assert len(server.ends) == 2


@pytest.mark.parametrize("reply", [b"", b"$5\r\nv", None])
def test_an_error_on_a_kept_connection_is_neither_definite_nor_repeated(server, reply):
    client = client_of(RespClient)
    server.replies += [b"+OK\r\n", reply, b"+NEXT\r\n"]
    client.send("SET k v1")
    with pytest.raises(OSError) as raised:  # noqa: PT011 - a timeout, or the end of the connection
        client.send("SET k v2")
    assert not isinstance(raised.value, Unreachable)
    assert len(server.ends) == 1
    assert client.send("SET k v3") == "+NEXT"
    assert len(server.ends) == 2


@pytest.mark.parametrize("change", ["end", "stray reply", "age"])
def test_a_kept_connection_does_not_hide_a_server_that_refuses(server, monkeypatch, change):
    client = client_of(RespClient)
    server.replies += [b"+OK\r\n"] * 2
    client.send("SET k v1")
    server.is_down = True
    if change == "end":
        server.ends[0].close()
    elif change == "stray reply":
        server.ends[0].sendall(b"+OK\r\n")
    else:
        monkeypatch.setattr(text_clients, "_KEPT_S", -1)
    with pytest.raises(Unreachable):
        client.send("SET k v2")


def test_a_client_that_is_dropped_closes_its_connection(server):
    server.replies.append(b"+OK\r\n")
    client_of(RespClient).send("PING")
    assert server.ends[0].recv(1, socket.MSG_DONTWAIT) == b""
