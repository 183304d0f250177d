"""Use a program in any language as the client of an adapter, for many requests or for one."""

import os
import select
import shutil
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gong.harness.adapters.connection import Unreachable
from gong.harness.adapters.json_lines import ClientBug, JsonLinesClient
from gong.harness.cluster import keeper
from gong.harness.cluster.client_assertions import variables_of_program

_LINE_BYTES_MAX: Final = 16 << 20
_OUTPUT_BYTES_MAX: Final = 1 << 20
_CHUNK_BYTES: Final = 1 << 16
_LOG_BYTES: Final = 2000
_EXIT_TIMEOUT_S: Final = 0.5


class ProgramClient(JsonLinesClient):
    """A client that is a program, and exchanges JSON lines on its standard input and output.

    Return one from `System.client`. Each client has its own process, which never outlives gong.

    Args:
        command: the program and its arguments.
        timeout_s: how long the program may take to start or to respond before it is ended.
        chooses_node: whether the program chooses its servers by itself. gong then attributes its
            operations to no node, instead of to the one that was passed to `System.client`.
    """

    def __init__(
        self, command: Sequence[object], *, timeout_s: float = 5.0, chooses_node: bool = False
    ) -> None:
        if isinstance(command, str) or not command:
            raise TypeError(f"expected a list of a program and its arguments, but got {command!r}")
        if chooses_node:
            self.served_by = None
        self._timeout_s = timeout_s
        self._received = bytearray()
        self._log = b""
        """The end of the program's standard error."""
        stdin, requests = os.pipe()
        responses, stdout = os.pipe()
        self._input, self._output = os.fdopen(requests, "wb", 0), os.fdopen(responses, "rb", 0)
        os.set_blocking(requests, False)
        try:
            self._keeper = subprocess.Popen(  # noqa: S603 - the user's own program
                keeper.command_for("/dev/stderr", (stdin, stdout), *map(str, command)),
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                env=os.environ | variables_of_program(),
                pass_fds=(stdin, stdout),
                start_new_session=True,
            )
        finally:
            os.close(stdin)
            os.close(stdout)
        super().__init__()

    def _exchange(self, request: bytes) -> bytes:
        if self._output.closed:
            raise ConnectionError("the client is closed")
        try:
            self._transfer(request)
        except BrokenPipeError, EOFError:
            self.close()
            status = self._keeper.returncode
            raise ConnectionError(self._with_log(f"exited with status {status}")) from None
        except TimeoutError:
            self.close()
            raise TimeoutError(self._with_log(f"wrote no line in {self._timeout_s:g} s")) from None
        line, _, self._received = self._received.partition(b"\n")
        return bytes(line)

    def _transfer(self, request: bytes) -> None:
        """Write the request and read the program's output, until a whole line has arrived."""
        assert self._keeper.stderr is not None
        deadline, pipes = time.monotonic() + self._timeout_s, select.poll()
        pipes.register(self._input, select.POLLOUT)
        pipes.register(self._output, select.POLLIN)
        pipes.register(self._keeper.stderr, select.POLLIN)
        while b"\n" not in self._received:
            if (left_s := deadline - time.monotonic()) <= 0:
                raise TimeoutError
            if len(self._received) > _LINE_BYTES_MAX:
                raise ClientBug(f"the client wrote a line of more than {_LINE_BYTES_MAX >> 20} MB")
            for pipe, _ in pipes.poll(left_s * 1000):
                if pipe == self._input.fileno():
                    if not (request := request[os.write(pipe, request) :]):
                        pipes.unregister(pipe)
                elif pipe != self._output.fileno():
                    self._log = (self._log + os.read(pipe, _CHUNK_BYTES))[-_LOG_BYTES:]
                elif chunk := os.read(pipe, _CHUNK_BYTES):
                    self._received += chunk
                else:
                    raise EOFError

    def _with_log(self, problem: str) -> str:
        log = self._log[-_LOG_BYTES:].decode(errors="replace").strip()
        return f"the client program {problem}" + (f": {log}" if log else "")

    def close(self) -> None:
        """Close the program's standard input, and kill its processes half a second later."""
        if not self._input.closed:
            self._input.close()
            with suppress(subprocess.TimeoutExpired):
                self._keeper.wait(_EXIT_TIMEOUT_S)
            self._log += self._keeper.communicate()[1]  # the keeper kills when its input closes
            self._output.close()


def run_program(
    words: Sequence[str], directory: Path, timeout_s: float
) -> subprocess.CompletedProcess[bytes]:
    """Run a program with empty input. None of its processes outlives this call, or gong.

    Raises:
        Unreachable: the program does not exist, or is not executable.
        TimeoutError: it was killed, because it did not exit in time.
        ConnectionError: it was killed, because it printed too much.
    """
    program = words[0]
    if not shutil.which(directory.absolute() / program if "/" in program else program):
        place = f"in {directory.absolute()}" if "/" in program else "on PATH"
        raise Unreachable(f"{program} is not an executable file {place}")
    read_end, write_end = os.pipe()
    with (
        os.fdopen(read_end, "rb", 0) as stdout,
        os.fdopen(write_end, "wb", 0) as their_stdout,
        Path(os.devnull).open("rb") as stdin,
        # Leaving the block closes the keeper's input, so that it kills what is left.
        subprocess.Popen(  # noqa: S603 - the user's own program
            keeper.command_for("/dev/stderr", (stdin.fileno(), write_end), *words),
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            cwd=directory,
            env=os.environ | {"PYTHONDONTWRITEBYTECODE": "1"},  # the project stays unchanged
            pass_fds=(stdin.fileno(), write_end),
            start_new_session=True,
        ) as process,
    ):
        their_stdout.close()
        assert process.stderr is not None
        output, log = _read_all(program, [stdout.fileno(), process.stderr.fileno()], timeout_s)
        # The keeper holds the second pipe, so it has exited.
        return subprocess.CompletedProcess(words, process.wait(), output, log)


def _read_all(program: str, pipes: Sequence[int], timeout_s: float) -> list[bytes]:
    deadline = time.monotonic() + timeout_s
    received = dict.fromkeys(pipes, b"")
    waiting = select.poll()
    for pipe in pipes:
        waiting.register(pipe, select.POLLIN)
    open_count = len(pipes)
    while open_count:
        if (left_s := deadline - time.monotonic()) <= 0:
            raise TimeoutError(f"{program} did not exit within {timeout_s:g} s")
        for pipe, _ in waiting.poll(left_s * 1000):
            chunk = os.read(pipe, _CHUNK_BYTES)
            received[pipe] += chunk
            if len(received[pipe]) > _OUTPUT_BYTES_MAX:
                raise ConnectionError(f"{program} printed more than {_OUTPUT_BYTES_MAX >> 20} MB")
            if not chunk:
                waiting.unregister(pipe)
                open_count -= 1
    return [*received.values()]
