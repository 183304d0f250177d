"""Prove from the trace of a `step` what a result shows of the fields of the state.

These are the facts that `gong.checker.models.watching.locality` proves for a class. A *field* is a part of the state
that is not a tuple or a record itself.

Python finds 1, 1.0, True and a member of an `IntEnum` equal, although `step` may treat them differently. A comparison
with a result therefore gives the value of a term only if the types that the term can have rule out such a pair.
"""

import operator
from collections.abc import Iterator, Sequence
from functools import cached_property
from types import NoneType
from typing import Final

from gong.checker.limits import watched
from gong.checker.model import UNKNOWN, Action, State
from gong.checker.models.source import terms
from gong.checker.models.source.families import Families, Family, Values
from gong.checker.models.source.terms import (
    ANY,
    STATE,
    Application,
    Constant,
    Data,
    Path,
    Term,
    Variable,
    call,
    evaluate,
    may_hold,
    subterms,
)
from gong.checker.models.source.tracing import is_tuple_or_record, parts_of
from gong.checker.support.records import field_names

_Types = frozenset[type]
"""The types that a term can have. `object` stands for any."""

_ARITHMETIC: Final = (
    operator.add, operator.sub, operator.mul, operator.floordiv, operator.mod, operator.neg,
)  # fmt: skip

_TESTS: Final = (operator.eq, operator.lt, operator.le, operator.gt, operator.ge, operator.not_)


class Fields:
    """What the results of one history show."""

    def __init__(self, families: Families, initial: State) -> None:
        self._initial, self._families = initial, families
        self._fields = self._split(STATE)
        self._types: dict[tuple[type, ...], dict[Term, _Types]] = {}
        """The types of the fields, for those of the state in which the history begins."""

    @cached_property
    def is_possible(self) -> bool:
        """False if `after` is None for every action."""
        for path in (path for family in self._families for path in family.paths):
            known: dict[Term, Term] = {term: Variable(-1) for term, _ in _equalities(path)}
            fields = (_substituted(one, known) for one in self._split(path.result))
            if not any(STATE in subterms(one) for one in fields):
                return True
        return False

    def after(self, action: Action, initial: State) -> State | None:
        """Return the state right after a completed action, or None if the action does not determine that."""
        family, values = self._families.of(action)
        types = self._field_types(initial) | _symbol_types(family)
        states = set()
        for path in _possible(family, values):
            known: dict[Term, Term] = {name: Constant(value) for name, value in values.items()}
            for term, other in _equalities(path):
                value = evaluate(other, values | {STATE: ANY})
                if value is not ANY and _are_distinct(_types_of(term, types) | {type(value)}):
                    known[term] = Constant(value)
            fields = [_substituted(one, known) for one in self._split(path.result)]
            found = [one.value for one in fields if isinstance(one, Constant)]
            if len(found) < len(fields):
                return None
            try:
                states.add(_assembled(self._initial, iter(found)))
            except TypeError:  # the search reports a state that cannot be hashed
                return None
        return states.pop() if len(states) == 1 else None

    def rising_values(self, actions: Sequence[Action]) -> dict[str, list[int | None]]:
        """Return the integer fields that no action lowers, each with the value that each action shows, or None."""
        found = {}
        firsts = map(evaluate, self._fields, [{STATE: self._initial}] * len(self._fields))
        names = _names(self._initial, "state")
        for number, (name, first) in enumerate(zip(names, firsts, strict=True)):
            if type(first) is int and (shown := self._rising(number, actions)) is not None:
                found[name] = shown
        return found

    def _rising(self, number: int, actions: Sequence[Action]) -> list[int | None] | None:
        """Return None unless each path adds nothing but integers that are not negative to the field."""
        field = self._fields[number]
        amounts: dict[int, list[Term]] = {}
        showing: dict[int, Term | None] = {}
        """For each family, by its identity, what it adds and what is equal to the field before or after it."""
        for family in self._families:
            amounts[id(family)], equal = [], set[Term | None]()
            for path in family.paths:
                after = self._split(path.result)[number]
                if (added := _amounts(after, field)) is None:
                    return None
                amounts[id(family)] += added
                others = (other for term, other in _equalities(path) if term in (field, after))
                equal.add(next(others, None))
            showing[id(family)] = equal.pop() if len(equal) == 1 else None
        shown: list[int | None] = []
        for action in watched(actions):
            family, values = self._families.of(action)
            values[STATE] = ANY
            numbers = [evaluate(one, values) for one in amounts[id(family)]]
            if not all(type(one) is int and one >= 0 for one in numbers):
                return None
            value = evaluate(showing[id(family)] or ANY, values)
            shown.append(value if type(value) is int and action.output is not UNKNOWN else None)
        return shown

    def _split(self, state: Term) -> list[Term]:
        return list(_fields_in(state, self._initial))

    def _field_types(self, initial: State) -> dict[Term, _Types]:
        """Follow all paths until no field gets another type."""
        firsts = tuple(type(evaluate(one, {STATE: initial})) for one in self._fields)
        if firsts not in self._types:
            types = {one: frozenset({t}) for one, t in zip(self._fields, firsts, strict=True)}
            before = None
            while types != before:
                before = types.copy()
                for family in watched(list(self._families)):
                    known = types | _symbol_types(family)
                    for path in family.paths:
                        for one, after in zip(self._fields, self._split(path.result), strict=True):
                            types[one] |= _types_of(after, known)
            self._types[firsts] = types
        return self._types[firsts]


def _parts(shape: State) -> list[State]:
    return parts_of(shape) if is_tuple_or_record(type(shape)) else []


def _fields_in(state: Term, shape: State) -> Iterator[Term]:
    """Yield the terms of the fields of a state that has the tuples and records of `shape`."""
    if not (parts := _parts(shape)):
        yield state
        return
    match state:
        case Application(terms.make_tuple, given):
            inner = given
        case Application(terms.make_record, given):
            inner = given[1:]
        case _:
            inner = tuple(call(terms.field, state, Constant(at)) for at in range(len(parts)))
    for term, part in zip(inner, parts, strict=True):
        yield from _fields_in(term, part)


def _assembled(shape: State, fields: Iterator[Data]) -> State:
    if not (parts := [_assembled(part, fields) for part in _parts(shape)]):
        return next(fields)
    return tuple(parts) if type(shape) is tuple else terms.make_record(type(shape), *parts)


def _names(shape: State, name: str) -> Iterator[str]:
    if not (parts := _parts(shape)):
        yield name
    names = field_names(type(shape))
    for at, part in enumerate(parts):
        yield from _names(part, f"{name}.{names[at]}" if names else f"{name}[{at}]")


def _possible(family: Family, values: Values) -> list[Path]:
    return [one for one in family.paths if may_hold(one.conditions, values | {STATE: ANY})]


def _equalities(path: Path) -> Iterator[tuple[Term, Term]]:
    """Yield each term of the state that a path finds equal to a term without the state, and that other term."""
    for condition, truth in path.conditions:
        if truth and isinstance(condition, Application) and condition.function is operator.eq:
            for term, other in (condition.arguments, condition.arguments[::-1]):
                if STATE in subterms(term) and STATE not in subterms(other):
                    yield term, other


def _substituted(term: Term, known: dict[Term, Term]) -> Term:
    if term in known or not isinstance(term, Application):
        return known.get(term, term)
    return call(term.function, *(_substituted(one, known) for one in term.arguments))


def _amounts(after: Term, field: Term) -> list[Term] | None:
    """Return what a term adds to a field, or None if it is not such a sum."""
    if isinstance(after, Application) and after.function is operator.add:
        for rest, amount in (after.arguments, after.arguments[::-1]):
            if STATE not in subterms(amount) and (earlier := _amounts(rest, field)) is not None:
                return [*earlier, amount]
    return [] if after == field else None


def _symbol_types(family: Family) -> dict[Term, _Types]:
    return {variable: frozenset({kind}) for variable, kind in family.types.items()}


def _types_of(term: Term, known: dict[Term, _Types]) -> _Types:
    if term in known:
        return known[term]
    if isinstance(term, Constant):
        return frozenset({type(term.value)})
    if isinstance(term, Application):
        given = frozenset[type]().union(*(_types_of(one, known) for one in term.arguments))
        if term.function in _TESTS:
            return frozenset({bool})
        if given <= {NoneType, bool, int, str} and term.function in _ARITHMETIC:
            return frozenset(int if one is bool else one for one in given - {NoneType})
    return frozenset({object})


def _are_distinct(types: _Types) -> bool:
    """Whether equal values of these types are the same value."""
    return types <= {NoneType, str, int} or types <= {NoneType, str, bool}
