"""Read a declaration of known failures: `NAME[,NAME…][: REGEX][ after FAULT[,FAULT…]]`."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from math import inf
from typing import Final, Self

from gong.checker.explain.explanation import Anomaly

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


def closest_name(name: str, names: Collection[str]) -> str | None:
    """Return the name of which this one seems to be a misspelling."""
    plain = {each.casefold(): each for each in names}
    close = get_close_matches(name.casefold(), plain, n=1, cutoff=_SIMILARITY_MIN)
    return plain[close[0]] if close else None
