"""The client of PostgreSQL, against messages of its protocol."""

from struct import pack

import pytest

from gong.harness.adapters import connection, postgres
from gong.harness.adapters.connection import Declined, Unreachable
from gong.harness.adapters.postgres_client import Session
from tests.support.harness.scripted_connections import answered


def message(kind: bytes, body: bytes = b"") -> bytes:
    return kind + pack("!i", len(body) + 4) + body


def error(severity: str, code: str, said: str) -> bytes:
    return message(b"E", f"S{severity}\0V{severity}\0C{code}\0M{said}\0\0".encode())


READY = message(b"Z", b"I")
HELLO = message(b"R", pack("!i", 0)) + message(b"S", b"server_version\x0015.13\0") + READY
PARSED = message(b"1") + message(b"2")


def done(tag: str) -> bytes:
    return PARSED + message(b"C", f"{tag}\0".encode()) + READY


def test_rows_contain_strings_and_nulls(monkeypatch: pytest.MonkeyPatch) -> None:
    row = message(b"D", pack("!h", 3) + pack("!i", 2) + b"v1" + pack("!ii", -1, 0))
    with answered(monkeypatch, connection, HELLO + PARSED + row + done("SELECT 1")) as peer:
        result = Session("server:1", "gong").run("SELECT $1", "k'1")
        assert result.rows == [["v1", None, ""]]
        assert b"\0\0\0\x03k'1" in peer.heard(), "a parameter is no part of the statement"


def test_a_cas_took_effect_if_it_changed_a_row(monkeypatch: pytest.MonkeyPatch) -> None:
    replies = done("UPDATE 1") + done("UPDATE 0") + done("INSERT 0 1") + done("INSERT 0 0")
    with answered(monkeypatch, connection, HELLO + replies):
        session = Session("server:1", "gong")
        client = postgres.Client(session, session)
        expected: list[str | None] = ["v1", "v1", None, None]
        assert [client.cas("k1", old, "v2") for old in expected] == [True, False, True, False]


def test_an_error_has_rolled_back_and_the_connection_goes_on(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    refusal = error("ERROR", "25006", "cannot execute INSERT in a read-only transaction") + READY
    with answered(monkeypatch, connection, HELLO + refusal + done("DELETE 1")):
        session = Session("server:1", "gong")
        with pytest.raises(Declined, match="read-only"):
            session.run("INSERT")
        assert session.run("DELETE").changed == 1


@pytest.mark.parametrize(
    ("severity", "code"),
    [
        ("FATAL", "57P01"),
        ("PANIC", "XX000"),
        ("ERROR", "40003"),
        ("ERROR", "XX000"),
        ("ERROR", "58030"),
    ],
)
def test_an_error_that_closes_the_connection_leaves_the_outcome_unknown(
    monkeypatch: pytest.MonkeyPatch, severity: str, code: str
) -> None:
    with answered(monkeypatch, connection, HELLO + error(severity, code, "it ends") + READY):
        with pytest.raises(ConnectionError, match="it ends") as caught:
            Session("server:1", "gong").run("INSERT")
        assert not postgres.System().is_definite(caught.value)


def test_a_server_that_is_starting_has_done_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    starting = error("FATAL", "57P03", "the database system is starting up")
    with answered(monkeypatch, connection, starting), pytest.raises(Unreachable, match="starting"):
        Session("server:1", "gong").run("INSERT")
