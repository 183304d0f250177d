"""Notice when a method can tell a stand-in from the real thing, without an access that the stand-in sees.

There are two ways. `type` returns the class of the stand-in, and a function in C raises an exception for it, which
the method may catch. The method then takes another branch, and need not read the entries on which it depends. A
plain object that lacks those entries may well give the same result, so a comparison with one does not show this.
"""

import dis
import sys
from functools import lru_cache
from types import CodeType, FrameType
from typing import Any, Self

from gong.introspection.ownership import is_users_namespace


class Disguise:
    """Traces the user's functions that the current thread runs in a `with` block."""

    def __init__(self) -> None:
        self.may_have_failed = False
        self._outer = sys.gettrace()

    def __enter__(self) -> Self:
        sys.settrace(self._entered)
        return self

    def __exit__(self, *_: object) -> None:
        sys.settrace(self._outer)

    def _entered(self, frame: FrameType, _event: str, _argument: object) -> Any:  # noqa: ANN401 - a trace function
        if not is_users_namespace(frame.f_globals):
            return None
        self.may_have_failed |= _uses_type(frame.f_code)
        frame.f_trace_lines = False
        return self._running

    def _running(self, _frame: FrameType, event: str, argument: Any) -> Any:  # noqa: ANN401 - as above
        if event == "exception" and issubclass(argument[0], TypeError | AttributeError):
            self.may_have_failed = True
        return self._running


@lru_cache(maxsize=256)
def _uses_type(code: CodeType) -> bool:
    instructions = dis.get_instructions(code)
    return any(one.opname == "LOAD_GLOBAL" and one.argval == "type" for one in instructions)
