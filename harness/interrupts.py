"""End work in an orderly way at SIGINT or SIGTERM."""

import signal
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from threading import current_thread, main_thread  # noqa: TID251 - no thread is started

import trio


@asynccontextmanager
async def until_signal(on_signal: Callable[[int], None] = lambda _: None) -> AsyncIterator[None]:
    """Cancel the block at SIGINT or SIGTERM. Only the main thread receives signals."""
    if current_thread() is not main_thread():
        yield
        return
    running = trio.CancelScope()

    async def watch() -> None:
        async for number in signals:  # a second Ctrl-C must not interrupt the clean-up
            on_signal(number)
            running.cancel()

    with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
        async with trio.open_nursery() as watching:
            watching.start_soon(watch)
            with running:
                yield
            # Closing the receiver would deliver a pending signal again, and lose the result.
            watching.cancel_scope.relative_deadline = 0.01
