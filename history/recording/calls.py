"""Take down the arguments and the result of one call of a method."""

from collections.abc import Callable, Collection, ItemsView, KeysView, Mapping, Sequence
from contextlib import suppress
from enum import Enum
from inspect import Parameter
from typing import Any, Final

from gong.history.python_calls import WAIT_PARAMETERS, Argument, Role
from gong.history.recording.identities import (
    DEFERRED_RESULTS,
    CreatedObjects,
    has_identity,
    is_handle,
)
from gong.history.rich_values import (
    Instance,
    fields_in,
    is_mutable_record,
    is_value_object,
    snapshot_of,
)
from gong.history.typed_values import encoded
from gong.methods import signature_of

Given = tuple[str | None, Role, Any]
"""An `Argument` whose value is not encoded."""

SCALARS: Final = frozenset({bool, int, float, str})

ATOMS: Final = SCALARS | {type(None)}
"""The types of the values that need no copy."""


class Signature:
    """The parameters of the method that is recorded."""

    def __init__(self, method: Callable[..., Any]) -> None:
        try:
            self._signature = signature_of(method)
        except TypeError, ValueError:  # many built-in methods have no signature
            self._signature = signature_of(lambda *_arguments, **_named: None)
        self.parameters: Final = {
            name: one
            for name, one in self._signature.parameters.items()
            if one.kind not in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
        }
        self.has_rest: Final = any(
            one.kind is Parameter.VAR_POSITIONAL for one in self._signature.parameters.values()
        )
        """Whether it takes `*args`."""
        self.is_unnamed: Final = self.has_rest and all(
            one.kind is Parameter.KEYWORD_ONLY and one.default is not one.empty and name != "key"
            for name, one in self.parameters.items()
        )
        """Whether it takes only `*args` and options, so that no parameter can name its key."""
        required = [one for one in self.parameters.values() if one.default is Parameter.empty]
        self._required = [one.name for one in required]
        self._roles: list[Role] = ["position" for _ in required]
        self._needs_keyword = any(one.kind is Parameter.KEYWORD_ONLY for one in required)
        self._defaults: list[Given] = [
            (one.name, "default", one.default)
            for one in self.parameters.values()
            if one.default is not Parameter.empty
        ]
        self._optional = {name for name, _, _ in self._defaults}

    def bind(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> list[Given]:
        """Return the arguments and the defaults, in the order of the parameters."""
        if len(args) == len(self._required) and not kwargs and not self._needs_keyword:
            # `inspect` takes longer for this usual call than all the rest of the recording.
            return [*zip(self._required, self._roles, args, strict=True), *self._defaults]
        return self._bind(args, kwargs)

    def _bind(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> list[Given]:
        try:
            bound = self._signature.bind(*args, **kwargs).arguments
        except TypeError:  # the method raises this itself
            return [*_unnamed(args), *_extra(kwargs)]
        given: list[Given] = []
        for name, parameter in self._signature.parameters.items():
            if parameter.kind is Parameter.VAR_POSITIONAL:
                given += _unnamed(bound.get(name, ()))
            elif parameter.kind is Parameter.VAR_KEYWORD:
                given += _extra(bound.get(name, {}))
            elif name not in bound:
                given.append((name, "default", parameter.default))
            elif is_same(bound[name], parameter.default):
                given.append((name, "same", bound[name]))
            else:
                given.append((name, "name" if name in kwargs else "position", bound[name]))
        return given

    def are_plain(self, given: Sequence[Given]) -> bool:
        """Whether an operation's value says all about these arguments that a class may need."""
        return all(map(self._is_plain, given))

    def _is_plain(self, given: Given) -> bool:
        """Whether this is a required scalar, or a way to wait that was left at its default."""
        name, role, value = given
        if name in WAIT_PARAMETERS:
            return role == "default"
        return role != "extra" and name not in self._optional and type(value) in SCALARS


def arguments_of(given: Sequence[Given], *, is_copied: bool) -> tuple[Argument, ...]:
    """Return `PythonCall.arguments`. `is_copied` applies to those that cannot be encoded."""
    return tuple(
        [
            (name, role, encoded(value, is_copied=is_copied and role != "default"))
            for name, role, value in given
        ]
    )


def _unnamed(args: Sequence[Any]) -> list[Given]:
    return [(None, "position", value) for value in args]


def _extra(kwargs: Mapping[str, Any]) -> list[Given]:
    return [(name, "extra", value) for name, value in kwargs.items()]


def is_same(one: object, other: object) -> bool:
    """Whether two values are one object or equal scalars. This calls no `__eq__` of the user's."""
    return one is other or (type(one) is type(other) and type(one) in SCALARS and one == other)


def listed(given: Sequence[Given]) -> list[Any]:
    """Return the arguments that make up an operation's `value`.

    A list has no names, so a parameter that was skipped has its default.
    """
    declared, extra, length = [], [], 0
    for name, role, value in given:
        if name in WAIT_PARAMETERS:
            continue
        if role == "extra":
            extra.append(value)
            continue
        declared.append(value)
        if role != "default":
            length = len(declared)
    return declared[:length] + extra


def value_of(arguments: Sequence[Any]) -> Any:  # noqa: ANN401 - any value
    """Return None, the only argument, or the list of several."""
    return arguments[0] if len(arguments) == 1 else list(arguments) or None


class _Cycle(BaseException):
    """An object contains itself. This is no `Exception`, after which each level would try its other parts."""


class PlainData:
    """Copies the parts of a value that its owner could change later, as lists and dictionaries.

    For a class, any other collection or object is copied too. Another model may compare those by identity.
    """

    def __init__(self, *, is_for_class: bool, created: CreatedObjects | None = None) -> None:
        """Of a `created` object that is a lock or the like, or has a cycle, only the name of its class is kept."""
        self._is_for_class, self._created = is_for_class, created
        self._inside: tuple[int, ...] = ()
        """The `id` of each object that is being copied."""
        self.has_set = False
        self.classes: tuple[type, ...] = ()
        """The classes of the parts that have an identity."""

    def of(self, value: Any) -> Any:  # noqa: ANN401 - any value
        """Return the copy."""
        if type(value) in ATOMS:
            return value
        match value:
            case list() | tuple():
                return [item if type(item) in ATOMS else self.of(item) for item in value]
            case set() | frozenset():
                self.has_set = True
                return sorted(map(self.of, value), key=repr)
            case dict() | frozendict():
                return {name: self.of(item) for name, item in value.items()}
            case bytearray():
                return bytes(value)
            case _:
                return self._other(value)

    def _other(self, value: Any) -> Any:  # noqa: ANN401 - any value
        if has_identity(value) and type(value) not in self.classes:
            self.classes += (type(value),)
        # The checker reports what is wrong with a value that cannot be copied.
        with suppress(Exception):
            if self._is_for_class:
                return self._object(value)
            if is_mutable_record(value):
                return snapshot_of(value)
        return value

    def _object(self, value: Any) -> Any:  # noqa: ANN401 - any value
        if isinstance(value, (Enum, *DEFERRED_RESULTS)) or is_value_object(value):
            return value
        if isinstance(value, Mapping):
            return self.of(dict(value.items()))
        if isinstance(value, Collection):
            self.has_set |= isinstance(value, KeysView | ItemsView)
            return self.of(list(value))
        is_created = self._created and has_identity(value) and self._created.is_created(value)
        if is_created and is_handle(value):
            return Instance(type(value).__name__, {})
        if (fields := fields_in(value)) is None:
            return value
        if id(value) in (outer := self._inside):
            raise _Cycle
        self._inside += (id(value),)
        try:
            return Instance(type(value).__name__, self.of(fields))
        except _Cycle:
            if outer:
                raise
            return Instance(type(value).__name__, {}) if is_created else value
        finally:
            self._inside = outer
