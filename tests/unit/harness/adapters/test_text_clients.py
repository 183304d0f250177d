"""Redirects stay in the cluster, and a part of a reply is no reply."""

import gzip
import socket
import subprocess
import sys
import time
from dataclasses import replace
from pathlib import Path

import pytest

from gong import Node
from gong.harness.adapters.text_clients import (
    CommandClient,
    HttpClient,
    LineClient,
    RespClient,
    UnexpectedReply,
    Unreachable,
)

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
        ("308 http://localhost:20/k", True),
        ("302 http://localhost:20/k", False),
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


@pytest.mark.parametrize("status", [301, 302])
def test_a_post_is_not_repeated_after_a_status_that_allows_a_get_instead(status):
    client = HttpClient(NODES[0])
    assert client._redirect("GET /k", f"{status} 127.0.9.2:20") == (NODES[1], "GET /k")
    assert client._redirect("POST /k v1", f"{status} /k") is None


@pytest.mark.parametrize(
    ("kind", "reply", "is_error"),
    [
        (LineClient, '{"error": null, "ok": true}', False),
        (LineClient, '{"Err": "OK", "failed": 0}', False),
        (LineClient, '{"ack": 0, "error": "no quorum"}', True),
        (LineClient, "ERR {1}", True),
        (HttpClient, '200 {"error": "timeout"}', True),
        (HttpClient, '200 {"error": ""}', False),
        (HttpClient, '503 {"error": null}', True),
    ],
)
def test_a_json_reply_is_read_as_data(kind, reply, is_error):
    assert kind(NODES[0]).is_error(reply) == is_error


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


def exchange(client, request, reply):
    """Return what the client makes of the reply, and its first write."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with ours, theirs:
        theirs.sendall(reply)
        theirs.shutdown(socket.SHUT_WR)
        return client._exchange(ours, request), theirs.recv(1000)


def test_a_request_is_one_write_and_interim_responses_are_skipped():
    head = b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n"
    head += b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n"
    client = HttpClient(NODES[0])
    reply, written = exchange(client, "PUT /k v1", head + gzip.compress(b"done"))
    assert reply == "200 done"
    assert written.endswith(b"\r\n\r\nv1")
    with pytest.raises(ConnectionError):
        exchange(client, "PUT /k v1", head + gzip.compress(b"done")[:-9])


def test_a_relative_location_is_a_path_but_a_bare_name_is_not():
    client = HttpClient(NODES[0])
    assert client._redirect("PUT /kv/k v", "307 ../v2/k") == (NODES[0], "PUT /v2/k v")
    assert client._redirect("PUT /kv/k v", "307 n2") is None


@pytest.mark.parametrize(
    ("has_quoted_words", "words"),
    [(True, [b"Q", b"a b", b'{"c":1}']), (False, [b"Q", b'"a', b'b"', b'{"c":1}'])],
)
def test_quotes_enclose_a_word_only_in_new_tests(has_quoted_words, words):
    client = RespClient(NODES[0])
    client.has_quoted_words = has_quoted_words
    _, written = exchange(client, 'Q "a b" {"c":1}', b"+OK\r\n")
    assert written.split(b"\r\n")[2::2] == words


@pytest.mark.parametrize(
    ("script", "reply"),
    [
        ('echo "$0"; echo log >&2', "0 $(a) 'b"),
        ("cat; echo first >&2; echo last >&2; exit 3", "3 last"),
        ("sleep 60 &", "0"),
        (r"printf '\033[1;32mOK\033(B\033[m\033]0;title\007\n'", "0 OK"),
        (r"printf 'Dload Speed\n\r  0 0\r100 7\n' >&2", "0"),
        (
            r"printf 'Dload Speed\n\r  0 0\ncurl: (7) refused\r\n' >&2; exit 7",
            "7 curl: (7) refused",
        ),
    ],
)
def test_a_programs_reply_is_its_status_and_its_output(script, reply):
    assert CommandClient(NODES[0]).send(["sh", "-c", script, "$(a) 'b"]) == reply


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (["./missing"], Unreachable),
        (["sh", "-c", "echo OK; kill -9 $$"], UnexpectedReply),
        (["yes"], ConnectionError),
    ],
)
def test_only_a_program_that_did_not_start_has_certainly_failed(words, error):
    with pytest.raises(error) as raised:
        CommandClient(NODES[0]).send(words)
    assert raised.type is error


@pytest.mark.medium
@pytest.mark.parametrize(
    ("arguments", "number"),
    [
        ("127.0.0.1 7001 GET k1", 1),
        ("--port=7001 PUT k7002 v7002", 1),
        ("http://localhost:7002/k1", 2),
        ("--endpoints=127.0.0.1:7001,127.0.0.1:7002", None),
        ("--config cluster.toml 4000", None),
        pytest.param(f"127.0.0.1:7002 {'v' * 130_000} {'1' * 130_000}", 2, id="long values"),
    ],
)
def test_a_program_with_one_address_goes_to_that_node(arguments, number):
    node = replace(NODES[0], addresses={"127.0.0.1:7001": 1, "127.0.0.1:7002": 2})
    (client := CommandClient(node)).send(["true", *arguments.split()])
    assert (client.served_by and client.served_by.number) == number


DAEMON = ["sh", "-c", "setsid sleep 60 & echo $! > new; mv new pid; wait"]


def is_daemon_running(directory):
    return Path("/proc", (directory / "pid").read_text().strip()).exists()


@pytest.mark.slow
def test_a_timeout_ends_all_processes_of_a_program(tmp_path):
    client = CommandClient(NODES[0])
    client.directory, client.timeout_s = tmp_path, 1
    with pytest.raises(TimeoutError):
        client.send(DAEMON)
    assert not is_daemon_running(tmp_path)


@pytest.mark.slow
def test_no_process_of_a_program_outlives_gong(tmp_path):
    code = f"""if True:
        from gong.harness.adapters.text_clients import CommandClient
        CommandClient.timeout_s = 60
        CommandClient(None).send({DAEMON})
    """
    deadline = time.monotonic() + 30
    with subprocess.Popen([sys.executable, "-c", code], cwd=tmp_path) as process:
        while not (tmp_path / "pid").exists() and time.monotonic() < deadline:
            time.sleep(0.02)
        process.kill()
    while is_daemon_running(tmp_path):
        assert time.monotonic() < deadline
        time.sleep(0.02)
