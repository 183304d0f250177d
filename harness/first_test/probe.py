"""Send single requests to a new cluster, and wait until it serves."""

import re
import shlex
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from http.client import HTTPException
from itertools import count
from pathlib import Path
from typing import Any, ClassVar, Final

import trio

from gong.harness.adapters import Node, System
from gong.harness.adapters.connection import connect
from gong.harness.adapters.text_clients import TextClient, UnexpectedReply
from gong.harness.cluster.calling import ask
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.first_test.patterns import matches_any, trial_value
from gong.harness.first_test.requests import CLIENTS, Request, Requests

PAUSE_S: Final = 0.4
CONNECTIONS: Final = 64
"""This exceeds the clients of a search, and the usual sizes of a pool of threads."""
_numbers: Final = count(1)
"""All clusters share it, because a server may keep its data outside its directory."""


class TrialFailed(Exception):
    """The replies allow no test. The message says what to change."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Exchange:
    """One request, and its reply or its error."""

    node: Node
    served_by: Node
    request: str
    key: str
    value: str
    """The value that was written, or that a read should find, as the server gets it."""
    reply: str | None
    error: str
    seconds: float

    @property
    def has_value(self) -> bool:
        """Whether the reply contains `value`."""
        return self.value in (self.reply or "")


class Probe:
    """The requests to one cluster."""

    replication_s: ClassVar[float] = 4.0
    """A follower may apply a write only at the next heartbeat."""
    candidacy_s: ClassVar[float] = 2.0
    """After this time without a leader, most followers have started an election."""

    def __init__(self, cluster: SystemCluster, requests: Requests, directory: Path) -> None:
        """A client program runs in `directory`."""
        self.cluster = cluster
        self.nodes = cluster.client_places
        self.requests = requests
        self.attributes = dict(requests.attributes)
        """The attributes of the client that differ from their defaults."""
        self.shown: list[Exchange] = []
        """The exchanges that explain the result or the failure."""
        self.early_writes: list[Exchange] = []
        """The writes up to the first that was read back. An election may have refused them."""
        self.failover_s = 0.0
        """The time in which the other nodes should have replaced a leader."""
        self._directory = directory

    async def begin(self, within_s: float) -> Exchange:
        """Form the cluster, and return the first read that finds a write. Raises TrialFailed."""
        began = trio.current_time()
        if self.requests.api == "lines":
            await ask(self._find_framing)
        if self.requests.join:
            await self._join(self.requests.join, within_s)
        await self._set_up(within_s)
        found = await self._wait_first_write(within_s)
        self.failover_s = min(2 * (trio.current_time() - began) + self.candidacy_s, within_s)
        return found

    def _find_framing(self) -> None:
        """See whether a server of lines greets its clients, and whether it ends its replies."""
        # The defaults stay after an error, which the requests that follow will show.
        with suppress(OSError), connect(self.nodes[0].address(), PAUSE_S) as connection:

            def receive(wait_s: float) -> bytes:
                received = b""
                connection.settimeout(wait_s)
                with suppress(TimeoutError):
                    for _ in range(100):
                        received += connection.recv(4096)
                        connection.settimeout(PAUSE_S)
                return received

            if lines := receive(PAUSE_S).count(b"\n"):
                self.attributes["greeting_lines"] = lines
            request = self.requests.get.evaluate(self=self._client(self.nodes[0]), key=new_key())
            connection.sendall(f"{request}\n".encode())
            reply = receive(System.operation_timeout_s)
            if reply and b"\n" not in reply:
                self.attributes["replies_end_lines"] = False

    async def _join(self, join: Request, within_s: float) -> None:
        first, *others = self.cluster.places
        client = self._client(first)
        for node in others:
            request = join.evaluate(client=client, node=node)
            try:
                await ask(client.send_until_accepted, request, within_s)
            except UnexpectedReply as error:
                raise TrialFailed(
                    f"{node.name} could not join: {error}\nCheck --join, whose placeholders "
                    f"describe the new node. The log of {first.name}: "
                    f"{self.cluster.last_words(first.number)}"
                ) from error

    async def _set_up(self, within_s: float) -> None:
        first = self.cluster.places[0]
        client = self._client(first)
        client.timeout_s = within_s / 2
        for code in self.requests.setup:
            request = code.evaluate(client=client, node=first)
            try:
                await ask(client.send_until_accepted, request, within_s)
            except UnexpectedReply as error:
                raise TrialFailed(
                    f"{first.name} did not accept a request of --setup: {error}\nCheck it, or "
                    f"raise --start-timeout. The log of {first.name}: "
                    f"{self.cluster.last_words(first.number)}"
                ) from error

    async def ask_for_leader(self) -> tuple[list[Node], list[Exchange]]:
        """Return the nodes that lead by their own replies to `--leader-request`, and all replies."""
        code, test = self.requests.leader, self.requests.leader_test
        assert code is not None
        assert test is not None
        leaders, exchanges = [], []
        for node in self.cluster.places:
            client = self._client(node, follows_redirects=False)
            exchange = await self._exchange(client, code.evaluate(client=client, node=node))
            exchanges.append(exchange)
            if test.evaluate(client=client, node=node, reply=exchange.reply or "", re=re) == "True":
                leaders.append(node)
        return leaders, exchanges

    async def _wait_first_write(self, within_s: float) -> Exchange:
        deadline = trio.current_time() + within_s
        writes: list[Exchange] = []
        while trio.current_time() < deadline:
            latest = [await self.put(node, new_key()) for node in self.nodes]
            self.early_writes += latest
            await trio.sleep(PAUSE_S)
            # A server may acknowledge a write some time before it applies it.
            writes = [*self.may_be_ok(writes[-8 * len(latest) :]), *latest]
            reads = [await self.get(each.node, each.key, each.value) for each in writes]
            self.shown = [*latest, *reads[-len(latest) :]]
            if found := with_values(reads):
                return found[-1]
            self.require_alive()
        node = next((each.node for each in writes if each.reply is None), self.nodes[0])
        raise TrialFailed(
            f"No write could be read back within {within_s:.0f} s. {self._advice(writes)}\n"
            f"The log of {node.name}: {self.cluster.last_words(node.number)}"
        )

    def require_alive(self) -> None:
        """Raise TrialFailed if a node has ended by itself."""
        self.cluster.check_alive()
        if self.cluster.unexpected_ends:
            raise TrialFailed(self.cluster.unexpected_ends[0])

    def kill(self, nodes: Iterable[Node]) -> None:
        """Kill those of the nodes that run."""
        for node in nodes:
            if self.cluster.is_up(node.number):
                self.cluster.kill(node.number)

    def _advice(self, writes: Sequence[Exchange]) -> str:
        if not replies_of(writes):
            return (
                f"No node replied to a write. Check --api, which is {self.requests.api}, that "
                "{port} or {address} is the port for clients, and the list of peers in --command. "
                "If those are right, the server hangs, perhaps after a request during its start."
            )
        silent = [each.node.name for each in writes if each.reply is None]
        if len(silent) == 1:
            return (
                f"{silent[0]} did not reply to a write. If it leads, it cannot commit: check the "
                "list of peers in --command, and then the server's replication."
            )
        return (
            "If no node leads, check the IDs and the list of peers in --command. Otherwise, "
            "change --put or --get, or pass --setup if they need a table or a database. For a "
            "server of integers, use {key.int} or {value.int}. If one "
            "of these replies acknowledges a write, pass its pattern as --written."
        )

    def may_be_ok(self, writes: Iterable[Exchange]) -> list[Exchange]:
        """Return those whose reply can be an acknowledgement. An error is none, whatever its effect."""
        is_error = self._client(self.nodes[0]).is_error
        replied = (each for each in writes if each.reply is not None)
        return [each for each in replied if self.is_declared(each) or not is_error(each.reply)]

    def is_declared(self, write: Exchange) -> bool:
        """Return whether the user has said that the reply is an acknowledgement."""
        return bool(matching(self.requests.written, [write]))

    async def put(self, node: Node, key: str, padding: str = "") -> Exchange:
        """Write a new value."""
        return await self._write(node, self.requests.put, key, padding=padding)

    async def cas(self, node: Node, key: str, old: str) -> Exchange:
        """Write a new value if the key has `old`, which is the `value` of an exchange, or ""."""
        assert self.requests.cas is not None
        return await self._write(node, self.requests.cas, key, old=old and f"v{old[1:]}")

    async def delete(self, node: Node, key: str, value: str = "") -> Exchange:
        """Delete a key that has this value."""
        assert self.requests.delete is not None
        return await self._send(node, self.requests.delete, key=key, expected=value)

    async def _write(
        self,
        node: Node,
        code: Request,
        key: str,
        *,
        old: str = "",
        padding: str = "",
        client: TextClient | None = None,
    ) -> Exchange:
        value = trial_value(next(_numbers)) + padding
        sent = value.replace("v", "1") if self.requests.has_integer_values else value
        return await self._send(
            node, code, key=key, value=value, old=old, expected=sent, client=client
        )

    async def get(self, node: Node, key: str, expected: str = "") -> Exchange:
        """Read a key."""
        return await self._send(node, self.requests.get, key=key, expected=expected)

    async def can_keep_connections(self, node: Node, written: str) -> bool:
        """Return whether each of many connections serves a write and a read while all stay open."""
        with ExitStack() as clients:
            for _ in range(CONNECTIONS):
                client = clients.enter_context(closing(self._client(node)))
                client.keeps_connections = True
                write = await self._write(node, self.requests.put, new_key(), client=client)
                if not matching(written, [write]):
                    return False
                read = await self._send(
                    node, self.requests.get, key=write.key, expected=write.value, client=client
                )
                if not (read.has_value and client._kept.reuses):  # noqa: SLF001 - only a trial needs it
                    return False
        return True

    async def read_back(
        self,
        nodes: Sequence[Node],
        writes: Sequence[Exchange],
        is_settled: Callable[[list[Exchange]], bool] = lambda reads: with_values(reads) == reads,
    ) -> list[Exchange]:
        """Read each write from each node, and once more after a while unless the reads are settled."""
        reads: list[Exchange] = []
        for pause_s in PAUSE_S, self.replication_s:
            await trio.sleep(pause_s)
            reads = []
            for node in nodes:
                for write in writes:
                    reads.append(await self.get(node, write.key, write.value))
                    if reads[-1].reply is None:  # the node may let each read time out
                        break
            if is_settled(reads):
                break
        return reads

    def _client(self, node: Node, *, follows_redirects: bool = True) -> Any:  # noqa: ANN401 - its type decides that of a request
        kind = CLIENTS[self.requests.api]
        client = (
            kind(node, follows_redirects=follows_redirects)
            if issubclass(kind, TextClient)
            else kind(node)
        )
        vars(client).update(
            self.attributes, timeout_s=System.operation_timeout_s, directory=self._directory
        )
        return client

    async def _send(
        self,
        node: Node,
        code: Request,
        *,
        key: str,
        expected: str,
        client: TextClient | None = None,
        **values: str,
    ) -> Exchange:
        client = client or self._client(node)
        request = code.evaluate(self=client, key=key, **values)
        return await self._exchange(client, request, key=key, expected=expected)

    async def _exchange(
        self,
        client: Any,  # noqa: ANN401 - see `_client`
        request: str | list[str],
        *,
        key: str = "",
        expected: str = "",
    ) -> Exchange:
        node, began = client.node, trio.current_time()
        reply, problem = None, "no reply in time"
        with trio.move_on_after(System.operation_timeout_s):
            try:
                reply = await ask(client.send, request)
            except (OSError, ValueError, HTTPException, UnexpectedReply) as error:
                problem = f"{type(error).__name__}: {error}"
        return Exchange(
            node=node,
            served_by=client.served_by or node,
            request=request if isinstance(request, str) else shlex.join(request),
            key=key,
            value=expected,
            reply=reply,
            error=problem if reply is None else "",
            seconds=trio.current_time() - began,
        )


def new_key() -> str:
    """Return a key that has never been written."""
    return f"k{next(_numbers)}"


def matching(pattern: str | None, exchanges: Iterable[Exchange]) -> list[Exchange]:
    """Return the exchanges whose whole reply matches the pattern, if there is one."""
    if pattern is None:
        return []
    return [each for each in exchanges if matches_any(pattern, replies_of([each]))]


def with_values(reads: Iterable[Exchange]) -> list[Exchange]:
    """Return the reads that have found their values."""
    return [each for each in reads if each.has_value]


def keys_of(exchanges: Iterable[Exchange]) -> set[str]:
    """Return the keys that the requests name."""
    return {each.key for each in exchanges}


def replies_of(exchanges: Iterable[Exchange]) -> list[str]:
    """Return the replies of those exchanges that have one."""
    return [each.reply for each in exchanges if each.reply is not None]
