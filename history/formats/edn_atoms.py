"""Convert EDN atoms (numbers, keywords and symbols) to plain values."""

import re
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final

lazy from gong.history.values import Double

_INTEGER: Final = re.compile(r"[+-]?(?:0|[1-9]\d*)N?", re.ASCII)
_HEXADECIMAL: Final = re.compile(r"[+-]?0[xX][0-9a-fA-F]+N?")
_RATIO: Final = re.compile(r"[+-]?\d+/0*[1-9]\d*", re.ASCII)
_FLOAT: Final = re.compile(r"[+-]?(?:0|[1-9]\d*)(?:\.\d*)?(?:[eE][+-]?\d+)?M?", re.ASCII)
_DIGITS_MAX: Final = 1000
"""The longest number. No history needs more digits, and Python parses them in quadratic time."""
_ATOMS_MAX: Final = 100_000
"""The size of the cache. It needs a bound, because times and indices are all different."""


class Atoms(dict[str, Any]):
    """A cache from an atom's spelling to its value, which parses each spelling on first use."""

    def __init__(self, *, doubles: bool) -> None:
        super().__init__({"nil": None, "true": True, "false": False})
        self._doubles = doubles
        self.words: set[str] = set()
        """The values that are a str without being a string of EDN."""

    def __missing__(self, word: str) -> Any:  # noqa: ANN401
        value: Any = word
        if word[0].isdecimal() or (word[0] in "+-" and word[1:2].isdecimal()):
            value = _number(word)
            if self._doubles and type(value) is float and value.is_integer():
                value = Double(value)
        elif word[0] in "`~@'":
            raise ValueError(f"{word[0]} is not EDN")
        if isinstance(value, str):
            self.words.add(value)
        if len(self) < _ATOMS_MAX:
            self[word] = value
        return value


def _number(word: str) -> int | float | str:
    """Parse a number. Return it as a string if no int or float has exactly its value."""
    if len(word) > _DIGITS_MAX:
        raise ValueError(f"the number has {len(word)} characters, expected at most {_DIGITS_MAX}")
    if _INTEGER.fullmatch(word):
        return int(word.rstrip("N"))
    if _HEXADECIMAL.fullmatch(word):
        return int(word.rstrip("N"), 16)
    if _RATIO.fullmatch(word):
        ratio = Fraction(word)
        return int(ratio) if ratio.denominator == 1 else str(ratio)
    if _FLOAT.fullmatch(word):
        value = float(word.rstrip("M"))
        if not word.endswith("M") or Decimal(word[:-1]) == Decimal(repr(value)):
            return value
        return word
    raise ValueError(f"{word} is not a valid number")
