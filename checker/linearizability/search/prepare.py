"""Convert the operations of one object to the numbered problem that the search works on.

*Live* operations, which have a known result, are numbered in response order. *Crashed* operations,
whose outcome is unknown, follow in invocation order. The number of a live operation is therefore
also the number of the response by which it must have taken effect, and the earliest response in a
set of operations is simply the smallest number.

Two kinds of operation cannot affect the verdict and are omitted:

- failed operations, which did not take effect;
- observers with unknown outcome, which are never required, and whose removal from a linearization
  leaves a linearization.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable
from functools import partial
from operator import itemgetter

from msgspec import Struct

lazy from gong.checker.errors import OperationError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.model import UNKNOWN, Action, Model
lazy from gong.checker.values import token
lazy from gong.history import Operation, Outcome, positions


class Problem(Struct, frozen=True):
    """One object's history, ready to be searched."""

    operations: list[Operation]
    """The live operations in response order, followed by the crashed ones (unknown outcome)."""
    live_count: int
    classes: list[int]
    """The action number of each operation; operations of one class are interchangeable."""
    observers: list[bool]
    """Whether each operation is a pure observer."""
    arrivals: list[list[int]]
    """`arrivals[i]` lists the live operations invoked between responses i - 1 and i."""
    crashed_before: list[int]
    """`crashed_before[i]` is the number of crashed operations invoked before response i."""
    table: TransitionTable


def prepare(part: list[Operation], model: Model) -> Problem:
    """Number one object's operations and intern their actions.

    Raises:
        LimitReached: see `gong.checker.limits`.
        OperationError: an operation that the model does not know, or a malformed argument.
    """
    classes = _Classes(model)
    live: list[tuple[int, int, Operation, int]] = []  # sorted by the first field, the response
    crashed: list[tuple[int, Operation, int]] = []
    for operation in watched(part):
        kind = classes.of(operation)
        if operation.return_ is not None and operation.outcome is Outcome.OK:
            live.append((operation.return_, operation.call, operation, kind))
        elif not classes.observers[kind]:
            crashed.append((operation.call, operation, kind))
    live.sort(key=itemgetter(0))
    crashed.sort(key=itemgetter(0))
    kinds = [entry[3] for entry in live] + [entry[2] for entry in crashed]
    arrivals, crashed_before = _between_returns(
        [(call, return_) for return_, call, _, _ in live], [call for call, _, _ in crashed]
    )
    return Problem(
        operations=[entry[2] for entry in live] + [entry[1] for entry in crashed],
        live_count=len(live),
        classes=kinds,
        observers=[classes.observers[kind] for kind in kinds],
        arrivals=arrivals,
        crashed_before=crashed_before,
        table=TransitionTable(model, classes.actions, classes.observers),
    )


def restricted(problem: Problem, numbers: list[int]) -> Problem:
    """Return the problem that has only these operations. The numbers must ascend."""
    operations = [problem.operations[number] for number in numbers]
    live_count = bisect_left(numbers, problem.live_count)
    arrivals, crashed_before = _between_returns(
        [(one.call, one.return_ or 0) for one in operations[:live_count]],
        [one.call for one in operations[live_count:]],
    )
    kinds: dict[int, int] = {}
    classes = [kinds.setdefault(problem.classes[number], len(kinds)) for number in numbers]
    table = problem.table
    return Problem(
        operations=operations,
        live_count=live_count,
        classes=classes,
        observers=[problem.observers[number] for number in numbers],
        arrivals=arrivals,
        crashed_before=crashed_before,
        table=TransitionTable(
            table.model, [table.actions[k] for k in kinds], [table.observers[k] for k in kinds]
        ),
    )


def validate_against_model(operations: Iterable[Operation], model: Model) -> None:
    """Check that the model accepts the name and arguments of every operation that did not fail.

    Raises:
        LimitReached: see `gong.checker.limits`.
        OperationError: an operation that the model does not know, or a malformed argument.
    """
    classes = _Classes(model)
    for operation in watched(operations):
        if operation.outcome is not Outcome.FAILED:
            classes.of(operation)


def _between_returns(
    live: list[tuple[int, int]], crashed_calls: list[int]
) -> tuple[list[list[int]], list[int]]:
    """Compute `arrivals` and `crashed_before` of a `Problem`. Both arguments must be sorted."""
    returns = [return_ for _, return_ in live]
    calls = [call for call, _ in live]
    arrivals: list[list[int]] = [[] for _ in live]
    for number in watched(sorted(range(len(live)), key=calls.__getitem__)):
        if (event := bisect_right(returns, calls[number])) < len(live):
            arrivals[event].append(number)
    return arrivals, [*map(partial(bisect_left, crashed_calls), returns)]


class _Classes:
    """Assigns numbers to actions. Equal actions share a number."""

    def __init__(self, model: Model) -> None:
        self.actions: list[Action] = []
        self.observers: list[bool] = []
        self._model = model
        self._numbers: dict[Hashable, int] = {}

    def of(self, operation: Operation) -> int:
        action = self._model.action(operation)
        output = action.output if action.output is UNKNOWN else token(action.output)
        name = (action.f, token(action.value), output, token(action.key))
        known = self._numbers.get(name)
        if known is not None:
            return known
        self._validate(operation, action)
        self._numbers[name] = number = len(self.actions)
        self.actions.append(action)
        model = self._model
        self.observers.append(not model.nondeterministic and model.is_observer(action))
        return number

    def _validate(self, operation: Operation, action: Action) -> None:
        model = self._model
        if model.operations and action.f not in model.operations:
            expected = ", ".join(model.operations)
            problem: str | None = (
                f"the model {model.name} has no operation {action.f!r}; expected {expected}"
            )
        else:
            problem = model.problem(action)
        if problem is not None:
            line = operation.line
            where = f"operation {operation.index}" if line is None else positions.place(line)
            raise OperationError(f"{where}: {problem}")
