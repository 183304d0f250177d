"""How the `value` of an operation becomes the arguments of a method."""

import copy
import dis
import inspect
from collections.abc import Callable
from functools import lru_cache
from inspect import Parameter
from itertools import pairwise
from types import CodeType, FunctionType
from typing import Any, Final

from gong.checker.values import Value, Wrapped, show, token
lazy from gong.checker.models.classes.results import readable
lazy from gong.history.formats.structs import UNNAMED, is_zero, name_field, named, snake_case
lazy from gong.history.schema.fields import plain
lazy from gong.history.typed_values import Decoder
lazy from gong.methods import signature_of

BLOCK_METHODS: Final = ("__enter__", "__exit__")
"""The methods that a `with` statement calls."""

_IMMUTABLE: Final = frozenset({type(None), bool, int, float, str, bytes})

_LOADS_OF_CONSTANT: Final = ("LOAD_CONST", "LOAD_COMMON_CONSTANT")
"""Python loads None with the second instruction."""

_ANY_ARGUMENTS: Final = inspect.Signature([Parameter("arguments", Parameter.VAR_POSITIONAL)])

type Arguments = tuple[list[Value], dict[str, Value]]


class Named(dict[str, Value]):
    """Arguments by the names of their parameters."""


class Bound(Wrapped):
    """The arguments of a recorded call, which its `value` does not determine. They are encoded."""

    def __init__(self, arguments: Arguments, decoder: Decoder, value: Value) -> None:
        super().__init__(value)
        self._arguments, self._decoder = arguments, decoder
        self._text = repr(arguments)
        self.problem: str | None = None
        """Why the arguments do not fit the model's method."""

    def decoded(self) -> Arguments:
        """Return new copies of the arguments.

        Raises:
            ValueError: an argument was not saved, or is damaged.
        """
        by_position, by_name = self._arguments
        decoded = self._decoder.decoded
        return decoded(by_position), {name: decoded(item) for name, item in by_name.items()}

    def __eq__(self, other: object) -> bool:
        return type(other) is Bound and self._text == other._text

    def __hash__(self) -> int:
        return hash(self._text)

    def __repr__(self) -> str:
        try:
            by_position, by_name = self.decoded()
        except ValueError:
            return show(self.data)
        if len(by_position) == 1 and not by_name:
            return _shown(by_position[0])
        pairs = (f"{name}={_shown(item)}" for name, item in by_name.items())
        return f"[{', '.join([*map(_shown, by_position), *pairs])}]"


def _shown(value: Value) -> str:
    method: object = type(value).__repr__
    return show(readable(value) if method is object.__repr__ else value)


class Parameters:
    """The parameters of a bound method or of a class."""

    def __init__(self, name: str, function: Callable[..., Any]) -> None:
        try:
            signature = signature_of(function)
        except ValueError:  # many methods of built-in types have no signature
            signature = _ANY_ARGUMENTS
        all_of = list(signature.parameters.values())
        self._name, self._signature = name, signature
        self._listed = [one for one in all_of if one.kind is not Parameter.VAR_KEYWORD]
        self._has_rest = any(one.kind is Parameter.VAR_POSITIONAL for one in all_of)
        self._is_single = len(all_of) == len(self._listed) == 1 and not self._has_rest
        self._needs_one = any(
            one.default is one.empty and one.kind is not Parameter.VAR_POSITIONAL
            for one in self._listed
        )
        self._by_name = [one.name for one in all_of if one.kind is Parameter.KEYWORD_ONLY]
        self._has_named_rest = len(self._listed) < len(all_of)
        self._is_positional = not self._by_name
        self._plain_names = {plain(name): name for name in signature.parameters}
        self._fitting: set[tuple[object, ...]] = set()
        """The numbers and names of arguments that are known to fit."""
        self.are_none: Final = not all_of
        self.signature: Final = None if signature is _ANY_ARGUMENTS else signature
        are_ordinary = name not in BLOCK_METHODS and all(
            one.kind is Parameter.POSITIONAL_OR_KEYWORD and one.default is one.empty
            for one in all_of
        )
        self.positional: Final = tuple(signature.parameters) if are_ordinary else None
        """The names of the parameters, if each is required and can be passed by position or by name."""

    def unpacked(self, value: Value, key: Value) -> Value:
        """Return the usual form of a value for which `is_request` holds.

        The fields of a request fill the parameters of the same names. The other fields must be unset, or be the key.
        """
        data = named(value, is_enum=self._name != UNNAMED)[1]
        if not isinstance(data, dict):
            return data
        names = self._plain_names
        takes_whole = self._is_single and (bool(data) or self._needs_one)
        if takes_whole and names.keys().isdisjoint(map(plain, data)):
            return data if name_field(value) is None else value
        used = {
            names.get(plain(field), snake_case(field)): item
            for field, item in data.items()
            if plain(field) in names or not (is_zero(item) or token(item) == token(key))
        }
        return Named(used) if used or not self.are_none else None

    def is_request(self, value: Value) -> bool:
        """Whether the value itself names this method, as the request of a Go or Rust test does."""
        if isinstance(value, str):
            return self.are_none and snake_case(value) == self._name
        if type(value) is not dict or not all(isinstance(name, str) for name in value):
            return False
        return named(value, is_enum=self._name != UNNAMED)[0] == self._name

    def arguments(self, value: Value) -> Arguments:
        """Return the arguments. They are copies, because the method may keep or change them."""
        if value is None and not self._needs_one:
            return [], {}
        if self._is_positional and type(value) in _IMMUTABLE:
            return [value], {}
        if self._is_positional and type(value) is list:
            return [_copied(value)] if self._is_single else _copied(value), {}
        if type(value) is Bound:
            return value.decoded()
        if type(value) is Named:
            return [], {name: _copied(item) for name, item in value.items()}
        value = _copied(value)
        if self._is_single:
            given = [value]
        elif isinstance(value, (dict, frozendict)) and self._are_names(by_name := dict(value)):
            return [], by_name
        else:
            given = list(value) if isinstance(value, list | tuple) else [value]
        by_position = len(self._listed) - len(self._by_name)
        if self._has_rest or not by_position < len(given) <= len(self._listed):
            return given, {}
        return given[:by_position], dict(zip(self._by_name, given[by_position:], strict=False))

    def direct_types(self) -> frozenset[type]:
        """Return the types of value that `arguments` passes as no argument (None), as one, or as all (a list)."""
        if not self._is_positional or self._name in BLOCK_METHODS:
            return frozenset()
        types: set[type] = set(_IMMUTABLE)
        if self._needs_one:
            types.remove(type(None))
        if not self._is_single:
            types.add(list)
        return frozenset(types)

    def _are_names(self, value: dict[Value, Value]) -> bool:
        if self._has_named_rest:
            return all(isinstance(name, str) for name in value)
        return not self._has_rest and value.keys() <= self._signature.parameters.keys()

    def accept(self, count: int) -> bool:
        """Whether this many arguments fit."""
        if self._is_single or not count:
            return count == 1 or not (count or self._needs_one)
        return self.problem([0] * count) is None

    def problem(self, value: Value) -> str | None:
        """Return why the value does not fit the parameters, or None if it does."""
        if type(value) is Bound:
            return value.problem and f"the call of {self._name} {value.problem}"
        by_position, by_name = self.arguments(value)
        if (shape := (len(by_position), *by_name)) in self._fitting:
            return None
        try:
            self._signature.bind(*by_position, **by_name)
        except TypeError:
            names = ", ".join(self._signature.parameters)
            expected = "null" if self.are_none else f"the list [{names}]"
            if type(value) is Named:
                expected = "a parameter for each field that is set, or `**others`"
            return (
                f"the value {show(value)} does not fit the parameters of {self._name}({names}); "
                f"expected {expected}"
            )
        self._fitting.add(shape)
        return None


class ExitParameters(Parameters):
    """Those of `__exit__`, whose value is null or names the class of the exception that left the block."""

    def __init__(self, function: Callable[..., Any], decoder: Decoder) -> None:
        super().__init__("__exit__", function)
        self._decoder = decoder

    def arguments(self, value: Value) -> Arguments:
        """Return the arguments that a `with` statement passes, but no traceback."""
        if value is None:
            return [None, None, None], {}
        if not isinstance(value, str):
            return super().arguments(value)
        error = self._decoder.exception(value)
        return [type(error), error, None], {}


def _copied(value: Value) -> Value:
    if type(value) in _IMMUTABLE:
        return value
    if type(value) is not list:
        return copy.deepcopy(value)
    for item in value:
        if type(item) not in _IMMUTABLE:
            return list(map(_copied, value))
    return value.copy()


def returns_nothing(function: object) -> bool:
    """Return whether the function is written in Python, and None is all that it can return."""
    if not isinstance(function, FunctionType) or inspect.isgeneratorfunction(function):
        return False
    return _returns_only_none(function.__code__)


@lru_cache(maxsize=1024)
def _returns_only_none(code: CodeType) -> bool:
    for before, one in pairwise(dis.get_instructions(code)):
        if one.opname == "RETURN_CONST" and one.argval is not None:
            return False
        is_none = before.opname in _LOADS_OF_CONSTANT and before.argval is None
        if one.opname == "RETURN_VALUE" and (one.is_jump_target or not is_none):
            return False
    return True
