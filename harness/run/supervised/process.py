"""Wait for the child, pass on its output and its progress, and forward signals to it."""

import subprocess
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import BinaryIO, Final

import trio

from gong.harness.concurrency.interrupts import until_signal
from gong.harness.concurrency.waiting import until
from gong.harness.formatting.secret_values import Secrets
from gong.harness.formatting.terminal import echo
from gong.harness.run.display import REFRESH_S
from gong.harness.run.observations import Progress
from gong.harness.run.supervised import child
from gong.harness.run.supervised.busy_threads import BusyWatch
from gong.node.runtime.nursery import bare_errors

_OUTPUT: Final = "output.txt"
_STOP_TIMEOUT_S: Final = 60.0
"""The real time that an interrupted run has for stopping its servers."""
_HUNG_STOP_TIMEOUT_S: Final = 10.0


async def run_child(
    start: Callable[..., subprocess.Popen[bytes]],
    folder: Path,
    progress: Progress,
    secrets: Secrets,
    watch: BusyWatch | None = None,
) -> list[int]:
    """Start the child and wait for its end. Return the signals that have interrupted it.

    If the test has a mistake, or the `watch` finds that the run hangs or costs too much, the child is
    asked to stop, and is killed soon afterwards.
    """
    signals: list[int] = []
    with (folder / _OUTPUT).open("ab") as output, (folder / _OUTPUT).open("rb") as printed:
        # Trio would start it in a thread, and the end of that thread would kill the supervisor.
        process = start(output=output.fileno(), directory=folder.parent)

        def interrupt(number: int) -> None:
            signals.append(number)
            process.send_signal(number)

        async def end_after(wait: Callable[[int], Awaitable[None]]) -> None:
            await wait(process.pid)
            process.terminate()
            await trio.sleep(_HUNG_STOP_TIMEOUT_S)
            process.kill()

        async def wait_mistake(_: int) -> None:
            await until(lambda: progress.mistake)

        try:
            async with until_signal(interrupt):
                try:
                    with bare_errors():
                        async with trio.open_nursery() as watching:
                            watching.start_soon(end_after, wait_mistake)
                            if watch is not None:
                                watching.start_soon(end_after, watch.wait_hung)
                                watching.start_soon(end_after, watch.wait_spent)
                            await _follow(process, folder, printed, progress, secrets)
                            watching.cancel_scope.cancel()
                finally:
                    with trio.move_on_after(_STOP_TIMEOUT_S if signals else 0, shield=True):
                        await _follow(process, folder, printed, progress, secrets)
        finally:
            process.kill()
            process.wait()
            secrets.add(child.read_secrets(folder))
            (folder / child.SECRETS).unlink(missing_ok=True)
    return signals


async def _follow(
    process: subprocess.Popen[bytes],
    folder: Path,
    printed: BinaryIO,
    progress: Progress,
    secrets: Secrets,
) -> None:
    """Pass on the child's progress and output until the supervisor has ended."""
    if process.poll() is None:
        async with trio.open_nursery() as showing:
            showing.start_soon(_show, folder, printed, progress, secrets)
            await trio.to_thread.run_sync(process.wait, abandon_on_cancel=True)
            showing.cancel_scope.cancel()
    _pass_on(folder, printed, secrets)


async def _show(folder: Path, printed: BinaryIO, progress: Progress, secrets: Secrets) -> None:
    while True:
        _pass_on(folder, printed, secrets)
        if shown := child.read_progress(folder.parent):
            for name, value in shown.figures.items():
                setattr(progress, name, value)
            progress.fault_stats.faults.update(shown.faults)
            if shown.loaded_s is not None:
                progress.started_at = trio.current_time() - shown.loaded_s
        await trio.sleep(REFRESH_S)


def _pass_on(folder: Path, printed: BinaryIO, secrets: Secrets) -> None:
    if text := printed.read():
        secrets.add(child.read_secrets(folder))
        echo(secrets.masked(text).decode(errors="replace"), err=True, nl=False)


def last_output(folder: Path) -> str:
    """Return the last line that the child printed, after a colon, or "" if there is none."""
    # The traceback of an exception group ends with the frame that Python draws around it.
    printed = (folder / _OUTPUT).read_text(errors="replace").rstrip("+- \n")
    last = printed.rpartition("\n")[2].lstrip("| ")
    return f": {last}" if last else ""
