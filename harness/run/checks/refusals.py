"""Ask a user's model whether it refuses a request too, as that of a shop does when it has sold out."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain
from math import inf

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


def has_own_operations(workload: Workload | None) -> bool:
    """Return whether a workload has no built-in model, so that gong does not know its operations."""
    if workload is None:
        return False
    model = model_of(workload)
    return model is None or not is_built_in(model)


def predictions_of(
    workload: Workload | None, history: History, verdict: Verdict | None
) -> "Predictions | None":
    """Return the predictions of a workload's own model, or None if it has no such model."""
    model = model_of(workload) if workload else None
    if workload is None or model is None or is_built_in(model) or isinstance(model, GuaranteeModel):
        return None
    return Predictions(model, workload.accesses, history, verdict)


class Predictions:
    """Replays the history on the model. Each question takes one pass, so ask only before accusing."""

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
        self._is_predicted: dict[tuple[str, tuple[str, ...]], bool] = {}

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
        """Return `refuses_alike` for many failures. The first and the last with one name stand for all."""
        group = _group_of(operation)
        if group not in self._is_predicted:
            same = [each for each in self._operations if _group_of(each) == group]
            self._is_predicted[group] = self.refuses_alike(same[0]) and self.refuses_alike(same[-1])
        return self._is_predicted[group]

    def _may_refuse(
        self,
        operation: Operation,
        *,
        later: Sequence[Operation] = (),
        by_name: bool = False,
    ) -> bool:
        try:
            part, names = self._model.partition(operation), _group_of(operation)[1]
            placed, pending = self._parts[part]
            until = operation.return_time or inf
            state, concurrent = self._model.initial, list[Operation]()
            for each in (each for each in placed if each.call_time <= until):
                if concurrent or (each.return_time or each.call_time) >= operation.call_time:
                    concurrent.append(each)
                else:
                    state = self._after(state, each)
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
