"""Call a user's function ahead of its time, in such a way that the call has no effect.

A copy of the function runs with copies of the plain data that it names, and with functions that only
compute. The call is abandoned as soon as it needs anything else, such as a file or another module.
This guards against accidents, and not against a function that means to get out.
"""

import builtins
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from inspect import isbuiltin, isfunction
from types import CellType, FrameType, FunctionType, ModuleType
from typing import Any, Final, NoReturn

from gong.harness.workloads import Request
from gong.history import Operation, Outcome
from gong.introspection.ownership import is_users_namespace

_PURE_MODULES: Final = frozenset({"builtins", "collections", "itertools", "math", "operator"})
_IMPURE: Final = frozenset({"__import__", "breakpoint", "eval", "exec", "globals", "input"})
_SCALARS: Final = (type(None), bool, int, float, str, bytes, Outcome)
_LINES_MAX, _ITEMS_MAX = 20_000, 1_000
"""These keep a call shorter than a gap of the loop. A clock would make virtual time irreproducible."""


class Abandoned(BaseException):
    """The call cannot go on without a possible effect, or has taken too long."""


class Confinement:
    """The surroundings of one call."""

    def __init__(self) -> None:
        self.is_abandoned = False
        """It stays set if the function catches `Abandoned`."""
        self.is_tentative = False
        """Whether the call has used something that may be different at its proper time."""

    def abandon(self, *_: object, **__: object) -> NoReturn:
        """End the call."""
        self.is_abandoned = True
        raise Abandoned

    def copy_of(self, function: object) -> Callable[..., Any]:
        """Return a confined copy of a plain function. Raises Abandoned for any other callable."""
        if not isfunction(function):
            self.abandon()
        return _Globals(function.__globals__, self).copy_of(function)

    @contextmanager
    def limiting_lines(self) -> Iterator[None]:
        """Abandon the block if the user's code executes too many lines."""
        lines = 0

        def trace(frame: FrameType, event: str, _: object) -> Any:  # noqa: ANN401 - itself or None
            nonlocal lines
            if event == "call" and not is_users_namespace(frame.f_globals):
                return None
            if (lines := lines + 1) > _LINES_MAX:
                self.abandon()
            return trace

        before = sys.gettrace()
        sys.settrace(trace)
        try:
            yield
        finally:
            sys.settrace(before)


class _Globals(dict[str, Any]):
    """The global variables of the copies, each of which is replaced when it is first used."""

    def __init__(self, real: dict[str, Any], confinement: Confinement) -> None:
        implicit = dict.fromkeys(("__import__", "__build_class__"), confinement.abandon)
        super().__init__({name: real.get(name) for name in ("__name__", "__file__")})
        self["__builtins__"] = implicit
        self._real, self._confinement = real, confinement

    def __missing__(self, name: str) -> object:
        if name not in self._real and name not in vars(builtins):
            self._confinement.is_tentative = True  # the load may still create the variable
        self[name] = self.stand_in(self._real[name] if name in self._real else vars(builtins)[name])
        return self[name]

    def copy_of(self, function: FunctionType) -> FunctionType:
        if function.__globals__ is not self._real or vars(function):
            self._confinement.abandon()
        try:
            cells = [CellType(self.stand_in(c.cell_contents)) for c in function.__closure__ or ()]
        except ValueError:  # a variable of an enclosing function has no value yet
            self._confinement.abandon()
        defaults = (*map(self.stand_in, function.__defaults__ or ()),)
        named = {
            name: self.stand_in(each) for name, each in (function.__kwdefaults__ or {}).items()
        }
        return FunctionType(function.__code__, self, None, defaults, (*cells,), named)

    def stand_in(self, value: object) -> Any:  # noqa: ANN401 - it resembles the value
        """Return what the copies see instead of a value."""
        if isfunction(value):
            return self.copy_of(value)
        if isinstance(value, ModuleType) and value.__name__ in {*_PURE_MODULES, "gong"}:
            return _Module(value, self.stand_in)
        if value is print:
            return lambda *_, **__: None
        if any(value is each for each in (Outcome, Operation, Request)) or _only_computes(value):
            return value
        self._confinement.is_tentative = True  # the load may still change a variable
        if not _is_data(value):
            self._confinement.abandon()
        return deepcopy(value)


class _Module:
    def __init__(self, real: ModuleType, stand_in: Callable[[object], object]) -> None:
        self._real, self._stand_in = real, stand_in

    def __getattr__(self, name: str) -> object:
        return self._stand_in(getattr(self._real, name))


def _only_computes(value: object) -> bool:
    if not (isinstance(value, type) or isbuiltin(value)):
        return False
    return str(value.__module__).lstrip("_") in _PURE_MODULES and value.__name__ not in _IMPURE


def _is_data(value: Any) -> bool:  # noqa: ANN401 - it is narrowed by its exact type
    if type(value) in (dict, list, tuple, set, frozenset):
        items = value.items() if type(value) is dict else value
        return len(items) <= _ITEMS_MAX and all(map(_is_data, items))
    return type(value) in (*_SCALARS, range)
