"""Perform the runs of a search, several at a time, and keep only the one that decides it."""

import shlex
import shutil
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from itertools import count
from pathlib import Path

import msgspec
import trio
from msgspec.structs import replace

from gong.harness.errors import InputError, WorkLost, as_input_error
from gong.harness.interrupts import until_signal
from gong.harness.report import write_run_report
from gong.harness.run.directory import RunDirectory
from gong.harness.run.result import RunResult
from gong.harness.search.tally import Tally
from gong.harness.suite.execution import Performer
from gong.node.runtime.nursery import bare_errors


def search(
    perform: Performer,
    arguments: Sequence[str],
    tally: Tally,
    *,
    jobs: int,
    out: Path,
    show: Callable[[], Awaitable[None]],
) -> RunResult:
    """Search with these arguments of `gong run`, and return the result. Call this outside Trio.

    `show` displays the tally until it is cancelled.
    """
    with as_input_error(OSError, where="--out"):
        out.mkdir(parents=True, exist_ok=True)
        scratch = tempfile.TemporaryDirectory(prefix=".search-", dir=out)
    with scratch:
        folder = tally.folder = out / Path(scratch.name).name
        try:
            trio.run(
                partial(_try_seeds, jobs=jobs, out=folder, show=show), perform, arguments, tally
            )
        except WorkLost as why:
            tally.problem = str(why)
        deciding = tally.deciding_run()
        if deciding is None or deciding.run is None:
            return tally.result(deciding)
        directory, moved = _move(deciding, folder / Path(deciding.run).name, out)
    directory.write_result(result := tally.result(moved))
    write_run_report(directory.path)
    return result


async def _try_seeds(
    perform: Performer,
    arguments: Sequence[str],
    tally: Tally,
    *,
    jobs: int,
    out: Path,
    show: Callable[[], Awaitable[None]],
) -> None:
    seeds, began = count(tally.first_seed), trio.current_time()

    async def work() -> None:
        for seed in seeds:
            tried = [f"--tried={name}" for name in tally.tried]
            result = await perform([*arguments, "--report=never", f"--seed={seed}", *tried], out)
            for unneeded in tally.add(seed, result):
                if unneeded.run is not None:
                    shutil.rmtree(out / Path(unneeded.run).name, ignore_errors=True)
            # The deadline counts only from here on, so that a short search has at least one run.
            working.cancel_scope.deadline = began + tally.limit_s
            if tally.is_over:
                working.cancel_scope.cancel()
            await trio.lowlevel.checkpoint()

    def interrupt(_signal: int) -> None:
        tally.problem = "the search was interrupted"

    try:
        with bare_errors(WorkLost, InputError):
            async with until_signal(interrupt), trio.open_nursery() as working:
                working.start_soon(show)
                for _ in range(jobs):
                    working.start_soon(work)
    finally:
        tally.seconds = trio.current_time() - began


def _move(result: RunResult, source: Path, out: Path) -> tuple[RunDirectory, RunResult]:
    """Move a run directory into `out`, and correct the paths in its result."""
    directory = RunDirectory(source).move_into(out)
    old, new = (msgspec.json.encode(str(path))[1:-1] for path in (result.run, directory.path))
    moved = msgspec.json.decode(msgspec.json.encode(result.as_json()).replace(old, new))
    command = shlex.join(["gong", "run", "--replay", str(directory.path)])
    return directory, replace(RunResult.of(moved), replay=command)
