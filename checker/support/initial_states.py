"""Convert the JSON value of `--initial` to a state of a model that does not say how.

The model's own initial state is the only evidence of how it represents states. A state of another
type would equal no result, and cause a false violation, so a value that does not fit is refused.
"""

import re
from collections.abc import Hashable
from typing import Final

lazy from gong.checker.values import Token, Value, token

_SCALARS: Final = (bool, int, float, str, type(None))

_ANY = sentinel("_ANY")
"""The example for the elements of a collection that starts empty."""


class UnknownFormError(Exception):
    """The example does not show how the model represents the value."""


def state_like(example: object, value: Value) -> Hashable:
    """Return `value` with the types that `example` has in the same positions.

    Raises:
        UnknownFormError: the value and the example have different structures.
    """
    if isinstance(example, Token):
        return token(value)
    if isinstance(value, list | tuple | set | frozenset):
        return _collection_like(example, list(value))
    is_scalar = example is _ANY or type(example) in _SCALARS
    if type(value) in _SCALARS and is_scalar:
        return value  # type: ignore[no-any-return]  # scalars are hashable
    if isinstance(value, Hashable) and (example is None or type(value) is type(example)):
        return value  # a caller in Python has passed the state itself
    if isinstance(value, dict) and type(example) is frozendict:
        return _mapping_like(example, value)
    raise UnknownFormError


def _mapping_like(example: frozendict[Hashable, object], given: dict[Value, Value]) -> Hashable:
    values = list(example.values())
    found = {}
    for name, value in given.items():
        key = _key_like(example, name)
        if key not in example and len(set(map(type, values))) > 1:
            raise UnknownFormError  # a record without this field
        found[key] = state_like(example.get(key, values[0] if values else _ANY), value)
    return frozendict(found)


def _key_like(example: frozendict[Hashable, object], name: Value) -> Hashable:
    """The names in a JSON object are strings, so only the example can say whether "1" stands for 1."""
    kinds = set(map(type, example))
    if not isinstance(name, str) or kinds == {str} or name in example:
        return name  # type: ignore[no-any-return]  # it is the key of a dictionary
    is_numeral = re.fullmatch(r"0|-?[1-9][0-9]{0,30}", name) is not None
    if is_numeral and kinds == {int}:
        return int(name)
    if is_numeral or kinds:
        raise UnknownFormError
    return name


def _collection_like(example: object, items: list[Value]) -> Hashable:
    if example is _ANY:
        return tuple(state_like(_ANY, item) for item in items)
    if not isinstance(example, tuple | frozenset):
        raise UnknownFormError
    if isinstance(example, tuple) and len(example) == len(items):
        build = getattr(example, "_make", type(example))  # a named tuple has `_make`
        return build(map(state_like, example, items))
    if hasattr(example, "_fields") or len({type(item) for item in example}) > 1:
        raise UnknownFormError  # a record with another number of fields
    element = min(example, key=repr, default=_ANY)
    return type(example)(state_like(element, item) for item in items)
