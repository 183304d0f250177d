"""Read fields of many operations, and select operations, without creating `Operation` objects from columns.

Creating an operation costs more than checking it, if its history is easy. Code that passes over a whole history
therefore reads the fields that it needs with `field`, and narrows the history with `taken`. Both accept any sequence
of operations, so that code is the same for a file and for a list.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from itertools import chain, count
from operator import attrgetter
from typing import Any, TypeIs, overload

from gong.history import Operation
lazy from gong.checker.limits import watched
lazy from gong.history import Outcome
lazy from gong.history.columns import Field, OperationsView


class Rows(Sequence[Operation]):
    """Some operations of a history with columns. Each is created when it is first read."""

    def __init__(self, view: OperationsView, indices: list[int]) -> None:
        self.view, self.indices = view, indices

    def __len__(self) -> int:
        return len(self.indices)

    @overload
    def __getitem__(self, position: int) -> Operation: ...
    @overload
    def __getitem__(self, position: slice) -> Rows: ...
    def __getitem__(self, position: int | slice) -> Operation | Rows:
        if isinstance(position, slice):
            return Rows(self.view, self.indices[position])
        return next(self.view.at([self.indices[position]]))

    def __iter__(self) -> Iterator[Operation]:
        return self.view.at(self.indices)


def field(operations: Sequence[Operation], name: Field) -> list[Any]:
    """Return one field of each operation. The caller must not change the list."""
    if type(operations) is not Rows:
        if _is_view(operations):
            return _decoded(operations, name, len(operations))
        return [*map(attrgetter(name), operations)]
    view, indices = operations.view, operations.indices
    if name == "index":
        return indices
    if len(known := view.fields.get(name, [])) < len(view):
        known = _decoded(view, name, max(indices, default=-1) + 1)
    return picked(known, indices)


def _decoded(view: OperationsView, name: Field, least: int) -> list[Any]:
    """Return a field of at least this many of the first operations."""
    known = view.fields.get(name, [])
    if len(known) < least:
        # `chain` hides the length, so that the work of a check does not depend on earlier checks.
        known = view.fields[name] = [
            *known,
            *watched(chain(view.columns.field(name, len(known), least))),
        ]
    return known


def taken(operations: Sequence[Operation], positions: list[int]) -> Sequence[Operation]:
    """Return the operations at these positions. The caller must not change `positions` afterwards."""
    if type(operations) is Rows:
        return Rows(operations.view, picked(operations.indices, positions))
    return Rows(operations, positions) if _is_view(operations) else picked(operations, positions)


def position_of(index: int, operations: Sequence[Operation]) -> int:
    """Return the position of the operation with this index."""
    return index if _is_view(operations) else field(operations, "index").index(index)


def with_indices(indices: Iterable[int], operations: Sequence[Operation]) -> Sequence[Operation]:
    """Return the operations with these indices, in that order."""
    if _is_view(operations):
        return Rows(operations, list(indices))
    positions = dict(zip(field(operations, "index"), count(), strict=False))
    return taken(operations, [*map(positions.__getitem__, watched(indices))])


def recorded_calls(operations: Sequence[Operation]) -> list[Operation]:
    """Return the operations that have a `pycall`. Columns have none."""
    if are_rows(operations):
        return []
    return [one for one in operations if one.pycall is not None]


def are_rows(operations: Iterable[Operation]) -> TypeIs[Rows | OperationsView]:
    """Whether the operations come from columns, and so are well-formed and have distinct ranks."""
    return type(operations) is Rows or _is_view(operations)


def possible(operations: Sequence[Operation], names: Collection[str] = ()) -> Sequence[Operation]:
    """Return the operations that did not fail and, if `names` is not empty, have one of these names."""
    outcomes, failed = field(operations, "outcome"), Outcome.FAILED
    if failed in outcomes:
        operations = taken(operations, [at for at, one in enumerate(outcomes) if one is not failed])
    if names and not (known := {*names}).issuperset(found := field(operations, "f")):
        operations = taken(operations, [at for at, f in enumerate(found) if f in known])
    return operations


def by_responses(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Sort operations by their returns. One without a return has the place of its call."""
    ranks = zip(field(operations, "call"), field(operations, "return_"), strict=True)
    ends = [call if return_ is None else return_ for call, return_ in watched(ranks)]
    return taken(operations, sorted(range(len(ends)), key=ends.__getitem__))


def first_of_each(kinds: Sequence[Hashable], most: int) -> list[int]:
    """Return the positions of the first `most` items of each kind, in ascending order."""
    left, found = dict.fromkeys(kinds, most), []
    for at, kind in enumerate(watched(kinds)):
        if kind in left:
            found.append(at)
            left[kind] -= 1
            if not left[kind]:
                del left[kind]
                if not left:
                    break
    return found


def picked[T](items: Sequence[T], positions: Sequence[int]) -> list[T]:
    """Return the items at these positions."""
    return [items[position] for position in positions]


def _is_view(operations: Iterable[Operation]) -> TypeIs[OperationsView]:
    return type(operations) is not list and isinstance(operations, OperationsView)
