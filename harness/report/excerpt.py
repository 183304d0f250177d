"""The part of a history that `gong report --key --from --to` asks for."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice
from math import inf
from pathlib import Path
from typing import Final

from gong.harness.formatting.text import name_text, value_text
from gong.harness.report.assembly import ReportError
from gong.harness.report.columns import keys_of_transaction
from gong.harness.timeline.successes import column_of
from gong.history import History
from gong.history.analysis import NS_PER_S, Timings

_KEYS_LISTED: Final = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class Excerpt:
    """A key and a period. Seconds count from the start of the page's time axis."""

    key: str | None = None
    from_s: float | None = None
    to_s: float | None = None

    @property
    def has_period(self) -> bool:
        """Whether it limits the time."""
        return self.from_s is not None or self.to_s is not None

    def page_for(self, whole: Path) -> Path:
        """Return the name of this excerpt's page, which must not replace that of the `whole` history."""
        return whole if self == Excerpt() else whole.with_stem(f"{whole.stem}-part")

    def period(self, origin: float) -> tuple[float, float]:
        """Return the first and the last time, on the clock of the history."""
        return (
            -inf if self.from_s is None else origin + self.from_s * NS_PER_S,
            inf if self.to_s is None else origin + self.to_s * NS_PER_S,
        )

    def __str__(self) -> str:
        words = [] if self.key is None else [f"on the key {name_text(self.key)}"]
        words += [] if self.from_s is None else [f"from {self.from_s:g} s"]
        words += [] if self.to_s is None else [f"until {self.to_s:g} s"]
        return " ".join(words)

    def ranks(self, history: History, timings: Timings, origin: float) -> Sequence[int]:
        """Return the operations that have the key and overlap the period, as positions in `timings`.

        Raises:
            ReportError: there are none, or the history has no times.
        """
        source, calls = history.source or "the history", timings.calls
        ranks: Sequence[int] = range(len(calls))
        if self.has_period and not history.has_times:
            raise ReportError(
                f"{source} has no times, so --from and --to cannot apply; choose a part with --key"
            )
        if self.has_period:
            begin, end = self.period(origin)
            first, returns = bisect_left(calls, begin), timings.returns
            in_flight = [rank for rank in range(first) if begin <= returns[rank] < inf]
            ranks = [*in_flight, *range(first, bisect_right(calls, end))]
        if self.key is not None:
            has_key = _has_key(history, self.key, source)
            ranks = [rank for rank in ranks if has_key[timings.positions[rank]]]
        if not ranks and self != Excerpt():
            extent = (
                f"; its operations end at {(timings.end - origin) / NS_PER_S:g} s" if calls else ""
            )
            raise ReportError(f"{source} has no operation {self}{extent}")
        return ranks


def _has_key(history: History, wanted: str, source: str) -> Sequence[bool]:
    """Say for each operation whether it has the key `wanted`, given as a name or as JSON."""
    keys = column_of(history, "key")
    if keys and all(key is None for key in keys):
        used = [tuple(keys_of_transaction(each)) for each in history.operations]
    else:
        used = [() if key is None else (key,) for key in keys]
    distinct = {repr(key): key for each in used for key in each}
    same = {
        text for text, key in distinct.items() if wanted in (key, name_text(key), value_text(key))
    }
    if not same:
        examples = ", ".join(map(name_text, islice(distinct.values(), _KEYS_LISTED)))
        known = f"its keys include {examples}" if distinct else "its operations have no keys"
        raise ReportError(f"{source} has no key {name_text(wanted)}; {known}")
    return [any(repr(key) in same for key in each) for each in used]
