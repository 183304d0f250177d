"""Merge the strings that are never read into one state.

Appends between the last read of a string and the next overwrite can take effect in any order. With
k appends this gives k! different strings, none of which affects the verdict.

Suppose that every operation overwrites the string, appends to it, or compares it with a given value
(a get, or a cas that matched or mismatched). Call a string *outgrown* if it is not a prefix of any
such value. Appending to an outgrown string gives another outgrown string. In all of them, an
operation that needs a value is illegal, a mismatch is legal, and an overwrite has its usual result.
A sequence is therefore legal after one outgrown string if and only if it is legal after any other,
so all outgrown strings can share a number.

An append requires a string or an absent value, so this applies only to keys that never hold
anything else. Appends are then legal in every state, and an overwrite can hide them
(`native/search/step.hpp`).
"""

from bisect import bisect_left
from collections.abc import Iterable
from copy import copy

from msgspec import structs

from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.linearizability.search.lowering import GROWTH, Lowered, lower
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.wing_gong import SearchStuck
lazy from gong.checker.model import UNKNOWN, Action, State
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.values import token
lazy from gong.history.operation import READS


class _Table(TransitionTable):
    """A table in which all outgrown strings share one number."""

    def __init__(self, table: TransitionTable, asked: Iterable[str]) -> None:
        self._asked = sorted(asked)
        self._one: str | None = None
        super().__init__(table.model, table.actions, table.observers)

    def number(self, state: State) -> int:
        """Return the number of a state, or of the state that represents it."""
        if not isinstance(state, str) or self._is_asked_for(state):
            return super().number(state)
        if self._one is None:
            self._one = state
            self.outgrown = super().number(state)
        assert self.outgrown is not None
        return self.outgrown

    def _is_asked_for(self, text: str) -> bool:
        """Return whether `text` is a prefix of a string that a get or cas compares with."""
        at = bisect_left(self._asked, text)
        return at < len(self._asked) and self._asked[at].startswith(text)


def merge_unread_strings(problem: Problem) -> tuple[Problem, Lowered] | None:
    """Return the problem with all outgrown strings merged, or None if that does not apply."""
    table = problem.table
    if not traits_of(table.model).appends_text:
        return None
    if not any(action.f == "append" for action in table.actions):
        return None
    asked, written = _texts(table.actions)
    if not all(
        value is None or isinstance(value, str) for value in (table.model.initial, *written)
    ):
        return None
    merged = copy(problem)
    merged.table = _Table(table, [value for value in asked if isinstance(value, str)])
    lowered = lower(merged)
    kinds = [
        GROWTH if action.f == "append" else kind
        for action, kind in zip(table.actions, lowered.kinds, strict=True)
    ]
    return merged, structs.replace(lowered, kinds=kinds)


def _texts(actions: Iterable[Action]) -> tuple[list[State], list[State]]:
    """Return the values that are read or compared with, and the values that are written whole."""
    asked, written = [], []
    for action in actions:
        if action.f in READS and action.output is not UNKNOWN:
            asked.append(token(action.output))
        elif action.f in OVERWRITES:
            written.append(token(action.value))
        elif action.f == "cas":
            old, new = action.value
            asked.append(token(old))
            written.append(token(new))
    return asked, written


def without_merged_state(problem: Problem, merged: Problem, stuck: SearchStuck) -> SearchStuck:
    """Translate `stuck` to the states of `problem`, dropping the ambiguous merged state."""
    known = [state for state in stuck.states if state != merged.table.outgrown]
    return structs.replace(
        stuck,
        states=sorted(problem.table.number(merged.table.states[state]) for state in known),
        are_all=stuck.are_all and len(known) == len(stuck.states),
        is_explored=False,
    )
