"""An exact search for collections with duplicate items or takes with unknown outcome.

The general search uses a collection's contents as its state, so concurrent inserts multiply the
states by the number of their orderings. But the next legal operation can be determined without the
whole contents:

- a *queue* is a sequence of inserts and a sequence of takes whose items match pairwise;
- in a *stack*, what can happen to the top item does not depend on the items below it;
- the contents of a *priority queue* follow from the set of operations that have taken effect.

The search therefore remembers only which operations have taken effect, and configurations differ
only in the operations in flight. This takes polynomial time for a fixed number of clients; in
general the problem is NP-complete. The search and the proof for each kind of collection are in
`checker/native/exact/`, so this engine requires the native extension.

The problem is NP-complete because it contains registers with repeated values (Gibbons and Korach
1997). A stack is a register if `push` writes and `peek` reads. A queue whose inserts span the whole
history is a register with time reversed: a peek shows what the next dequeue takes. Gibbons, Bruno and
Phillips prove it for priority queues ("Black-box correctness tests for basic parallel data
structures", 2002).
"""

from collections.abc import Callable, Hashable
from functools import cache
from typing import Final

from gong.checker.linearizability.specialized.lowered import (
    ANYTHING,
    INSERT,
    LOOK,
    NOTHING,
    TAKE,
    Answer,
    Columns,
    ExactProblem,
)
lazy from gong.checker.limits import Watch, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.model import UNKNOWN, Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.collection import Collection
lazy from gong.checker.models.priority_queue import rank
lazy from gong.checker.support.native_part import native_part
lazy from gong.checker.values import token
lazy from gong.history import Operation

_UNSEEN: Final = ("unseen",)
"""Represents every item that no operation returned. Without priorities they are interchangeable."""


class ExactCollectionSearch:
    """The exact engine for any queue, stack or priority queue history. It can be slow."""

    name = "equal-items"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part`, in time exponential in the number of concurrent operations."""
        if _native_search() is None:
            return Declined("this build has no native engine")
        assert isinstance(model, Collection)
        if traits_of(model).is_ranked and len(model.initial) != 1:
            return Declined("the initial contents are not known")
        return _CollectionProblem(part, model).decide(model, has_parts=not traits_of(model).is_fifo)


@cache
def _native_search() -> Callable[..., Answer] | None:
    found: Callable[..., Answer] | None = native_part("search_collection")
    return found


class _CollectionProblem(ExactProblem):
    """A collection's history as integers. Initial items are inserted before everything else."""

    def __init__(self, part: list[Operation], model: Collection) -> None:
        super().__init__(part)
        self._model = model
        self._numbers: dict[Hashable, int] = {}
        is_ranked = traits_of(model).is_ranked
        (initial,) = model.initial if is_ranked else (model.initial,)
        self.add_first(INSERT, [self._number(item) for item in initial])
        actions = [model.action(operation) for operation in watched(part)]
        seen = {
            token(a.output)
            for a in watched(actions)
            if a.f != model.insert
            if a.output is not UNKNOWN
        }
        for place, (operation, action) in enumerate(zip(watched(part), actions, strict=True)):
            is_crashed = operation.return_ is None
            if action.f == model.insert:
                item = token(action.value)
                if is_crashed and item not in seen:
                    continue  # an optional insert of an unobserved item can only get in the way
                if item not in seen and not is_ranked:
                    item = _UNSEEN
                self.add(place, INSERT, self._number(item))
            elif action.output is UNKNOWN:
                if action.f == model.take:
                    self.add(place, TAKE, ANYTHING)
            elif not (is_crashed and (action.f != model.take or action.output is None)):
                found = token(action.output)
                item_number = NOTHING if found is None else self._number(found)
                self.add(place, TAKE if action.f == model.take else LOOK, item_number)
        self._priorities = self._ranked() if is_ranked else []

    def _ranked(self) -> list[int]:
        """Return each item's priority rank.

        An item that was never inserted needs none, and gets 0.
        """
        inserted = {n for n, role in zip(self.items, self.roles, strict=True) if role == INSERT}
        ranks = {number: rank(item) for item, number in self._numbers.items() if number in inserted}
        places = {one: place for place, one in enumerate(sorted(set(ranks.values())))}
        return [places[ranks[n]] if n in ranks else 0 for n in self._numbers.values()]

    def _number(self, item: Hashable) -> int:
        return self._numbers.setdefault(item, len(self._numbers))

    def run_native(self, columns: Columns, most: int, is_part: bool, watch: Watch) -> Answer:
        search_collection = _native_search()
        assert search_collection is not None, "the engine declines when there is no native search"
        return search_collection(
            self._model.name,
            *columns,
            self._priorities,
            most,
            is_part,
            watch,
        )
