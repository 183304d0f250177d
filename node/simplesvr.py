"""Serve a replicated log over a line protocol that can be typed at a terminal.

    PROP r1 hello  ──▶  CHOSEN 1 r1        or  LOST 1 r7: another value won; propose again
    GET 1          ──▶  VALUE 1 r1 hello   or  NOOP 1, or NONE 1 if nothing is chosen there
    WAIT r1        ──▶  CHOSEN 1 r1        as soon as any proposal with that name is chosen

A request that is invalid, or takes longer than `ANSWER_TIMEOUT_S`, gets the response `ERR …`, and
the connection stays open. Each server has a JSON configuration file, and the files differ only in
`selfid`:

    {"selfid": 1, "groups": [{"id": 1, "ip": "127.0.0.1", "port": 10001}, …], "path": "./data",
     "stimeout": {"heartbeat": 100, "instimeoutbase": 200, "instimeoutrange": 30}}
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Annotated, Final

import msgspec
import trio

from gong.node.embedded import Conflict, NotKept, ReplicatedLog, open_log
from gong.node.embedded.log import VALUE_BYTES_MAX
from gong.node.errors import ConfigError
from gong.node.runtime.counters import Counters
from gong.node.runtime.logs import logger
from gong.node.runtime.network.listening import listen
from gong.node.runtime.network.loopback import on_loopback
from gong.node.settings import FileName, Timing
from gong.node.types import Address

_log = logger("simplesvr")

ANSWER_TIMEOUT_S: Final = 10.0
CONNECTIONS_MAX: Final = 256

_LINE_BYTES_MAX: Final = VALUE_BYTES_MAX + 1024
_TICK_MS: Final = 10
_EXPECTED: Final = "expected PROP reqid value, GET index or WAIT reqid"
_NO_OP: Final = "-"
"""Stands for the winner's name in a LOST response if a no-op won."""
_LOGGED_BYTES_MAX: Final = 1000
"""A longer value is cut in the server's log."""
_DIGITS_MAX: Final = 19
"""The most digits in an index. A longer log would take a million years to write."""

_Port = Annotated[int, msgspec.Meta(ge=1, le=65535)]
_Milliseconds = Annotated[int, msgspec.Meta(ge=_TICK_MS, le=1_000_000)]

_REMEDY: Final = (
    "simplesvr has no TLS. If you trust every program on the network, pass --trusted-network or set"
    ' "trusted_network": true in the file'
)


class _Member(msgspec.Struct, forbid_unknown_fields=True):
    id: Annotated[int, msgspec.Meta(ge=1, le=1023)]
    ip: Annotated[str, msgspec.Meta(pattern=r"^[^\[\]\0]+$")]
    port: _Port


class _Timeouts(msgspec.Struct, forbid_unknown_fields=True):
    heartbeat: _Milliseconds = 100
    instimeoutbase: _Milliseconds = 200
    """The timeout after which a replica completes a slot that another left undecided. Replicas time
    out one after another, with some random jitter.
    """
    instimeoutrange: Annotated[int, msgspec.Meta(ge=0, le=1_000_000)] = 30
    """Ignored, but still accepted. It used to set the random part of the timeout."""


class SimpleConfig(msgspec.Struct, forbid_unknown_fields=True):
    """The contents of the JSON configuration file."""

    selfid: int
    groups: Annotated[list[_Member], msgspec.Meta(min_length=1, max_length=15)]
    path: FileName = "./data"
    stimeout: _Timeouts = msgspec.field(default_factory=_Timeouts)
    trusted_network: bool = False

    @property
    def members(self) -> dict[int, str]:
        """The address of each member, by id."""
        return {member.id: str(Address(member.ip, member.port)) for member in self.groups}

    @property
    def timing(self) -> Timing:
        """The timeouts, converted to ticks."""
        times = self.stimeout
        return Timing(
            tick_ms=_TICK_MS,
            heartbeat_ticks=times.heartbeat // _TICK_MS,
            election_timeout_ticks=times.instimeoutbase // _TICK_MS,
        )


def read_config(path: Path) -> SimpleConfig:
    """Read and validate a configuration file. Raises ConfigError."""
    try:
        config = msgspec.json.decode(path.read_bytes(), type=SimpleConfig)
    except OSError as why:
        raise ConfigError(f"{path}: {why.strerror}") from why
    except msgspec.MsgspecError as why:
        raise ConfigError(f"{path}: {why}") from why
    numbers = [member.id for member in config.groups]
    if len(config.members) < len(numbers):
        raise ConfigError(f"{path}: groups: an id is used twice: {numbers}")
    if len(set(config.members.values())) < len(numbers):
        raise ConfigError(f"{path}: groups: an address is used twice")
    if config.selfid not in config.members:
        raise ConfigError(f"{path}: selfid: {config.selfid} is not one of {numbers}")
    base = config.stimeout.instimeoutbase
    if base < 2 * config.stimeout.heartbeat:
        raise ConfigError(f"{path}: stimeout.instimeoutbase: {base} is less than two heartbeats")
    return config


@asynccontextmanager
async def open_simplesvr(config: SimpleConfig, address: Address) -> AsyncIterator[None]:
    """Serve lines at `address`, as long as the block lasts; raises ConfigError."""
    at = None
    if not config.trusted_network:
        at = await on_loopback(address, _REMEDY)
        # The refusal of `open_log` would name its Python argument.
        await on_loopback(Address.parse(config.members[config.selfid]), _REMEDY)
    async with (
        open_log(
            config.members,
            me=config.selfid,
            directory=config.path,
            name="simplesvr",
            timing=config.timing,
            trusted_network=config.trusted_network,
        ) as log,
        trio.open_nursery() as connections,
    ):
        # The entries that a restart has read from the disk are old news.
        connections.start_soon(_log_chosen, log, log.index)
        server = _Server(log)
        await listen(connections, address, server.serve, port="lines", counters=Counters(), at=at)
        yield
        connections.cancel_scope.cancel()


async def _log_chosen(log: ReplicatedLog, after: int) -> None:
    """Log each entry that this server learns, whichever server has proposed it."""
    while True:
        try:
            async for entry in log.chosen(after):
                value = entry.value[:_LOGGED_BYTES_MAX].decode(errors="backslashreplace")
                rest = " …" if len(entry.value) > _LOGGED_BYTES_MAX else ""
                # Quoting keeps a client's control characters out of the terminal.
                _log.info("chosen at %d: %r %r%s", entry.index, entry.request, value, rest)
        except NotKept as gap:
            _log.info("%s", gap)  # A snapshot has replaced the entries that this server missed.
            after = gap.emptied_upto


class _Server:
    def __init__(self, log: ReplicatedLog) -> None:
        self._log = log
        self._connections = 0

    async def serve(self, stream: trio.abc.Stream) -> None:
        """Serve one connection, one line at a time."""
        self._connections += 1
        try:
            async with stream:
                if self._connections > CONNECTIONS_MAX:
                    await stream.send_all(
                        f"ERR too many connections; the limit is {CONNECTIONS_MAX}\n".encode()
                    )
                    return
                async for line in _lines(stream):
                    await stream.send_all(await self._answer(line) + b"\n")
        except trio.BrokenResourceError, trio.ClosedResourceError:
            pass  # the client has gone and needs no response
        finally:
            self._connections -= 1

    async def _answer(self, line: bytes | None) -> bytes:
        if line is None:
            return f"ERR the line is longer than {_LINE_BYTES_MAX} bytes".encode()
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                return await self._obey(line)
        except trio.TooSlowError:
            later = "" if line[:4].upper() == b"GET " else "; use WAIT to learn the outcome"
            response = f"ERR nothing was decided in {ANSWER_TIMEOUT_S:g} s"
            if reason := self._log.why_not_begun():
                response += f", because {reason}"
            return f"{response}{later}".encode()
        except (ValueError, NotKept) as why:
            return f"ERR {why}".encode()

    async def _obey(self, line: bytes) -> bytes:
        """Execute one request and return the response. Raises ValueError if it is invalid."""
        match line.split(b" ", 2):
            case [name, request, value] if name.upper() == b"PROP" and request and value:
                if request.decode() == _NO_OP:
                    raise ValueError(f"{_NO_OP} stands for a no-op: choose another reqid")
                try:
                    entry = await self._log.propose(value, request=request.decode(), once=True)
                except Conflict as lost:
                    winner = _NO_OP if lost.winner is None else lost.winner.request
                    return f"LOST {lost.index} {winner}".encode()
                return f"CHOSEN {entry.index} {entry.request}".encode()
            case [name, request] if name.upper() == b"WAIT" and request:
                entry = await self._log.find(request.decode())
                return f"CHOSEN {entry.index} {entry.request}".encode()
            case [name, text] if name.upper() == b"GET" and _is_index(text):
                return await self._get(int(text))
            case _:
                raise ValueError(f"{_EXPECTED}; found {line[:60].decode(errors='replace')!r}")

    async def _get(self, index: int) -> bytes:
        if index > await self._log.latest():
            return f"NONE {index}".encode()
        entry = await self._log.read(index)
        if entry is None:
            return f"NOOP {index}".encode()
        return b"VALUE %d %s %s" % (index, entry.request.encode(), entry.value)


def _is_index(text: bytes) -> bool:
    return text.isdigit() and len(text) <= _DIGITS_MAX and int(text) > 0


async def _lines(stream: trio.abc.Stream) -> AsyncIterator[bytes | None]:
    """Yield lines without terminators, and None for an overlong one. Drop an unended line."""
    data, is_too_long = bytearray(), False
    while part := await stream.receive_some(65536):
        data += part
        while (end := data.find(b"\n")) >= 0:
            line = bytes(data[:end]).removesuffix(b"\r")
            del data[: end + 1]
            if is_too_long or len(line) > _LINE_BYTES_MAX:
                yield None
            elif line.strip():
                yield line
            is_too_long = False
        if len(data) > _LINE_BYTES_MAX:
            data.clear()
            is_too_long = True
