"""Perform the runs of a suite on other machines, and fetch their directories."""

import atexit
import os
import shutil
from collections.abc import Sequence
from concurrent.futures import Executor
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from typing import Final

import trio

from gong.harness.remote.files import pack, portable, unpack
from gong.harness.run.result import RunResult
from gong.harness.suite.child import reusing_workers, run_in_child

_MAY_NAME_FILES: Final = ("--test", "--system", "--workload", "--nemesis")
_LOOK_AGAIN_S: Final = 0.1


async def run_on(workers: Executor, arguments: Sequence[str], out: Path) -> RunResult:
    """Do what `run_in_child` does, on a worker. The nodes' data directories are not fetched."""
    future = workers.submit(_run_and_pack, portable_arguments(arguments), os.path.relpath(out))  # noqa: ASYNC240
    try:
        while not future.done():  # noqa: ASYNC110 - a thread could not be cancelled
            await trio.sleep(_LOOK_AGAIN_S)
    finally:
        future.cancel()
    result, archive = future.result()
    await trio.to_thread.run_sync(unpack, archive, out)
    return result


def names_in(argument: str) -> list[str]:
    """Return the names in an argument of `gong run` that may refer to the user's files."""
    option, _, value = argument.partition("=")
    if option not in _MAY_NAME_FILES:
        return []
    return value.split(",") if option == "--nemesis" else [value]


def portable_arguments(arguments: Sequence[str]) -> list[str]:
    """Return the arguments with paths that are valid on a worker."""
    return [
        f"{each.partition('=')[0]}={','.join(portable(name)[0] for name in names)}"
        if (names := names_in(each))
        else each
        for each in arguments
    ]


@cache
def _reuse_workers_until_exit() -> None:
    """A helper of `gong.harness.remote` is a process that serves only one command."""
    (stack := ExitStack()).enter_context(reusing_workers())
    atexit.register(stack.close)


def _run_and_pack(arguments: Sequence[str], out: str) -> tuple[RunResult, bytes]:
    _reuse_workers_until_exit()
    result = trio.run(run_in_child, arguments, Path(out))
    if result.run is None:
        return result, pack([], Path())
    run = Path(result.run)
    shutil.rmtree(run / "data", ignore_errors=True)
    archive = pack(filter(Path.is_file, run.rglob("*")), run.parent)
    shutil.rmtree(run)
    return result, archive
