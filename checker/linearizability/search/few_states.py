"""Prove the declarations of a model that has few states, by trying every action in every state.

Locks, semaphores and registers with a few values are such models. The states that the history's actions
reach from the initial state, in any order and any number of times, include all that a search can visit.
What holds in all of them is therefore as good as a declaration, and may be used to prove a violation.
"""

from typing import Final

from gong.checker.budget import Meter
from gong.checker.errors import ModelError
from gong.checker.linearizability.search.lowering import OBSERVER, OTHER, OVERWRITE, Effect, Lowered
from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable

_STEPS_MAX: Final = 50_000
"""The limit on calls of the model, which take about as long as the search that precedes them."""


def with_proven_effects(
    searched: TransitionTable, lowered: Lowered, meter: Meter
) -> Lowered | None:
    """Return the problem with all that is true of its actions, or None if it has too many states.

    The meter is needed too, because the steps of a list get slower with each state.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    kinds = range(len(searched.actions))
    # The history may not reach all of these states, so they stay out of the search's table.
    table = TransitionTable(searched.model, searched.actions, searched.observers)
    rows: list[list[int]] = []
    while len(rows) < len(table.states):
        if max(len(table.states), len(searched.states)) * len(kinds) > _STEPS_MAX:
            return None
        if meter.exhausted() is not None:
            return None
        try:
            rows.append([table.step(len(rows), kind) for kind in kinds])
        except ModelError:
            return None  # the search reports it if the history can get there
    required = set(lowered.classes[: lowered.live_count])
    effects = []
    for kind, column in enumerate(zip(*rows, strict=True)):
        what, *states = _effect(column, is_required=kind in required)
        only_in, target = (searched.number(table.states[s]) if s >= 0 else s for s in states)
        effects.append(Effect(what, only_in, target))
    return lowered.with_effects(effects)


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
