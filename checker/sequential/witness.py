"""Validate a witness for `sequential` or `mdl` by replaying it, independently of the search.

A sequence of operations is a valid order if:

- it contains every completed operation once, no failed operation, and each operation with unknown
  outcome at most once;
- the operations of a session appear in `seq` order;
- the operations of a process without session numbers appear in issue order (see `chains`), except that an
  operation with unknown outcome may appear later;
- for mdl, no operation appears after one that it precedes in real time;
- for mdl, the included operations of each session are a prefix of that session;
- the model produces every recorded result when it executes the operations in sequence.
"""

from collections.abc import Hashable, Iterable, Sequence

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import LimitReached, watched
lazy from gong.checker.model import Model, Running
lazy from gong.checker.sequential.chains import order_ties
lazy from gong.checker.sequential.problem import Consistency
lazy from gong.history import Operation, Outcome


def validate_order(
    operations: Iterable[Operation], model: Model, order: Sequence[int], keeps: Consistency
) -> str | None:
    """Return why `order`, a list of indices, does not satisfy `keeps`, or None if it does."""
    by_index = {operation.index: operation for operation in watched(operations)}
    place = {index: position for position, index in enumerate(order)}
    if len(place) != len(order):
        return "an operation appears twice in the order"
    for operation in watched(by_index.values()):
        if operation.outcome is Outcome.OK and operation.index not in place:
            return f"operation {operation.index} completed but is missing from the order"
    for index in watched(order):
        if index not in by_index or by_index[index].outcome is Outcome.FAILED:
            return f"operation {index} is in the order, but it failed or does not exist"
    placed = [by_index[index] for index in order]
    wrong = _issue_order_flaw(by_index.values(), place, keeps)
    if wrong is None and keeps is Consistency.MDL:
        wrong = _real_time_flaw(placed)
    return wrong or _model_flaw(placed, model)


def _issue_order_flaw(
    operations: Iterable[Operation], place: dict[int, int], keeps: Consistency
) -> str | None:
    sessions: dict[Hashable, list[Operation]] = {}
    processes: dict[Hashable, list[Operation]] = {}
    for operation in watched(operations):
        if operation.session is None or operation.seq is None:
            processes.setdefault(operation.process, []).append(operation)
        else:
            sessions.setdefault(operation.session, []).append(operation)
    for issued in processes.values():
        issued.sort(key=lambda operation: operation.call)
        order_ties(issued)
        wrong = _process_flaw(issued, place)
        if wrong is not None:
            return wrong
    for issued in sessions.values():
        issued.sort(key=lambda operation: (operation.seq, operation.call))
        wrong = _session_flaw(issued, place, is_prefix=keeps is Consistency.MDL)
        if wrong is not None:
            return wrong
    return None


def _process_flaw(issued: list[Operation], place: dict[int, int]) -> str | None:
    latest = -1
    for operation in watched(issued):
        position = place.get(operation.index)
        if position is not None and position < latest:
            return (
                f"operation {operation.index} is ordered before one that its process issued earlier"
            )
        if position is not None and operation.outcome is Outcome.OK:
            latest = position
    return None


def _session_flaw(issued: list[Operation], place: dict[int, int], *, is_prefix: bool) -> str | None:
    latest, is_over = -1, False
    for operation in watched(issued):
        position = place.get(operation.index)
        if position is None:
            is_over = is_prefix
            continue
        if is_over:
            return (
                f"operation {operation.index} is in the order, but an earlier one of its session "
                "is not"
            )
        if position < latest:
            return (
                f"operation {operation.index} is ordered before one that its session issued earlier"
            )
        latest = position
    return None


def _real_time_flaw(placed: list[Operation]) -> str | None:
    latest_call = -1
    for operation in watched(placed):
        latest_call = max(latest_call, operation.call)
        if operation.return_ is not None and operation.return_ < latest_call:
            return (
                f"operation {operation.index} is ordered after one that started after it had "
                "completed"
            )
    return None


def _model_flaw(placed: list[Operation], model: Model) -> str | None:
    objects: dict[Hashable, Running] = {}
    for operation in watched(placed):
        part = model.partition(operation)
        if part not in objects:
            objects[part] = model.running()
        try:
            is_possible = objects[part].play(model.action(operation))
        except LimitReached:
            raise
        except Exception as why:
            raise ModelError(f"the model failed on operation {operation.index}: {why!r}") from why
        if not is_possible:
            return (
                f"operation {operation.index} cannot return its recorded result at its "
                "position in the order"
            )
    return None
