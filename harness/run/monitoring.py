"""Watch the free space, measure the cost and show the progress while a run is performed."""

import os
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace

import trio

from gong.harness.concurrency.own_pauses import PauseAwareClock
from gong.harness.errors import InputError
from gong.harness.files.full_disk import reporting_full_disk, watch_space
from gong.harness.run.display import REFRESH_S, show_progress
from gong.harness.run.observations import Observed, Progress
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.virtual.usage import tree_cpu_s
from gong.node.runtime.nursery import bare_errors


def run_monitored(
    work: Callable[[Progress, trio.CancelScope], Awaitable[Observed]],
    directory: RunDirectory,
    *,
    shows_progress: bool,
    watch: Callable[[Progress], Awaitable[None]] | None = None,
) -> Observed:
    """Run `work` in Trio. It gets the scope of the display, which it may cancel. `watch` runs meanwhile."""
    progress, before_s = Progress(), tree_cpu_s(os.getpid())
    start_s = start_cpu_s = 0.0

    def used_s() -> float:
        return round(max(tree_cpu_s(os.getpid()) - before_s, 0), 2)

    async def measure_start() -> None:
        nonlocal start_s, start_cpu_s
        began = time.monotonic()
        while not progress.ok:  # noqa: ASYNC110 - a child publishes its progress without a signal
            await trio.sleep(REFRESH_S)
        start_s, start_cpu_s = round(time.monotonic() - began, 2), used_s()

    async def show(display: trio.CancelScope) -> None:
        with display:
            await show_progress(progress)

    async def monitor() -> Observed:
        display = trio.CancelScope()
        async with trio.open_nursery() as monitoring:
            monitoring.start_soon(watch_space, directory.path)
            monitoring.start_soon(measure_start)
            if watch is not None:
                monitoring.start_soon(watch, progress)
            if shows_progress:
                monitoring.start_soon(show, display)
            observed = await work(progress, display)
            monitoring.cancel_scope.cancel()
        setting = replace(
            observed.setting, start_s=start_s, start_cpu_s=start_cpu_s, cpu_s=used_s()
        )
        return replace(observed, setting=setting)

    with reporting_full_disk(directory.path), bare_errors(InputError):
        return trio.run(monitor, clock=PauseAwareClock())
