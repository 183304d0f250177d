"""Detect values that a client read back in a different encoding than it wrote them in.

Examples are `b'v1'` or a quoted `"v1"` for `v1`, a string for a list, base64, a payload without its
priority, and a number that JavaScript rounded. Taken literally, such a value was never written, and
the checker would report a false positive.
"""

import re
from binascii import b2a_base64
from collections.abc import Container, Hashable, Iterator
from typing import Final
lazy import json

lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.beginning import InputRow
lazy from gong.checker.input.faithful import is_faithful
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import GETS
lazy from gong.checker.values import Value, show, token

Name = tuple[Hashable, Hashable]
"""A key and a value."""

_QUOTED: Final = re.compile(r"""b?(["'])(.*)\1""", re.DOTALL)

EXACT_MAX: Final = 2**53
"""Larger integers are rounded in languages in which all numbers are floats."""


class EncodingMismatches:
    """An index of the written values by the encodings in which a read may return them."""

    def __init__(self, initial: Container[Hashable], model: Model) -> None:
        self._initial = initial
        self._has_elements = traits_of(model).has_elements
        self._written: dict[tuple[Hashable, str], Value] = {}

    def put(self, key: Value, value: Value) -> None:
        """Record that `value` was written, added or inserted."""
        for form in _forms(value):
            self._written.setdefault((token(key), form), value)

    def forget(self, key: Value, value: Value) -> None:
        """Remove `value`, because every attempt to write it has failed."""
        for form in _forms(value):
            if token(self._written.get((token(key), form))) == token(value):
                del self._written[token(key), form]

    def original(self, key: Value, value: Value) -> Value:
        """Return a written value of which `value` is an encoding, or None."""
        return self._written.get((token(key), _form(value)))

    def reject(self, row: InputRow, put: Container[Name]) -> None:
        """Check the result of a read or removal. `put` contains every written key and value.

        Raises:
            OperationError: the result was never written, but it is an encoding of a written value.
        """
        if row.f not in GETS or row.output is None or is_faithful():
            return
        found = [row.output]
        if self._has_elements:
            found = row.output if isinstance(row.output, list) else []
        key = token(row.key)
        for value in found:
            itself = token(value)  # possibly the value of a write that has since failed
            written = None if (key, itself) in put else self._written.get((key, _form(value)))
            if written is None or itself == token(written) or itself in self._initial:
                continue
            raise OperationError(
                f"{row.place}: {row.f} returned {show(value)}, but {show(written)} was written. "
                "Record reads and writes in the same encoding, or pass --initial if the object "
                "began with that value"
            )


def _forms(value: Value) -> Iterator[str]:
    """Yield the normalized forms in which a written value may be read back, except empty ones."""
    parts: list[Value] = []
    if isinstance(value, dict):
        parts = list(value.values())
    elif isinstance(value, list | tuple) and len(value) == 2:  # such as a priority and a payload
        parts = [value[1]]
    for part in (value, *parts):
        if form := _form(part):
            yield form
    if isinstance(value, str | bytes) and value:
        data = value.encode(errors="replace") if isinstance(value, str) else value
        yield b2a_base64(data, newline=False).decode().casefold()


def _form(value: Value) -> str:
    """Normalize a value by removing differences of type, quoting, spaces and case."""
    if isinstance(value, bytes):
        value = value.decode(errors="replace")
    if isinstance(value, str):
        text = value.strip()
        quoted = _QUOTED.fullmatch(text)
        return (quoted[2] if quoted else text).replace(" ", "").casefold()
    if type(value) is int:
        try:
            return str(value if abs(value) <= EXACT_MAX else float(value))
        except OverflowError:
            return ""
    try:
        return json.dumps(value, separators=(",", ":"), ensure_ascii=False).casefold()
    except TypeError, ValueError:
        return ""
