"""Decode JSON lines strictly, tolerating only the torn last line that a crash leaves."""

import re
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, BinaryIO, Final
lazy import json

import msgspec

lazy from gong.history.errors import HistoryError, Torn, TruncatedFile, Unterminated
lazy from gong.history.files.opening import not_utf8
lazy from gong.history.nesting import DEPTH_MAX, TOO_DEEP, end_of, is_too_deep
lazy from gong.history.values import shown

LINE_BYTES_MAX: Final = 1 << 28
"""A guess, larger than any value that a client would write."""

_encode: Final = msgspec.json.Encoder(enc_hook=float).encode

_CONSTANTS: Final = re.compile(rb'("(?:[^"\\]++|\\.)*+"?)|-?Infinity|NaN', re.DOTALL)
"""Matches Python's constants, and captures in group 1 the strings, which may contain them."""


def decoded_lines[T](
    lines: Iterable[tuple[int, bytes]],
    decoder: msgspec.json.Decoder[T],
    *,
    source: str | None,
    warnings: list[str],
    non_finite: Callable[[str], float] = float,
) -> Iterator[tuple[int, T]]:
    """Yield each line's number and value, skipping blank lines.

    A last line that is incomplete JSON and has no newline was being written when its writer died.
    It is dropped, with a message in `warnings`. A complete value without its newline is kept: an
    object ends with `}`, so truncation cannot turn one object into another.

    `Infinity` and `NaN`, which Python writes, are decoded by `non_finite`.

    Raises:
        HistoryError: a line is not UTF-8, not JSON, or not what the decoder expects.
    """
    decode = decoder.decode
    for number, line in lines:
        if len(line) > DEPTH_MAX:
            if len(line) > LINE_BYTES_MAX:
                message = f"the line is longer than {LINE_BYTES_MAX >> 20} MiB"
                raise HistoryError(message, number, source)
            if is_too_deep(line):
                raise HistoryError(TOO_DEEP, number, source)
        try:
            if not line.isascii():
                line.decode()  # the decoder skips unknown fields without checking their UTF-8
            try:
                value = decode(line)
            except msgspec.DecodeError:
                value = _with_non_finite(line, decode, non_finite)
            names = line.count(b'":') + line.count(b'" :')
            # Nested objects have names too. If all of them were decoded, none occurs twice.
            if isinstance(value, dict) and len(value) < names != _encode(value).count(b'":'):
                _check_names(line)
        except (ValueError, RecursionError) as why:
            if not line.strip():
                continue
            is_open = not line.endswith(b"\n") and end_of(line, 0) is None
            if (
                is_open
                and not isinstance(why, msgspec.ValidationError)
                and is_one_record(line.decode(errors="replace"))
            ):
                warnings.append(torn_line(number))
                return
            raise HistoryError(_reason(why, line), number, source) from why
        yield number, value


def numbered(file: BinaryIO) -> Iterator[tuple[int, bytes]]:
    """Yield the lines of a file lazily, numbered from 1."""
    return enumerate(iter(partial(file.readline, LINE_BYTES_MAX + 1), b""), start=1)


def torn_line(number: int, unit: str = "line") -> str:
    """Return the note about a truncated last line."""
    return Torn(f"{unit} {number} is torn (its writer stopped partway through it) and was dropped")


def unterminated_line(number: int) -> str:
    """Return the note about a last line that may be torn, in a format that cannot show it."""
    return Unterminated(f"line {number} is the last line and has no newline, so it may be torn")


def unclosed_list(bracket: str, line: int) -> str:
    """Return the doubt about a file that is one list, and ends inside it."""
    return TruncatedFile(
        f"{bracket} in line {line} is never closed: the end of the file is missing"
    )


def is_one_record(rest: str) -> bool:
    """Return whether the unclosed record of JSON or EDN with which `rest` begins is the last one.

    A missing bracket further up would swallow the other records, which begin with the same field.
    """
    first = re.search(r'\{\s*+("[^"]*+"\s*+:|:[^\s,]++[\s,])', rest)
    return first is None or re.search(rf"\{{\s*+{re.escape(first[1])}", rest[first.end() :]) is None


class NonFinite(float):
    """An infinity or NaN in a record that will be encoded again. A plain one would become null."""

    __slots__ = ()

    def as_json(self) -> msgspec.Raw:
        """Return the spelling that `decoded_lines` accepts."""
        return msgspec.Raw(repr(self).replace("inf", "Infinity").replace("nan", "NaN"))


def without_constants(text: bytes) -> bytes:
    """Replace `Infinity` and `NaN` in JSON with null."""
    return _CONSTANTS.sub(lambda found: found[1] or b"null", text)


def _with_non_finite[T](
    line: bytes, decode: Callable[[bytes], T], non_finite: Callable[[str], float]
) -> T:
    """Decode a line that is strict JSON apart from Python's constants."""
    decode(without_constants(line))
    value: T = json.loads(line, parse_constant=non_finite)
    return value


def _check_names(line: bytes) -> None:
    json.loads(line, object_pairs_hook=_unique, parse_constant=str)


def _unique(members: list[tuple[str, Any]]) -> dict[str, Any]:
    """Reject an object with two values for one field, since parsers disagree on which one wins."""
    found: dict[str, Any] = {}
    for name, value in members:
        if found.setdefault(name, value) != value:
            raise msgspec.ValidationError(f"the field {name} occurs twice, with different values")
    return found


def _reason(why: Exception, line: bytes) -> str:
    match why:
        case UnicodeDecodeError():
            return not_utf8(why.object, why.start)
        case msgspec.ValidationError():
            reason = str(why)
            return reason[0].lower() + reason[1:]
        case _:
            found = re.search(r"\(byte (\d+)\)", str(why))
            rest = without_constants(line)[int(found[1]) :].strip() if found else b""
            at = f" at {shown(rest.decode(errors='replace'))}" if rest else ""
            return f"expected one JSON object: {why}{at}"
