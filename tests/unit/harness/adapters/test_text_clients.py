"""Redirects stay in the cluster, and a part of a reply is no reply."""

import socket
from pathlib import Path

import pytest

from gong import Node
from gong.harness.adapters.text_clients import HttpClient, LineClient, RespClient

NODES = [
    Node(
        number=number,
        host="127.0.0.1",
        data=Path(),
        ports=len,
        links=None,
        group=lambda: NODES,
        addresses={"127.0.9.2:20": 2},
    )
    for number in (1, 2)
]


@pytest.mark.parametrize(
    ("reply", "is_followed"),
    [
        ("307 http://127.0.9.2:20/k?a=1", True),
        ("302 http://localhost:20/k", True),
        ("301 127.0.9.2:20", True),
        ("303 http://127.0.9.2:20/k", False),
        ("307 http://other.invalid:20/k", False),
        ("307 http:///k?a=1", False),
    ],
)
def test_a_redirect_is_followed_only_to_a_node(reply, is_followed):
    expected = (NODES[1], "PUT /k?a=1 b c") if is_followed else None
    assert HttpClient(NODES[0])._redirect("PUT /k?a=1 b c", reply) == expected


@pytest.mark.parametrize(
    ("kind", "reply"),
    [
        (HttpClient, b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nv1"),
        (LineClient, b"v1"),
        (RespClient, b"$3\r\nv1"),
    ],
)
def test_a_reply_that_a_crash_has_cut_off_is_an_error(kind, reply):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.sendall(reply)
        theirs.shutdown(socket.SHUT_WR)
        with pytest.raises(ConnectionError):
            kind(NODES[0])._exchange(ours, "GET /k")


def test_a_header_gets_a_new_nonce_in_each_request():
    client = HttpClient(NODES[0])
    client.headers = {"Request-Id": "{nonce}"}
    sent = set()
    for _ in range(2):
        ours, theirs = socket.socketpair()
        with ours, theirs:
            theirs.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
            client._exchange(ours, "GET /k")
            sent.add(theirs.recv(1000))
    assert len(sent) == 2
