"""The client of a key-value bucket of NATS, against replies in its form."""

import json
from base64 import b64encode
from pathlib import Path

import pytest

from gong.harness.adapters import connection, nats, nats_client
from gong.harness.adapters.connection import Declined, Unreachable
from tests.support.harness.nodes import nodes_below
from tests.support.harness.scripted_connections import answered

HELLO = b'INFO {"server_id":"N"} \r\nPONG\r\n'


@pytest.fixture(autouse=True)
def _known_inbox(monkeypatch: pytest.MonkeyPatch) -> None:
    class Known:
        hex = "x"

    monkeypatch.setattr(nats_client, "uuid4", Known)


def reply(number: int, body: bytes, *headers: str) -> bytes:
    inbox = f"_INBOX.x.{number} 1"
    if not headers:
        return f"MSG {inbox} {len(body)}\r\n".encode() + body + b"\r\n"
    head = "".join(f"{line}\r\n" for line in (*headers, "")).encode()
    return f"HMSG {inbox} {len(head)} {len(head + body)}\r\n".encode() + head + body + b"\r\n"


FOUND = "NATS/1.0", "Nats-Stream: KV_gong", "Nats-Sequence: 7"


@pytest.mark.parametrize(
    ("answer", "value"),
    [
        (reply(1, b"v1", *FOUND), "v1"),
        (reply(1, b"", *FOUND), ""),
        (reply(1, b"", *FOUND, "KV-Operation: DEL"), None),
        (reply(1, b"", "NATS/1.0 404 Message Not Found"), None),
        (b"PING\r\n" + reply(0, b"late", *FOUND) + reply(1, b"v1", *FOUND), "v1"),
    ],
)
def test_a_value_is_read_from_any_replica(
    monkeypatch: pytest.MonkeyPatch, answer: bytes, value: str | None
) -> None:
    with answered(monkeypatch, connection, HELLO + answer) as peer:
        assert nats.Client("server:1").get("k1") == value
        assert b"HPUB $JS.API.DIRECT.GET.KV_gong.$KV.gong.k1 _INBOX.x.1 12 12\r\n" in peer.heard()
        assert peer.heard().endswith(b"PONG\r\n") is answer.startswith(b"PING")


def test_a_value_is_read_from_the_leader(monkeypatch: pytest.MonkeyPatch) -> None:
    message = {"seq": 7, "data": b64encode(b"v1").decode()}
    answer = reply(1, json.dumps({"message": message}).encode())
    with answered(monkeypatch, connection, HELLO + answer):
        assert nats.Client("server:1", is_direct=False).get("k1") == "v1"


@pytest.mark.parametrize("code", [10071, 10164])
def test_a_cas_is_retried_after_a_concurrent_write(
    monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    def found(value: bytes, sequence: int) -> bytes:
        message = {"seq": sequence, "data": b64encode(value).decode()}
        return json.dumps({"message": message}).encode()

    refusal = {"error": {"code": 400, "err_code": code, "description": "wrong last sequence: 8"}}
    answers = [found(b"v1", 7), json.dumps(refusal).encode(), found(b"v2", 8)]
    replies = b"".join(reply(number, body) for number, body in enumerate(answers, 1))
    with answered(monkeypatch, connection, HELLO + replies) as peer:
        assert nats.Client("server:1").cas("k1", "v1", "v3") is False
        assert b"Nats-Expected-Last-Subject-Sequence: 7\r\n" in peer.heard()


def test_a_write_without_responders_fails_and_other_errors_leave_it_unknown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    unheard = reply(1, b"", "NATS/1.0 503")
    broken = {"error": {"code": 503, "err_code": 10077, "description": "storage failure"}}
    failed = reply(2, json.dumps(broken).encode())
    with answered(monkeypatch, connection, HELLO + unheard + failed):
        client = nats.Client("server:1")
        with pytest.raises(Unreachable):
            client.put("k1", "v1")
        with pytest.raises(ConnectionError, match="storage failure") as caught:
            client.put("k1", "v1")
        assert not nats.System().is_definite(caught.value)


def test_each_server_is_configured_with_routes_to_the_others(tmp_path: Path) -> None:
    first, *_ = nodes_below(tmp_path)
    nats.System().set_up(first)
    config = (first.data / "server.conf").read_text()
    assert 'listen: "127.0.0.1:15"' in config
    assert "routes: [nats://127.0.0.1:27, nats://127.0.0.1:37]" in config


def error(code: int, err_code: int, description: str) -> bytes:
    fields = {"code": code, "err_code": err_code, "description": description}
    return reply(1, json.dumps({"error": fields}).encode())


def test_the_leader_reports_an_absent_key(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, connection, HELLO + error(404, 10037, "no message found")):
        assert nats.Client("server:1", is_direct=False).get("k1") is None


@pytest.mark.parametrize(
    ("is_direct", "answer", "said"),
    [
        (False, error(404, 10059, "stream not found"), "stream not found"),
        (False, error(503, 10008, "JetStream system temporarily unavailable"), "unavailable"),
        (False, reply(1, b"", "NATS/1.0 408 Request Timeout"), "408"),
        (True, reply(1, b"", "NATS/1.0 408 Bad Request"), "408"),
        (True, reply(1, b"", "NATS/1.0 500 Internal Server Error"), "500"),
    ],
)
def test_any_other_error_is_neither_an_absent_key_nor_an_empty_value(
    monkeypatch: pytest.MonkeyPatch, is_direct: bool, answer: bytes, said: str
) -> None:
    with answered(monkeypatch, connection, HELLO + answer), pytest.raises(Declined, match=said):
        nats.Client("server:1", is_direct=is_direct).get("k1")


def test_a_rejected_put_does_not_count_as_stored(monkeypatch: pytest.MonkeyPatch) -> None:
    rejection = error(400, 10071, "wrong last sequence: 8")
    with answered(monkeypatch, connection, HELLO + rejection), pytest.raises(ConnectionError):
        nats.Client("server:1").put("k1", "v1")


@pytest.mark.parametrize("key", ["", "*", "a.>", "a b", "a..b", "a\r\nPING"])
def test_a_key_that_is_not_a_literal_subject_is_never_sent(
    monkeypatch: pytest.MonkeyPatch, key: str
) -> None:
    with answered(monkeypatch, connection), pytest.raises(Declined, match="not a valid NATS key"):
        nats.Client("server:1").get(key)
