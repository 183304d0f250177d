"""Start a Python program under the supervisor from a snapshot in which its imports are done.

A single run starts from a snapshot too, so that it is identical to the same run in a search.
`native/snapshot.cpp` saves and restores the process.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import date
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from xxhash import xxh3_128_hexdigest

from gong.harness.shared_cache import contents_of, shared_file, unnamed_file
from gong.harness.virtual import steady_trio, supervisor

_IMPORTS: Final = f"""
import gc; gc.disable()
import {steady_trio.__name__} as steady; steady.import_trio()
import os, signal, {{}}
gc.freeze(); gc.enable()
"""
"""The garbage collector would otherwise visit the objects of all modules again and again."""
_PAUSE: Final = "os.kill(os.getpid(), signal.SIGSTOP); steady.reseed()\n"


class Program(NamedTuple):
    """What `supervisor.start` needs in order to start a program."""

    command: list[str]
    day: date
    variables: dict[str, str]
    snapshot: int | None
    why_no_snapshot: str = ""
    """For example, a `sitecustomize` module may start a thread."""


@contextmanager
def preloaded(
    modules: Sequence[str], *, name: str, day: date, variables: dict[str, str] | None = None
) -> Iterator[Program]:
    """Prepare a program that imports the modules, and calls the function `main` of the first."""
    imports, call = _IMPORTS.format(", ".join(modules)), f"{modules[0]}.main()"
    command = supervisor.python_command(imports + _PAUSE + call, name=name)
    variables = variables or supervisor.environment()
    key = xxh3_128_hexdigest(ascii((command, day, Path.cwd(), variables)).encode())
    with shared_file(key, partial(_save, command, day, variables)) as (snapshot, problem):
        if problem:
            yield Program(
                supervisor.python_command(imports + call, name=name), day, variables, None, problem
            )
        else:
            yield Program(command, day, variables, snapshot)


def _save(command: Sequence[str], day: date, variables: dict[str, str], snapshot: int) -> str:
    """Write the snapshot, or return why that is impossible."""
    with unnamed_file() as output:
        with supervisor.start(
            command, seed=0, day=day, variables=variables, output=output, save=snapshot
        ) as process:
            try:
                status = process.wait()
            finally:
                process.kill()
        last = contents_of(output).decode(errors="replace").strip().rpartition("\n")[2]
    return (last or f"the supervisor ended with status {status}") if status else ""
