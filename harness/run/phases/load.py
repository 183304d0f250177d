"""Run a workload's load with the clients of any kind of system."""

from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import Final

from gong.checker.support.garbage import collecting_only_new_objects
from gong.findings import Finding, Kind, Level
from gong.harness.faults.traits import Need
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Loaded
from gong.harness.run.phases.control import LoadControl
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.stored.changes import filtering_requests
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.streams import stream
from gong.harness.workloads import Load, Worker, Workload, play, stagger
from gong.harness.workloads.steering import DrillKeys, steered
from gong.harness.workloads.write_once import VALUE_BYTES, positions, with_writes, writes_of

_FAR_KEY: Final = 10**8
"""A load with appends keeps moving on to new keys, but does not get this far."""


async def play_load(
    workload: Workload,
    load: Load,
    workers: Sequence[Worker],
    context: RunContext,
    control: LoadControl,
    *,
    recovery: Recovery | None,
    counts: bool = True,
    paces: bool = True,
) -> Loaded:
    """Run `load`, a form of the workload's load, until it ends or is stopped.

    `recovery` follows it, so that probes can continue it. Without `counts`, the workers count their
    operations themselves. Without `paces`, the load keeps to the run's rate itself, and ignores the
    requests of faults for bursts.
    """
    remarks, played = context.remarks, control.played
    followed = recovery.following(load) if recovery else load
    with (
        # A pass over all modules and clients stops every request, and looks like an outage.
        nullcontext() if context.options.virtual_time else collecting_only_new_objects(),
        control.gate.steering.playing(workload, played.sent),
        _filtered(
            [*map(control.counted, workers)] if counts else workers, context, control
        ) as kept,
    ):
        await play(
            _paced(followed, context, control) if paces else followed,
            kept,
            random=context.random,
            stop=control.stop,
            gate=control.gate,
            log=partial(write_load_log, context.directory),
            played=played,
        )
    if dropped := played.given_up:
        remarks.hint(f"no client was free in time for {dropped:,} of the requests")
    asked = workload.operations or tuple(played.sent)
    if not asked:
        remarks.problem = remarks.problem or "the load sent no request"
    elif context.test.own_workload is not None:
        sent = ", ".join(f"{f} ({count:,})" for f, count in played.sent.items())
        text = f"The load sent these requests: {sent}."
        remarks.findings.append(Finding(Level.NOTE, text, kind=Kind.COVERAGE))
    return Loaded(asked=asked)


def _paced(load: Load, context: RunContext, control: LoadControl) -> Load:
    if not context.options.faults:
        return stagger(load, rate=control.rate) if control.rate else load
    is_pure = context.test.own_workload is None
    return steered(load, control.gate.steering, rate=control.rate, is_pure=is_pure)


def _filtered(
    workers: Sequence[Worker], context: RunContext, control: LoadControl
) -> AbstractContextManager[Sequence[Worker]]:
    """In virtual time, leave out the requests that `gong shrink` has removed."""
    options = context.options
    if not options.virtual_time or options.test == PYTEST:  # such a run cannot be shrunk
        return nullcontext(workers)
    return filtering_requests(
        context.directory.path,
        workers,
        played=control.played,
        progress=context.progress,
        stop=control.stop,
        accesses=control.gate.steering.accesses,
    )


def write_load_log(directory: RunDirectory, line: str) -> None:
    """Append a line to the run's `load.log`."""
    with (directory.path / "load.log").open("a") as file:
        file.write(f"{line}\n")


def write_once_keys(workload: Workload, options: RunOptions) -> list[str]:
    """Return the keys. The last is a spare one, with which gong tries out an adapter."""
    replaces_keys = "append" in workload.operations or options.writes_per_key
    first = _FAR_KEY if replaces_keys else options.keys
    return [f"k{first + number}" for number in range(options.write_once_keys or 0)]


def with_write_once_keys(
    workload: Workload,
    load: Load,
    context: RunContext,
    control: LoadControl,
    *,
    value_bytes_max: int | None,
) -> Load:
    """Add the writes of these keys to a load, or leave the keys to the run's drills.

    `value_bytes_max` is None if the system cannot store such keys.
    """
    options, stats = context.options, context.fault_stats
    keys, limit = write_once_keys(workload, options)[:-1], value_bytes_max
    if not keys or limit is None:
        return load
    if Need.REQUESTS in context.needs:
        control.gate.steering.keys = DrillKeys(unused=keys[::-1], value_bytes_max=limit)
        return load
    read = workload.operations[0]
    sizes = stream(options.seed, "sizes").choices(VALUE_BYTES, k=len(keys))
    # A run with trials ends long before its time limit, so it writes the keys without a delay.
    spread_s = 0 if options.trials else options.time_limit_s
    writes = [
        (position, write)
        for n, position in enumerate(positions(len(keys), spread_s, control.rate))
        for write in writes_of(keys[n], n + 1, min(sizes[n], limit), workload.operations)
    ]
    return with_writes(
        load, writes, read=read, clients=options.clients, recoveries=stats.restarts_s.__len__
    )
