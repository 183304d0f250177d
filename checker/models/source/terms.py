"""Terms: what `step` computes from a state that is left open.

A term applies pure Python functions to constants and to the state, so its meaning is that of Python itself.
Only *plain data* occurs in it: built-in values and records without special methods.
"""

import enum
from collections.abc import Callable, Iterable, Iterator
from decimal import Decimal
from fractions import Fraction
from functools import cached_property
from itertools import product
from typing import Any, Final, NamedTuple

from msgspec import Struct

from gong.checker.limits import current_meter
from gong.checker.support.records import field_names

Data = Any

_ELEMENT_WORK: Final = 4
"""The work of evaluating one path of a comprehension for one element."""


class Constant:
    """A value. Unlike Python, this tells 1 from 1.0 and True, and it can hold a list."""

    def __init__(self, value: Data) -> None:
        self.value: Final = value

    @cached_property
    def _text(self) -> str:
        return repr(self.value)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Constant):
            return False
        return self is other or (self.value == other.value and self._text == other._text)

    def __hash__(self) -> int:
        return hash(self._text)

    def __repr__(self) -> str:
        return self._text


class Variable(Struct, frozen=True):
    """The state, or the current element of the comprehension at this depth. Below 0, it is a part of the action."""

    depth: int


class Application(Struct, frozen=True):
    """The result of a pure function."""

    function: Callable[..., Data]
    arguments: tuple[Term, ...]


class Condition(NamedTuple):
    """The truth value that a term must have."""

    term: Term
    truth: bool


class Path(NamedTuple):
    """One way through a function, and what it returns."""

    conditions: tuple[Condition, ...]
    result: Term


class Each(Struct, frozen=True):
    """A list comprehension. An element yields the result of the path that it takes, if there is one."""

    source: Term
    variable: Variable
    paths: tuple[Path, ...]


class Anything(enum.Enum):
    """A value about which nothing is known. It is both a term and a result of `evaluate`."""

    ANY = enum.auto()


class Absence(enum.Enum):
    """The value of a key that a map does not have."""

    ABSENT = enum.auto()


class OneOf(Struct, frozen=True):
    """A value that is one of several. A function of a term may return this."""

    values: tuple[Data, ...]


Term = Constant | Variable | Application | Each | Anything

STATE: Final = Variable(0)
ANY: Final = Anything.ANY
ABSENT: Final = Absence.ABSENT

ATOMS: Final = frozenset({type(None), bool, int, str, bytes, Decimal, Fraction})
"""The plain types without parts. Floats other than NaN are plain too."""


def call(function: Callable[..., Data], *arguments: Term) -> Term:
    """Return the term for a call. It is computed at once if its arguments are known."""
    if any(one is ANY for one in arguments):
        return ANY
    term = Application(function, arguments)
    if not all(type(one) is Constant for one in arguments):
        return term
    value = evaluate(term, {})
    if isinstance(value, OneOf):
        return term
    return ANY if value is ANY else Constant(value)


def evaluate(term: Term, values: dict[Variable, Data]) -> Data:
    """Return the value of a term, or a `OneOf`, or `ANY` if a function fails."""
    match term:
        case Constant():
            return term.value
        case Variable():
            return values[term]
        case Application(function, arguments):
            return _apply(function, [evaluate(one, values) for one in arguments])
        case Each():
            return _each(term, values)
    return ANY


def may_hold(conditions: Iterable[Condition], values: dict[Variable, Data]) -> bool:
    """Return False only if some condition certainly fails."""
    for term, truth in conditions:
        if all(one is not ANY and bool(one) != truth for one in options(evaluate(term, values))):
            return False
    return True


def options(value: Data) -> tuple[Data, ...]:
    """Return the values that a result of `evaluate` stands for."""
    return value.values if type(value) is OneOf else (value,)


def subterms(term: Term) -> Iterator[Term]:
    """Yield the term and all its parts."""
    yield term
    if isinstance(term, Application):
        for one in term.arguments:
            yield from subterms(one)
    elif isinstance(term, Each):
        yield from subterms(term.source)
        for path in term.paths:
            for one in (path.result, *(condition.term for condition in path.conditions)):
                yield from subterms(one)


def _apply(function: Callable[..., Data], arguments: list[Data]) -> Data:
    for one in arguments:
        if one is ANY:
            return ANY
        if type(one) is OneOf:
            results = (_apply(function, list(some)) for some in product(*map(options, arguments)))
            return OneOf(tuple(value for result in results for value in options(result)))
    try:
        return function(*arguments)
    except ArithmeticError, AttributeError, LookupError, TypeError, ValueError:
        return ANY  # knowing nothing is always right


def _each(term: Each, values: dict[Variable, Data]) -> Data:
    source = evaluate(term.source, values)
    if not isinstance(source, tuple | list | frozenset | set | str):
        return ANY
    current_meter().spend(_ELEMENT_WORK * len(source) * len(term.paths))
    found = []
    for element in source:
        inner = values | {term.variable: element}
        for conditions, result in term.paths:
            for condition, truth in conditions:
                value = evaluate(condition, inner)
                if value is ANY or type(value) is OneOf:
                    return ANY
                if bool(value) != truth:
                    break
            else:
                found.append(evaluate(result, inner))
                break
    return ANY if any(one is ANY or type(one) is OneOf for one in found) else found


# The functions of terms, in addition to those of `builtins` and `operator`. None changes its arguments.


def make_tuple(*items: Data) -> tuple[Data, ...]:
    """`(a, b)`."""
    return items


def make_list(*items: Data) -> list[Data]:
    """`[a, b]`."""
    return list(items)


def make_record(kind: type, *fields: Data) -> Data:
    """A named tuple or a dataclass."""
    return kind(**dict(zip(field_names(kind) or (), fields, strict=True)))


def field(record: Data, number: int) -> Data:
    """A field of a tuple or a dataclass."""
    if isinstance(record, tuple):
        return record[number]
    return getattr(record, (field_names(type(record)) or ())[number])


def items(mapping: dict[Data, Data]) -> list[tuple[Data, Data]]:
    """`list(mapping.items())`."""
    return list(mapping.items())


def keys(mapping: dict[Data, Data]) -> list[Data]:
    """`list(mapping)`."""
    return list(mapping)


def values_of(mapping: dict[Data, Data]) -> list[Data]:
    """`list(mapping.values())`."""
    return list(mapping.values())


def merged(mapping: dict[Data, Data], newer: dict[Data, Data]) -> dict[Data, Data]:
    """`mapping | newer`, which also stands for the assignment of a key."""
    return mapping | newer


def without_key(mapping: dict[Data, Data], key: Data) -> dict[Data, Data]:
    """The mapping after `pop(key, None)`."""
    return {name: value for name, value in mapping.items() if name != key}


def without_first(elements: list[Data], element: Data) -> list[Data]:
    """The list after `remove(element)`."""
    at = elements.index(element)
    return elements[:at] + elements[at + 1 :]


def first(elements: list[Data], default: Data) -> Data:
    """`next(iter(elements), default)`."""
    return elements[0] if elements else default


def or_default(value: Data, default: Data) -> Data:
    """`mapping.get(key, default)`, given the value of the key."""
    return default if value is ABSENT else value


def is_present(value: Data) -> bool:
    """`key in mapping`, given the value of the key."""
    return value is not ABSENT


def in_order(elements: Data, reverse: bool) -> list[Data]:
    """`sorted` without a key."""
    return sorted(elements, reverse=reverse)


def in_order_of(elements: Data, sort_keys: list[Data], reverse: bool) -> list[Data]:
    """`sorted` with a key, which has been computed for each element."""
    pairs = sorted(zip(sort_keys, elements, strict=True), key=lambda one: one[0], reverse=reverse)
    return [element for _, element in pairs]


def backwards(elements: Data) -> list[Data]:
    """`list(reversed(elements))`."""
    return list(reversed(elements))


def enumerated(elements: Data, start: int = 0) -> list[tuple[int, Data]]:
    """`list(enumerate(elements, start))`."""
    return list(enumerate(elements, start))


def method(name: str, receiver: Data, *arguments: Data) -> Data:
    """A method of a built-in type that changes nothing."""
    return getattr(receiver, name)(*arguments)


def is_mapping(term: Term) -> bool:
    """Whether a term may be a dictionary. A state is hashable, and its frozendicts are only used as `dict(...)`."""
    match term:
        case Constant():
            return isinstance(term.value, dict | frozendict)
        case Application(function, arguments) if function in (first, dict.get, or_default):
            return is_mapping(arguments[-1])
        case Application(function):
            return function in (dict, frozendict, merged, without_key)
    return False
