"""The SQL client: what it sends, and what it concludes from an error in each phase."""

import sqlite3
from contextlib import closing
from types import SimpleNamespace

import psycopg
import pymysql
import pytest

from gong.harness.adapters import mariadb, postgres, sqlite
from gong.harness.adapters.database import Aborted, Database, SqlClient
from gong.harness.errors import StartError

NODE = SimpleNamespace(all=[None])

STEPS = [["append", 1, 5], ["r", 1, None], ["append", 2, 5]]


class Scripted:
    """A connection on which a statement fails if it starts with a key of `errors`."""

    description = True

    def __init__(self, level: str, errors: dict[str, Exception], sent: list[str]) -> None:
        self._level, self._errors, self._sent = level, errors, sent

    def cursor(self) -> Scripted:
        return self

    def execute(self, statement: str) -> None:
        self._sent.append(statement.split(maxsplit=1)[0])
        for start, error in self._errors.items():
            if statement.startswith(start):
                raise error

    def fetchall(self) -> list[tuple[str]]:
        return [(self._level,)]

    def close(self) -> None:
        self._sent.append("close")


def scripted(database: Database, errors: dict[str, Exception]) -> tuple[SqlClient, list[str]]:
    """Return a connected client, and the first word of each statement that it sends later."""
    sent: list[str] = []
    database.connect = lambda _: Scripted(database.isolation, errors, sent)
    client = database.client(NODE)
    client.execute("DO")
    sent.clear()
    return client, sent


REFUSALS = [
    (postgres.Transactions, psycopg.errors.SerializationFailure()),
    (postgres.Transactions, psycopg.errors.DeadlockDetected()),
    *((mariadb.System, pymysql.OperationalError(code, "")) for code in (1020, 1205, 1213)),
    (sqlite.System, sqlite.SqliteError("SQLITE_BUSY", "")),
    (sqlite.System, sqlite.SqliteError("SQLITE_LOCKED_SHAREDCACHE", "")),
]
OTHERS = [
    (postgres.Transactions, psycopg.OperationalError("server closed the connection")),
    *(
        (postgres.Transactions, psycopg.errors.lookup(code)())
        for code in ("08006", "40003", "53100", "57P01", "58030", "XX000")
    ),
    *((mariadb.System, pymysql.OperationalError(n, "")) for n in (1053, 1180, 1927, 2006, 2013)),
    (sqlite.System, sqlite.SqliteError("SQLITE_IOERR_FSYNC", "")),
    (sqlite.System, sqlite.SqliteError("SQLITE_FULL", "")),
    (sqlite.System, TimeoutError()),
]


@pytest.mark.parametrize(("adapter", "error"), REFUSALS + OTHERS)
def test_any_error_before_commit_is_definite_and_ends_the_transaction(adapter, error) -> None:
    client, sent = scripted(adapter(), {"SELECT val": error})
    with pytest.raises(Aborted) as raised:
        client.txn(STEPS)
    assert adapter().is_definite(raised.value)
    assert sent == ["BEGIN", "INSERT", "SELECT", "ROLLBACK"]


@pytest.mark.parametrize(("adapter", "error"), REFUSALS + OTHERS)
def test_an_error_of_commit_is_definite_only_if_it_is_a_refusal(adapter, error) -> None:
    client, sent = scripted(adapter(), {"COMMIT": error})
    with pytest.raises((Aborted, type(error))) as raised:
        client.txn(STEPS)
    assert adapter().is_definite(raised.value) == ((adapter, error) in REFUSALS)
    assert sent[-2:] == ["COMMIT", "ROLLBACK"]


def test_a_connection_that_cannot_roll_back_is_replaced_and_gets_its_level_again() -> None:
    errors = {"INSERT": OSError(), "ROLLBACK": OSError()}
    client, sent = scripted(postgres.Transactions(), errors)
    with pytest.raises(Aborted):
        client.txn(STEPS)
    errors.clear()
    client.txn([["w", 1, 1]])
    assert " ".join(sent) == "BEGIN INSERT ROLLBACK close SET SHOW BEGIN INSERT COMMIT"


def test_a_commit_that_is_answered_with_rollback_has_failed(monkeypatch) -> None:
    monkeypatch.setattr(Scripted, "statusmessage", "ROLLBACK", raising=False)
    with pytest.raises(Aborted, match="answered with ROLLBACK"):
        scripted(postgres.Transactions(), {})[0].txn(STEPS)


def test_a_database_that_ignores_the_isolation_level_is_not_tested() -> None:
    database = postgres.Transactions(isolation="SERIALIZABLE")
    database.connect = lambda _: Scripted("read committed", {}, [])
    with pytest.raises(StartError, match="is read-committed after setting serializable"):
        database.begin([NODE])


def test_lists_and_registers_are_read_back_and_garbage_is_kept() -> None:
    database = sqlite.System()
    database.connect = lambda _: sqlite3.connect(":memory:", isolation_level=None)
    with closing(database.client(None)) as client:
        client.execute(database.create)
        client.execute("INSERT INTO gong_txn VALUES (4, '1,oops,')")
        client.txn(
            [["append", 1, 7], ["append", 1, -8], ["append", 2, 9], ["w", 3, 1], ["w", 3, 2]]
        )
        found = [value for _, _, value in client.txn([["r", key, None] for key in range(5)])]
    assert found == [None, [7, -8], [9], 2, [1, "oops"]]


@pytest.mark.parametrize("step", [["r", "1 OR 1", None], ["w", 1, "'"], ["cas", 1, 1]])
def test_only_integers_reach_a_statement(step: list) -> None:
    client, sent = scripted(sqlite.System(), {})
    with pytest.raises(TypeError, match="integer key and value"):
        client.txn([["w", 1, 1], step])
    assert sent == []


def test_predicates_select_the_rows_that_match_and_a_delete_needs_a_row() -> None:
    database = sqlite.System()
    database.connect = lambda _: sqlite3.connect(":memory:", isolation_level=None)
    with closing(database.client(NODE)) as client:
        client.execute(database.create)
        client.txn([["insert", 1, -3], ["insert", 2, 10], ["insert", 3, 9], ["insert", 4, 1]])
        client.txn([["delete", 4, None]])
        predicates = [True, ["range", 2, 3], ["mod", 2, 1], ["and", [">", 9], ["range", None, 9]]]
        results = [rows for _, _, rows in client.txn([["rp", one, None] for one in predicates])]
        assert results == [[[1, -3], [2, 10], [3, 9]], [[2, 10]], [[1, -3], [3, 9]], [[2, 10]]]
        with pytest.raises(Aborted, match="the row to delete does not exist"):
            client.txn([["delete", 4, None]])
        with pytest.raises(TypeError, match="expected a predicate on integers"):
            client.txn([["rp", ["=", "1 OR 1"], None]])
