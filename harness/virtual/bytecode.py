"""Compile the Python modules of the nodes outside a run, when `native/files/bytecode.cpp` asks.

A node may not write bytecode, because that would change the user's files, and because a run that
compiles a module has other addresses than one that loads it. Here, every run loads the same bytes.
"""

import os
import re
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from io import BufferedIOBase
from pathlib import Path
from typing import Final, TypeAlias

from xxhash import xxh3_128_digest

from gong.harness.virtual import compile_server
from gong.harness.virtual.compile_server import receive, send

Modules: TypeAlias = dict[bytes, tuple[bytes, bytes]]
"""For the path of each file of bytecode, a hash of its interpreter and its source, and its contents."""

_INTERPRETER: Final = re.compile(rb".*/python[\d.]*t?")
"""gong must not start a program that only embeds Python, such as uWSGI."""
_TIMEOUT_S: Final = 120.0
"""After this time for one module, the nodes compile their modules themselves."""


class Compiler:
    """The bytecode of one run. `load` returns that of earlier runs, and is called only if needed."""

    def __init__(self, load: Callable[[], Modules] = dict) -> None:
        self._load = load
        self._servers: dict[bytes, BufferedIOBase | None] = {}
        self._running = ExitStack()
        self.has_compiled = False
        self.has_supplied = False

    @cached_property
    def modules(self) -> Modules:
        """What this run and earlier ones have compiled."""
        return self._load()

    @contextmanager
    def serving(self) -> Iterator[int]:
        """Yield the descriptor for the supervisor's option `--compiler`."""
        ours, theirs = socket.socketpair()
        with theirs, ThreadPoolExecutor(1) as thread:
            served = thread.submit(self._serve, ours)
            try:
                yield theirs.fileno()
            finally:
                theirs.shutdown(socket.SHUT_RDWR)
        served.result()

    def _serve(self, supervisor: socket.socket) -> None:
        at_the_end = suppress(EOFError, ConnectionError)
        with self._running, at_the_end, supervisor, supervisor.makefile("rwb") as stream:
            while True:
                program, version, path, source = (receive(stream) for _ in range(4))
                bytecode = self._bytecode(program, version, path, source)
                self.has_supplied |= bool(bytecode)
                send(stream, bytecode)

    def _bytecode(self, program: bytes, version: bytes, path: bytes, source: bytes) -> bytes:
        # In an image, the same path may name another interpreter.
        if not _INTERPRETER.fullmatch(program) or _version_of(program) != version:
            return b""
        digest = xxh3_128_digest(b"\0".join((program, version, source)))
        if path not in self.modules or self.modules[path][0] != digest:
            if (bytecode := self._compile(program, path, source)) is None:
                return b""
            self.modules[path], self.has_compiled = (digest, bytecode), True
        return self.modules[path][1]

    def _compile(self, program: bytes, path: bytes, source: bytes) -> bytes | None:
        """Return None if the interpreter does not work, for example because it is too old."""
        try:
            if program not in self._servers:
                self._servers[program] = self._running.enter_context(_open_server(program))
            if server := self._servers[program]:
                send(server, path, source)
                return receive(server)
        except (OSError, EOFError):
            self._servers[program] = None
        return None


def _version_of(program: bytes) -> bytes | None:
    try:
        status = Path(os.fsdecode(program)).stat()
    except OSError:
        return None
    return f"{status.st_size} {status.st_mtime_ns}".encode()


@contextmanager
def _open_server(program: bytes) -> Iterator[BufferedIOBase]:
    variables = {name: text for name, text in os.environ.items() if name == "LD_LIBRARY_PATH"}
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            process = subprocess.Popen(  # noqa: S603 - the interpreter of a node
                [program, "-BsS", "-c", Path(compile_server.__file__).read_text()],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=subprocess.DEVNULL,
                cwd="/",
                env=variables | {"PYTHONHASHSEED": "0"},
                start_new_session=True,
            )
        ours.settimeout(_TIMEOUT_S)
        try:
            with suppress(OSError), ours.makefile("rwb") as stream:  # closing repeats a failed send
                yield stream
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
