"""Write messages to a node's standard input.

Many nodes wait for input with `select` and then read one line through a buffer. If two lines arrive
together, such a node sees the second only when a third arrives. The last waiting line is therefore
always written alone, after the node has read all earlier lines from the pipe. The pipe then stays
readable until the node has worked through its buffer.
"""

import fcntl
import os
import sys
import termios
from mmap import PAGESIZE
from typing import Final

import trio

INBOX_MAX: Final = 100_000
"""The limit on messages that wait for a node to read them. Further messages are dropped."""


class Inbox:
    """The lines on their way to one process. The owner runs `write_waiting` and closes `stdin`."""

    def __init__(self, pipe: int) -> None:
        # With room for one page, a pipe is writable only when it is empty.
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, PAGESIZE)
        self.stdin: Final = trio.lowlevel.FdStream(pipe)
        self._waiting: list[bytes] = []
        self._has_waiting = trio.Event()
        self._is_closed = False

    def put(self, line: bytes) -> bool:
        """Write or queue a line, and return False if the queue is full.

        If the node has closed its input, the line is discarded.
        """
        if self._is_closed:
            return True
        if not self._waiting and len(line) <= PAGESIZE and self._is_pipe_empty():
            # This is the usual case, and it costs no task switch.
            try:
                os.write(self.stdin.fileno(), line)
            except BrokenPipeError:
                self._is_closed = True
            return True
        if len(self._waiting) >= INBOX_MAX:
            return False
        self._waiting.append(line)
        self._has_waiting.set()
        return True

    async def write_waiting(self) -> None:
        """Write the queued lines, until the node closes its input or the task is cancelled."""
        try:
            while True:
                await self._has_waiting.wait()
                await trio.lowlevel.wait_writable(self.stdin.fileno())
                count = max(len(self._waiting) - 1, 1)
                await self.stdin.send_all(b"".join(self._waiting[:count]))
                del self._waiting[:count]
                if not self._waiting:
                    self._has_waiting = trio.Event()
        except trio.BrokenResourceError:
            return
        finally:
            self._is_closed = True

    def _is_pipe_empty(self) -> bool:
        unread = fcntl.ioctl(self.stdin.fileno(), termios.FIONREAD, bytes(4))
        return int.from_bytes(unread, sys.byteorder) == 0
