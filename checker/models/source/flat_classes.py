"""Trace the methods of a *flat* class, whose attributes are scalars, lists and deques, as if they were a `step`.

The state is the tuple of the attributes. `gong.checker.models.watching.locality.flat_attributes` says which classes fit.

A method that raises an exception keeps the changes that it has made, and a trace does not see where a built-in
operation raises one. A call whose result may be an exception therefore gets a further path for each state on its way.
"""

import builtins
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from types import MethodType
from typing import Any, Final

from gong.checker.errors import StepError
from gong.checker.limits import watched
from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.classes.locks import LOCKS
from gong.checker.models.classes.model import ClassModel, is_match
from gong.checker.models.classes.results import Raised
from gong.checker.models.classes.snapshots import Snapshot, restored
from gong.checker.models.source import terms
from gong.checker.models.source.symbols import Lazy, Symbol, UnsupportedConstruct, kind_of, type_of
from gong.checker.models.source.terms import STATE, Application, Constant, Data, Path, Term, call
from gong.checker.models.source.tracing import Failed, StepTracer, UntraceableError, traced
from gong.checker.models.watching.locality import flat_attributes
from gong.checker.values import Value
from gong.history import Operation

_SCALARS: Final = frozenset({type(None), bool, int, str})
_SEQUENCES: Final = (list, deque)

_AS_LIST: Final = {"popleft": "pop", "appendleft": "insert"}
"""The methods of a list that do the same at the position 0."""


class FlatClass(Model):
    """A flat class with a tuple as its state. Its `step` runs the real methods, so a trace can be compared with them."""

    def __init__(self, model: ClassModel, actions: Sequence[Action]) -> None:
        """Raise `UntraceableError` unless the class is flat, as far as these actions use it."""
        changing = flat_attributes(model, actions)
        if changing is None:
            raise UntraceableError("the class has other attributes than scalars, lists and deques")
        self.written: Final = model
        self.changing: Final = changing
        self.initial = self.state_of(model.created)

    def state_of(self, snapshot: Snapshot) -> State:
        """Return the attributes of a state of the class."""
        return _frozen(restored(snapshot))

    def action(self, operation: Operation) -> Action:
        """Return the action of the class."""
        return self.written.action(operation)

    def step(self, state: State, action: Action) -> State:
        """Call the method on an object with these attributes."""
        return self.compared(state, action)[0]

    def compared(self, state: State, action: Action) -> tuple[State, Value]:
        """Return the result of `step`, and that of the method."""
        value = restored(self.written.created)
        for (name, first), part in zip([*vars(value).items()], state, strict=True):
            if name in self.changing:
                vars(value)[name] = type(first)(part) if type(first) in _SEQUENCES else part
        result = self.written.call(value, action)
        return _frozen(value) if is_match(result, action.output) else ILLEGAL, result

    def trace(self, actions: Sequence[Action]) -> list[tuple[Path, ...]]:
        """Return the legal paths of each action, as `tracing.trace` does for a `step`."""
        return traced(_MethodTracer(self), actions)


def _frozen(value: object) -> State:
    parts: Iterator[Any] = (None if type(one) in LOCKS else one for one in vars(value).values())
    state = tuple(tuple(one) if type(one) in _SEQUENCES else one for one in parts)
    try:
        hash(state)
    except TypeError as why:
        raise StepError("the object is not flat") from why
    return state


class _Self:
    """Stands for the object. Its attributes are symbols."""

    def __init__(self, kind: type, attributes: dict[str, Data], change: Callable[[], None]) -> None:
        vars(self).update(attributes)
        vars(self)["<class>"], vars(self)["<change>"] = kind, change

    def __getattr__(self, name: str) -> MethodType:
        return MethodType(getattr(vars(self)["<class>"], name), self)

    def __setattr__(self, name: str, value: Data) -> None:
        if kind_of(value) is not None or type_of(value) is frozendict:
            raise UnsupportedConstruct("an attribute that gets a container")
        vars(self)["<change>"]()
        vars(self)[name] = value


class _MethodTracer(StepTracer):
    def __init__(self, model: FlatClass) -> None:
        super().__init__(model)
        self._class, self._changing = model.written, model.changing
        self._first = vars(restored(model.written.created))
        self._self: _Self
        self._on_the_way: dict[Path, None] = {}
        """The states before each change of the current action, and at each `raise`."""

    def run(self, actions: Sequence[Action]) -> list[tuple[Path, ...]]:
        return [self._paths(action) for action in watched(actions)]

    def _paths(self, action: Action) -> tuple[Path, ...]:
        if action.output is UNKNOWN and self._class.is_observer(action):
            return (Path((), STATE),)
        self._on_the_way = {}
        paths = self._explore(partial(self._once, action))
        return (*paths, *self._on_the_way) if _may_have_raised(action.output) else paths

    def _once(self, action: Action) -> Term | None:
        self._has_shared = False
        given, named = self._class.arguments_of(action)
        if not _SCALARS.issuperset(map(type, (*given, *named.values()))):
            raise UnsupportedConstruct("an argument that is not a scalar")
        self._self = _Self(self._class.kind, self._symbols(), self.mutate)
        try:
            result = self.callee(getattr(self._self, action.f))(*given, **named)
        except Failed:
            self._note_state()
            raise
        after = self._state()
        return (
            after if _may_have_raised(action.output) or _may_match(result, action.output) else None
        )

    def _symbols(self) -> dict[str, Data]:
        found = dict(self._first)
        for number, (name, first) in enumerate(self._first.items()):
            if name in self._changing:
                symbol = Symbol(self, _field(number))
                is_sequence = type(first) in _SEQUENCES
                found[name] = symbol.call(list, symbol, kind=list) if is_sequence else symbol
        return found

    def _state(self) -> Term:
        fields = [_field(number) for number in range(len(self._first))]
        parts = list(fields)
        for number, name in enumerate(self._first):
            if name in self._changing:
                value = vars(self._self)[name]
                parts[number] = term = self.term(value)
                if kind_of(value) is list:
                    is_same = term == Application(list, (fields[number],))
                    parts[number] = fields[number] if is_same else call(tuple, term)
        if self._has_shared:
            raise UnsupportedConstruct("a container inside another one")
        return STATE if parts == fields else call(terms.make_tuple, *parts)

    def _note_state(self) -> None:
        self._on_the_way[Path(tuple(self._branches[0][1]), self._state())] = None

    def mutate(self) -> None:
        super().mutate()
        self._note_state()

    def assigned(self, owner: Data) -> Data:
        return owner if type(owner) is _Self else super().assigned(owner)

    def augmenting(self, changed: Data, operand: Data) -> Data:
        """With any other operand, the value could be a list that two attributes share."""
        if type(changed) is Symbol and type(operand) is not int:
            raise UnsupportedConstruct("an augmented assignment of something other than a number")
        return super().augmenting(changed, operand)

    def method(self, value: Data, name: str) -> Data:
        if type(value) is Symbol and name in _AS_LIST:
            at_start = value.method(_AS_LIST[name])
            return type(at_start)(at_start, 0)
        return super().method(value, name)


def _field(number: int) -> Term:
    return Application(terms.field, (STATE, Constant(number)))


def _may_have_raised(output: Value) -> bool:
    """A history may name an exception by a string. A flat class can only raise built-in ones."""
    named: Any = getattr(builtins, output, None) if type(output) is str else None
    is_name = isinstance(named, type) and issubclass(named, BaseException)
    return output is UNKNOWN or type(output) is Raised or is_name


def _may_match(result: Data, output: Value) -> bool:
    """Return False only on the paths on which `output` is certainly not a record of the result."""
    if type(result) is Lazy:
        raise UnsupportedConstruct("an iterator as a result")
    if type(output) in _SCALARS:
        is_comparable = type(result) is Symbol or type(result) in _SCALARS
        return not is_comparable or bool(result == output)
    if type(output) is not list:
        return True
    if type(result) in (tuple, list):
        return len(result) == len(output) and all(map(_may_match, result, output))
    is_flat = kind_of(result) is list and _SCALARS.issuperset(map(type, output))
    return not is_flat or bool(result == output)
