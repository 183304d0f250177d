"""Check sets whose adds and removes return nothing, element by element.

Such an update is legal whether or not the element is present, so each element is a register with
two values. The general search decides that quickly, because it knows that a write can hide others.

A read of the whole set counts as one read of each element. That allows more than the history does,
so a violation of one element is a violation of the set. The orders of the elements may disagree about
the moment of such a read, and the engine then declines.
"""

from collections import Counter
from collections.abc import Hashable
from heapq import heappop, heappush
from itertools import pairwise
from typing import Final

from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.built_in import Record, has_record
lazy from gong.checker.limits import StoppedAt, current_meter, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.search import general
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.linearizability.specialized.set.evidence import elements_of, of_repetition
lazy from gong.checker.values import show, token, value_of
lazy from gong.history import Operation

_PRESENT: Final = "present"
_ABSENT: Final = "absent"

_READS_MAX: Final = 2_000_000
"""The limit on the number of elements times the number of reads of the whole set."""


class SilentElements:
    """The engine for a `set` whose updates do not say whether they changed it."""

    name = "set"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` by searching each element separately."""
        reads = [o for o in watched(part) if o.f == "read" and o.return_ is not None]
        seen = {read.index: elements_of(read.output) for read in watched(reads)}
        elements: dict[Hashable, list[Operation]] = {}
        for operation in watched(part):
            if operation.f != "read":
                elements.setdefault(token(operation.value), []).append(operation)
        for read in watched(reads):
            if len(seen[read.index]) != len(read.output):
                return of_repetition(read, model)
        for element in sorted(set(model.initial).union(*seen.values()) - elements.keys(), key=repr):
            elements[element] = []
        if len(reads) * len(elements) > _READS_MAX:
            return Declined("there are too many reads of the whole set")
        orders = [[read.index] for read in reads]
        for element, own in watched(elements.items()):
            _, found = general.search_key(
                own + reads, _Element(model, element, seen), current_meter()
            )
            if isinstance(found, general.OutOfBudget):
                raise StoppedAt(found.reason, found.stuck)
            if isinstance(found, Refuted):
                return found
            orders.append(found.order)
        return _merged(orders, part)


@has_record(Record())
class _Element(Model):
    """One element of a set."""

    name = "set"
    state_noun = "element"

    def __init__(self, whole: Model, element: Hashable, seen: dict[int, set[Hashable]]) -> None:
        self.initial = _PRESENT if element in whole.initial else _ABSENT
        self._whole = whole
        self._element = element
        self._seen = seen

    def action(self, operation: Operation) -> Action:
        if operation.f != "read":
            return self._whole.action(operation)
        return Action("read", output=self._element in self._seen[operation.index])

    def step(self, state: State, action: Action) -> State:
        if self.only_in(action) not in (state, ANYWHERE):
            return ILLEGAL
        return {"add": _PRESENT, "remove": _ABSENT}.get(action.f, state)

    def is_observer(self, action: Action) -> bool:
        return self._whole.is_observer(action)

    def overwrites(self, action: Action) -> bool:
        return action.output is UNKNOWN

    def only_in(self, action: Action) -> State:
        if action.output is UNKNOWN:
            return ANYWHERE
        return _PRESENT if (action.output is False) is (action.f == "add") else _ABSENT

    def describe(self, action: Action) -> str:
        if action.f != "read":
            return self._whole.describe(action)
        element = show(value_of(self._element))
        return f"read returned a set {'with' if action.output else 'without'} {element}"

    def describe_state(self, state: State) -> str:
        return str(state)


def _merged(orders: list[list[int]], part: list[Operation]) -> Accepted | Declined:
    """Merge orders that share operations, always taking the earliest call that they allow."""
    by_index = {operation.index: operation for operation in watched(part)}
    waiting = Counter[int]()
    later: dict[int, list[int]] = {index: [] for order in watched(orders) for index in order}
    for order in orders:
        for before, after in watched(pairwise(order)):
            later[before].append(after)
            waiting[after] += 1
    ready = sorted((by_index[index].call, index) for index in watched(later) if not waiting[index])
    merged: list[int] = []
    latest_call = -1
    for _ in watched(later):
        if not ready:
            break
        call, index = heappop(ready)
        latest_call = max(latest_call, call)
        if end(by_index[index]) < latest_call:
            break
        merged.append(index)
        for after in later[index]:
            waiting[after] -= 1
            if not waiting[after]:
                heappush(ready, (by_index[after].call, after))
    if len(merged) < len(later):
        return Declined("the elements disagree about the moment of a read")
    return Accepted(merged)
