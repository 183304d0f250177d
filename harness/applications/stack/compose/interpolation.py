"""Replace `$NAME` and `${NAME:-default}` as the Compose specification says."""

import re
from collections.abc import Mapping
from typing import Final

from gong.harness.errors import InputError

_START: Final = re.compile(r"\$(?:(\$)|([A-Za-z_]\w*)|\{)", re.ASCII)
_BRACED: Final = re.compile(r"([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?", re.ASCII | re.DOTALL)


class Interpolation:
    """Collects the names of the variables that are used, and of those that have no value."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        self.variables = variables
        self.used: list[str] = []
        self.unset: list[str] = []
        self.required: list[str] = []

    def __call__(self, text: str) -> str:
        """Return the text with the values of its variables. Raises InputError."""
        result, at = "", 0
        while found := _START.search(text, at):
            result, at = result + text[at : found.start()], found.end()
            if found[1] or found[2]:
                result += found[1] or self._value(found[2])
                continue
            depth = 1
            while depth and at < len(text):
                depth += {"{": 1, "}": -1}.get(text[at], 0)
                at += 1
            if depth or not (parts := _BRACED.fullmatch(text, found.end(), at - 1)):
                wrong = text[found.start() : at]
                raise InputError(f"{wrong!r:.60} is invalid; expected ${{NAME}}, or $$ for a $")
            result += self._value(*parts.groups(""))
        return result + text[at:]

    def using(self, text: str, variables: Mapping[str, str]) -> str:
        """Like a call, but with other variables."""
        other = Interpolation(variables)
        other.used, other.unset, other.required = self.used, self.unset, self.required
        return other(text)

    def _value(self, name: str, colon: str = "", operator: str = "", rest: str = "") -> str:
        self.used.append(name)
        value = self.variables.get(name)
        if value is not None and (value or not colon):
            return self(rest) if operator == "+" else value
        if operator in {"", "?"}:
            (self.required if operator else self.unset).append(name)
        return self(rest) if operator == "-" else ""
