"""The places at which the threads of a run have stalled, and which of them may explain a failure."""

from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

lazy from gong.harness.formatting.plurals import duration
lazy from gong.harness.formatting.text import name_text, visible
lazy from gong.history import History, Operation
lazy from gong.history.analysis import NS_PER_S

_LISTED_MAX: Final = 5
_LISTED_WITHIN_MAX: Final = 8
"""The fault stalls threads at so many places at a time."""


class Stall(msgspec.Struct, frozen=True):
    """One stall of a thread, with the history's own times."""

    node: str
    start: int
    end: int
    place: str

    def is_within(self, operation: Operation) -> bool:
        """Return whether this can have been a stall of the thread that served the operation."""
        if operation.return_time is None:
            return False
        return operation.call_time <= self.start and self.end <= operation.return_time


def stalls_of(history: History) -> list[Stall]:
    """Return the stalls that the ends of faults have recorded, in the order of their starts."""
    stalls: list[Stall] = []
    for event in history.annotations:
        if str(event.f).startswith("heal-stall-locks") and isinstance(event.value, Mapping):
            stalls += msgspec.convert(event.value.get("stalls", []), list[Stall])
    return sorted(stalls, key=lambda stall: stall.start)


def stalls_in_words(
    stalls: Sequence[Stall], operations: Sequence[Operation], *, until: float
) -> list[str]:
    """Describe the stalls within the operations of a failure, and the last ones before it."""
    earlier = [stall for stall in reversed(stalls) if stall.start <= until]
    within = [stall for stall in earlier if any(map(stall.is_within, operations))]
    if not within:
        return ["Threads had last stalled at these places:", *_listed(earlier)] if earlier else []
    # The longer a thread has stalled, the more likely it is that another one has overtaken it.
    within.sort(key=lambda stall: stall.end - stall.start, reverse=True)
    lines = ["Threads stalled during these operations:", *_listed(within, _LISTED_WITHIN_MAX)]
    # A race can leave damage, such as a stale cache, that only a later operation shows.
    named = {stall.place for stall in within}
    if others := [stall for stall in earlier if stall.place not in named]:
        lines += ["Until then, they had also stalled at these places:", *_listed(others)]
    return lines


def _listed(stalls: Sequence[Stall], limit: int = _LISTED_MAX) -> list[str]:
    """Return a line for each of the first places, with the first stall there."""
    first: dict[tuple[str, str], Stall] = {}
    for stall in stalls:
        first.setdefault((stall.node, stall.place), stall)
    lines = [
        f"  - on {name_text(stall.node)} for {duration((stall.end - stall.start) / NS_PER_S)} "
        f"in {visible(stall.place)}"
        for stall in first.values()
    ]
    if len(lines) > limit:
        lines[limit:] = ["  - and at other places, which the history lists"]
    return lines
