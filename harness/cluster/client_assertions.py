"""Let clients and invariants report assertions through the Antithesis SDKs, as servers do.

The SDK for Python chooses its output once, when it is imported, which is before a run has a
directory. It has no public way to change that, so gong replaces its handler during a run.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from importlib import import_module
from itertools import count
from pathlib import Path
from typing import Any, Final

VARIABLE: Final = "ANTITHESIS_SDK_LOCAL_OUTPUT"
_SDK: Final = "antithesis._internal"


@dataclass(eq=False)
class _Output:
    file: Path | None
    programs: Iterator[int] = field(default_factory=count)


_outputs: Final[list[_Output]] = []
"""The last one gets the assertions. It is global because the state of the SDK is."""


class _Handler:
    """Stands in for a handler of the SDK, which still gets all output."""

    def __init__(self, original: Any) -> None:  # noqa: ANN401 - the SDK is optional
        self._original = original

    def __getattr__(self, name: str) -> object:
        return getattr(self._original, name)

    def output(self, line: str) -> None:
        for each in _outputs[-1:]:
            if each.file is not None:
                with each.file.open("ab", buffering=0) as file:
                    file.write(f"{line}\n".encode())
        self._original.output(line)


@contextmanager
def reporting_assertions(file: Path | None) -> Iterator[None]:
    """Append the assertions of this process to a file during the block, or with None, ignore them."""
    if VARIABLE not in os.environ:  # the SDK would print its value
        with suppress(ImportError):
            import_module(_SDK)  # a client may import it only later
    sdk = vars(sys.modules[_SDK]) if _SDK in sys.modules else {}
    if "_HANDLER" in sdk and not isinstance(sdk["_HANDLER"], _Handler):
        sdk["_HANDLER"] = _Handler(sdk["_HANDLER"])
    _outputs.append(output := _Output(file))
    _forget_reports()
    try:
        yield
    finally:
        _outputs.remove(output)
        _forget_reports()


def is_sdk_unknown() -> bool:
    """Return whether this process uses a version of the SDK whose output gong cannot redirect."""
    return "antithesis.assertions" in sys.modules and not hasattr(sys.modules.get(_SDK), "_HANDLER")


def variables_of_program() -> dict[str, str]:
    """Return the environment variables that give a client's program a file of its own."""
    last = _outputs[-1] if _outputs else _Output(None)
    return {VARIABLE: f"{last.file}.{next(last.programs)}"} if last.file else {}


def _forget_reports() -> None:
    """The SDK reports only the first failure of each assertion, but a process may have many runs."""
    getattr(sys.modules.get("antithesis._tracking"), "assert_tracker", {}).clear()
