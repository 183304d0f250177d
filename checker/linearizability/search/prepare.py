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
from collections.abc import Hashable, Iterable, Sequence
from functools import cached_property, partial
from typing import Final, NoReturn

lazy from gong.checker.errors import OperationError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.model import UNKNOWN, Action, Model, actions_of
lazy from gong.checker.rows import field, picked, taken
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import token
lazy from gong.history import Operation, Outcome

_JSON: Final = frozenset({type(None), bool, int, float, str, list, dict})


class Problem:
    """One object's history, ready to be searched.

    The live search needs only the attributes that the constructor sets. The properties are computed when
    another search first asks for them.
    """

    def __init__(
        self, part: Sequence[Operation], model: Model, actions: list[Action], observers: list[bool]
    ) -> None:
        """`actions` and `observers` have an entry for each operation of `part`."""
        calls, returns, ok = field(part, "call"), field(part, "return_"), Outcome.OK
        live, crashed = list[int](), list[int]()
        for at, outcome in enumerate(watched(field(part, "outcome"))):
            if outcome is ok and returns[at] is not None:
                live.append(at)
            elif not observers[at]:
                crashed.append(at)
        live.sort(key=returns.__getitem__)
        crashed.sort(key=calls.__getitem__)
        self._given = actions, observers
        self._positions = positions = live + crashed
        self.model: Final = model
        self.rows: Final = taken(part, positions)
        """The live operations in response order, followed by the crashed ones (unknown outcome)."""
        self.live_count: Final = len(live)
        self.actions: Final = picked(actions, positions)
        self.observers: Final = picked(observers, positions)
        """Whether each operation is a pure observer."""
        responses, live_calls = picked(returns, live), picked(calls, live)
        self.called: Final = [*map(partial(bisect_right, responses), watched(live_calls))]
        """The first response after the call of each live operation."""
        self.arrivals: Final = _arrivals(live_calls, self.called)
        """`arrivals[i]` lists the live operations invoked between responses i - 1 and i."""
        self.crashed_before: Final = [*map(partial(bisect_left, picked(calls, crashed)), responses)]
        """`crashed_before[i]` is the number of crashed operations invoked before response i."""

    @cached_property
    def operations(self) -> list[Operation]:
        """The `rows` as objects."""
        return self.rows if isinstance(self.rows, list) else [*watched(self.rows)]

    @cached_property
    def classes(self) -> list[int]:
        """The action number of each operation; operations of one class are interchangeable."""
        return picked(self._merged[0], self._positions)

    @cached_property
    def table(self) -> TransitionTable:
        """It has one action of each class, also of the observers that were omitted."""
        (actions, observers), firsts = self._given, self._merged[1]
        return TransitionTable(self.model, picked(actions, firsts), picked(observers, firsts))

    @property
    def has_table(self) -> bool:
        """Whether a search has asked for the `table`."""
        return "table" in vars(self)

    @cached_property
    def _merged(self) -> tuple[list[int], list[int]]:
        """The class of each operation that was given, and the position of the first one in each class."""
        numbers, classes, firsts = dict[Hashable, int](), list[int](), list[int]()
        for at, name in enumerate(map(name_of, watched(self._given[0]))):
            classes.append(number := numbers.setdefault(name, len(firsts)))
            if number == len(firsts):
                firsts.append(at)
        return classes, firsts


def prepare(part: Sequence[Operation], model: Model) -> Problem:
    """Validate and number one object's operations.

    Raises:
        LimitReached: see `gong.checker.limits`.
        OperationError: an operation that the model does not know, or a malformed argument.
    """
    actions = _valid_actions(part, model)
    if model.nondeterministic:
        return Problem(part, model, actions, [False] * len(actions))
    return Problem(part, model, actions, [*map(model.is_observer, watched(actions))])


def restricted(problem: Problem, numbers: list[int]) -> Problem:
    """Return the problem that has only these operations. The numbers must ascend."""
    actions, observers = picked(problem.actions, numbers), picked(problem.observers, numbers)
    return Problem(taken(problem.rows, numbers), problem.model, actions, observers)


def validate_against_model(operations: Iterable[Operation], model: Model) -> None:
    """Check that the model accepts the name and arguments of every operation that did not fail.

    Raises:
        LimitReached: see `gong.checker.limits`.
        OperationError: an operation that the model does not know, or a malformed argument.
    """
    _valid_actions([o for o in watched(operations) if o.outcome is not Outcome.FAILED], model)


def name_of(action: Action) -> Hashable:
    """Return a name that equal actions share."""
    output = action.output if action.output is UNKNOWN else token(action.output)
    return action.f, token(action.value), output, token(action.key)


def _valid_actions(part: Sequence[Operation], model: Model) -> list[Action]:
    actions, known = actions_of(part, model), model.operations
    for at, action in enumerate(watched(actions)):
        if type(action.value) not in _JSON or type(action.output) not in _JSON:
            name_of(action)  # this refuses a value that cannot be compared
        if known and action.f not in known:
            expected = ", ".join(known)
            _refuse(
                part[at],
                f"the model {model.name} has no operation {action.f!r}; expected {expected}",
            )
        if (problem := model.problem(action)) is not None:
            _refuse(part[at], problem)
    return actions


def _refuse(operation: Operation, problem: str) -> NoReturn:
    raise OperationError(f"{place_of(operation)}: {problem}")


def _arrivals(calls: list[int], called: list[int]) -> list[list[int]]:
    arrivals: list[list[int]] = [[] for _ in range(len(calls) + 1)]
    for number in watched(sorted(range(len(calls)), key=calls.__getitem__)):
        arrivals[called[number]].append(number)
    arrivals.pop()  # no response follows these calls
    return arrivals
