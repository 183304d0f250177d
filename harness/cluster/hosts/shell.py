"""The connection to a shell on a host, which runs `supervisor.sh`.

A request is a call of a shell function with quoted arguments. The shell answers requests in order.
Both ends give up after `SILENCE_S` without a message: gong ends the run, and the host cleans up.
"""

import os
import secrets
import shlex
import subprocess
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from importlib.resources import files
from typing import Final

import trio

from gong.harness.errors import StartError

SILENCE_S = 20
_CONNECT_S: Final = 60
_HEARTBEAT_S: Final = 1.0
_EXIT_S: Final = 2.0
"""The time for a transport to print its last message and exit, once the shell has ended."""
_QUEUED_MAX: Final = 1000
_COMPLAINT_BYTES: Final = 2000
_ESCAPE: Final = b"\x1e"


class HostError(StartError):
    """A host cannot be reached, or a request failed on it. The message names the host."""


@dataclass(slots=True)
class _Request:
    name: str
    on_success: Callable[[list[str]], object] | None
    """Set if no task waits for the response, in which case a failure ends the run."""
    output: list[str] = field(default_factory=list)
    has_succeeded: bool = False
    ended: trio.Event = field(default_factory=trio.Event)


class Splitter:
    """Separates the supervisor's messages from the server's log, which share one stream."""

    def __init__(self, token: str) -> None:
        self._marker = _ESCAPE + token.encode() + b" "
        self._held = b""

    def feed(self, data: bytes) -> list[bytes | str]:
        """Return pieces of the log as bytes and complete messages as strings, in their order."""
        pieces: list[bytes | str] = []
        rest = self._held + data
        while True:
            log, marker, after = rest.partition(self._marker)
            message, newline, following = after.partition(b"\n")
            if not newline:
                break
            pieces += [log, os.fsdecode(message)]
            rest = following
        self._held = marker + after
        start = log.rfind(_ESCAPE)
        if not marker and start >= 0 and self._marker.startswith(log[start:]):
            log, self._held = log[:start], log[start:]  # the rest of the marker may still arrive
        return [piece for piece in (*pieces, log) if piece]


class Shell:
    """A shell on one host. `run` must be running for requests to be answered."""

    def __init__(self, host: str, command: Sequence[str], on_problem: Callable[[], None]) -> None:
        self.host = host
        self.token = secrets.token_hex(6)
        """Makes the names of the scratch directory and of the nftables table unique."""
        self.problem: str | None = None
        """Why the host can no longer be used."""
        self.on_log: Callable[[bytes], None] = lambda _: None
        self.on_exit: Callable[[int, int], None] = lambda _launch, _status: None
        self._command = command
        self._on_problem = on_problem
        self._outgoing, self._queued = trio.open_memory_channel[bytes](_QUEUED_MAX)
        self._waiting: deque[_Request] = deque()
        self._last: _Request | None = None
        self._has_answered = False
        self._complaint = b""
        """The end of the transport's standard error."""
        self._closing = trio.Event()
        self._talking = trio.CancelScope()
        mark = 1_000_000_000 + 4 * secrets.randbelow(250_000_000)
        self._outgoing.send_nowait(files(__package__).joinpath("supervisor.sh").read_bytes())
        self._send("connect", self.token, str(mark), str(SILENCE_S))

    async def ask(self, name: str, *arguments: str) -> list[str]:
        """Call a function of the supervisor, and return its lines of output. Raises HostError."""
        request = self._request(name, arguments, None)
        await request.ended.wait()
        if not request.has_succeeded:
            raise HostError(self.problem or self._failure(request))
        return request.output

    def submit(
        self, name: str, *arguments: str, then: Callable[[list[str]], object] = lambda _: None
    ) -> None:
        """Call a function without waiting. `then` receives its output. A failure ends the run."""
        self._request(name, arguments, then)

    async def settle(self) -> None:
        """Wait until the requests so far have been answered, or the host is lost."""
        if self._last is not None:
            await self._last.ended.wait()

    def close(self) -> None:
        """Make `run` clean up the host and return."""
        self._closing.set()

    async def run(self) -> None:
        """Keep the connection until `close`. This ignores cancellation, so that it can clean up."""
        with trio.CancelScope(shield=True):
            try:
                process = await trio.lowlevel.open_process(
                    self._command,
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    env={**os.environ, "SSH_ASKPASS_REQUIRE": "never"},
                    # Without a terminal, the transport neither prompts nor receives Ctrl-C.
                    start_new_session=True,
                )
            except OSError as error:
                self._lose(f"cannot run {self._command[0]}: {error.strerror}")
                return
            try:
                await self._talk(process)
            finally:
                await _end(process, wait_s=_EXIT_S if self._has_answered else 0.0)

    async def _talk(self, process: trio.Process) -> None:
        stdio, stderr, complained = process.stdio, process.stderr, trio.Event()
        assert stdio is not None
        assert stderr is not None
        with self._talking:
            async with stdio, stderr, trio.open_nursery() as tasks:
                tasks.start_soon(self._write, stdio)
                tasks.start_soon(self._read, stdio)
                tasks.start_soon(self._read_complaints, stderr, complained)
                tasks.start_soon(self._await_exit, process, complained)
                tasks.start_soon(self._send_heartbeats)
                await self._closing.wait()
                if self._has_answered:
                    self.submit("finish")
                    await self.settle()
                tasks.cancel_scope.cancel()

    async def _write(self, stream: trio.abc.SendStream) -> None:
        with suppress(
            trio.BrokenResourceError
        ):  # `_await_exit` reports why the transport has ended
            async for data in self._queued:
                await stream.send_all(data)

    async def _read(self, stream: trio.abc.ReceiveStream) -> None:
        splitter = Splitter(self.token)
        async for data in stream:
            for piece in splitter.feed(bytes(data)):
                if isinstance(piece, bytes):
                    self.on_log(piece)
                else:
                    self._receive(piece)

    async def _await_exit(self, process: trio.Process, complained: trio.Event) -> None:
        await process.wait()
        with trio.move_on_after(_EXIT_S):
            await complained.wait()
        lines = self._complaint.decode(errors="replace").splitlines()
        said = " ".join(line.strip() for line in lines[-2:] if line.strip().isprintable())
        self._lose(said.strip() or f"{self._command[0]} exited without a message")

    async def _read_complaints(self, stream: trio.abc.ReceiveStream, ended: trio.Event) -> None:
        async for data in stream:
            self._complaint = (self._complaint + data)[-_COMPLAINT_BYTES:]
        ended.set()

    async def _send_heartbeats(self) -> None:
        while True:
            limit_s = SILENCE_S if self._has_answered else _CONNECT_S
            with trio.move_on_after(limit_s) as waiting:
                await self._request("true", (), None).ended.wait()
            if waiting.cancelled_caught:
                self._lose(f"it did not respond for {limit_s} s")
            await trio.sleep(_HEARTBEAT_S)

    def _request(
        self, name: str, arguments: Sequence[str], then: Callable[[list[str]], object] | None
    ) -> _Request:
        request = _Request(name, then)
        if self._talking.cancel_called:
            request.ended.set()
            return request
        if any("\0" in argument for argument in arguments):
            raise HostError(f"on host {self.host}, an argument cannot contain a NUL character")
        self._waiting.append(request)
        if then is not None:
            self._last = request
        self._send("request", name, *arguments)
        return request

    def _send(self, *words: str) -> None:
        try:
            # With the braces, a request that a lost connection cuts short is a syntax error.
            self._outgoing.send_nowait(os.fsencode(f"{{ {shlex.join(words)}; }}\n"))
        except trio.WouldBlock:
            self._lose("it does not read its requests")

    def _receive(self, message: str) -> None:
        self._has_answered = True
        kind, _, text = message.partition(" ")
        if kind == "exited":
            self.on_exit(*map(int, text.split()))
        elif self._talking.cancel_called:
            return
        elif kind == "output":
            self._waiting[0].output.append(text)
        else:
            request = self._waiting.popleft()
            request.has_succeeded = text == "0"
            if request.on_success is not None:
                if request.has_succeeded:
                    request.on_success(request.output)
                else:
                    self._report(self._failure(request))
            request.ended.set()

    def _failure(self, request: _Request) -> str:
        said = request.output[0] if request.output else f"{request.name} failed"
        return f"on host {self.host}: {said}"

    def _report(self, problem: str) -> None:
        self.problem = self.problem or problem
        self._on_problem()

    def _lose(self, why: str) -> None:
        what = "lost the connection to" if self._has_answered else "cannot connect to"
        self._report(f"{what} host {self.host}: {why}")
        self._talking.cancel()
        while self._waiting:
            self._waiting.popleft().ended.set()


async def _end(process: trio.Process, *, wait_s: float) -> None:
    """Wait for a transport whose streams are closed, and kill it if it does not exit."""
    with trio.move_on_after(wait_s):
        await process.wait()
    # A transport that runs under sudo cannot be killed. It exits at the end of its input.
    with suppress(PermissionError), trio.move_on_after(_EXIT_S):
        process.kill()
        await process.wait()
