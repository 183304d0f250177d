"""Find the recorded exceptions that are results, because the class that is the model raises them too.

Any other exception leaves the outcome unknown, because the call may have taken effect. gong learns what
a method raises by calling it, and never counts a timeout or a broken connection.

If the recorded object is an instance of the model's class, another exception is due to a race, or is the
class's own way to report a timeout. Python's errors about data cannot be the latter, so they are results.
For the others, a pass must hold in both cases.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

lazy from gong.checker.input.outside import guarding
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.classes.model import ClassModel, class_model
lazy from gong.checker.models.classes.snapshots import restored
lazy from gong.checker.verdict import Undecided, Verdict
lazy from gong.findings import Kind
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.python_calls import is_interruption
lazy from gong.history.ranks import ranks_of

_Kind = tuple[str, str]
"""The name of a method, and that of an exception."""

_TRIED_MAX: Final = 5
"""The number of calls with one exception that are tried on a new object."""

_REPEATS: Final = 16
"""How often each of them is repeated, which finds duplicates and small capacities. More could exhaust the
memory, if a method doubles its data."""

_ABOUT_DATA: Final = frozenset(
    {"AttributeError", "IndexError", "KeyError", "TypeError", "ValueError", "ZeroDivisionError"}
)


def with_exceptions(operations: Sequence[Operation], model: Model) -> Sequence[Operation]:
    """Return the operations with each exception settled, or the argument itself if none is open.

    A result is the name of the exception. Another exception is marked, so that a part of the history
    keeps the meaning that it has in the whole.
    """
    own = class_model(model)
    kinds = {o.index: kind for o in watched(operations) if (kind := _open_kind(o))}
    if own is None or not kinds:
        return operations
    with guarding(own, lambda: operations):
        raised = _raised_by(own, operations, kinds)
    results = {index: kind in raised for index, kind in kinds.items()}
    for index, (_, name) in _of_instance(operations).items():
        results[index] |= name in _ABOUT_DATA
    return _with_results(operations, results)


def with_all_exceptions(
    given: Sequence[Operation], checked: Sequence[Operation], model: Model
) -> Iterator[Reading]:
    """Yield the history in which an instance's exceptions are results, if some were checked as unknown."""
    kinds = _of_instance(given)
    unknown = {(o.f, o.pycall.raised) for o in checked if o.pycall and o.outcome is Outcome.UNKNOWN}
    doubted = sorted(unknown.intersection(kinds.values()))

    def text(strict: Verdict) -> str:
        raised = ", ".join(f"{name} from {f}" for f, name in doubted)
        finding = "which no order of the calls explains. That is"
        if isinstance(strict, Undecided):
            finding = f"and gong found no order that explains it ({strict.reason}). That may be"
        return (
            f"the object raised {raised}, {finding} a violation, such as a race, unless the "
            "exception reports a timeout or a lost connection. If it does, declare that by "
            "deriving its class from TimeoutError or ConnectionError, or by raising it from one "
            "of them"
        )

    if doubted:
        settled = History(operations=_with_results(given, dict.fromkeys(kinds, True)))
        yield Reading(Kind.UNEXPLAINED_EXCEPTION, settled, model, text)


def _of_instance(operations: Sequence[Operation]) -> dict[int, _Kind]:
    own = (o for o in operations if o.pycall and o.pycall.is_instance)
    return {o.index: kind for o in own if (kind := _open_kind(o))}


def _with_results(operations: Sequence[Operation], results: dict[int, bool]) -> list[Operation]:
    """Settle the exceptions at these indices, each as a result or as unknown."""
    settled = [
        _settled(o, is_result=results[o.index]) if o.index in results else o
        for o in watched(operations)
    ]
    if not any(results.values()):
        return settled
    # A recording has its ranks from its times.
    calls, returns = ranks_of(
        [(o.call_time, None if o.outcome is Outcome.UNKNOWN else o.return_time) for o in settled]
    )
    ranked = zip(watched(settled), calls, returns, strict=True)
    return [replace(o, call=call, return_=return_) for o, call, return_ in ranked]


def _open_kind(operation: Operation) -> _Kind | None:
    call = operation.pycall
    if call is None or call.raised is None or call.stays_unknown:
        return None
    is_open = operation.outcome is Outcome.UNKNOWN and operation.return_time is not None
    return (operation.f, call.raised) if is_open else None


def _settled(operation: Operation, *, is_result: bool) -> Operation:
    assert operation.pycall is not None
    if is_result:
        return replace(operation, outcome=Outcome.OK, output=operation.pycall.raised, error=None)
    return replace(operation, pycall=replace(operation.pycall, stays_unknown=True))


def _raised_by(
    model: ClassModel, operations: Sequence[Operation], kinds: dict[int, _Kind]
) -> set[_Kind]:
    """Return what the methods raise on a new object, and in one run of the history."""
    wanted, raised, tried = set(kinds.values()), set[_Kind](), Counter[_Kind]()

    def call(value: object, operation: Operation) -> None:
        error = model.exception_of(value, model.action(operation))
        if error is not None and not is_interruption(error):
            raised.add((operation.f, type(error).__name__))

    happened = [
        o
        for o in watched(operations)
        if o.outcome is not Outcome.FAILED and o.f in model.operations
    ]
    objects: dict[Hashable, object] = {}
    for one in watched(sorted(happened, key=lambda o: o.return_time or o.call_time)):
        if wanted <= raised:
            break
        if (part := model.partition(one)) not in objects:
            objects[part] = restored(model.created)
        call(objects[part], one)
        if (kind := kinds.get(one.index)) and kind not in raised and tried[kind] < _TRIED_MAX:
            tried[kind] += 1
            value = restored(model.created)
            for _ in range(_REPEATS):
                call(value, one)
    return raised


def unchecked_exceptions(operations: Sequence[Operation]) -> str | None:
    """Return the caveat of a pass, if exceptions have left outcomes unknown."""
    counts = Counter(
        f"{o.pycall.raised} from {o.f}"
        for o in operations
        if o.outcome is Outcome.UNKNOWN and o.pycall is not None and o.pycall.raised
    )
    if not counts:
        return None
    total = counts.total()
    listed = ", ".join(f"{count} {name}" for name, count in counts.most_common(3))
    return (
        f"{total} {'exception was' if total == 1 else 'exceptions were'} not checked ({listed}"
        f"{', …' if len(counts) > 3 else ''}). An exception leaves the outcome unknown, unless the "
        "model's method raises it too and it is neither a timeout nor a broken connection"
    )
