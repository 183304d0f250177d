"""Cache and cross-check the model's declarations of which states can grow into which.

A wrong declaration must not make the search prune a valid configuration, so three properties are tested
on the states that the search reaches. A needed state may become itself. A growing action leads from a
state to one that it may become. And if a state may not become a target, neither may any state that it
grows into. `gong.checker.linearizability.search.culprit` may still detect errors that these tests miss.
"""

from typing import Final

lazy from gong.checker.errors import ModelError, StepError
lazy from gong.checker.limits import check_time
lazy from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.model import ILLEGAL, Model, State, defines

_TRIALS_MAX: Final = 10_000
"""The limit on model calls for cross-checking, about 10 ms. The search makes far more."""


class Reachability:
    """The results of one model's `may_become` for the states of one table."""

    def __init__(self, table: TransitionTable, growing: list[int]) -> None:
        """Create an empty cache. `growing` lists the classes that the model declares to grow."""
        self._table = table
        self.growing: Final = frozenset(growing)
        self._in_turn = growing
        self._answers: dict[tuple[int, int], bool] = {}
        self._never: dict[int, list[int]] = {}
        """Maps a state to the states that it may not become."""
        self._trials = 0

    def may_become(self, state: int, wanted: int) -> bool:
        """Return whether growing actions may lead from `state` to `wanted`."""
        pair = (state, wanted)
        known = self._answers.get(pair)
        if known is not None:
            return known
        before, after = self._table.states[state], self._table.states[wanted]
        self._answers[pair] = answer = self._ask(before, after)
        if not answer:
            self._never.setdefault(state, []).append(wanted)
            self._try_to_grow(before, after)
        return answer

    def saw(self, state: int, kind: int, successor: int) -> None:
        """Check the model's declarations against a transition that the search evaluated."""
        if kind not in self.growing or successor < 0 or self._trials >= _TRIALS_MAX:
            return
        if successor == self._table.outgrown:
            return
        states = self._table.states
        before, after = states[state], states[successor]
        self._trials += 1
        if not self._ask(before, after):
            raise ModelError(
                f"the model's `may_become` says that {before!r} cannot grow into {after!r}, "
                f"but the growing action {self._table.actions[kind]} does that"
            )
        for wanted in self._never.get(state, ()):
            self._trials += 1
            if self._ask(after, states[wanted]):
                self._reject(before, after, states[wanted])

    def _try_to_grow(self, before: State, wanted: State) -> None:
        """Cross-check with the next growing action, bypassing the table to leave it unchanged."""
        if self._trials >= _TRIALS_MAX:
            return
        self._trials += 1
        kind = self._in_turn[self._trials % len(self._in_turn)]
        try:
            after = self._table.model.after(before, self._table.actions[kind])
        except StepError:
            return  # no order need apply this action in this state
        if after is not ILLEGAL and self._ask(after, wanted):
            self._reject(before, after, wanted)

    def _ask(self, before: State, wanted: State) -> bool:
        if before == wanted:
            return True
        return _ask(self._table.model, before, wanted)

    def _reject(self, before: State, after: State, wanted: State) -> None:
        raise ModelError(
            f"the model's `may_become` says that {before!r} cannot grow into {wanted!r}, but "
            f"it can grow into {after!r}, which can"
        )


def reachability_of(
    table: TransitionTable, classes: set[int], needed: set[int]
) -> Reachability | None:
    """Return the model's growth declarations, or None if it has none that the search can use.

    `classes` are the classes that occur and can change the state. `needed` are the states to which
    some action is confined.
    """
    model = table.model
    if not defines(model, "may_become") or model.nondeterministic or not needed:
        return None
    growing = sorted(kind for kind in classes if model.grows(table.actions[kind]))
    if not growing:
        return None
    for state in needed:
        one = table.states[state]
        if not _ask(model, one, one):
            raise ModelError(
                f"the model's `may_become` says that {one!r} cannot become itself; it must return "
                "True for equal states"
            )
    return Reachability(table, growing)


def _ask(model: Model, before: State, wanted: State) -> bool:
    check_time()
    try:
        return bool(model.may_become(before, wanted))
    except Exception as why:
        raise ModelError(
            f"the model failed in `may_become({before!r}, {wanted!r})`: {why!r}"
        ) from why
