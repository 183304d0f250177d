"""A minimal client for single parameterised statements over PostgreSQL's protocol, version 3.

> parse, bind, execute, sync        a statement, its parameters, and the end of the transaction
< rows, tag, ready                  the tag says how many rows it changed: `UPDATE 1`
"""

import json
from collections.abc import Sequence
from datetime import timedelta
from enum import Enum
from struct import pack, unpack
from typing import Any, Final, NamedTuple

from gong.harness.adapters.connection import Connection, Declined
from gong.harness.adapters.postgres_login import Login

_VERSION: Final = 3 << 16
_BOOLEAN: Final = 16
_JSON: Final = (114, 3802)
_LISTS: Final = (list, tuple, set, frozenset, range)
_LIKE_JSON: Final = (20, 21, 23, 114, 700, 701, 1700, 3802)
"""The identifiers of the types whose text is JSON: the numbers, json and jsonb."""
_UNKNOWN_AFTER: Final = ("08", "40003", "58", "XX")
"""Prefixes of the error codes that leave open whether the transaction was committed: connection
exceptions, "statement completion unknown", system errors and internal errors."""


class Result(NamedTuple):
    """The rows that a statement returned, as strings, and its command tag."""

    rows: Sequence[Sequence[str | None]]
    tag: str
    types: Sequence[int] = ()
    """The type of each column, if the statement was described."""
    parameter_types: Sequence[int] = ()

    @property
    def changed(self) -> int:
        """How many rows it changed or returned."""
        return int(self.tag.rpartition(" ")[2])


class Session:
    """A session that runs each statement in its own transaction."""

    def __init__(
        self, address: str, user: str, database: str = "postgres", password: str = ""
    ) -> None:
        self._user, self._database = user, database
        self._login = Login(user, password)
        self._connection = Connection(address, self._greet)

    def run(self, statement: str, *parameters: str) -> Result:
        """Run a statement.

        After errors other than Unreachable and Declined, it may have committed.
        """
        self._send(statement, parameters, b"")
        return self._result(self._connection)

    def query(self, statement: str, *parameters: object) -> list[list[Any]]:
        """Like `run`, but take Python's values, and decode numbers, booleans and JSON in the rows."""
        # Only the server knows whether a list stands for an array or for JSON.
        has_list = any(isinstance(each, _LISTS) for each in parameters)
        kinds = dict(enumerate(self._parameter_types(statement))) if has_list else {}
        texts = [_encoded(each, kinds.get(number)) for number, each in enumerate(parameters)]
        self._send(statement, texts, _message(b"D", b"P\0"))
        result = self._result(self._connection)
        return [[*map(_decoded, row, result.types)] for row in result.rows]

    def _parameter_types(self, statement: str) -> Sequence[int]:
        self._connection.open()
        self._connection.send(_parse(statement) + _message(b"D", b"S\0") + _message(b"S", b""))
        return self._result(self._connection).parameter_types

    def _send(self, statement: str, parameters: Sequence[str | None], describe: bytes) -> None:
        self._connection.open()
        bound = b"".join(
            pack("!i", -1) if each is None else pack("!i", len(each.encode())) + each.encode()
            for each in parameters
        )
        self._connection.send(
            _parse(statement)
            + _message(b"B", b"\0\0" + pack("!hh", 0, len(parameters)) + bound + pack("!h", 0))
            + describe
            + _message(b"E", b"\0" + pack("!i", 0))
            + _message(b"S", b"")
        )

    def close(self) -> None:
        """End the connection."""
        self._connection.close()

    def _greet(self, connection: Connection) -> None:
        """Send the startup message, and log in."""
        options = f"user\0{self._user}\0database\0{self._database}\0\0".encode()
        connection.send(pack("!ii", len(options) + 8, _VERSION) + options)
        self._result(connection)

    def _result(self, connection: Connection) -> Result:
        """Read messages up to ReadyForQuery."""
        rows: list[Sequence[str | None]] = []
        tag, error, types = "", None, list[int]()
        parameter_types: Sequence[int] = ()
        while True:
            kind = connection.exactly(1)
            body = connection.exactly(unpack("!i", connection.exactly(4))[0] - 4)
            match kind:
                case b"D":
                    rows.append(_row(body))
                case b"T":
                    types = _types(body)
                case b"t":
                    parameter_types = unpack(f"!{len(body) // 4}I", body[2:])
                case b"C":
                    tag = body[:-1].decode()
                case b"E":
                    error = _error(body)
                    if not isinstance(error, Declined):
                        connection.close()  # the rest of this response is never read
                        raise error
                case b"R" if (response := self._login.response(body)) is not None:
                    connection.send(_message(b"p", response))
                case b"Z":
                    if error is not None:
                        raise error
                    return Result(rows, tag, types, parameter_types)
                case _:
                    pass  # notices, parameter status, ParseComplete and BindComplete


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + pack("!i", len(body) + 4) + body


def _parse(statement: str) -> bytes:
    return _message(b"P", b"\0" + statement.encode() + b"\0" + pack("!h", 0))


def _encoded(value: object, kind: int | None = None) -> str | None:
    """Return a parameter in PostgreSQL's text format, or None for NULL. `kind` is its type."""
    if value is None:
        return None
    if isinstance(value, Enum):
        return _encoded(value.value, kind)
    if isinstance(value, bytes | bytearray | memoryview):
        return f"\\x{value.hex()}"
    if isinstance(value, timedelta):
        return f"{value.days} days {value.seconds} seconds {value.microseconds} microseconds"
    if isinstance(value, dict) or (isinstance(value, list | tuple) and kind in _JSON):
        return json.dumps(value, default=str)
    if isinstance(value, _LISTS):
        return "{" + ",".join(map(_element, value)) + "}"
    return str(value)


def _element(value: object) -> str:
    if (text := _encoded(value)) is None:
        return "NULL"
    if isinstance(value, _LISTS):
        return text
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _row(body: bytes) -> Sequence[str | None]:
    row: list[str | None] = []
    at = 2
    for _ in range(unpack("!h", body[:2])[0]):
        size = unpack("!i", body[at : at + 4])[0]
        at += 4
        row.append(None if size < 0 else body[at : at + size].decode())
        at += max(0, size)
    return row


def _types(body: bytes) -> list[int]:
    """Return the types in a RowDescription, where 18 bytes follow the name of each column."""
    types, at = [], 2
    while at < len(body):
        at = body.index(b"\0", at) + 19
        types.append(unpack("!i", body[at - 12 : at - 8])[0])
    return types


def _decoded(text: str | None, kind: int) -> object:
    if text is None or text in ("NaN", "Infinity", "-Infinity"):
        return text
    if kind == _BOOLEAN:
        return text == "t"
    return json.loads(text) if kind in _LIKE_JSON else text


def _error(body: bytes) -> Exception:
    """Classify an error: an ERROR rolls back, but FATAL or PANIC may come after the commit."""
    fields = {part[:1]: part[1:].decode() for part in body.split(b"\0") if part}
    said = f"{fields[b'C']}: {fields[b'M']}"
    is_definite = fields[b"V"] == "ERROR" and not fields[b"C"].startswith(_UNKNOWN_AFTER)
    return Declined(said) if is_definite else ConnectionError(said)
