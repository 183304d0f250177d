"""The calls of the system that each request and each answer takes, on sockets that never wait.

A socket is known here by what tells its file descriptor, -1 when it is closed: a number that was kept
might be somebody else's by now.
"""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

import trio

from gong.node.native_part import with_native_twin

CHUNK_BYTES: Final = 64 * 1024

Take = Callable[[bytes], bool]
"""Takes what has arrived, at least a byte, without waiting; False is enough for now."""

Ending = bool | BaseException | None
"""Why a reading ends. True: `take` has enough. False: the other side has closed. Or what `take` has raised.
None: its socket is closed, or it was cancelled while `take` ran."""


@dataclass(slots=True)
class Reader:
    """Who reads from one socket."""

    descriptor_now: Callable[[], int]
    take: Take
    is_taking: bool = False
    """`take` is running, and may do anything to its own reader: cancel it, close its socket."""
    raise_cancel: trio.lowlevel.RaiseCancelT | None = None
    """It was cancelled meanwhile, which it hears when `take` has returned."""


@with_native_twin
def read_all(
    ready: list[tuple[int, int]],
    readers: Mapping[int, Reader],
    end: Callable[[int, Ending], None],
    broken: Callable[[int, int], None],
    /,
) -> None:
    """Hand a chunk to the reader of each descriptor that epoll has called `ready`.

    Where a reading is over, `end` is told its descriptor and why; or `broken`, with the number of the error.
    """
    for descriptor, _ in ready:
        reader = readers.get(descriptor)
        if reader is None:
            continue  # whoever came before has ended this one
        if reader.descriptor_now() != descriptor:
            end(descriptor, None)
            continue
        try:
            data = os.read(descriptor, CHUNK_BYTES)
        except BlockingIOError:
            continue  # somebody cried wolf
        except OSError as error:
            broken(descriptor, error.errno or 0)
            continue
        if not data:
            end(descriptor, False)
            continue
        ending: Ending
        reader.is_taking = True
        try:
            ending = None if reader.take(data) else True
        except BaseException as error:  # which is for the task that reads
            ending = error
        reader.is_taking = False
        if ending is not None or reader.raise_cancel or reader.descriptor_now() != descriptor:
            end(descriptor, ending)


@with_native_twin
def write_now(descriptor_now: Callable[[], int], data: bytes, /) -> int:
    """How many bytes of `data` the system takes at once; 0 also when the connection is broken or closed."""
    try:
        return os.write(descriptor_now(), data)
    except OSError:
        return 0
