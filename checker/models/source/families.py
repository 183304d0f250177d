"""Trace a `step` once for each *family* of actions, which differ only in their integers and strings.

Those become symbols, like the state. A long history has a few families, so this is far cheaper than tracing each action.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

from msgspec import structs

from gong.checker.errors import StepError
from gong.checker.limits import spend, watched
from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.source.symbols import Symbol
from gong.checker.models.source.terms import (
    ANY,
    ATOMS,
    STATE,
    Data,
    Path,
    Variable,
    evaluate,
    may_hold,
)
from gong.checker.models.source.tracing import (
    StepTracer,
    UntraceableError,
    is_tuple_or_record,
    traced,
)

_ITEMS_MAX: Final = 32
"""A longer list becomes one symbol. Such lists usually vary in length, and would give each action a family of its own."""

_COMPARED: Final = 100
"""The number of actions for which the paths are compared with `step`."""

_ACTION_WORK: Final = 5

Values = dict[Variable, Data]


class Family(NamedTuple):
    """The legal paths of some actions."""

    paths: tuple[Path, ...]
    types: dict[Variable, type]
    """The type of each symbol of the action."""


class Families:
    """The families of one model. All its states have the tuples and records of the initial one, as their fields."""

    def __init__(self, model: Model, actions: Iterable[Action]) -> None:
        """`actions` are all that can have taken effect.

        Raises:
            LimitReached: see `gong.checker.limits`.
            UntraceableError: `step` does something that is not understood, or the trace differs from it.
        """
        self._model, self._tracer = model, StepTracer(model, is_tuple_or_record)
        self._families: dict[Hashable, Family | None] = {}
        """None stands for a family that can only be traced with its arguments."""
        actions = list(actions)
        for action in watched(actions):
            self.of(action)
        self._compare(actions)

    def __iter__(self) -> Iterator[Family]:
        return filter(None, self._families.values())

    def of(self, action: Action) -> tuple[Family, Values]:
        """Return the family of an action, and the values of its symbols."""
        spend(_ACTION_WORK)
        scalars: list[Data] = []
        request = action.f, _form_of(action.key, None), _form_of(action.output, scalars)
        results = len(scalars)
        if (name := (request, _form_of(action.value, scalars))) not in self._families:
            self._families[name] = None
            with suppress(UntraceableError):  # an argument may be a position, for example
                self._families[name] = self._traced(action, has_arguments=False)
        if (family := self._families[name]) is None:
            del scalars[results:]
            name = request, _form_of(action.value, None)
            family = self._families.get(name) or self._traced(action, has_arguments=True)
            self._families[name] = family
        return family, dict(zip(family.types, scalars, strict=True))

    def _traced(self, action: Action, *, has_arguments: bool) -> Family:
        types: dict[Variable, type] = {}
        output = self._with_symbols(action.output, types)
        value = action.value if has_arguments else self._with_symbols(action.value, types)
        (paths,) = traced(self._tracer, [structs.replace(action, value=value, output=output)])
        return Family(paths, types)

    def _with_symbols(self, value: Data, types: dict[Variable, type]) -> Data:
        kind = type(value)
        if _is_symbol(value):
            types[variable := Variable(-1 - len(types))] = kind
            return Symbol(self._tracer, variable)
        if kind is dict:
            return {key: self._with_symbols(item, types) for key, item in value.items()}
        if kind in (list, tuple):
            return kind(self._with_symbols(item, types) for item in value)
        return value

    def _compare(self, actions: Sequence[Action]) -> None:
        """Take the first actions in turn, and test that the paths allow what `step` does."""
        state = self._model.initial
        for action in islice(actions, _COMPARED):
            family, values = self.of(action)
            values[STATE] = state
            allowed = [
                evaluate(one.result, values)
                for one in family.paths
                if may_hold(one.conditions, values)
            ]
            if (after := self._after(state, action)) is ILLEGAL:
                after = self._after(state, structs.replace(action, output=UNKNOWN))
            elif after not in allowed and ANY not in allowed:
                raise UntraceableError(f"its trace of {action.f} differs from what `step` does")
            state = state if after is ILLEGAL else after

    def _after(self, state: State, action: Action) -> State:
        try:
            return self._model.after(state, action)
        except StepError:  # no order need reach this state
            return ILLEGAL


def _is_symbol(value: Data) -> bool:
    if type(value) is list:
        return len(value) > _ITEMS_MAX and _has_no_dictionary(value)
    return type(value) in (int, str)


def _has_no_dictionary(value: Data) -> bool:
    """A symbol stands for plain data, and never for a dictionary."""
    if type(value) is not list:
        return type(value) in ATOMS
    return ATOMS.issuperset(map(type, value)) or all(map(_has_no_dictionary, value))


def _form_of(value: Data, scalars: list[Data] | None) -> object:
    """Return what tells a value from all others, apart from the values of symbols, which go to `scalars`."""
    kind = type(value)
    if scalars is not None and _is_symbol(value):
        scalars.append(value)
        return kind
    if kind is dict and len(value) <= _ITEMS_MAX:
        return kind, _form_of([*value], None), _form_of([*value.values()], scalars)
    if kind in (list, tuple):
        return kind, *[_form_of(item, scalars) for item in value]
    if value is UNKNOWN or value is None or kind in (int, str, bool, float):
        return kind, repr(value)
    raise UntraceableError(f"an action has a large or unusual {kind.__name__}")
