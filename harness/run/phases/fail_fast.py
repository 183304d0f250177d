"""Watch a run with the streaming checker, for `gong run --fail-fast`.

The checker runs in a process of its own (`gong.harness.run.phases.watcher`), so it cannot block the
clients. An alarm only stops the run. The verdict always comes from the full check.
"""

import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import msgspec
import trio

from gong.harness.concurrency.waiting import notify, until
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.history import guarantees_of
from gong.harness.run.observations import Streaming
from gong.harness.run.phases import watcher
from gong.harness.run.user_tests.references import UNNAMED
from gong.node.runtime.nursery import bare_errors

BEHIND_S: Final = 5.0
"""The checker has fallen behind if an event waits for it this long."""
_KEYS_MIN: Final = 100
_KEYS_MAX: Final = 5_000
"""The bounds on the number of keys whose state the checker keeps."""
_DECIDES: Final = "the final check decides"


class Watch:
    """The streaming check of one run. If it is never started, it raises no alarm."""

    def __init__(self, history: Path, state: Streaming) -> None:
        self._history = history
        self._state = state
        self._scope = trio.CancelScope()
        self._lifetime = trio.CancelScope()
        self._offset = 0
        self._is_running = False
        self._noted: set[str] = set()

    @property
    def alarm(self) -> str | None:
        """The name of the anomaly that the streaming checker has found, or None."""
        return self._state.alarm

    def until_alarm(self) -> trio.CancelScope:
        """Return a scope that an alarm cancels. It replaces the one that was returned before."""
        self._scope = trio.CancelScope()
        if self.alarm is not None:
            self._scope.cancel()
        return self._scope

    def end(self) -> None:
        """Stop watching. An alarm that came later could no longer stop the run."""
        self._lifetime.cancel()

    async def catch_up(self) -> None:
        """Wait until the events so far have been checked, or note that the checker is behind."""
        size = self._history.stat().st_size if self._is_running else 0
        with trio.move_on_after(BEHIND_S):
            await until(lambda: not self._is_running or self._offset >= size)
            return
        self._note("behind", f"fell more than {BEHIND_S:g} s behind, so the run may not stop early")

    async def listen(self, reports: trio.abc.ReceiveStream) -> bool:
        """Act on the watcher's reports. Return whether the last one explained why they ended."""
        self._is_running = True
        async with trio.open_nursery() as timing:
            timing.start_soon(self._measure_lag)
            report, torn = watcher.Report(), b""
            async for data in reports:
                *lines, torn = (torn + data).split(b"\n")
                for line in lines:
                    self._on_report(report := msgspec.json.decode(line, type=watcher.Report))
            self._is_running = False
            notify()
            timing.cancel_scope.cancel()
        return report.alarm is not None or report.gave_up is not None

    async def run(self, model: str, keys_max: int) -> None:
        """Run the watcher until it exits or this task is cancelled."""
        command = [sys.executable, "-P", "-m", watcher.__name__, str(self._history), model]
        with self._lifetime, tempfile.TemporaryFile() as errors:
            process = await trio.lowlevel.open_process(
                [*command, str(keys_max)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                start_new_session=True,  # Ctrl-C in the terminal is for gong to handle
            )
            assert process.stdin is not None
            assert process.stdout is not None
            try:
                if not await self.listen(process.stdout):
                    status = await process.wait()
                    errors.seek(0)
                    last = errors.read().decode(errors="replace").splitlines()[-1:]
                    self._note("ended", ": ".join([f"exited with status {status}", *last]))
            finally:
                process.kill()
                with trio.CancelScope(shield=True):
                    await process.wait()
                    await process.stdin.aclose()
                    await process.stdout.aclose()

    async def _measure_lag(self) -> None:
        while "behind" not in self._noted:
            await trio.sleep(1)
            await self.catch_up()

    def _on_report(self, report: watcher.Report) -> None:
        if self._lifetime.cancel_called:
            return
        self._offset, self._state.operations = report.offset, report.operations
        notify()
        if report.doubt is not None:
            self._note("doubt", f"may miss a violation: {report.doubt}")
        if report.gave_up is not None:
            self._note("ended", f"has stopped: {report.gave_up}")
        if report.alarm is not None:
            self._state.alarm = report.alarm
            self._scope.cancel()

    def _note(self, kind: str, text: str) -> None:
        """Tell the user about a limit of the check, once for each kind."""
        if kind not in self._noted:
            self._noted.add(kind)
            self._state.notes.append(f"the streaming checker {text}; {_DECIDES}")


@asynccontextmanager
async def open_watch(
    options: RunOptions, history: Path, header: Mapping[str, Any], state: Streaming
) -> AsyncIterator[Watch]:
    """Follow the history during the block, if the options ask for it and the model allows it."""
    watch = Watch(history, state)
    if options.fail_fast and header["model"] == UNNAMED:
        state.notes.append(
            "the streaming checker needs a model that is built in or is a global variable of a "
            f"file, so it cannot stop this run early; {_DECIDES}"
        )
    elif options.fail_fast and "linearizable" not in (names := guarantees_of(options, header)):
        state.notes.append(
            f"the streaming checker checks only linearizability, and this run must be "
            f"{' and '.join(names)}, so it cannot stop early; {_DECIDES}"
        )
    if not options.fail_fast or state.notes:
        yield watch
        return
    with bare_errors():
        async with trio.open_nursery() as watching:
            keys = options.keys + (options.write_once_keys or 0)
            keys_max = min(max(_KEYS_MIN, 2 * keys), _KEYS_MAX)
            watching.start_soon(watch.run, header["model"], keys_max)
            yield watch
            watch.end()
