"""Merge the states that no operation can distinguish into one state.

Suppose that every operation is an overwrite, needs one particular state (a read that returned 7, a
cas from 7), or is legal in all states but one (a cas that found anything but 7). Call a state
*unseen* if no operation needs or excludes it. In an unseen state, an overwrite has its usual
result, every operation of the second kind is illegal or has no effect, and every operation of the
third kind is legal and has no effect. A sequence is therefore legal after one unseen state if and
only if it is legal after any other, so all unseen states can share a number.

This makes operations with unknown outcome cheap. If a read returned the unique value of such a
write, the write must have taken effect before the read's response. If the value was never read, the
write is a choice at every step, and k such writes give 2^k combinations. Merging their states puts
them in one class, for which only the count matters.

Without operations of the third kind, merging is unnecessary, because the native search treats
unseen states as dead (`native/search/step.hpp`).
"""

from itertools import cycle
from typing import Final

from msgspec import structs

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.lowering import (
    NO_STATE,
    OBSERVER,
    OVERWRITE,
    Lowered,
    missed_by,
)
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable

_INITIAL: Final = 0


def merge_unobserved_states(table: TransitionTable, lowered: Lowered) -> Lowered:
    """Return the problem with all unseen states merged, or unchanged if that does not apply."""
    if lowered.needs_are_known:
        return lowered
    try:
        return _merged(table, lowered)
    except ModelError:
        return lowered  # the model's `not_in` is wrong, but only this optimization uses it


def _merged(table: TransitionTable, lowered: Lowered) -> Lowered:
    occurring = set(lowered.classes)
    seen: set[int] = set()
    missing: list[int] = []
    for kind in watched(occurring):
        if lowered.kinds[kind] == OVERWRITE:
            continue
        state = lowered.only_in[kind]
        if state == NO_STATE:
            if lowered.kinds[kind] != OBSERVER:
                return lowered
            state = missed_by(table, kind)
            if state == NO_STATE:
                return lowered
            missing.append(kind)
        seen.add(state)
    targets = {lowered.targets[kind] for kind in occurring if lowered.kinds[kind] != OBSERVER}
    unseen = sorted(state for state in {_INITIAL, *targets} - seen if state >= 0)
    if len(unseen) < 2 or not _are_alike(table, unseen, missing):
        return lowered
    one = unseen[0]  # the initial state keeps its number
    alike = set(unseen)
    return structs.replace(
        lowered,
        targets=[one if target in alike else target for target in lowered.targets],
        unseen=one,
    )


def _are_alike(table: TransitionTable, unseen: list[int], missing: list[int]) -> bool:
    """Spot-check `not_in`, using each unseen state and each class in `missing` at least once."""
    count = max(len(unseen), len(missing))
    pairs = zip(range(count), cycle(unseen), cycle(missing), strict=False)
    return all(table.step(state, kind) != IMPOSSIBLE for _, state, kind in watched(pairs))
