"""Prove the declarations of a model that has few states, by trying every action in every state.

Locks, semaphores and registers with a few values are such models. The states that the history's actions
reach from the initial state, in any order and any number of times, include all that a search can visit.
What holds in all of them is therefore as good as a declaration, and may be used to prove a violation.
"""

from collections.abc import Iterator
from typing import Final

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import current_meter
lazy from gong.checker.linearizability.search.lowering import (
    OBSERVER,
    OTHER,
    OVERWRITE,
    Effect,
    Lowered,
)
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable

_STEPS_MAX: Final = 50_000
"""The limit on calls of the model, which take about as long as the search that precedes them."""


def with_proven_effects(searched: TransitionTable, lowered: Lowered, work: int) -> Lowered | None:
    """Return the result of `proving_effects`, or None if that takes more than this much work."""
    meter, proving = current_meter(), proving_effects(searched, lowered)
    end = meter.spent + work
    return next((found for found in proving if found or meter.spent > end), None)


def proving_effects(searched: TransitionTable, lowered: Lowered) -> Iterator[Lowered | None]:
    """Yield None after each state, and at last the problem with all that is true of its actions.

    This ends without a result if there are too many states.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    kinds = range(len(searched.actions))
    # The history may not reach all of these states, so they stay out of the search's table.
    table = TransitionTable(searched.model, searched.actions, searched.observers)
    rows: list[list[int]] = []
    while len(rows) < len(table.states):
        if max(len(table.states), len(searched.states)) * len(kinds) > _STEPS_MAX:
            return
        yield None
        try:
            rows.append([table.step(len(rows), kind) for kind in kinds])
        except ModelError:
            return  # the search reports it if the history can get there
    required = set(lowered.classes[: lowered.live_count])
    effects = []
    for kind, column in enumerate(zip(*rows, strict=True)):
        what, *states = _effect(column, is_required=kind in required)
        only_in, target = (searched.number(table.states[s]) if s >= 0 else s for s in states)
        effects.append(Effect(what, only_in, target))
    yield lowered.with_effects(effects)


def _effect(column: tuple[int, ...], *, is_required: bool) -> Effect:
    """Return the effect of an action, given the state that follows each state."""
    legal = [state for state, after in enumerate(column) if after != IMPOSSIBLE]
    changed = [state for state in legal if column[state] != state]
    if changed and len(set(column)) == 1:
        return Effect(OVERWRITE, target=column[0])
    what = OTHER if changed else OBSERVER
    # An operation that an order may leave out matters only where it changes the state.
    relevant = legal if is_required else changed
    return Effect(what, relevant[0], column[relevant[0]]) if len(relevant) == 1 else Effect(what)
