"""The engine for the models with versions. It declines if it finds neither an order nor an anomaly."""

from collections.abc import Iterable, Sequence
from functools import cache
from itertools import repeat
from typing import Final

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.columnar.operations import NativeOrder, operations_at
lazy from gong.checker.linearizability.engine import HistoryAccepted, HistoryRefuted, Task
lazy from gong.checker.linearizability.search.partition import listed_parts
lazy from gong.checker.linearizability.search.prepare import validate_against_model
lazy from gong.checker.linearizability.versioned.anomalies import find_anomaly
lazy from gong.checker.linearizability.versioned.native import order_natively
lazy from gong.checker.linearizability.versioned.order import find_order
lazy from gong.checker.linearizability.versioned.versions import VersionedModel, Versions
lazy from gong.checker.linearizability.witness import interleave, merge, validate_order
lazy from gong.checker.verdict import Statistics
lazy from gong.history import Operation
lazy from gong.history.columns import NOWHERE, OUTCOMES, OperationsView

LABEL: Final = "versions"


def run(task: Task) -> HistoryAccepted | HistoryRefuted | None:
    """Check every object of the history, in C++ if possible. Each order is replayed."""
    native = order_natively(task.history, task.model)
    if native is None:
        return _check(task, _operations(task, range(len(task.history.operations))), decided=0)
    order = NativeOrder(native.order)
    rest = _check(task, _operations(task, native.left), decided=native.ordered)
    if not isinstance(rest, HistoryAccepted):
        return rest
    if not rest.order:
        return HistoryAccepted(order, rest.statistics)
    calls, _, _ = task.columns.points
    merged = interleave((one, map(calls.__getitem__, one)) for one in (order, rest.order))
    return HistoryAccepted(tuple(merged), rest.statistics)


def _check(
    task: Task, operations: Iterable[Operation], decided: int
) -> HistoryAccepted | HistoryRefuted | None:
    """Check the objects of these operations. `decided` is the number of the other objects."""
    model = task.model
    assert isinstance(model, VersionedModel)
    parts = listed_parts(operations, model)
    total = decided + len(parts)
    orders = []
    for count, part in enumerate(parts.values(), start=decided + 1):
        _validate(part, task)
        order = find_order(Versions(part, model))
        if order is not None and validate_order(part, model, [o.index for o in order]) is None:
            orders.append(order)
            continue
        found = find_anomaly(Versions(whole := _whole(part, task), model))
        if found is not None:
            statistics = Statistics(partitions=total, engines={LABEL: count})
            return HistoryRefuted(found, statistics, operations=whole)
    if len(orders) < len(parts):
        return None
    return HistoryAccepted(
        tuple(merge(orders)), Statistics(partitions=total, engines={LABEL: total})
    )


def _operations(task: Task, indices: Sequence[int]) -> Iterable[Operation]:
    """From columns, create operations without times and lines, which only messages need."""
    if not isinstance(task.history.operations, OperationsView):
        return map(task.history.operations.__getitem__, indices)
    if not indices:
        return ()  # this saves computing the ranks
    columns = task.history.operations.columns
    native, decode = columns.native, columns.value
    names = native.names

    def entries(column: Sequence[int]) -> Iterable[int]:
        return map(column.__getitem__, indices)

    keys = repeat(None) if native.key is None else map(cache(decode), entries(native.key))
    rows = zip(
        indices, entries(native.f), keys, map(decode, entries(native.value)),
        map(decode, entries(native.output)), entries(native.outcome), *map(entries, columns.ranks),
        strict=False,
    )  # fmt: skip
    return (
        Operation(
            index=index, process=0, f=names[f], key=key, value=value, output=output, call_time=0,
            outcome=OUTCOMES[outcome], call=call, return_=None if end == NOWHERE else end,
        )
        for index, f, key, value, output, outcome, call, end in rows
    )  # fmt: skip


def _whole(part: list[Operation], task: Task) -> list[Operation]:
    """Return the operations with the fields that `_operations` has left out."""
    if not isinstance(task.history.operations, OperationsView):
        return part
    return operations_at(task.history, [operation.index for operation in part])


def _validate(part: list[Operation], task: Task) -> None:
    model = task.model
    for operation in watched(part):
        if operation.f not in model.operations or model.problem(model.action(operation)):
            validate_against_model(_whole([operation], task), model)
