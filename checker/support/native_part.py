"""Load functions from the checker's C++ extension, if this build has it."""

import importlib.util
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import Any, Final

lazy from gong.checker.errors import UnsupportedError
lazy from gong.native_parts import why_missing

_MODULE: Final = "gong.checker._native"


def native_part(name: str) -> Any:  # noqa: ANN401 - see `_native.pyi`
    """Return the native function with this name, or None if the extension was not built.

    Raises:
        UnsupportedError: the extension exists but does not load, or is out of date. Falling back to
            Python would make checks slow without telling the user.
    """
    if importlib.util.find_spec(_MODULE) is None:
        return None
    try:
        return getattr(import_module(_MODULE), name)
    except (ImportError, AttributeError) as why:
        raise UnsupportedError(
            f"the native engine was built but does not load ({why}); reinstall gong, or use the "
            'engine "reference"'
        ) from why


@cache
def native_search() -> Callable[..., Any] | None:
    """Return the general search as a `lowering.NativeSearch`, or None. See `native_part` for errors."""
    found: Callable[..., Any] | None = native_part("search")
    return found


def no_native_engine() -> UnsupportedError:
    """The error for a request for the native engine, which was not built."""
    reason = why_missing("checker_native")
    return UnsupportedError(f"this build has no native engine ({reason}); use auto or reference")


def unexpected_status(status: str) -> RuntimeError:
    """The error for a native result that its caller has no case for. It must never default to a verdict."""
    return RuntimeError(f"a native search that reached no limit returned the status {status!r}")
