"""Write a subscripted generic as text, such as `Box[.list[.int],|[.NoneType,.str]]`, and read it.

Python stores `Box[int]` in each instance that it creates, as `__orig_class__`. Such an argument has no
effect on the instance. So one that has no name, such as a type variable, is written as `Any`.
"""

import re
import typing
from collections.abc import Callable
from types import GenericAlias, UnionType
from typing import Any, Final, Generic, Union, get_args, get_origin

from gong.node.replicated.models import parametrized

TypingAlias: Final[Any] = type(typing.List[int])  # noqa: UP006 - `list[int]` has another type
"""The type of `Box[int]`, if `Box` derives from `Generic`."""

ALIASES: Final = (GenericAlias, TypingAlias)

ANY: Final = "*"
_UNION: Final = "|"
_SPECIAL: Final[dict[str, object]] = {ANY: Any, "...": ..., "-": None}

_WORD: Final = re.compile(r"[^\[\],]+|[\[\]]")


def written(value: object, name_of: Callable[[Any], str | None], unnamed: str) -> str:
    """Return the text of a type, with `unnamed` for each part that `name_of` does not know."""
    for text, special in _SPECIAL.items():
        if value is special:
            return text
    origin = get_origin(value)
    arguments = get_args(value)
    if isinstance(value, type):
        origin, arguments = parametrized(value) or (value, ())
    texts = [written(argument, name_of, unnamed) for argument in arguments]
    if origin is Union or origin is UnionType:
        # Python caches unions regardless of their order, which therefore differs between processes.
        texts = sorted(set(texts))
        return texts[0] if len(texts) == 1 else f"{_UNION}[{','.join(texts)}]"
    name = name_of(origin) if isinstance(origin, type) else None
    if name is None:
        return unnamed
    return f"{name}[{','.join(texts)}]" if texts else name


def class_names(text: str) -> list[str]:
    """Return the names of the classes in a text."""
    others = {"[", "]", _UNION, *_SPECIAL}
    return [word for word in _WORD.findall(text) if word not in others]


def parsed(text: str, class_of: Callable[[str], type]) -> Any:  # noqa: ANN401 - any type
    """Return the type that `written` has described."""
    lists: list[list[Any]] = [[]]  # the arguments of each open bracket
    for word in _WORD.findall(text):
        if word == "[":
            lists.append([])
        elif word == "]":
            arguments = tuple(lists.pop())
            origin = lists[-1].pop()
            lists[-1].append(_subscripted(origin, arguments))
        else:
            lists[-1].append(_simple(word, class_of))
    [[value]] = lists
    return value


def _simple(name: str, class_of: Callable[[str], type]) -> object:
    if name == _UNION:
        return Union
    return _SPECIAL[name] if name in _SPECIAL else class_of(name)


def _subscripted(origin: Any, arguments: tuple[Any, ...]) -> object:  # noqa: ANN401 - any class
    if origin is Union or "__pydantic_generic_metadata__" in vars(origin):
        return origin[arguments]
    # A class would check its arguments, and might not accept `Any` in the place of the original.
    alias = TypingAlias if issubclass(origin, Generic) else GenericAlias
    return alias(origin, arguments)
