"""Replay a run in virtual time with changes, and compare the replay with it."""

import shutil
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from itertools import takewhile
from math import inf
from pathlib import Path
from typing import Final

import msgspec
import trio

from gong.harness.errors import InputError
from gong.harness.planning.options import PartialOptions
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import Changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.virtual.supervisor import START, read_report
from gong.harness.workers.local import run_in_child
from gong.node.runtime.nursery import bare_errors

_NEEDED: Final = ("run.json", "plan.json", "virtual-time/inputs.json", "virtual-time/trace")


@dataclass(frozen=True, slots=True)
class Replay:
    """A finished replay."""

    result: RunResult
    path: Path | None
    """Its directory, or None if it broke before it had one."""

    def discard(self) -> None:
        """Remove the directory."""
        if self.path is not None:
            shutil.rmtree(self.path)


def require_virtual_time(run: Path, command: str) -> None:
    """Raise InputError unless the run can be repeated exactly."""
    if not RunDirectory(run).read_options().virtual_time:
        raise InputError(
            f"{run}: this run was in real time, so it cannot be repeated exactly; `gong {command}` "
            "expects a run that was made with --virtual-time"
        )
    for name in _NEEDED:
        if not (run / name).is_file():
            raise InputError(f"{run / name} is missing; expected a run directory as gong writes it")
    if RunDirectory(run).has_edited_plan():
        raise InputError(
            f"{run / 'plan.json'} has been edited; replay the run, and pass the new one to "
            f"`gong {command}`"
        )


async def replay(
    run: Path, changes: Changes | None, out: Path, options: PartialOptions | None = None
) -> Replay:
    """Replay a run under `out`, without a report. `changes` or `options` replace those that it has."""
    job = Job(replay=run, changes=changes, options=options or {}, report="never")
    result = await run_in_child(job, out)
    await trio.Path(out / "latest").unlink(missing_ok=True)
    return Replay(result, None if result.run is None else Path(result.run))


async def all_at_once[T, R](perform: Callable[[T], Awaitable[R]], items: Iterable[T]) -> list[R]:
    """Apply a function to all items concurrently, and return the results in their order."""
    results: dict[int, R] = {}

    async def store(index: int, item: T) -> None:
        results[index] = await perform(item)

    with bare_errors(InputError):
        async with trio.open_nursery() as nursery:
            for index, item in enumerate(items):
                nursery.start_soon(store, index, item)
    return [results[index] for index in sorted(results)]


def same_schedule_until(replayed: Path) -> float:
    """Return the time up to which a replay had the steps of its run, and sent the same bytes."""
    report = read_report(replayed / "virtual-time" / "report.json")
    if report is None:
        return -inf
    return START + (report.difference or report).elapsed_ns


def has_same_prefix(run: Path, replayed: Path, moment: int) -> bool:
    """Return whether the schedule and the history of a replay equal the run's up to a moment."""
    histories = [_events_before(each, moment) for each in (run, replayed)]
    return same_schedule_until(replayed) >= moment and histories[0] == histories[1]


class _Timed(msgspec.Struct):
    time: int = 0


def _events_before(run: Path, moment: int) -> list[bytes]:
    decode = msgspec.json.Decoder(_Timed).decode
    with RunDirectory(run).history.open("rb") as file:
        return list(takewhile(lambda line: decode(line).time < moment, file))
