"""Recognize the responses that say nothing about a request's work.

A fault at a poll that found no job, or at HTTP's `100 Continue`, cannot lose or repeat any work, so
it must not count as a test of that call. A wrong guess only changes which response gong prefers.
"""

import re
from enum import Enum, auto
from typing import Final

from gong.harness.cluster.calls.syntax import HTTP_STATUS, REDIS_NIL, http_body

_INTERIM: Final = re.compile(rb"(?:HTTP/1\.[01] 1(?!01)\d\d\b[^\r\n]*\r\n(?:[^\r\n]+\r\n)*\r\n)+")
"""`101 Switching Protocols` is the last response of its request (RFC 9110, section 15.2)."""
_SHORT_BODY: Final = re.compile(rb"(?im)^content-length: *[0-5]\r?$")
"""A body that follows in another chunk, and has no room for more than `null` and a line break."""
_EMPTY_JSON: Final = re.compile(rb'(?:[\s\[\]{},]|"[^"]*"\s*:|""|null|false|0)*')
_EMPTY_XML: Final = re.compile(rb"<(\w+Result)(?:/>|>\s*</\1>)")
_EMPTY_REDIS: Final = re.compile(rb"(?:" + REDIS_NIL + rb"|[*%~:]0\r\n|[*%][1-9]\r\n)+")
"""Nil, zero, or collections that have nothing else."""
_NO_MESSAGE: Final = re.compile(
    rb"\x01..\0\0\0\x05\0\x3c\0\x48\0\xce|HMSG [^\r]*\r\nNATS/1\.0 40[48] [^\r]*\r\n.*", re.DOTALL
)
"""AMQP's `basic.get-empty`, and JetStream's answer to a pull that found nothing."""
_POSTGRES_TAG: Final = re.compile(rb"C\0\0\0.([A-Z]+)(?: \d+(?= ))? ?(\d*)\0", re.DOTALL)
"""The command and the number of rows in a `CommandComplete` message."""
_MYSQL_NO_CHANGE: Final = re.compile(rb"...\x01\0\0\0.*Rows matched: 0 .*", re.DOTALL)
_SELECT: Final = re.compile(r"(?i)select\b")
_TAKES: Final = re.compile(
    r"(?i)\b(?:b?[lrz]?m?pop\w*|spop|b?lmove|xread\w*|xautoclaim|getdel|basic\.get|"
    r"poll|pull|claim|take|next|fetch|dequeue|reserve|receive)\b"
)
_TIMESTAMP: Final = re.compile(rb"\d{10,}(?:\.\d+)?")
_REQUESTS_MAX: Final = 512


class Content(Enum):
    """What a response has brought."""

    NOTHING = auto()
    """The request was a poll, and it found no work."""
    SOMETHING = auto()
    UNCLEAR = auto()
    """The response is an error, or it is empty but may well acknowledge a write."""


def is_interim(response: bytes) -> bool:
    """Return whether these bytes are only interim responses of HTTP, after which the real one comes."""
    return bool(_INTERIM.fullmatch(response))


def is_unfinished_interim(response: bytes) -> bool:
    """Return whether these bytes end within the headers of an interim response."""
    return is_interim(response + b"\r\n") or is_interim(response + b"\r\n\r\n")


class Polls:
    """Tells an empty poll from the empty acknowledgement of a write.

    A poll has a name such as `LPOP`, or it repeats a request whose response was also empty.
    """

    def __init__(self) -> None:
        self._in_vain: dict[bytes, None] = {}
        """The latest requests that had an empty response."""

    def content_of(self, words: str, request: bytes, response: bytes) -> Content:
        """Classify the first bytes of a response, given the name and the bytes of its request."""
        has_no_rows = _has_no_rows(response)
        if has_no_rows and not _SELECT.match(words):  # a query may be the check before an act
            return Content.NOTHING
        if _is_error(response):
            return Content.UNCLEAR
        if not (has_no_rows or _is_empty(response)):
            return Content.SOMETHING
        key = _TIMESTAMP.sub(b"", request)
        if key in self._in_vain or _TAKES.search(words):
            return Content.NOTHING
        if len(self._in_vain) == _REQUESTS_MAX:
            del self._in_vain[next(iter(self._in_vain))]
        self._in_vain[key] = None
        return Content.UNCLEAR


def _has_no_rows(response: bytes) -> bool:
    """Return whether SQL statements have neither found nor changed a row, nor committed earlier ones."""
    tags = _POSTGRES_TAG.findall(response)
    commands = [command for command, _ in tags]
    if b"COMMIT" in commands and b"BEGIN" not in commands:
        return False
    counts = {count for _, count in tags if count}
    return counts == {b"0"} or bool(_MYSQL_NO_CHANGE.fullmatch(response))


def _is_error(response: bytes) -> bool:
    if status := HTTP_STATUS.match(response):
        return int(status["code"]) >= 400 and status["code"] != b"404"
    return response.startswith((b"-", b"E\0\0"))


def _is_empty(response: bytes) -> bool:
    if not (status := HTTP_STATUS.match(response)):
        return bool(_EMPTY_REDIS.fullmatch(response) or _NO_MESSAGE.fullmatch(response))
    if status["code"] in {b"204", b"304", b"404"}:
        return True
    head, _, body = response.partition(b"\r\n\r\n")
    if not body:
        return bool(_SHORT_BODY.search(head))
    return bool(_EMPTY_JSON.fullmatch(http_body(response)) or _EMPTY_XML.search(body))
