"""`--reader FILE.py[:NAME]`: run a user's reader, and report its mistakes as the user's."""

import sys
from collections.abc import Callable, Sequence
from contextlib import redirect_stdout
from contextvars import copy_context
from dataclasses import replace
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Final, cast

lazy from gong.checker.support.user_code import described, module_from_file, place_in_user_code
lazy from gong.harness.cli import InputError
lazy from gong.harness.cli.reader_usage import ObservedReader, ReaderError, running_reader
lazy from gong.harness.errors import as_input_error
lazy from gong.history import History, HistoryError

_STDIN: Final = {"-": "/dev/stdin"}
"""A reader gets a path, which it may pass to `open`."""


def load_with(reader: str, names: str | Sequence[str], load: Callable[..., History]) -> History:
    """Call `load` with the files and the function that `reader` names. Raises InputError."""
    file, _, name = (reader, "", "read") if reader.endswith(".py") else reader.rpartition(":")
    if not file.endswith(".py"):
        raise InputError(f"--reader: expected FILE.py or FILE.py:NAME, not {reader!r}")
    if not Path(file).is_file():
        raise InputError(f"--reader: there is no file {file}")
    paths = [_STDIN.get(one, str(one)) for one in ([names] if isinstance(names, str) else names)]
    sources = paths[0] if isinstance(names, str) else paths
    try:
        with redirect_stdout(sys.stderr), as_input_error(HistoryError):  # stdout is for the result
            observed = ObservedReader(_function(Path(file), name))
            history = copy_context().run(load, sources, reader=observed)
    except ReaderError as failure:
        why = failure.__cause__
        assert why is not None
        # Python replaces the StopIteration of a generator with an error that has no place in it.
        why = why.__cause__ if isinstance(why.__cause__, StopIteration) else why
        place = place_in_user_code(why, [Path(file).stem]) or file
        said = f"the reader raised {described(why)}{_while_reading(why)}"
        raise InputError(f"{place}: {said}") from why
    return replace(history, omitted=observed.omitted())


def _function(file: Path, name: str) -> Callable[[str], object]:
    status = file.stat()
    with running_reader():
        module = _module(file.resolve(), status.st_mtime_ns, status.st_size)
    if not callable(function := getattr(module, name, None)):
        raise InputError(f"--reader: {file} has no function {name}(path)")
    return cast("Callable[[str], object]", function)


@cache
def _module(path: Path, *_version: int) -> ModuleType:
    """Run the file once, however many histories it reads."""
    return module_from_file(path)


def _while_reading(error: BaseException) -> str:
    """Name the line of the history, if the reader has it in the usual variable."""
    line, entry = None, error.__traceback__
    while entry is not None:
        frame = entry.tb_frame
        is_users = not str(frame.f_globals.get("__name__")).startswith("gong.")
        if line is None and is_users and isinstance(frame.f_locals.get("line"), int):
            line = frame.f_locals["line"]
        entry = entry.tb_next
    return "" if line is None else f" (with line = {line:d})"
