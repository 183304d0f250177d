"""`Projection`: the model of one part of the state of a user's model, with declarations that are proved."""

import operator
from collections.abc import Callable, Hashable, Iterable, Sequence
from itertools import combinations
from typing import Final

from gong.checker.limits import current_meter, spend, watched
from gong.checker.model import ANYWHERE, UNKNOWN, Action, Model, State, several
from gong.checker.models.classes.model import ClassModel
from gong.checker.models.source import terms
from gong.checker.models.source.element_view import Elements, cut_ends
from gong.checker.models.source.flat_classes import FlatClass
from gong.checker.models.source.key_view import Key
from gong.checker.models.source.terms import (
    ANY,
    STATE,
    Application,
    Constant,
    Path,
    evaluate,
    may_hold,
    options,
    subterms,
)
from gong.checker.models.source.tracing import UntraceableError, trace
from gong.checker.models.source.views import Field, Size, View, size_of_difference, size_of_union
from gong.checker.support.shrink_steps import Part, PartKind
from gong.history import Operation, Outcome

Paths = tuple[Path, ...]

_CHOOSING: Final = (cut_ends, size_of_union, size_of_difference)
"""The functions that return `OneOf`."""

_STATES_MAX: Final = 50
"""Following more possible parts than this through one order would take long."""

_PATH_WORK: Final = 20
"""The work of projecting or evaluating one path."""

_NOTHING: Final = (Path((), STATE),)


class Traces:
    """The paths of all operations of one object."""

    def __init__(self, model: Model, operations: Sequence[Operation]) -> None:
        """Trace the model.

        Raises:
            LimitReached: see `gong.checker.limits`.
            UntraceableError: `step` has no source, or does something that is not understood.
        """
        actions = [model.action(one) for one in watched(operations)]
        self._flat = FlatClass(model, actions) if type(model) is ClassModel else None
        self.model: Final = self._flat or model
        """The model whose states the paths are about."""
        self.paths: Final = {
            one.index: (paths, action.output is UNKNOWN)
            for one, action, paths in zip(operations, actions, self.trace(actions), strict=True)
        }
        """For the index of each operation, its paths and whether its outcome is unknown."""

    def trace(self, actions: Sequence[Action]) -> list[Paths]:
        """Return the paths of any actions with the names and arguments of the operations."""
        return trace(self.model, actions) if self._flat is None else self._flat.trace(actions)

    def state_of(self, state: State) -> State:
        """Convert a state of the user's model to one of `model`."""
        return state if self._flat is None else self._flat.state_of(state)


def view_of(part: Part) -> View:
    """Return the view that a certificate describes.

    Raises:
        UntraceableError: the description is malformed.
    """
    match part.kind, part.values:
        case PartKind.FIELD, (int(number),) if number >= 0:
            return Field(number)
        case PartKind.KEY, (key,):
            return Key(_frozen(key))
        case PartKind.ELEMENTS, values if values:
            return Elements(values)
        case PartKind.SIZE, ():
            return Size()
    raise UntraceableError(
        f"there is no part {part.kind.value} with the values {list(part.values)}"
    )


def _frozen(key: State) -> State:
    return tuple(map(_frozen, key)) if isinstance(key, list) else key


def project(paths: Paths, views: Iterable[View]) -> Paths:
    """Return the paths of an action in a chain of views."""
    for view in views:
        spend(_PATH_WORK * len(paths))
        paths = view.project(paths)
    return paths


def part_of(state: State, views: Iterable[View]) -> State:
    """Return a state's part, or `ANY` if it has none."""
    (path,) = project((Path((), Constant(state)),), views)
    return _hashable(evaluate(path.result, {}))


def successors(paths: Paths, state: State) -> set[Hashable]:
    """Return the parts that may follow this one."""
    current_meter().spend(_PATH_WORK // 2 * len(paths))
    values = {STATE: state}
    results = (evaluate(one.result, values) for one in paths if may_hold(one.conditions, values))
    return {_hashable(one) for result in results for one in options(result)}


def _hashable(value: State) -> State:
    try:
        hash(value)
    except TypeError:
        return ANY
    return value


class Projection(Model):
    """It allows every order that the user's model allows, and usually far fewer states tell the orders apart.

    The argument of an action is the number of its paths, so that all operations that do the same to this part are
    interchangeable.
    """

    name = "projection"

    def __init__(self, traces: Traces, parts: Sequence[Part]) -> None:
        """Project all operations.

        Raises:
            LimitReached: see `gong.checker.limits`.
        """
        self.parts: Final = tuple(parts)
        views = [view_of(part) for part in parts]
        self.initial = part_of(traces.model.initial, views)
        numbers: dict[Paths, int] = {_NOTHING: 0}
        self._numbers: dict[int, int] = {}
        for index, (paths, is_optional) in watched(traces.paths.items()):
            found = project(paths, views)
            if is_optional:  # it need not take effect, so only its changes matter
                found = tuple(one for one in found if one.result != STATE) or _NOTHING
            elif _is_idle(found):
                found = _NOTHING
            self._numbers[index] = numbers.setdefault(found, len(numbers))
        self._paths = list(numbers)
        self.nondeterministic = any(map(_may_choose, self._paths))  # type: ignore[misc]
        results = [one.result for paths in self._paths for one in paths]
        changes = [one for one in results if one != STATE and not isinstance(one, Constant)]
        relations = {_growth(one) for one in changes}
        self._growth = next(iter(relations)) if len(relations) == 1 else None
        # `ANY` allows every result, so an action is confined to one state only if `ANY` cannot occur.
        are_known = all(
            _hashable(evaluate(one, {})) is not ANY for one in results if isinstance(one, Constant)
        )
        self._is_exact = are_known and self.initial is not ANY and not self.nondeterministic
        self._is_exact = self._is_exact and (not changes or self._growth is not None)

    def is_irrelevant(self, operation: Operation) -> bool:
        """Whether an operation is always legal and changes nothing."""
        return self._numbers[operation.index] == 0

    def first_ruled_out(self, order: Iterable[Operation]) -> Operation | None:
        """Return the first operation of a sequence that is illegal. In a valid order, there must be none."""
        states: set[Hashable] = {self.initial}
        for operation in watched(order):
            paths = self._paths[self._numbers[operation.index]]
            following = {one for state in states for one in successors(paths, state)}
            # The paths of an optional operation leave out those that do not change the part.
            states = following | states if operation.outcome is Outcome.UNKNOWN else following
            if not states:
                return operation
            states = {ANY} if len(states) > _STATES_MAX else states
        return None

    def action(self, operation: Operation) -> Action:
        """Return the number of the operation's paths."""
        return Action("step", self._numbers[operation.index])

    def step(self, state: State, action: Action) -> State:
        """Return the parts that may follow."""
        found = successors(self._paths[action.value], state)
        return several(found) if self.nondeterministic or len(found) < 2 else ANY

    def is_observer(self, action: Action) -> bool:
        """Whether no path changes the part."""
        return all(one.result == STATE for one in self._paths[action.value])

    def overwrites(self, action: Action) -> bool:
        """Whether the only path has no condition and a constant result."""
        paths = self._paths[action.value]
        return len(paths) == 1 and not paths[0].conditions and isinstance(paths[0].result, Constant)

    def only_in(self, action: Action) -> State:
        """Return the constant that the only path compares the part with."""
        paths = self._paths[action.value]
        for term, truth in paths[0].conditions if len(paths) == 1 and self._is_exact else ():
            if truth and (state := _wanted(term)) is not ANY:
                return state
        return ANYWHERE

    def grows(self, action: Action) -> bool:
        """Whether the action can only extend a string or a tuple, or increase a number."""
        paths = self._paths[action.value]
        is_growth = all(one.result == STATE or _growth(one.result) for one in paths)
        return self._is_exact and self._growth is not None and is_growth

    def is_unconditional(self, action: Action) -> bool:
        """Whether the action has one path, which can always be taken."""
        paths = self._paths[action.value]
        return len(paths) == 1 and not paths[0].conditions

    def may_become(self, state: State, wanted: State) -> bool:
        """Whether growth can lead from one part to another."""
        if self._growth is None or state is terms.ABSENT:
            return True
        try:
            return self._growth(state, wanted)
        except TypeError:  # one of the two cannot grow, and equal states need no growth
            return bool(state == wanted)

    def partition(self, operation: Operation) -> Hashable:
        """All operations are on one object."""
        return None


def _is_idle(paths: Paths) -> bool:
    """Whether all paths leave the part alone, and one of them can always be taken."""
    return all(one.result == STATE for one in paths) and any(not one.conditions for one in paths)


def _may_choose(paths: Paths) -> bool:
    """Whether an action may lead from one part to several."""
    for path in paths:
        if any(
            isinstance(one, Application) and one.function in _CHOOSING
            for one in subterms(path.result)
        ):
            return True
    return any(
        one.result != other.result
        and not any((term, not truth) in other.conditions for term, truth in one.conditions)
        for one, other in combinations(paths, 2)
    )


def _wanted(term: terms.Term) -> State:
    """Return the only part in which a term is true, or `ANY`."""
    match term:
        case Application(operator.eq, (left, Constant(value=value))) if left == STATE:
            return _hashable(value)
        case Application(
            operator.eq,
            (Application(terms.or_default, (left, Constant() as default)), Constant() as right),
        ):
            if left == STATE and default.value != right.value:
                return _hashable(right.value)
    return ANY


def _is_prefix(state: State, wanted: State) -> bool:
    return bool(wanted[: len(state)] == state)


def _growth(result: terms.Term) -> Callable[[State, State], bool] | None:
    """Return the relation between a part and this result, if the result adds to its end or its amount."""
    match result:
        case Application(operator.add, (left, Constant(value=value))):
            if isinstance(left, Application) and left.function is terms.or_default:
                left = left.arguments[0] if isinstance(left.arguments[1], Constant) else left
            if left == STATE and isinstance(value, str | tuple):
                return _is_prefix
            if left == STATE and type(value) is int and value >= 0:
                return operator.le
    return None
