"""Show where a long value that was never written departs from those that were.

An explanation cuts out the middle of a long value, which is often where a torn write has damaged it.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from itertools import takewhile
from operator import eq
from typing import Final

lazy from gong.checker.input.guards import cited_by
lazy from gong.checker.input.suspect_answers import written_pair
lazy from gong.checker.limits import spend, watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import GETS
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import ELLIPSIS, Value, show, token, value_of, whole_text
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import History, Operation, Outcome

_BEFORE: Final = 20
_AFTER: Final = 40
"""The numbers of characters that are shown around the first wrong one."""


def with_wrong_part(found: Counterexample, history: History, model: Model) -> Counterexample:
    """Add the first part of a long result that no write of its key explains."""
    read = next(o for o in cited_by(history, found) if o.index == found.operation)
    is_long = read.f in GETS and ELLIPSIS in show(read.output)
    if not is_long or found.details is None or not traits_of(model).is_register:
        return found
    key, text = token(read.key), _text(read.output)
    writes = {
        _text(value_of(pair[1])): o
        for o in watched(history.operations)
        if o.outcome is not Outcome.FAILED and (pair := written_pair(o)) and pair[0] == key
    }
    if text in writes:
        return found
    if any(o.f == "append" for o in writes.values()):
        words = _after_pieces(text, {*writes, _text(value_of(model.initial))} - {""})
    else:
        words = _beside_nearest(text, writes)
    return found.explained(replace(found.details, reason=f"{found.details.reason} {words}".strip()))


def _text(value: Value) -> str:
    return value if isinstance(value, str) else whole_text(value)


def _excerpt(text: str, begin: int, end: int) -> str:
    shown = whole_text(text[begin:end])
    return f"{ELLIPSIS if begin > 0 else ''}{shown}{ELLIPSIS if end < len(text) else ''}"


def _common_length(text: str, other: str) -> int:
    return sum(takewhile(bool, map(eq, text, other)))


def _beside_nearest(text: str, writes: Mapping[str, Operation]) -> str:
    """Compare with the written value that has the longest common beginning, unless that is short."""
    neighbours = (
        max((each for each in writes if each < text), default=""),
        min((each for each in writes if each > text), default=""),
    )
    at, nearest = max((_common_length(text, each), each) for each in neighbours)
    if at < _BEFORE:
        return ""
    ours, theirs = (_excerpt(each, at - _BEFORE, at + _AFTER) for each in (text, nearest))
    write = writes[nearest]
    return f"The result has {ours} where the {write.f} in {place_of(write)} has {theirs}"


def _after_pieces(text: str, pieces: Collection[str]) -> str:
    """Show what follows the longest beginning that is a concatenation of these pieces."""
    lengths, reached, waiting = {*map(len, pieces)}, {0}, [0]
    while waiting:
        at = waiting.pop()
        spend(len(lengths))
        ends = {at + n for n in lengths if at + n <= len(text) and text[at : at + n] in pieces}
        waiting += ends - reached
        reached |= ends
    if (at := max(reached)) == len(text):
        return ""
    rest = _excerpt(text, at, at + _AFTER)
    return f"Written strings make up the first {at:,} characters of the result, but not {rest}"
