"""Ask a user's model whether it refuses a request too, as that of a shop does when it has sold out."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import accumulate, chain
from math import inf
from typing import Final

from msgspec import structs

from gong.checker import CheckerError, Linearizable, Model, Verdict
from gong.checker.guarantee import GuaranteeModel
from gong.checker.model import ILLEGAL, State, each_of
from gong.checker.models.built_in import is_built_in
from gong.checker.models.classes.model import class_model
from gong.checker.models.classes.results import Raised
from gong.harness.timeline.access import Accesses
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.custom import model_of
from gong.history import History, Operation, Outcome

IF_LIMITED: Final = (
    "If the system has a rate limit, lift it for the test. If it only needs more time, raise its "
    "`start_timeout_s`"
)
"""The advice for a run that is undecided because a refusal may be right."""


def has_own_operations(workload: Workload | None) -> bool:
    """Return whether a workload has no built-in model, so that gong does not know its operations."""
    if workload is None:
        return False
    model = model_of(workload)
    return model is None or not is_built_in(model)


def predictions_of(
    workload: Workload | None, history: History, verdict: Verdict | None
) -> Predictions | None:
    """Return the predictions of a workload's own model, or None if it has no such model."""
    model = model_of(workload) if workload else None
    if workload is None or model is None or is_built_in(model) or isinstance(model, GuaranteeModel):
        return None
    return Predictions(model, workload.accesses, history, verdict)


class Predictions:
    """Replays the history on the model. A question may take one pass, so ask only before accusing."""

    def __init__(
        self, model: Model, accesses: Accesses, history: History, verdict: Verdict | None
    ) -> None:
        self._model, self._accesses = model, accesses
        self._operations = operations = list(history.operations)
        if isinstance(verdict, Linearizable):
            self._order = [operations[index] for index in verdict.witness.order]
        else:  # the order of the responses is the best guess
            completed = (each for each in operations if each.outcome is Outcome.OK)
            self._order = [*map(_unknown, sorted(completed, key=lambda each: each.return_ or 0))]
        self._is_of_model: dict[Hashable, bool] = {}
        """For each result of `_group_of`, whether the model has that error at some point."""
        self._others: dict[Hashable, list[Operation]] = {}
        self._replayed: dict[Hashable, tuple[float, int, State]] = {}
        """For each object, the time of the last question, the operations before it, and their state."""
        self._earliest_calls: dict[Hashable, list[float]] = {}
        """For each place in an object's order, the earliest call from there on."""

    @cached_property
    def _parts(self) -> defaultdict[Hashable, tuple[list[Operation], list[Operation]]]:
        """For each object, the order of its operations, and the other ones with unknown outcomes."""
        parts = defaultdict[Hashable, tuple[list[Operation], list[Operation]]](lambda: ([], []))
        for each in self._order:
            parts[self._model.partition(each)][0].append(each)
        placed = {each.index for each in self._order}
        for each in self._operations:
            if each.outcome is Outcome.UNKNOWN and each.index not in placed:
                parts[self._model.partition(each)][1].append(each)
        return parts

    def refuses(self, operation: Operation) -> bool:
        """Return whether the model may refuse a failed operation of the history."""
        return self._may_refuse(operation)

    def refuses_alike(self, operation: Operation) -> bool:
        """Return whether it may do so with an exception that has the name of the operation's error."""
        return self._may_refuse(operation, by_name=True)

    def refuses_finally(self, request: Request, error: str, served: Sequence[Request]) -> bool:
        """Return whether the model may refuse a request after the history and the `served` probes."""
        # Its own earlier attempt may have taken effect, so that the repetition is a duplicate.
        later = [_operation_of(each) for each in (*served, request)]
        return self._may_refuse(_operation_of(request, error), later=later)

    def is_predicted(self, operation: Operation) -> bool:
        """Return `refuses_alike` for many failures. It is quickest in the order of their calls."""
        group = _group_of(operation)
        if group not in self._is_of_model:
            same = [each for each in self._operations if _group_of(each) == group]
            self._is_of_model[group] = (
                self.refuses_alike(same[0])
                or self.refuses_alike(same[-1])
                or any(self._may_refuse(each, by_name=True, pending=()) for each in same)
            )
        if not self._is_of_model[group]:
            return False  # this spares each lost connection a replay of all the others
        part = self._model.partition(operation)
        if (part, group) not in self._others:
            # If these errors are the model's refusals, they have had no effect.
            others = [each for each in self._parts[part][1] if _group_of(each) != group]
            self._others[part, group] = others
        return self._may_refuse(operation, by_name=True, pending=self._others[part, group])

    def _around(self, operation: Operation, part: Hashable) -> tuple[State, Iterator[Operation]]:
        """Return the state before an operation, and the operations that may precede it too."""
        placed, until = self._parts[part][0], operation.return_time or inf
        time, done, state = self._replayed.get(part, (inf, 0, self._model.initial))
        if operation.call_time < time:
            done, state = 0, self._model.initial
        while done < len(placed) and _end_of(placed[done]) < operation.call_time:
            state = self._after(state, placed[done])
            done += 1
        self._replayed[part] = operation.call_time, done, state
        if part not in self._earliest_calls:
            calls = (each.call_time for each in reversed(placed))
            self._earliest_calls[part] = [*accumulate(calls, min)][::-1]
        rest = map(placed.__getitem__, range(done, bisect_right(self._earliest_calls[part], until)))
        return state, (each for each in rest if each.call_time <= until)

    def _may_refuse(
        self,
        operation: Operation,
        *,
        later: Sequence[Operation] = (),
        by_name: bool = False,
        pending: Sequence[Operation] | None = None,
    ) -> bool:
        try:
            part, names = self._model.partition(operation), _group_of(operation)[1]
            pending = self._parts[part][1] if pending is None else pending
            until = operation.return_time or inf
            state, concurrent = self._around(operation, part)
            later = [*concurrent, *(each for each in later if self._model.partition(each) == part)]
            known = (self._refusal(each, operation) for each in self._states(state, later))
            if not by_name and any(each is not None for each in known):
                return True
            # Operations with unknown outcomes may have used up what was left. Those of a broken
            # system have probably had no effect, so here its error must also be the model's.
            possible = chain(later, (each for each in pending if each.call_time <= until))
            refusals = (self._refusal(each, operation) for each in self._states(state, possible))
            return bool(names) and any(each in names for each in refusals)
        except CheckerError:  # a model with a bug, which its check reports, is no reason to accuse
            return not by_name

    def _states(self, state: State, operations: Iterable[Operation]) -> Iterator[State]:
        """Yield the possible states before the operations, and after each of them."""
        yield from each_of(state)
        for each in operations:
            state = self._after(state, each)
            yield from each_of(state)

    def _after(self, state: State, operation: Operation) -> State:
        after = self._model.after(state, self._model.action(operation))
        return state if after is ILLEGAL else after

    def _refusal(self, state: State, operation: Operation) -> str | None:
        """Return the name of the model's exception, "" for a write without an effect, or None."""
        action = self._model.action(_unknown(operation))
        if (own := class_model(self._model)) is not None:
            result = own.compared(state, action)[1]
            return result.name if isinstance(result, Raised) else None
        is_write = not self._accesses.is_read(operation.f, operation.value)
        return "" if is_write and self._after(state, _unknown(operation)) == state else None


def _group_of(operation: Operation) -> tuple[str, tuple[str, ...]]:
    """Return the names of an operation and of its exceptions.

    Clients record `Name: text`. The text of a wrapper, such as `RemoteError`, begins with another name.
    """
    parts = (part.strip() for part in str(operation.error or "").split(":")[:2])
    return operation.f, tuple(part for part in parts if part.isidentifier() and part[0].isupper())


def _end_of(operation: Operation) -> float:
    return operation.return_time or operation.call_time


def _unknown(operation: Operation) -> Operation:
    return structs.replace(operation, outcome=Outcome.UNKNOWN, output=None)


def _operation_of(request: Request, error: str | None = None) -> Operation:
    return Operation(
        index=-1,
        process=-1,
        f=request.f,
        key=request.key,
        value=request.value,
        outcome=Outcome.UNKNOWN,
        error=error,
        call=0,
        return_=None,
        call_time=inf,
    )
