"""Read a declaration of known failures: `NAME[,NAME…][: REGEX][ after FAULT[,FAULT…]]`."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from math import inf
from typing import Final, Self

from gong.checker.doubts import DoubtKind
from gong.checker.errors import UnsupportedError
from gong.checker.explain.explanation import Anomaly
from gong.checker.guarantee import GuaranteeModel
from gong.checker.model import Model
from gong.checker.models.built_in import is_built_in

VIOLATION: Final = "violation"
"""This name stands for all anomalies, except for a lost write."""
NOT_CHECKED: Final = "not checked"
"""The name of a verdict that is undecided for another reason than a doubt, such as a time limit."""
UNDECIDED: Final = "a part of the history that gong could not check"

MISSED_WRITE: Final = frozenset({"stale read", "lost write", "lost update"})
"""The anomalies in which an operation misses a write. The nearby operations decide which it is."""

_ONLY_BY_NAME: Final = (Anomaly.LOST_WRITE, UNDECIDED)
_FORM: Final = re.compile(
    r"(?s)(?P<anomalies>[^:]+?)(?:: (?P<text>.+?))?(?: after (?P<faults>\S+(?:(?<=,) \S+)*))?"
)
_SIMILARITY_MIN: Final = 0.8
"""Two swapped letters leave this much of a name with five."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sighting:
    """One finding, which a declaration may accept."""

    anomaly: str
    text: str = ""
    seen_at: float = inf
    since: float = -inf
    """Its cause was at work at this time or later. It is known only for a register that misses a write."""
    count: int = 1
    """How often it occurred. The text describes the first."""


@dataclass(frozen=True, slots=True)
class Declaration:
    """One value of `--known-failure`."""

    given: str
    anomalies: Sequence[str]
    pattern: str
    faults: Sequence[str]

    @classmethod
    def parse(cls, given: str) -> Self | None:
        """Split a value, whatever names it has. A user's model may define its own anomalies."""
        if not (found := _FORM.fullmatch(given.strip())):
            return None
        anomalies = [each.strip() for each in found["anomalies"].split(",")]
        faults = [each.strip() for each in (found["faults"] or "").split(",") if each.strip()]
        return cls(given, anomalies, found["text"] or "", faults)

    def describes(self, failure: Sighting, kind: str) -> bool:
        """Return whether it names a failure or its kind of finding, and matches its text."""
        names = self.anomalies
        # A read that misses a lost write may get another name.
        is_missed = Anomaly.LOST_WRITE in names and failure.anomaly in MISSED_WRITE
        is_covered = kind in names and failure.anomaly not in _ONLY_BY_NAME
        is_named = failure.anomaly in names or is_missed or is_covered
        return is_named and re.search(self.pattern, failure.text) is not None


def declaration_for_check(value: object, model: Model | None, option: str) -> Declaration:
    """Parse a value of the `option`. If the model is None, it is one that has no anomalies of its own.

    Raises:
        UnsupportedError: the value could never accept what it seems to.
    """
    found = Declaration.parse(value) if isinstance(value, str) else None
    if found is None:
        problem: str | None = "expected NAME[,NAME][: REGEX]"
    elif found.faults:
        problem = "only a run compares a failure with its faults; use gong judge, or omit `after`"
    else:
        problem = _bad_pattern(found.pattern) or _unknown_name(found.anomalies, model)
    if found is None or problem:
        raise UnsupportedError(f"{option}{value!r}: {problem}")
    return found


def _bad_pattern(pattern: str) -> str | None:
    try:
        re.compile(pattern)
    except re.error as why:
        return f"invalid regular expression: {why}"
    return None


def _unknown_name(given: Sequence[str], model: Model | None) -> str | None:
    from gong.checker.known.names import NAMES  # noqa: PLC0415 - it imports every model

    names = [*map(str, NAMES)]
    has_own_anomalies = isinstance(model, GuaranteeModel) and not is_built_in(model)
    for name in (each for each in given if each not in names and not has_own_anomalies):
        said = f"a check has no finding {name!r}"
        if closest := closest_name(name, names):
            return f"{said}; the closest is {closest!r}"
        examples = f"'{Anomaly.STALE_READ}' or '{DoubtKind.NO_RESULT}'"
        return f"{said}; expected the name of an anomaly or a doubt, such as {examples}"
    return None


def closest_name(name: str, names: Collection[str]) -> str | None:
    """Return the name of which this one seems to be a misspelling."""
    plain = {each.casefold(): each for each in names}
    close = get_close_matches(name.casefold(), plain, n=1, cutoff=_SIMILARITY_MIN)
    return plain[close[0]] if close else None
