"""In real time, interrupt a test's own code if it keeps the event loop from running.

The load and some faults run in the loop, so none of the run's timeouts can end them.
`gong.harness.run.supervised.busy_threads` does the same job in virtual time.
"""

import signal
import threading  # noqa: TID251 - it must work while Trio is blocked
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import FrameType
from typing import Final

import trio

from gong.findings import Kind
from gong.harness.errors import UserCodeError
from gong.harness.run.job import Allowance
from gong.harness.run.observations import Remarks
from gong.harness.virtual.supervisor import is_supervised

_LOOK_EVERY_S: Final = 0.5
_NOTICED_S: Final = 2.0
_SIGNAL: Final = signal.SIGVTALRM
"""A signal also ends a wait for a lock or a socket. Few programs use this one."""


@asynccontextmanager
async def interrupting_hangs(
    limit_s: float, allowance: Allowance, remarks: Remarks
) -> AsyncIterator[None]:
    """Raise UserCodeError in any code that blocks the loop for `limit_s` during the block."""
    if is_supervised() or threading.current_thread() is not threading.main_thread():
        yield
        return
    token, has_run, ended = trio.lowlevel.current_trio_token(), threading.Event(), threading.Event()

    def interrupt(_number: int, frame: FrameType | None) -> None:
        assert frame is not None
        remarks.problem_kind = Kind.HUNG_RUN
        problem = (
            f"hung run: the test's code has blocked gong for {limit_s:g} s, most recently at "
            f"{frame.f_code.co_filename}:{frame.f_lineno}; if it needs longer, raise --busy-limit"
        )
        remarks.add_problems([problem])
        raise UserCodeError(problem)

    def watch() -> None:
        blocked_s = 0.0  # counting the looks leaves out a time in which gong was suspended
        while not ended.is_set():
            token.run_sync_soon(has_run.set, idempotent=True)
            ended.wait(_LOOK_EVERY_S)
            blocked_s = 0.0 if has_run.is_set() else blocked_s + _LOOK_EVERY_S
            has_run.clear()
            allowance.set_mark(is_suspect=blocked_s >= _NOTICED_S)
            if blocked_s >= limit_s and not ended.is_set():
                signal.pthread_kill(threading.main_thread().ident or 0, _SIGNAL)
                blocked_s = 0.0

    before = signal.signal(_SIGNAL, interrupt)
    (thread := threading.Thread(target=watch, daemon=True)).start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        signal.signal(_SIGNAL, before)
