"""Threads of Trio that others have taken."""

from collections.abc import Iterator
from contextlib import contextmanager

import trio


@contextmanager
def all_taken() -> Iterator[None]:
    """As if all that everybody shares were waiting: for a name server, say, that does not answer."""
    shared = trio.to_thread.current_default_thread_limiter()
    waiting = [object() for _ in range(int(shared.total_tokens))]
    for each in waiting:
        shared.acquire_on_behalf_of_nowait(each)
    try:
        yield
    finally:
        for each in waiting:
            shared.release_on_behalf_of(each)
