"""`Symbol`: the object that stands for an unknown value while `step` runs.

Its operators build terms. Whatever would need the value itself, such as a hash or an iteration, raises
`UnsupportedConstruct`. So does every use that this module does not describe exactly.
"""

import operator
from collections.abc import Callable
from functools import partial
from typing import Any, Final, NoReturn, Protocol

from gong.checker.model import ILLEGAL, UNKNOWN
from gong.checker.models.source import terms
from gong.checker.models.source.terms import Application, Constant, Data, Term


class UnsupportedConstruct(BaseException):
    """`step` does something that cannot be traced. The model's own handlers must not catch this."""


class Context(Protocol):
    """The run of `step` to which a symbol belongs."""

    def decide(self, term: Term) -> bool:
        """Return the truth value that the term has on this path."""

    def term(self, value: Data, *, is_nested: bool = False) -> Term:
        """Return the term for a value. `is_nested` says that the result may share the value."""

    def mutate(self) -> None:
        """Note that something is about to be changed in place."""

    def use(self, name: str) -> None:
        """Note that this attribute is taken to be a field, or a method of a built-in type."""


Kind = type[list[Any]] | type[set[Any]] | type[dict[Any, Any]] | type[frozendict[Any, Any]] | None
"""The type of a container that `step` has made and may change, `frozendict`, or None for any other value.

The term of a frozendict is that of an equal dictionary, so that the rules for dictionaries apply to it.
"""

MAPPINGS: Final = (dict, frozendict)


def _reject(what: str) -> Callable[..., NoReturn]:
    def reject(*_: object) -> NoReturn:
        raise UnsupportedConstruct(what)

    return reject


def _binary(function: Callable[..., Data], *, is_reflected: bool = False) -> Any:  # noqa: ANN401
    def apply(self: Symbol, other: Data) -> Symbol:
        operands = (other, self) if is_reflected else (self, other)
        kind = kind_of(operands[0])
        if any(type_of(one) in MAPPINGS for one in operands):
            if function is not operator.or_:
                raise UnsupportedConstruct("arithmetic with a dictionary")
            kind = frozendict if type_of(operands[0]) is frozendict else dict
            return self.call(terms.merged, *operands, kind=kind)
        return self.call(function, *operands, kind=kind)

    return apply


def _comparison(function: Callable[..., Data]) -> Any:  # noqa: ANN401
    return lambda self, other: self.call(function, self, other)


def _in_place(function: Callable[..., Data]) -> Any:  # noqa: ANN401
    def apply(self: Symbol, other: Data) -> Symbol:
        if self.kind is list and function is operator.add:
            other = self.call(list, self.iterable(other), kind=list)
        result: Symbol = _binary(function)(self, other)
        if self.kind is frozendict:
            return result
        if self.kind is None:
            self.context.mutate()  # the value could be a list inside another one
            return result
        return self.become(result)

    return apply


class Symbol:
    """An unknown value."""

    def __init__(self, context: Context, term: Term, kind: Kind = None) -> None:
        self.context: Final = context
        self.term = term
        self.kind: Final = kind

    def call(self, function: Callable[..., Data], *values: Data, kind: Kind = None) -> Symbol:
        """Return the symbol for a call."""
        return Symbol(
            self.context, Application(function, tuple(map(self.context.term, values))), kind
        )

    def iterable(self, value: Data) -> Data:
        """Return a value with the elements that an iteration over `value` yields, and that is no dictionary."""
        if type(value) is Lazy:
            return value.take()
        if type(value) is not Symbol:
            return value if type(value) in (tuple, list, set, frozenset) else list(value)
        if value.kind not in MAPPINGS and terms.is_mapping(value.term):
            raise UnsupportedConstruct("an iteration over what may be a dictionary")
        return self.call(terms.keys, value) if value.kind in MAPPINGS else value

    def become(self, other: Symbol) -> Symbol:
        """Change this container in place."""
        if kind_of(self) is None:
            raise UnsupportedConstruct("a change of the state in place")
        self.context.mutate()
        self.term = other.term
        return self

    def shared(self, value: Data) -> Symbol:
        """Return a value that is stored in a container, or that a call may return."""
        return Symbol(self.context, self.context.term(value, is_nested=True))

    def attribute(self, name: str) -> Data:
        """Return an attribute that is not called at once. It is a field, unless the type of this value is known."""
        if self.kind is not None:
            return self.method(name)
        if any(hasattr(kind, name) for kind in _BUILT_IN):
            raise UnsupportedConstruct(f"`{name}`, which may be a field or a built-in method")
        self.context.use(name)
        return self.call(getattr, self, name)

    def method(self, name: str) -> SymbolicMethod:
        """Return a method of a built-in type."""
        self.context.use(name)
        if (function := _METHODS[self.kind].get(name)) is not None:
            return SymbolicMethod(function, self)
        if name in _PURE_METHODS:
            return SymbolicMethod(partial(self.call, terms.method, name), self)
        raise UnsupportedConstruct(f"the method {name}")

    def __bool__(self) -> bool:
        return self.context.decide(self.term)

    def __eq__(self, other: object) -> Any:  # noqa: ANN401
        if other is UNKNOWN or other is ILLEGAL:
            return False  # a state is plain data
        if (
            type(other) is bool
            and isinstance(self.term, Application)
            and self.term.function in _TESTS
        ):
            return self if other else self.call(operator.not_, self)
        left, right = (other, self) if type(other) is Symbol else (self, other)
        return self.call(operator.eq, left, right)

    def __ne__(self, other: object) -> Any:  # noqa: ANN401
        is_equal = self == other
        return is_equal is False or self.call(operator.not_, is_equal)

    def __getitem__(self, key: Data) -> Symbol:
        is_slice = type(key) is slice
        return self.call(operator.getitem, self, key, kind=self.kind if is_slice else None)

    def __setitem__(self, key: Data, value: Data) -> None:
        if self.kind is not dict:
            raise UnsupportedConstruct("an assignment to an element of a list of unknown length")
        entry = self.call(dict, [(key, self.shared(value))])
        self.become(self.call(terms.merged, self, entry))

    def __delitem__(self, key: Data) -> None:
        self.method("pop")(key)

    def __neg__(self) -> Symbol:
        return self.call(operator.neg, self)

    __lt__, __le__ = _comparison(operator.lt), _comparison(operator.le)
    __gt__, __ge__ = _comparison(operator.gt), _comparison(operator.ge)
    __hash__ = _reject("a value from the state as a key of a set or dictionary")
    __iter__ = _reject("a loop over the state")
    __len__ = __index__ = __int__ = __float__ = _reject("a number from the state in this place")
    __str__ = __repr__ = __format__ = _reject("the state in a string")


for _name in ("add", "sub", "mul", "floordiv", "truediv", "mod", "or_", "and_", "xor"):
    _function, _method = getattr(operator, _name), _name.rstrip("_")
    setattr(Symbol, f"__{_method}__", _binary(_function))
    setattr(Symbol, f"__r{_method}__", _binary(_function, is_reflected=True))
    setattr(Symbol, f"__i{_method}__", _in_place(_function))


class Lazy:
    """An iterator over unknown elements, or a view of a dictionary. It only supports passing it to a function."""

    def __init__(self, make: Callable[[], Symbol], *, is_iterator: bool = True) -> None:
        self._make, self._is_iterator, self._is_used = make, is_iterator, False

    def take(self) -> Symbol:
        """Return the list of the elements as they are now."""
        if self._is_used and self._is_iterator:
            raise UnsupportedConstruct("a second use of an iterator")
        self._is_used = True
        return self._make()

    __bool__ = __eq__ = __ne__ = _reject("a comparison with an iterator or a view")
    __iter__ = __hash__ = __repr__ = _reject("a loop over the state")


class SymbolicMethod(partial[Any]):
    """A method of a symbol. It can only be called."""

    __bool__ = __eq__ = __ne__ = __hash__ = _reject("a method as a value")


def type_of(value: Data) -> Data:
    """Return the type of a known value, or the kind of a symbol."""
    return value.kind if type(value) is Symbol else type(value)


def kind_of(value: Data) -> Kind:
    """Return the type of a container that can be changed, or None."""
    kind = type_of(value)
    return kind if kind in (list, set, dict) else None


def _set_operation(function: Callable[..., Data], *, is_in_place: bool = False) -> Any:  # noqa: ANN401
    def apply(self: Symbol, other: Data) -> Symbol | None:
        result = self.call(function, self, self.call(set, self.iterable(other)), kind=self.kind)
        if not is_in_place:
            return result
        self.become(result)
        return None

    return apply


def _changed(self: Symbol, result: Symbol) -> None:
    self.become(result)


def _pop_from_list(self: Symbol, position: Data = -1) -> Symbol:
    if type(position) is not int or position not in (0, -1):
        raise UnsupportedConstruct("a removal from the middle of a list")
    element = self[position]
    self.become(self[1:] if position == 0 else self[:-1])
    return element


def _insert(self: Symbol, position: Data, element: Data) -> None:
    if type(position) is not int or position != 0:
        raise UnsupportedConstruct("an insertion in the middle of a list")
    self.become(self.call(operator.add, [element], self))


def _get(self: Symbol, key: Data, default: Data = None) -> Symbol:
    return self.call(dict.get, self, key, self.shared(default))


def _pop_from_dict(self: Symbol, key: Data, default: Data = None) -> Symbol:
    """Without a default, the real method may raise an exception, and then no order takes this path."""
    value = _get(self, key, default)
    self.become(self.call(terms.without_key, self, key))
    return value


def _set_default(self: Symbol, key: Data, default: Data = None) -> Symbol:
    self[key] = value = _get(self, key, default)
    return value


def _update(self: Symbol, other: Data) -> None:
    self.become(self.call(terms.merged, self, self.call(dict, other)))


def _view(function: Callable[..., Data]) -> Callable[[Symbol], Lazy]:
    return lambda self: Lazy(lambda: self.call(function, self), is_iterator=False)


_SET_METHODS: Final = {
    "union": _set_operation(operator.or_),
    "difference": _set_operation(operator.sub),
    "intersection": _set_operation(operator.and_),
}

_CONTAINER_METHODS: Final[dict[str, Callable[..., Any]]] = {
    "copy": lambda self: Symbol(self.context, self.term, self.kind),
    "clear": lambda self: _changed(self, Symbol(self.context, Constant(self.kind()))),
}

_MAPPING_METHODS: Final[dict[str, Callable[..., Any]]] = {
    "copy": _CONTAINER_METHODS["copy"],
    "get": _get,
    "items": _view(terms.items),
    "keys": _view(terms.keys),
    "values": _view(terms.values_of),
}

_METHODS: Final[dict[Kind, dict[str, Callable[..., Any]]]] = {
    None: _SET_METHODS,
    frozendict: _MAPPING_METHODS,
    list: _CONTAINER_METHODS
    | {
        "append": lambda self, element: _changed(self, self + [element]),  # noqa: RUF005
        "extend": lambda self, other: _changed(self, self.__iadd__(other)),
        "insert": _insert,
        "pop": _pop_from_list,
        "remove": lambda self, one: _changed(self, self.call(terms.without_first, self, one)),
        "sort": lambda self: _changed(self, self.call(terms.in_order, self, False)),
    },
    set: _CONTAINER_METHODS
    | _SET_METHODS
    | {
        "add": lambda self, element: self.method("update")([element]),
        "discard": lambda self, element: self.method("difference_update")([element]),
        "remove": lambda self, element: self.method("difference_update")([element]),
        "update": _set_operation(operator.or_, is_in_place=True),
        "difference_update": _set_operation(operator.sub, is_in_place=True),
    },
    dict: _CONTAINER_METHODS
    | _MAPPING_METHODS
    | {"pop": _pop_from_dict, "setdefault": _set_default, "update": _update},
}

_TESTS: Final = (
    operator.eq, operator.lt, operator.le, operator.gt, operator.ge, operator.not_,
    operator.contains,
)  # fmt: skip
"""The functions that return True or False."""

_PURE_METHODS: Final = frozenset({
    "count", "index", "issubset", "issuperset", "isdisjoint", "startswith", "endswith", "lower",
    "upper", "strip", "lstrip", "rstrip", "removeprefix", "removesuffix", "split", "partition",
})  # fmt: skip

_BUILT_IN: Final = (tuple, list, frozenset, set, dict, str, int, float)
