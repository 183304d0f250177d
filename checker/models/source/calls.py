"""The built-in functions that a trace understands when an argument is unknown."""

import dataclasses
import operator
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any, Final, Protocol

from gong.checker.models.source import terms
from gong.checker.models.source.constructs import may_call, unlisted_value
from gong.checker.models.source.plain_data import is_concrete, is_record
from gong.checker.models.source.symbols import (
    MAPPINGS,
    Context,
    Lazy,
    Symbol,
    UnsupportedConstruct,
    kind_of,
)
from gong.checker.models.source.terms import Data
from gong.checker.support.records import fields_of

_ITERATED_MAX: Final = 100_000
"""An iterator that is passed to an unknown function is run first, and may be endless."""


class Tracer(Context, Protocol):
    """What the functions here need of a trace."""

    state: Symbol

    def callee(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return what to call in place of a function."""

    def attribute(self, value: Data, name: str) -> Data:
        """Return `value.name`."""

    def each(self, source: Data, body: Callable[[Any], Iterator[Data]], shape: None) -> Data:
        """Return `body(source)`, which is a generator expression."""


def call_library(tracer: Tracer, function: Any, *arguments: Data, **options: Data) -> Data:  # noqa: ANN401
    """Call a function whose source is not rewritten."""
    owner = getattr(function, "__self__", None)
    if is_concrete((owner, arguments, options)):
        return _call_on_known(function, arguments, options)
    is_open = bool(arguments) and type(arguments[0]) in (Symbol, Lazy)
    handlers = _ALWAYS | _OPEN if is_open else _ALWAYS
    if is_concrete(owner) and function in handlers:
        return handlers[function](tracer, *arguments, **options)
    if type(function) is operator.itemgetter:
        return function(*arguments)
    if type(owner) is frozenset and function.__name__ == "union":
        return Symbol(tracer, tracer.term(owner)).method("union")(*arguments)
    if _only_moves_values(function, owner):
        if function in (sorted, min, max) or type(owner) is list:
            options |= {"key": tracer.callee(options["key"])} if options.get("key") else {}
        return function(*arguments, **options)
    # A function that knows nothing of symbols may only see an iterator that yields none.
    lists = [_listed(one) for one in arguments]
    if not is_concrete((owner, lists, options)):
        raise _unsupported(function)
    pairs = zip(arguments, lists, strict=True)
    known = tuple(one if one is found else iter(found) for one, found in pairs)
    return _call_on_known(function, known, options)


def _call_on_known(function: Any, arguments: tuple[Data, ...], options: dict[str, Data]) -> Data:  # noqa: ANN401
    if not may_call(function, (*arguments, *options.values())):
        raise _unsupported(function)
    result = function(*arguments, **options)
    if (what := unlisted_value(result, allows_iterators=True)) is not None:
        raise UnsupportedConstruct(what)
    return result


def _unsupported(function: Data) -> UnsupportedConstruct:
    return UnsupportedConstruct(
        f"a call of {getattr(function, '__name__', type(function).__name__)}"
    )


def _listed(value: Data) -> Data:
    if not isinstance(value, Iterator):
        return value
    found = list(islice(value, _ITERATED_MAX))
    if len(found) == _ITERATED_MAX:
        raise UnsupportedConstruct("a very long iterator")
    return found


def _only_moves_values(function: Any, owner: Data) -> bool:  # noqa: ANN401
    """Whether all that a function does with the elements of its arguments goes through their operators."""
    if isinstance(function, type) and is_record(function):
        return True
    if is_record(type(owner)):
        return function.__name__ in ("_replace", "_asdict", "count", "index")
    return type(owner) in (tuple, list, *MAPPINGS) or function in _STRUCTURAL


_STRUCTURAL: Final = (
    tuple, list, dict, len, sorted, min, max, sum, any, all, enumerate, zip, reversed, next,
    frozendict, dataclasses.replace,
)  # fmt: skip


def _converted(kind: type) -> Callable[..., Symbol]:
    def convert(tracer: Tracer, value: Data) -> Symbol:
        elements = tracer.state.iterable(value)
        return tracer.state.call(kind, elements, kind=kind_of(kind()))

    return convert


def _as_set(kind: type) -> Callable[..., Data]:
    def convert(tracer: Tracer, value: Data) -> Data:
        elements = tracer.state.iterable(value)
        return kind(elements) if is_concrete(elements) else _converted(kind)(tracer, elements)

    return convert


def _dict(tracer: Tracer, value: Symbol | Lazy, **entries: Data) -> Symbol:
    source = value.take() if isinstance(value, Lazy) else value
    if source.kind in MAPPINGS:
        result = Symbol(tracer, source.term, dict)
    else:
        result = tracer.state.call(dict, source, kind=dict)
    return tracer.state.call(terms.merged, result, entries, kind=dict) if entries else result


def _frozendict(tracer: Tracer, value: Symbol | Lazy, **entries: Data) -> Symbol:
    return Symbol(tracer, _dict(tracer, value, **entries).term, frozendict)


def _sorted(tracer: Tracer, value: Data, *, key: Data = None, reverse: Data = False) -> Symbol:
    state, elements = tracer.state, tracer.state.iterable(value)
    if key is None:
        return state.call(terms.in_order, elements, bool(reverse), kind=list)
    sort_keys = _map(tracer, key, elements).take()
    return state.call(terms.in_order_of, elements, sort_keys, bool(reverse), kind=list)


def _extreme(function: Callable[..., Data]) -> Callable[..., Data]:
    def find(tracer: Tracer, *values: Data, key: Data = None, **default: Data) -> Data:
        if len(values) > 1:
            return function(*values, key=key and tracer.callee(key))
        ordered = _sorted(tracer, values[0], key=key, reverse=function is max)
        return _next(tracer, Lazy(lambda: ordered), *default.values())

    return find


def _next(tracer: Tracer, iterator: Lazy, *default: Data) -> Symbol:
    elements = iterator.take()
    return (
        tracer.state.call(terms.first, elements, elements.shared(*default))
        if default
        else elements[0]
    )


def _map(tracer: Tracer, function: Data, source: Data) -> Data:
    called = tracer.callee(function)
    return tracer.each(source, lambda elements: (called(one) for one in elements), None)


def _filter(tracer: Tracer, function: Data, source: Data, *, truth: bool = True) -> Data:
    test = bool if function is None else tracer.callee(function)
    return tracer.each(source, lambda ones: (one for one in ones if bool(test(one)) == truth), None)


def _lazily(function: Callable[..., Data]) -> Callable[..., Lazy]:
    def make(tracer: Tracer, source: Data, *others: Data) -> Lazy:
        state, before = tracer.state, getattr(source, "term", None)

        def elements() -> Symbol:
            if getattr(source, "term", None) is not before:
                raise UnsupportedConstruct("a change of a container during an iteration over it")
            return state.call(function, state.iterable(source), *others)

        return Lazy(elements)

    return make


def _applied(function: Callable[..., Data], *, iterates: bool = False) -> Callable[..., Symbol]:
    def apply(tracer: Tracer, value: Data, *others: Data) -> Symbol:
        state = tracer.state
        return state.call(function, state.iterable(value) if iterates else value, *others)

    return apply


def _as_dict(tracer: Tracer, record: Data) -> dict[str, Data]:
    """The real function also converts the dataclasses in the fields."""
    tracer.use("__dataclass_fields__")
    found = fields_of(record)
    if found is None or not all(type(one) is Symbol and one.kind is None for one in found.values()):
        raise UnsupportedConstruct("a call of asdict")
    return found


def _is_instance(tracer: Tracer, value: Data, kinds: Data) -> Data:
    if type(value) is Lazy:
        raise UnsupportedConstruct("the type of an iterator")
    if type(value) is not Symbol:
        return isinstance(value, kinds)
    if value.kind is frozendict:
        return isinstance(frozendict(), kinds)
    return Symbol(tracer, terms.Application(isinstance, (value.term, terms.Constant(kinds))))


_ALWAYS: Final[dict[Any, Callable[..., Data]]] = {
    set: _as_set(set),
    frozenset: _as_set(frozenset),
    map: _map,
    filter: _filter,
    getattr: lambda tracer, value, name: tracer.attribute(value, name),
    isinstance: _is_instance,
    dataclasses.asdict: _as_dict,
}
"""These are used if any argument may hold a symbol."""

_OPEN: Final[dict[Any, Callable[..., Data]]] = {
    tuple: _converted(tuple),
    list: _converted(list),
    dict: _dict,
    frozendict: _frozendict,
    sorted: _sorted,
    min: _extreme(min),
    max: _extreme(max),
    next: _next,
    iter: _lazily(list),
    reversed: _lazily(terms.backwards),
    enumerate: _lazily(terms.enumerated),
    any: lambda tracer, source: bool(_filter(tracer, None, source).take()),
    all: lambda tracer, source: not _filter(tracer, None, source, truth=False).take(),
    len: _applied(len, iterates=True),
    sum: _applied(sum, iterates=True),
    bool: lambda _, value: bool(value),
    **{function: _applied(function) for function in (abs, int, float, round)},
}
"""These are used if the first argument is unknown."""
