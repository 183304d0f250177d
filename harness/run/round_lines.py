"""Say how far a search has come with its rounds, what remains of its checklist, and what that costs."""

from collections.abc import Iterator, Sequence
from math import floor
from typing import Final

from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.text import visible
from gong.harness.run.result import Owed, Searched

_SHOWN_MAX: Final = 3
"""A summary names so many items or targets, unless it is verbose."""


def percent(share: float) -> str:
    """Round down, so that only a complete round has 100%."""
    return f"{floor(100 * share)}%"


def rough_cost(owed: Sequence[Owed]) -> str | None:
    """Return the estimated CPU time of these items, if there is an estimate."""
    if not (seconds := sum(each.cpu_s or 0 for each in owed)):
        return None
    if seconds < 90:
        return f"{max(1, round(seconds / 10)) * 10} CPU s"
    return f"{seconds / 60:,.0f} CPU min"


def about_rounds(search: Searched, *, is_verbose: bool) -> Iterator[tuple[str, str]]:
    """Yield the lines of a summary, each with its label."""
    if search.round_share is None:
        return
    if search.costly_start_s is not None:
        share = f"{search.start_share:.0%}"
        yield (
            "costly start",
            f"gong has made the runs longer, and starting took {share} of their time",
        )
    yield "rounds", _progress(search, search.round_share)
    if is_verbose:
        yield from _labelled("remaining", [_described(each, None) for each in search.owed])
        yield from _labelled("gave up", [_described(each, None) for each in search.unmet])
        return
    if search.owed:
        yield "remaining", visible(_first([each.name for each in search.owed], _SHOWN_MAX))
    lines = [_described(each, _SHOWN_MAX) for each in search.unmet[:_SHOWN_MAX]]
    if others := search.unmet[_SHOWN_MAX:]:
        lines.append(f"and {count_of(len(others), 'other item')} (see --verbose)")
    yield from _labelled("gave up", lines)


def _progress(search: Searched, share: float) -> str:
    text = f"{percent(share)} of a round"
    if search.rounds:
        text = f"{search.rounds:,} complete"
        if search.unmet:
            text += f" except for {count_of(len(search.unmet), 'item')} of the checklist"
        if share:
            text += f", and {percent(share)} of the next"
    if search.earlier_share:
        text += f" (it began at {percent(search.earlier_share)}, from the record)"
    if cost := rough_cost(search.owed):
        text += f"; the rest takes about {cost}"
    return text


def _described(owed: Owed, targets_max: int | None) -> str:
    text = f"{owed.name}: {owed.done:,} of {count_of(owed.amount, owed.unit)}"
    if owed.missing:
        text += f", lacking {_first(owed.missing, targets_max)}"
    if owed.reason:
        text += f"; {owed.reason}"
    return visible(text)


def _first(names: Sequence[str], most: int | None) -> str:
    shown = names[:most]
    text = ", ".join(shown)
    if len(shown) < len(names):
        text += f" and {len(names) - len(shown):,} more"
    return text


def _labelled(label: str, lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    for line in lines:
        yield label, line
        label = ""
