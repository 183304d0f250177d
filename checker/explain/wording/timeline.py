"""The numbered steps of an explanation: one sentence for each operation, in time order."""

from bisect import bisect_left
from collections.abc import Iterable
from typing import Final

from msgspec import structs

lazy from gong.checker.explain.explanation import TimelineStep
lazy from gong.checker.explain.findings import Mention, Scope
lazy from gong.checker.model import UNKNOWN, Model, defines
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.names import an_operation
lazy from gong.checker.models.swaps import Swapped
lazy from gong.checker.values import show
lazy from gong.history import Operation, Outcome, positions

THEN: Final = "Then "
"""The opening of a step that started after the previous step had ended."""

_RESULT_IS_VALUE: Final = frozenset({"read", "get", "contains", "dequeue", "pop", "poll", "peek"})

_REFUSALS: Final = {
    "cas": "failed because it found another value",
    "acquire": "failed because the lock was held",
    "release": "failed because the lock was not held",
    "add": "found the element already present",
    "remove": "found the element absent",
}
"""What the result false means for each operation of the built-in models."""


class Timeline:
    """Numbers the operations of an explanation in the order in which they started."""

    def __init__(
        self,
        mentions: Iterable[Mention],
        scope: Scope,
        *,
        shows_keys: bool,
        culprit: int | None = None,
    ) -> None:
        """The result of the operation with the index `culprit` is shown even if it is null."""
        self.scope = scope
        self._shows_keys = shows_keys
        merged: dict[int, Mention] = {}
        for one in mentions:
            first = merged.setdefault(one.operation.index, one)
            if first is not one and (first.there or first.absent):
                merged[one.operation.index] = structs.replace(
                    first,
                    there=tuple(dict.fromkeys((*first.there, *one.there))),
                    absent=tuple(dict.fromkeys((*first.absent, *one.absent))),
                )
        if culprit is not None:
            merged[culprit] = structs.replace(merged[culprit], is_rejected=True)
        self._mentions = sorted(merged.values(), key=lambda one: one.operation.call)
        self._numbers = {one.operation.index: n for n, one in enumerate(self._mentions, start=1)}

    def step(self, one: Mention) -> str:
        """Refer to an operation, as in `step 2`."""
        return f"step {self._numbers[one.operation.index]}"

    def several(self, mentions: Iterable[Mention]) -> str:
        """Refer to some operations, as in `steps 1 and 3`."""
        return _steps(sorted({self._numbers[one.operation.index] for one in mentions}))

    def steps(self, *, shows_stamps: bool = False) -> tuple[TimelineStep, ...]:
        """Write the steps. A step that overlaps several later steps names them, so they need not repeat it."""
        steps = []
        calls = [one.operation.call for one in self._mentions]
        opening = ""
        for number, one in enumerate(self._mentions, start=1):
            operation, end = one.operation, one.operation.return_
            last = number if end is None else bisect_left(calls, end)
            overlapped = range(number + 1, last + 1)
            event = _event(one, self._shows_keys, is_first=number == 1, overlapped=overlapped)
            source = where(operation, shows_session=self._shows_keys)
            if shows_stamps and operation.stamp is not None:
                source += f", stamp {show(list(operation.stamp))}"
            steps.append(
                TimelineStep(
                    text=f"{opening}{event} ({source}).",
                    operation=operation.index,
                    process=operation.process,
                    node=operation.node,
                    line=operation.line,
                )
            )
            opening = f"While step {number} was in flight, " if overlapped else THEN
        return tuple(steps)


def name(one: Mention) -> str:
    """Name an operation outside an explanation: `read returned 7 (process 3, line 45)`."""
    return f"{one.model.describe(one.action)} ({where(one.operation, shows_session=False)})"


def name_issued(one: Mention) -> str:
    """Name an operation with its key and session: `read returned 7 on key "x" (process 3, line 45)`."""
    source = where(one.operation, shows_session=True)
    return f"{one.model.describe(one.action)}{_on_key(one.operation)} ({source})"


def _steps(numbers: list[int]) -> str:
    *others, last = numbers
    return f"steps {', '.join(map(str, others))} and {last}" if others else f"step {last}"


def _event(one: Mention, shows_key: bool, *, is_first: bool, overlapped: range) -> str:
    """Say what was requested and how it ended, as in `a read started and returned 7`."""
    operation, model = one.operation, one.model
    on_key = _on_key(operation) if shows_key else ""
    is_failed = operation.outcome is Outcome.FAILED
    overlap = ""
    if len(overlapped) > 1:
        joint = "and" if len(overlapped) == 2 else "to"
        overlap = f"overlapped steps {overlapped[0]} {joint} {overlapped[-1]}"
    if not (is_failed or traits_of(model).has_common_operations or not defines(model, "describe")):
        words = f"{_own_words(one)}{on_key}"
        return f"{words}, which {overlap}" if overlap else words
    request = _request(one)
    if request == operation.f:
        request = an_operation(request)
        request = f"A{request[1:]}" if is_first else request
    if operation.return_ is None and one.action.output is UNKNOWN:
        return f"{request}{on_key} started, and its outcome is unknown"
    result = "failed" if is_failed else _result(one)
    if overlap:
        return f"{request}{on_key} started, {overlap}, and {result}"
    if overlapped:
        return f"{request}{on_key} started and later {result}"
    return f"{request}{on_key} {result if is_first else f'started and {result}'}"


def _own_words(one: Mention) -> str:
    """Return the model's description, with a null result that matters and that it has left out."""
    model, action = one.model, one.action
    words, own = model.describe(action), class_model(model)
    matters = one.is_rejected if own is None else own.returns(action.f)
    is_left_out = action.output is None and words == _request(one)
    return f"{words} returned null" if matters and is_left_out else words


def _request(one: Mention) -> str:
    f, value = one.operation.f, one.action.value
    if one.operation.outcome is not Outcome.FAILED and traits_of(one.model).has_common_operations:
        if isinstance(one.operation.value, Swapped):
            return f"put {show(value[1])}"
        if f == "cas":
            return f"cas from {show(value[0])} to {show(value[1])}"
        if traits_of(one.model).is_lock:
            return f if value is None else f"{f} by session {show(value)}"
        return f if f in one.model.without_argument else f"{f} {show(value)}"
    return f if value is None else f"{f} {show(value)}"


def _result(one: Mention) -> str:
    f, output = one.operation.f, one.action.output
    if one.there or one.absent:
        return f"returned a result {_with_and_without(one)}"
    if not traits_of(one.model).has_common_operations:
        is_silent = output is None and not (one.is_rejected or one.model.is_observer(one.action))
        return "completed" if is_silent or output is UNKNOWN else f"returned {show(output)}"
    if isinstance(one.operation.value, Swapped):
        return f"returned the previous value {show(one.operation.value.previous)}"
    if f in _RESULT_IS_VALUE:
        is_empty = output is None and f not in ("read", "get")
        return (
            f"found the {collection_noun(one.model)} empty"
            if is_empty
            else f"returned {show(output)}"
        )
    if f == "delete" and one.action.f != f:
        return "found nothing to delete"
    if output is False:
        return _REFUSALS[f]
    is_sum = f == "add" and type(output) in (int, float)
    return f"returned {show(output)}" if is_sum else "completed"


def collection_noun(model: Model) -> str:
    """Return "stack" or "queue"."""
    traits = traits_of(model)
    return "queue" if traits.is_fifo or traits.is_ranked else "stack"


def _with_and_without(read: Mention) -> str:
    there, absent = (" and ".join(map(show, elements)) for elements in (read.there, read.absent))
    if there and absent:
        return f"with {there} but without {absent}"
    return f"that contains {there}" if there else f"without {absent}"


def _on_key(operation: Operation) -> str:
    return "" if operation.key is None else f" on key {show(operation.key)}"


def where(operation: Operation, *, shows_session: bool) -> str:
    """Return `process 3, node n1, line 45`."""
    parts = [f"process {operation.process}"]
    if shows_session and operation.session is not None and operation.seq is not None:
        parts.append(f"session {show(operation.session)}, seq {operation.seq}")
    if operation.node is not None:
        parts.append(f"node {operation.node}")
    return ", ".join((*parts, place(operation)))


def place(operation: Operation) -> str:
    """Return `line 45`, or `operation 7` if the history was not read from a file."""
    return (
        f"operation {operation.index}"
        if operation.line is None
        else positions.place(operation.line)
    )
