"""Run a further command in a container, as `docker exec` does.

The container's keeper starts the command, so a fault that kills or pauses the container reaches it.
"""

import os
import select
import socket
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import trio

OUTPUT_BYTES_MAX: Final = 1 << 16
_REQUEST_BYTES_MAX: Final = 1 << 16
"""The keeper reads no more."""


class NotRunning(ConnectionRefusedError):
    """The container is not running, so the command has not started."""


@dataclass(frozen=True, slots=True)
class Completed:
    """How a command has ended."""

    status: int | None
    """The exit status, or the negated number of a signal. It is None if the command was interrupted."""
    output: bytes
    """The last `OUTPUT_BYTES_MAX` bytes of its standard output and error."""

    @property
    def was_interrupted(self) -> bool:
        """Whether it ended with its container, because of a fault or of the main process's exit."""
        return self.status is None


class Command(ExitStack):
    """A command that has been started. Closing it kills the command's process group if it still runs.

    The command has the user, the directory and the variables of the container. While the container
    is paused, it waits to be started. Raises NotRunning, or ValueError for an invalid command.
    """

    def __init__(self, address: Path, words: Sequence[str], variables: Mapping[str, str]) -> None:
        super().__init__()
        parts = [*(f"{name}={value}" for name, value in variables.items()), "", *words]
        request = b"".join(os.fsencode(part) + b"\0" for part in parts)
        if not words or request.count(0) != len(parts) or len(request) > _REQUEST_BYTES_MAX:
            raise ValueError(f"{words!r:.60} is empty, has a zero byte or exceeds 64 KiB")
        self._output = b""
        self._completed: Completed | None = None
        self._socket = self.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET))
        self._pipe, theirs = os.pipe()
        self.callback(os.close, self._pipe)
        # This end stays open, so that the pipe is readable only if it has data.
        self.callback(os.close, theirs)
        os.fchmod(theirs, 0o666)  # so that every user can open /dev/stdout
        os.set_blocking(self._pipe, False)
        try:
            self._socket.connect(str(address))
            socket.send_fds(self._socket, [request], [theirs])
        except (FileNotFoundError, ConnectionError) as error:
            self.close()
            raise NotRunning(f"the container {address.parent.name} is not running") from error

    @property
    def output(self) -> bytes:
        """The end of the output that `wait` has seen so far."""
        return self._output

    def wait(self, timeout_s: float | None = None) -> Completed | None:
        """Block until the command has ended. Return None if it still runs after the time limit."""
        deadline = None if timeout_s is None else time.monotonic() + timeout_s
        files = select.poll()
        files.register(self._socket, select.POLLIN)
        files.register(self._pipe, select.POLLIN)
        while self._completed is None:
            left_s = None if deadline is None else max(0, deadline - time.monotonic())
            ready = dict(files.poll(None if left_s is None else 1000 * left_s))
            self._read()
            if self._socket.fileno() in ready:
                self._completed = Completed(self._receive_status(), self._output)
            elif not ready or left_s == 0:
                break
        return self._completed

    async def follow(self, on_lines: Callable[[Sequence[bytes]], object]) -> Completed:
        """Wait until the command has ended, and pass on the lines of its output as they come."""
        unfinished = b""

        def pass_on() -> None:
            nonlocal unfinished
            *lines, unfinished = (unfinished + self._read()).split(b"\n")
            if len(unfinished) > OUTPUT_BYTES_MAX:
                lines, unfinished = [*lines, unfinished], b""
            on_lines(lines)

        async def keep_passing_on() -> None:
            while True:
                await trio.lowlevel.wait_readable(self._pipe)
                pass_on()

        async with trio.open_nursery() as reading:
            reading.start_soon(keep_passing_on)
            await trio.lowlevel.wait_readable(self._socket)
            reading.cancel_scope.cancel()
        pass_on()
        if unfinished:
            on_lines([unfinished])
        self._completed = Completed(self._receive_status(), self._output)
        return self._completed

    def _read(self) -> bytes:
        """Return the new output. One read empties a pipe of the usual size."""
        try:
            data = os.read(self._pipe, 1 << 20)
        except BlockingIOError:
            return b""
        self._output = (self._output + data)[-OUTPUT_BYTES_MAX:]
        return data

    def _receive_status(self) -> int | None:
        with suppress(ConnectionResetError):  # the keeper had not yet read the request
            if answer := self._socket.recv(4):
                return os.waitstatus_to_exitcode(int.from_bytes(answer, sys.byteorder))
        return None
