"""The adapter for nodes that speak Maelstrom's protocol: JSON lines on stdin and stdout.

    gong run --system 'maelstrom:./node.py --flag'

The nodes may be written in any language. `Program` starts them. `System` adds the requests of
Maelstrom's lin-kv workload: `read`, `write` and `cas`, with integer keys and values.
"""

import os
import re
import shlex
import shutil
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any, ClassVar, Final

import trio

from gong.harness.adapters import Node, StartError, System as Adapter
from gong.harness.cluster.network.interface import Network, WithMessages
from gong.harness.maelstrom.protocol.errors import (
    KEY_DOES_NOT_EXIST,
    NOT_SUPPORTED,
    PRECONDITION,
    TEMPORARILY_UNAVAILABLE,
    ErrorReply,
)
from gong.harness.maelstrom.protocol.network import (
    ABILITIES,
    Asker,
    Messages,
    Wiring,
    open_messages,
)
from gong.harness.maelstrom.protocol.services import Body

_PROBE_S: Final = 2.0
"""The time allowed for each request that tests whether the nodes implement lin-kv."""
_SHEBANG_BYTES: Final = 256
"""The part of a file in which Linux looks for the name of an interpreter."""
_UNUSED_KEY: Final = 2**31 - 1
_OTHER_WORKLOADS: Final = "To test a node for another workload, use `gong maelstrom test -w`"


class Unexpected(Exception):
    """A response does not fit its request."""


class NotAsked(Exception):
    """The protocol cannot express this operation, so nothing was sent."""


class Program(Adapter, WithMessages):
    """Runs the same command line for every node, and relays their messages."""

    abilities = ABILITIES
    cluster_sizes: ClassVar[Sequence[int]] = (3, 3, 5)
    init_timeout_s: ClassVar = 20.0
    """The time allowed for `init_ok`. A node may have to start a virtual machine first."""

    def __init__(self, command: Sequence[str], wiring: Wiring | None = None) -> None:
        self._command = [_absolute(word) for word in command]
        self._wiring = wiring
        self._messages: Messages | None = None

    def missing(self) -> str:
        """Report if the program or its interpreter does not exist or is not executable."""
        return self.why_not_executable(prefix="maelstrom: ")

    def why_not_executable(self, *, prefix: str = "") -> str:
        """Return the problem, or "". If there is no such program, `prefix` says what needs it."""
        program = self._command[0]
        if found := shutil.which(program):
            return _missing_interpreter(Path(found))
        if os.path.isfile(program):  # noqa: PTH113 - accepts a name that is too long
            return (
                f"{program} is not executable: run chmod +x {program}, or put its interpreter "
                "before it"
            )
        return f"{prefix}there is no program {program}"

    @asynccontextmanager
    async def _open(self, nodes: int, random: Random) -> Any:  # noqa: ANN401
        async with open_messages(nodes, random, self._wiring) as messages:
            self._messages = messages
            yield messages

    def network(self, nodes: int, random: Random) -> AbstractAsyncContextManager[Network]:
        """Return a network in which gong relays every message."""
        opened: AbstractAsyncContextManager[Network] = self._open(nodes, random)
        return opened

    @property
    def messages(self) -> Messages:
        """The network, while it is open."""
        assert self._messages is not None, "the network must be opened first"
        return self._messages

    def command(self, node: Node) -> Sequence[str]:
        """Return the same command for every node, which learns its identity from `init`."""
        return self._command

    async def streams(self, node: Node) -> tuple[int, int]:
        """Connect the node's standard input and output to the network."""
        return await self.messages.connect(node.number, ready_within_s=self.init_timeout_s)

    async def is_healthy(self, node: Node) -> bool:
        """Return whether the node has answered `init`."""
        return self.messages.is_ready(node.number)

    async def leads(self, node: Node) -> bool:
        """Return whether the node's recent messages look like those of a leader."""
        return self.messages.traffic.leads(node.number)

    def client(self, node: Node) -> Any:  # noqa: ANN401 - subclasses return other clients
        """Return a client that sends any request."""
        return self.messages.asker()

    def complaints(self) -> Sequence[str]:
        """Return the protocol violations that nodes have committed."""
        return tuple(self.messages.complaints.values())


class System(Program):
    """A cluster of a program that implements Maelstrom's workload lin-kv."""

    value_bytes_max = 0  # values are sent as integers

    def __init__(self, command: str) -> None:
        super().__init__(shlex.split(command))
        self._numbers = _Numbers()

    async def _probe(self, node: Node, body: Body) -> Body:
        asker = self.messages.asker()
        try:
            return await asker.ask(node.number, body)
        finally:
            self.messages.forget(asker)

    async def is_healthy(self, node: Node) -> bool:
        """Return whether the node answers a read, even if with an error."""
        if not await super().is_healthy(node):
            return False
        answer = await self._probe(node, {"type": "read", "key": 0})
        if answer.get("code") == NOT_SUPPORTED or (
            answer.get("type") == "read_ok" and "value" not in answer
        ):
            what = f"does not implement lin-kv, which gong needs: it answered a read with {answer}"
            self.messages.complain(node.number, f"{what}. {_OTHER_WORKLOADS}")
            return False
        return True

    async def begin(self, nodes: Sequence[Node]) -> None:
        """Raise StartError if the nodes implement a counter or a set, whose reads resemble lin-kv's.

        Such a node returns a value for a key that was never written, and does not accept a write.
        A node that does accept the write is a store with a bug, which the check reports.
        """
        node, read, written = nodes[0], Body(), Body()
        with trio.move_on_after(_PROBE_S), suppress(ConnectionError):
            read = await self._probe(node, {"type": "read", "key": _UNUSED_KEY})
        if read.get("type") != "read_ok" or read.get("value") is None:
            return
        with trio.move_on_after(_PROBE_S), suppress(ConnectionError):
            written = await self._probe(node, {"type": "write", "key": _UNUSED_KEY, "value": 0})
        if written.get("type") == "write_ok" or written.get("code") == TEMPORARILY_UNAVAILABLE:
            return
        what = f"answered a write with {written}" if written else "did not answer a write"
        raise StartError(
            f"{node.name} does not implement lin-kv: it returned {read['value']!r} for a key that "
            f"was never written, and {what}. {_OTHER_WORKLOADS}"
        )

    async def client(self, node: Node) -> Client:
        """Return a lin-kv client that tries this node first."""
        others = [other.number for other in node.others]
        return Client(self.messages, [node.number, *others], self._numbers)

    def is_definite(self, error: BaseException) -> bool:
        """Return true for the protocol's definite errors and for requests that were never sent."""
        if isinstance(error, ErrorReply):
            return error.is_definite
        return isinstance(error, ConnectionRefusedError | NotAsked)


class Client:
    """A client that tries the next node if one reports that it is temporarily unavailable."""

    def __init__(self, messages: Messages, nodes: Sequence[int], numbers: _Numbers) -> None:
        self._messages = messages
        self._asker: Asker = messages.asker()
        self._nodes = nodes
        self._numbers = numbers

    async def read(self, key: str) -> Any:  # noqa: ANN401
        """Return the key's value, or None if it is absent."""
        answer = await self._ask("read", key, may_fail_with={KEY_DOES_NOT_EXIST})
        if answer["type"] == "error":
            return None
        if "value" not in answer:
            raise Unexpected(f"the read_ok response has no value: {answer}")
        return self._numbers.text(answer["value"])

    async def write(self, key: str, value: str) -> None:
        """Set the key's value."""
        await self._ask("write", key, value=self._numbers.number(value))

    async def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set the key to `new` if its value is `old`, and return whether it was."""
        if old is None:
            raise NotAsked("a lin-kv cas cannot expect an absent key")
        number = self._numbers.number
        refusals = {KEY_DOES_NOT_EXIST, PRECONDITION}
        body = {"from": number(old), "to": number(new)}
        answer = await self._ask("cas", key, may_fail_with=refusals, **body)
        return bool(answer["type"] == "cas_ok")

    async def close(self) -> None:
        """Unregister the client from the network."""
        self._messages.forget(self._asker)

    async def _ask(
        self,
        f: str,
        key: str,
        *,
        may_fail_with: frozenset[int] | set[int] = frozenset(),
        **rest: int,
    ) -> dict[str, Any]:
        body = {"type": f, "key": _last_number(key), **rest}
        error: ErrorReply | None = None
        for node in self._nodes:
            answer = await self._asker.ask(node, body)
            if answer.get("type") == f"{f}_ok":
                return answer
            if answer.get("type") != "error":
                raise Unexpected(f"n{node} answered {f} with {answer}")
            error = ErrorReply(f"n{node}", answer)
            if error.code in may_fail_with:
                return answer
            if error.code != TEMPORARILY_UNAVAILABLE:
                break
        assert error is not None
        raise error


class _Numbers:
    """Maps the workload's string values to the integers that nodes expect: `v17;` is sent as 17."""

    def __init__(self) -> None:
        self._texts: dict[int, str] = {}

    def number(self, text: str) -> int:
        """Return the integer for a value. Different values of a workload get different integers."""
        number = _last_number(text)
        known = self._texts.setdefault(number, text)
        assert known == text, f"{known!r} and {text!r} map to the same integer"
        return number

    def text(self, number: object) -> object:
        """Return the value that was sent as this integer, or the argument itself if none was."""
        if isinstance(number, int) and not isinstance(number, bool):
            return self._texts.get(number, number)
        return number


def _last_number(text: str) -> int:
    return int(re.findall(r"\d+", text)[-1])


def _missing_interpreter(program: Path) -> str:
    """Return why a script cannot be executed, or "". The kernel's own errors are misleading."""
    if not os.access(program, os.R_OK):
        return ""
    with program.open("rb") as file:
        start = file.read(_SHEBANG_BYTES)
    if not start.startswith(b"#!"):
        advice = "make a line such as #!/usr/bin/env python3 the very first thing in the file"
        return "" if b"\0" in start else f"{program} does not start with a #! line: {advice}"
    line = os.fsdecode(start[2:].partition(b"\n")[0].partition(b"\0")[0])
    if line.endswith("\r") and " -" not in line:
        return f"the #! line of {program} ends with a carriage return: use Unix line endings"
    interpreter, *arguments = line.split() or [""]
    if Path(interpreter).name == "env" and len(arguments) == 1 and shutil.which(interpreter):
        interpreter = interpreter if arguments[0].startswith("-") else arguments[0]
    if shutil.which(interpreter):
        return ""
    return f"the #! line of {program} names the interpreter {interpreter!r}, which was not found"


def _absolute(word: str) -> str:
    """Make a file name absolute, because nodes run in their own directories."""
    # Unlike pathlib, these functions keep symlinks, and accept a word that is too long for a name.
    return os.path.abspath(word) if os.path.isfile(word) else word  # noqa: PTH100, PTH113
