"""Find the classes of which the methods of a replicated class can create instances.

A module also has classes that never enter the object, such as the requests of a web application, and
a deployment may change those freely. A class whose name is computed at run time is not found.
"""

from collections.abc import Iterable
from functools import partial
from types import FunctionType, MethodType
from typing import Any, get_args, get_origin

from gong.node.replicated.generics import ALIASES
from gong.node.replicated.models import model_of
from gong.outside_state import OutsideState


def creatable(root: type, types: Iterable[type]) -> set[type]:
    """Return these classes, those that their code names, and those that fill their fields."""
    found: set[type] = set()
    packages = {_package_of(root)}
    makers: list[Any] = [*types, root]
    while makers:
        maker = makers.pop()
        if type(maker) is partial:
            makers += maker.func, *maker.args
        elif type(maker) is MethodType:
            makers += maker.__self__, maker.__func__
        elif arguments := get_args(maker):
            makers += get_origin(maker), *arguments
        elif type(maker) is FunctionType or _class_of(maker) not in found:
            for kind in _named_by(maker, packages) - found:
                found.add(kind)
                if of_fields := model_of(kind).makers:
                    makers += of_fields
                    packages.add(_package_of(kind))
    return found


def _named_by(maker: object, packages: set[str]) -> set[type]:
    code: Any = maker if type(maker) is FunctionType else _class_of(maker)
    named = [maker]
    # A library's function could lead through all of that library, but to none of the models.
    if _package_of(code) in packages:
        reached = OutsideState(code)
        named += *reached.classes, *reached.objects
    return set(map(_class_of, named))


def _package_of(code: object) -> str:
    return str(code.__module__).partition(".")[0]


def _class_of(value: Any) -> Any:  # noqa: ANN401 - any value
    if type(value) in ALIASES:
        value = get_origin(value)
    # `isinstance` would make a lazy proxy load its target.
    return value if issubclass(type(value), type) else type(value)
