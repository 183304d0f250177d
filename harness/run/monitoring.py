"""Watch the free space and show the progress while a run is performed."""

from collections.abc import Awaitable, Callable

import trio

from gong.harness.errors import InputError
from gong.harness.files.full_disk import reporting_full_disk, watch_space
from gong.harness.run.display import show_progress
from gong.harness.run.observations import Observed, Progress
from gong.harness.run.stored.directory import RunDirectory
from gong.node.runtime.nursery import bare_errors


def run_monitored(
    work: Callable[[Progress, trio.CancelScope], Awaitable[Observed]],
    directory: RunDirectory,
    *,
    shows_progress: bool,
) -> Observed:
    """Run `work` in Trio. It gets the scope of the display, which it may cancel."""
    progress = Progress()

    async def show(display: trio.CancelScope) -> None:
        with display:
            await show_progress(progress)

    async def monitor() -> Observed:
        display = trio.CancelScope()
        async with trio.open_nursery() as monitoring:
            monitoring.start_soon(watch_space, directory.path)
            if shows_progress:
                monitoring.start_soon(show, display)
            observed = await work(progress, display)
            monitoring.cancel_scope.cancel()
        return observed

    with reporting_full_disk(directory.path), bare_errors(InputError):
        return trio.run(monitor)
