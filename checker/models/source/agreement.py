"""Compare what a trace says with what `step` does, before a violation rests on the trace.

A false proof needs a step that the model allows and the trace does not. In an arbitrary state most recorded results are
illegal, which shows nothing. So each operation of the proof is also tried in states that suit its result, and with the
result that suits a state.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from msgspec import structs

from gong.checker.errors import StepError
from gong.checker.limits import watched
from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.source.comparisons import Comparisons, FailedComparison
from gong.checker.models.source.flat_classes import FlatClass
from gong.checker.models.source.projection import (
    Projection,
    Traces,
    part_of,
    project,
    successors,
    view_of,
)
from gong.checker.models.source.terms import ANY
from gong.checker.values import scalars
from gong.history import Operation

_PER_NAME: Final = 12
"""The number of other operations with each name that are compared."""

_STATES: Final = 60
"""The number of states of the walk that the operations of the proof share among them."""

_SOURCES_MAX: Final = 4
"""The number of operations that are tried as the source of a result."""


class _Probe(NamedTuple):
    """A step that the model allows."""

    operation: Operation
    state: State
    action: Action
    after: State


def disagreement(
    traces: Traces, projection: Projection, order: Sequence[Operation], proof: Sequence[Operation]
) -> Operation | None:
    """Return an operation for which `step` allows something that the trace or its projection rules out.

    The states come from a *walk*, which applies those operations of `order` that are legal in their turn.

    Raises:
        LimitReached: see `gong.checker.limits`.
        UntraceableError: an operation cannot be traced with another result.
    """
    walk, views = _Walk(traces.model, order), [view_of(part) for part in projection.parts]
    if (wrong := projection.first_ruled_out(walk.legal)) is not None:
        return wrong
    probes = list(walk.probes(proof))
    for probe, paths in zip(probes, traces.trace([one.action for one in probes]), strict=True):
        if successors(paths, probe.state).isdisjoint((probe.after, ANY)):
            return probe.operation
        if not successors(project(paths, views), part_of(probe.state, views)):
            return probe.operation
    return None


class _Walk:
    def __init__(self, model: Model, order: Sequence[Operation]) -> None:
        self._model, self._order, self._comparisons = model, order, Comparisons(model)
        self.legal: Final[list[Operation]] = []
        self._before: dict[int, State] = {}
        self._last = model.initial
        for operation in watched(order):
            self._before[operation.index] = self._last
            if (after := self._after(self._last, model.action(operation))) is not ILLEGAL:
                self._last = after
                self.legal.append(operation)

    def probes(self, proof: Sequence[Operation]) -> Iterator[_Probe]:
        by_name: dict[str, list[Operation]] = {}
        for operation in self._order:
            by_name.setdefault(operation.f, []).append(operation)
        for operation in (one for named in by_name.values() for one in _spread(named, _PER_NAME)):
            yield from self._probes(operation, self._before[operation.index])
        states = _spread([*self._before.values()], max(1, _STATES // max(1, len(proof))))
        sources: dict[object, list[Operation]] = {}
        for operation in watched(self._order):
            for value in scalars(operation.value):
                sources.setdefault(value, []).append(operation)
        for operation in watched(proof):
            own = self._before.get(operation.index, self._last)
            suiting = [
                self._after(state, self._model.action(source))
                for value in scalars(operation.output)[:1]
                for source in sources.get(value, [])[:_SOURCES_MAX]
                for state in (self._model.initial, own)
            ]
            for state in dict.fromkeys([own, *states, *suiting]):
                if state is not ILLEGAL:
                    yield from self._probes(operation, state)

    def _probes(self, operation: Operation, state: State) -> Iterator[_Probe]:
        """Yield the operation's step if it is legal, and otherwise that with the first result that is."""
        recorded = self._model.action(operation)
        for action in self._with_results(state, recorded):
            if (after := self._after(state, action)) is not ILLEGAL:
                yield _Probe(operation, state, action, after)
                return

    def _with_results(self, state: State, action: Action) -> Iterator[Action]:
        yield action
        compared = None
        with suppress(StepError):
            if isinstance(self._model, FlatClass):
                compared = FailedComparison(self._model.compared(state, action)[1], UNKNOWN)
            else:
                compared = self._comparisons.step(state, action)
        expected = compared if isinstance(compared, FailedComparison) else ()
        for output in (*expected, UNKNOWN):
            if output is UNKNOWN or _is_result(output):
                yield structs.replace(action, output=output)

    def _after(self, state: State, action: Action) -> State:
        try:
            return self._model.after(state, action)
        except StepError:  # no order need reach this state
            return ILLEGAL


def _is_result(value: object) -> bool:
    """Whether a history could hold this value. A trace need not follow any other."""
    if type(value) is dict:
        return _is_result(list(value.items()))
    if type(value) is list or type(value) is tuple:
        return all(map(_is_result, value))
    return value is None or type(value) in (bool, int, float, str)


def _spread[T](items: Sequence[T], count: int) -> Sequence[T]:
    """Return at most `count` items at equal distances, beginning with the first."""
    return items[:: max(1, -(-len(items) // count))]
