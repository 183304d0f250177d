"""Turn the first bytes of requests and responses into short texts that a person can read.

HTTP, PostgreSQL and Redis are decoded, and other protocols are reduced to their printable strings.
The texts are stored, so they leave out headers, logins and values whose names suggest a secret.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Final
from uuid import UUID

from gong.harness.cluster.calls.amqp_names import GREETING, amqp_words
from gong.harness.cluster.calls.names import BINARY, SENSITIVE, ids_in, is_http
from gong.harness.cluster.calls.syntax import HTTP_STATUS, REDIS_NIL, http_body

_STATEMENTS_MAX: Final = 512
_HTTP_REQUEST: Final = re.compile(rb"([A-Z]+ \S+) HTTP/1\.\d\r\n")
_FORM_BOUNDARY: Final = re.compile(
    rb"(?m)^--\S+\r\n(?:Content-Disposition: form-data; |(?<=--\r\n)\Z)"
)
_REDIS_REQUEST: Final = re.compile(rb"\*\d+\r\n\$")
_REDIS_RESPONSE: Final = re.compile(rb"(?:[:$*]-?\d+|\+\w+)\r\n")
_REDIS_NULL: Final = re.compile(rb"(?m)^" + REDIS_NIL)
_REDIS_FRAMING: Final = re.compile(rb"(?m)^[*$%~>]\d+\r\n|^[+:]")
_POSTGRES_START: Final = re.compile(rb"\0\0..\0\x03\0.", re.DOTALL)
_PRINTABLE: Final = re.compile(rb"[ -~]{3,}")
_LOGIN: Final = re.compile(r"(?i)(?<![\w/:\"-])(AUTH|(?:AMQ)?PLAIN|sasl\w+|IDENTIFIED) .*")
_SECRET: Final = re.compile(
    rf"""(?ix) ( (?:{SENSITIVE}) \w{{0,20}} (?:\\?["'])? (?:\s?[:=]\s?|\s(?='))
    | \bname="\w*(?:{SENSITIVE})\w*"\s )
    (?: "(?:\\.|[^"\\])*"? | '[^']*'? | [^\s&,}}]+ )
    | ( ://[^\s:/@]*: ) [^\s/@]+ (?=@)"""
)
_SECRET_COLUMN: Final = re.compile(SENSITIVE, re.IGNORECASE)
_STRING: Final = re.compile(r"'[^']*'?")


class Reader:
    """Reads the calls of one connection, in their order. Their bytes may be cut off anywhere."""

    def __init__(self) -> None:
        self._is_postgres = self._is_amqp = False
        self._statements: dict[bytes, str] = {}

    def read(self, request: bytes, response: bytes) -> tuple[str, str, str]:
        """Return the request, the status of the response, and the data of the response."""
        asked, status, data = self._decode(request, response)
        return _masked(asked) or BINARY, _masked(status), _masked(data)

    def _decode(self, request: bytes, response: bytes) -> tuple[str, str, str]:
        self._is_postgres |= (is_start := bool(_POSTGRES_START.match(request)))
        if is_start or (self._is_postgres and request.startswith(b"p")):
            return "login", "", ""
        if self._is_postgres:
            sql, (status, rows) = self._sql(request), _sql_result(response)
            if _SECRET_COLUMN.search(sql) or _SECRET_COLUMN.search(_strings(response)):
                sql, rows = _STRING.sub("***", sql), _STRING.sub("***", rows)
            return sql, status, rows
        self._is_amqp |= request.startswith(GREETING)
        if self._is_amqp and (method := amqp_words(request)):
            if method.startswith("connection."):
                return method, "", ""
            return f"{method.split()[0]} {_strings(request)}", "", _strings(response)
        if _REDIS_REQUEST.match(request) or _REDIS_RESPONSE.match(response):
            return _redis(request), "", _redis(response)
        line = _HTTP_REQUEST.match(request)
        asked = f"{_text(line[1])} {_body(request)}" if line else _strings(request)
        if reply := HTTP_STATUS.match(response):
            return asked, _text(reply["status"]), _body(response)
        return asked, "", _strings(response)

    def _sql(self, request: bytes) -> str:
        executed, prepared = [], ""
        for kind, body in _messages(request):
            first, second, rest = (*body.split(b"\0", 2), b"", b"")[:3]
            if kind == b"Q":
                executed.append(_text(first))
            elif kind == b"P":
                if len(self._statements) == _STATEMENTS_MAX:
                    del self._statements[next(iter(self._statements))]
                self._statements[first] = _text(second)
                prepared = f"PREPARE {_text(second)}"
            elif kind == b"B":
                values = _values(rest[2 + 2 * int.from_bytes(rest[:2]) :])
                executed.append(_bound(self._statements.get(second), values))
        return "; ".join(executed) or prepared


def public_ids(request: bytes, name: str) -> list[str]:
    """Return the IDs in a request that may be stored. `name` stands for a prepared statement."""
    text = Reader().read(request, b"")[0]
    if is_http(request):
        return [each for each in ids_in(request) if each in text]
    if _LOGIN.search(text) or request.startswith(b"p\0"):  # a login to PostgreSQL
        return []
    has_secret = "***" in text or _SECRET_COLUMN.search(f"{name} {text}")
    return [each for each in ids_in(request) if not has_secret or (each.isdigit() and each in text)]


def _bound(sql: str | None, values: list[str]) -> str:
    if sql is None:
        return f"EXECUTE ({', '.join(values)})"
    named = {f"${number}": value for number, value in enumerate(values, start=1)}
    return re.sub(r"\$\d+", lambda found: named.get(found[0], found[0]), sql)


def _messages(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Yield the type and the body of each message of PostgreSQL."""
    while (length := int.from_bytes(data[1:5])) >= 4:
        yield data[:1], data[5 : 1 + length]
        data = data[1 + length :]


@lru_cache(maxsize=256)
def _sql_result(response: bytes) -> tuple[str, str]:
    tags, rows = [], []
    for kind, body in _messages(response):
        if kind == b"D":
            rows.append(f"({', '.join(_values(body))})")
        elif kind == b"C" and not body.startswith(b"SELECT"):
            tags.append(_text(body.rstrip(b"\0")))
        elif kind == b"C" and not rows:
            tags.append("no rows")
        elif kind == b"E":
            tags += [f"ERROR: {_text(each[1:])}" for each in body.split(b"\0") if each[:1] == b"M"]
    return "; ".join(tags), " ".join(rows)


def _values(data: bytes) -> list[str]:
    """Read the parameters of a statement, or the columns of a row."""
    values, count, data = list[str](), int.from_bytes(data[:2]), data[2:]
    while len(values) < count and len(data) >= 4:
        length = int.from_bytes(data[:4], signed=True)
        value, data = data[4 : 4 + max(length, 0)], data[4 + max(length, 0) :]
        values.append("NULL" if length < 0 else _literal(value))
    return values


def _literal(value: bytes) -> str:
    """The types are not followed, so a value that is not text is recognized by its length."""
    text = _text(value)
    if text.isprintable() and "\ufffd" not in text:
        return text if re.fullmatch(r"-?[\d.]+", text) else "'" + text.replace("'", "''") + "'"
    if len(value) in {1, 2, 4, 8} and abs(number := int.from_bytes(value, signed=True)) < 2**40:
        return str(number)
    if len(value) == 16:
        return f"'{UUID(bytes=value)}'"
    return f"'{_strings(value)}'" if len(value) > 8 else f"0x{value.hex()}"


@lru_cache(maxsize=256)
def _redis(data: bytes) -> str:
    words = _REDIS_FRAMING.sub(b"", _REDIS_NULL.sub(b"nil\r\n", data))
    return " ".join(map(_readable, words.split(b"\r\n")))


def _body(message: bytes) -> str:
    return _readable(_FORM_BOUNDARY.sub(b"", http_body(message)))


def _readable(data: bytes) -> str:
    text = " ".join(_text(data).split())
    return text if text.isprintable() and "\ufffd" not in text[:-1] else _strings(data)


def _strings(data: bytes) -> str:
    return b" ".join(_PRINTABLE.findall(data)).decode()


def _text(data: bytes) -> str:
    return data.decode(errors="replace")


@lru_cache(maxsize=256)  # most calls are those of workers that poll
def _masked(text: str) -> str:
    return _SECRET.sub(r"\1\2***", _LOGIN.sub(r"\1 ***", " ".join(text.split())))
