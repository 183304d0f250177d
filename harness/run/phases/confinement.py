"""Watch a call of a user's function that comes ahead of its time, in a process that will be discarded.

Such a call can change no variable of the run. It is abandoned before it reaches a file, a socket or
another process. This guards against accidents, and not against a function that means to get out.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dis import get_instructions
from inspect import isbuiltin, isfunction
from types import CodeType, FrameType, ModuleType
from typing import Any, Final

from gong.checker import ILLEGAL
from gong.harness.user_code import assigned_globals
from gong.history import Outcome
from gong.introspection.ownership import is_users_namespace, package_of

_EFFECTS: Final = frozenset({"ctypes", "open", "os", "shutil", "socket", "sqlite3", "subprocess"})
"""The first words of the audit events that end a call."""
_PURE_PACKAGES: Final = frozenset({
    "bisect", "builtins", "collections", "copy", "dataclasses", "decimal", "fractions", "functools",
    "gong", "heapq", "itertools", "json", "math", "operator", "re", "typing",
})  # fmt: skip


class Abandoned(BaseException):
    """The call cannot go on without a possible effect."""


class Confinement:
    """The surroundings of one call."""

    def __init__(self) -> None:
        self.is_abandoned = False
        """It stays set if the function catches `Abandoned`."""
        self.is_tentative = False
        """Whether the call has used something that may be different at its proper time."""
        self._is_open = False
        self._entered: dict[CodeType, dict[str, Any]] = {}

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Confine the block. The process keeps an audit hook for the rest of its life."""
        sys.addaudithook(self._audit)
        self._is_open = True
        sys.setprofile(self._note_call)
        try:
            yield
        finally:
            sys.setprofile(None)
            self._is_open = False

    def has_used_variables(self) -> bool:
        """Return whether the user's code has named anything that the run may change."""
        nested = [each for code in self._entered for each in code.co_consts]
        for code, names in self._entered.items():
            if {*code.co_freevars} - {"__class__"} and code not in nested:
                return True
            assigned = assigned_globals(code.co_filename)
            for each in get_instructions(code):
                if each.opname == "IMPORT_NAME" and package_of(each.argval) not in _PURE_PACKAGES:
                    return True
                is_global = each.opname == "LOAD_GLOBAL"
                if is_global and (
                    each.argval in assigned or not is_constant(names.get(each.argval, 0))
                ):
                    return True
        return False

    def _note_call(self, frame: FrameType, event: str, _: object) -> None:
        if event == "call" and is_users_namespace(frame.f_globals):
            self._entered[frame.f_code] = frame.f_globals

    def _audit(self, event: str, _: object) -> None:
        if self._is_open and package_of(event) in _EFFECTS:
            caller = sys._getframemodulename(1) or ""  # noqa: SLF001 - it is documented
            if "importlib" not in caller:
                self.is_abandoned = True
                raise Abandoned


def is_constant(value: object) -> bool:
    """Return whether a global name has a value that holds no data which the run could change."""
    if isfunction(value):
        defaults = (*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values())
        return not vars(value) and all(each is None or is_constant(each) for each in defaults)
    if isinstance(value, ModuleType):
        return package_of(value.__name__) in _PURE_PACKAGES
    if isinstance(value, type) or isbuiltin(value):
        if package_of(value.__module__).lstrip("_") in _PURE_PACKAGES:
            return True
        return isinstance(value, type) and all(
            name.startswith("__") or hasattr(member, "__get__")
            for each in value.__mro__
            for name, member in vars(each).items()
        )
    if isinstance(value, tuple | frozenset):
        return all(map(is_constant, value))
    return isinstance(value, int | float | str | bytes | Outcome | type(ILLEGAL))
