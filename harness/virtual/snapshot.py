"""Start a Python program under the supervisor from a snapshot in which its imports are done.

A single run starts from a snapshot too, so that it is identical to the same run in a search.
`native/processes/snapshot.cpp` saves and restores the process.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import date
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import msgspec
from xxhash import xxh3_128_hexdigest

from gong.harness.concurrency.shared_cache import contents_of, shared_file, unnamed_file
from gong.harness.virtual import listings, steady_trio, supervisor
from gong.harness.virtual.listings import Surroundings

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
    listings: bytes = b""
    """What the snapshot has seen of the test's directory, if that is on `PYTHONPATH`."""


class _Saved(msgspec.Struct):
    problem: str
    listings: bytes


@contextmanager
def preloaded(
    modules: Sequence[str],
    *,
    name: str,
    day: date,
    variables: dict[str, str] | None = None,
    surroundings: Surroundings | None = None,
) -> Iterator[Program]:
    """Prepare a program that imports the modules, and calls the function `main` of the first."""
    imports, call = _IMPORTS.format(", ".join(modules)), f"{modules[0]}.main()"
    command = supervisor.python_command(imports + _PAUSE + call, name=name)
    variables = variables or supervisor.environment()
    surroundings = surroundings or Surroundings()
    test, relist = surroundings.test, surroundings.earlier_file(listings.OF_THE_SNAPSHOT)
    seen = (test and test.parent, relist.read_bytes() if relist else b"")
    key = xxh3_128_hexdigest(ascii((command, day, Path.cwd(), variables, seen)).encode())
    save = partial(_save, Program(command, day, variables, None), test=test, relist=relist)
    with shared_file(key, save) as (snapshot, text):
        saved = msgspec.json.decode(text, type=_Saved)
        if saved.problem:
            command = supervisor.python_command(imports + call, name=name)
            yield Program(command, day, variables, None, saved.problem)
        else:
            yield Program(command, day, variables, snapshot, listings=saved.listings)


def _save(program: Program, snapshot: int, *, test: Path | None, relist: Path | None) -> str:
    """Write the snapshot, and return a `_Saved` as JSON."""
    with unnamed_file() as output, TemporaryDirectory(prefix="gong-snapshot-") as scratch:
        (seen := Path(scratch, listings.OF_THE_SNAPSHOT)).touch()
        with supervisor.start(
            program.command,
            seed=0,
            day=program.day,
            variables=program.variables,
            output=output,
            save=snapshot,
            listings=seen,
            relist=relist,
            test=test,
        ) as process:
            try:
                status = process.wait()
            finally:
                process.kill()
        last = contents_of(output).decode(errors="replace").strip().rpartition("\n")[2]
        kept = listings.only_of(
            seen.read_bytes(), {Path.cwd(), test.parent if test else Path.cwd()}
        )
    problem = (last or f"the supervisor ended with status {status}") if status else ""
    return msgspec.json.encode(_Saved(problem, kept)).decode()
