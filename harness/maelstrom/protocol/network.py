"""Route Maelstrom messages, one JSON object per line, between nodes, clients and services.

    stdout of n1 ──▶ Messages ──▶ link n1 → n2: cut? lost? late? ──▶ stdin of n2
                        ├──▶ a client, over the link from n1 to the clients
                        └──▶ a service, over no link; it responds to the message's `src`

Every message passes through gong, so link faults work without any privileges.
"""

import fcntl
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from heapq import heappop, heappush
from itertools import product
from math import inf
from os import pipe, read
from random import Random
from typing import Any, Final

import msgspec
import trio

from gong.harness.cluster.network.direct import OnLoopback
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.traffic import Traffic
from gong.harness.files.message_journal import Journal, Message, Sent, is_client
from gong.harness.maelstrom.protocol.errors import ErrorReply
from gong.harness.maelstrom.protocol.inbox import Inbox
from gong.harness.maelstrom.protocol.services import Body, make_services
from gong.harness.streams import stream

ABILITIES: Final = frozenset(Ability) - {Ability.BREAK}
"""Every fault except resets, because there are no connections."""
LATE_MAX: Final = 200_000
"""The limit on delayed messages. Further messages are dropped."""
OVERTAKEN_S: Final = 0.02
"""The maximum delay of a reordered or duplicated message."""

_ABANDONED_MAX: Final = 1000
_CHUNK_BYTES: Final = 64 * 1024
_LINE_BYTES_MAX: Final = 64 * 1024 * 1024
_STDOUT_BYTES: Final = 512 * 1024
"""A pause cuts short a write to a full pipe, and unbuffered Python then drops the rest of the line."""
_SHOWN: Final = 120
_SDK_ANNOUNCEMENT: Final = b'Assertion output will be sent to: "'
"""The Antithesis SDK for Python prints this, because gong gives it a file for its assertions."""
_STARTER: Final = "c0"
"""The sender of `init`."""


LATENCIES: Final[Mapping[str, Callable[[Random, float], float]]] = {
    "constant": lambda _, mean: mean,
    "uniform": lambda random, mean: random.uniform(0, 2 * mean),
    "exponential": lambda random, mean: random.expovariate(1 / mean),
}
"""Functions that generate a message's latency from the mean, by the name of their distribution."""

_decode = msgspec.json.Decoder(Message).decode


@dataclass(frozen=True, slots=True, kw_only=True)
class Wiring:
    """The properties of the network that do not change during a run."""

    names: Sequence[str] = ()
    """The names of the nodes. By default they are n1, n2 and so on."""
    latency_s: float = 0.0
    """The mean latency of messages between nodes, and to and from services.

    Clients have none, as in Maelstrom, because a slow client sees fewer anomalies."""
    distribution: str = "constant"
    """A key of `LATENCIES`. Unless the latency is constant, messages overtake each other."""
    journal: Journal | None = None


@dataclass(slots=True)
class _Link:
    """The fault state of one direction between two ends."""

    is_cut: bool = False
    delay_s: float = 0.0
    jitter_s: float = 0.0
    lose: float = 0.0
    duplicate: float = 0.0
    reorder: float = 0.0
    free_at: float = 0.0
    """The delivery time of the last delayed message. Later messages must not overtake it."""


@dataclass(eq=False, slots=True)
class _Incarnation:
    """One incarnation of a node's server, from its start until its standard output closes."""

    node: int
    inbox: Inbox
    requests: list[Body]
    """The requests that the server has yet to answer before it is ready. The first is in flight."""
    is_restarting: bool
    """Whether the server replaces an earlier one and is not ready. Clients are already active
    then, but their requests must not reach it before it has been initialized."""
    is_ready: trio.Event = field(default_factory=trio.Event)
    """Set when the server has answered all of `requests`."""
    has_ended: trio.Event = field(default_factory=trio.Event)


@dataclass(eq=False, slots=True)
class _Question:
    incarnation: _Incarnation
    has_ended: trio.Event = field(default_factory=trio.Event)
    answer: Body | None = None


class Asker:
    """One client, with its own name on the network."""

    def __init__(self, name: str, messages: Messages) -> None:
        self.name = name
        self.asked = 0
        """The number of requests sent. Their `msg_id` values count from 1."""
        self.open: dict[int, _Question] = {}
        self.abandoned: dict[int, str] = {}
        """The types of the latest requests that timed out, by their `msg_id`."""
        self._messages = messages

    async def ask(self, node: int, body: Body) -> Body:
        """Send a request and return the body of the response, which may be an error.

        Raises ConnectionRefusedError if the node is not running, and ConnectionResetError if it
        exits before it responds.
        """
        return await self._messages.ask(self, node, body)


class Messages(OnLoopback):
    """Implements `gong.harness.cluster.network.interface.Network`. Made by `open_messages`."""

    def __init__(self, nodes: int, random: Random, nursery: trio.Nursery, wiring: Wiring) -> None:
        self.abilities = ABILITIES
        self.hits = 0
        self.traffic = Traffic(nodes)
        self.complaints: dict[tuple[int, str], str] = {}
        """The first protocol violation of each kind by each node."""
        self.overflows = 0
        """The number of messages that were dropped because too many were waiting."""
        self.after_init: Body | None = None
        """A request that a node which starts from now on must also answer before it is ready."""
        self._random = random
        self._nursery = nursery
        self._wiring = wiring
        self._journal = wiring.journal or Journal()
        self._services = make_services(stream(random.random(), "services"))
        self._names = wiring.names or [f"n{number}" for number in range(1, nodes + 1)]
        self._nodes = {name: number for number, name in enumerate(self._names, start=1)}
        ends = range(CLIENTS, nodes + 1)
        self._links = {(source, target): _Link() for source, target in product(ends, ends)}
        self._incarnations: dict[int, _Incarnation] = {}
        self._started: set[int] = set()
        self._askers: dict[str, Asker] = {}
        self._clients = 0
        """The number of clients created so far."""
        self._sent_late = 0
        self._late: list[tuple[float, int, Callable[[], None]]] = []
        """A heap of delayed deliveries, ordered by time."""
        self._alarm = trio.CancelScope()
        """Its deadline is the time of the first of them."""

    # ---- nodes and clients

    def name(self, node: int) -> str:
        """Return the name of the node with this number."""
        return self._names[node - 1]

    async def connect(self, node: int, *, ready_within_s: float) -> tuple[int, int]:
        """Start a new incarnation, and return descriptors for its standard input and output.

        The caller must close the descriptors.
        """
        stdin, to_stdin = pipe()
        from_stdout, stdout = pipe()
        with suppress(PermissionError):  # the user's quota for pipes is used up
            fcntl.fcntl(stdout, fcntl.F_SETPIPE_SZ, _STDOUT_BYTES)
        init = {"type": "init", "msg_id": 1, "node_id": self.name(node), "node_ids": self._names}
        requests = [init, {**self.after_init, "msg_id": 2}] if self.after_init else [init]
        incarnation = self._incarnations[node] = _Incarnation(
            node, Inbox(to_stdin), requests, node in self._started
        )
        self._started.add(node)
        self._initialize(incarnation)
        self._nursery.start_soon(self._live, incarnation, trio.lowlevel.FdStream(from_stdout))
        self._nursery.start_soon(self._wait_ready, incarnation, ready_within_s)
        await trio.lowlevel.checkpoint()
        return stdin, stdout

    def is_ready(self, node: int) -> bool:
        """Return whether the node is running and has answered `init`."""
        return node in self._incarnations and self._incarnations[node].is_ready.is_set()

    def asker(self) -> Asker:
        """Create a client. Clients are named c1, c2 and so on."""
        self._clients += 1
        asker = Asker(f"c{self._clients}", self)
        self._askers[asker.name] = asker
        return asker

    def forget(self, asker: Asker) -> None:
        """Unregister a client. Late responses to it are dropped."""
        self._askers.pop(asker.name, None)

    def complain(self, node: int, what: str) -> None:
        """Record a protocol violation, unless the node has already committed one of this kind."""
        kind = " ".join(what.split()[:3])
        self.complaints.setdefault((node, kind), f"{self.name(node)} {what}")

    async def ask(self, asker: Asker, node: int, body: Body) -> Body:
        """See `Asker.ask`."""
        incarnation = self._incarnations.get(node)
        if incarnation is None or incarnation.is_restarting:
            raise ConnectionRefusedError(f"{self.name(node)} is not running")
        asker.asked += 1
        number, question = asker.asked, _Question(incarnation)
        asker.open[number] = question
        message = _message(asker.name, self.name(node), {**body, "msg_id": number})
        try:
            self._send(asker.name, message, self._to_node, self._links[CLIENTS, node])
            await question.has_ended.wait()
        finally:
            del asker.open[number]
            if question.answer is None:
                asker.abandoned[number] = body["type"]
                if len(asker.abandoned) > _ABANDONED_MAX:
                    del asker.abandoned[next(iter(asker.abandoned))]
        if question.answer is None:
            raise ConnectionResetError(f"{self.name(node)} exited before it responded")
        return question.answer

    async def _live(self, incarnation: _Incarnation, from_stdout: trio.lowlevel.FdStream) -> None:
        """Relay a server's input and output until its standard output closes."""
        async with incarnation.inbox.stdin, from_stdout, trio.open_nursery() as living:
            living.start_soon(incarnation.inbox.write_waiting)
            await self._listen(incarnation, from_stdout)
            living.cancel_scope.cancel()
        incarnation.has_ended.set()
        if self._incarnations.get(incarnation.node) is incarnation:
            del self._incarnations[incarnation.node]
        for asker in self._askers.values():
            for question in asker.open.values():
                if question.incarnation is incarnation:
                    question.has_ended.set()

    async def _wait_ready(self, incarnation: _Incarnation, within_s: float) -> None:
        with trio.move_on_after(within_s):
            await incarnation.is_ready.wait()
        if not incarnation.is_ready.is_set() and not incarnation.has_ended.is_set():
            kind = incarnation.requests[0]["type"]
            self.complain(
                incarnation.node, f"did not answer {kind} with {kind}_ok within {within_s:g} s"
            )

    async def _listen(self, incarnation: _Incarnation, stdout: trio.lowlevel.FdStream) -> None:
        rest = b""
        while True:
            # `receive_some` would first try a read that fails, and take a further turn of the loop.
            await trio.lowlevel.wait_readable(stdout.fileno())
            if not (chunk := read(stdout.fileno(), _CHUNK_BYTES)):
                return
            *lines, rest = (rest + chunk).split(b"\n")
            for line in lines:
                if line.strip() and not line.startswith(_SDK_ANNOUNCEMENT):
                    self._route_line(incarnation, line)
            if len(rest) > _LINE_BYTES_MAX:
                self.complain(
                    incarnation.node, f"printed a line longer than {_LINE_BYTES_MAX:,} bytes"
                )
                return

    # ---- messages

    def _route_line(self, incarnation: _Incarnation, line: bytes) -> None:
        """Route a line that a node printed, or record a violation if it is not a message."""
        try:
            message = _decode(line)
        except msgspec.ValidationError as error:
            self.complain(incarnation.node, f"printed an invalid message ({error}): {_shown(line)}")
            return
        except msgspec.DecodeError, UnicodeDecodeError:
            what = f"printed a line that is not JSON, {_shown(line)}"
            self.complain(
                incarnation.node, f"{what}: use stdout only for messages, and log to stderr"
            )
            return
        # `src` may name another sender, because many nodes forward a client's request to their
        # leader or to a service unchanged. The link is still that of the node.
        by, target = self.name(incarnation.node), message.dest
        if target in self._nodes:
            self._send(
                by, message, self._to_node, self._links[incarnation.node, self._nodes[target]]
            )
        elif target in self._services:
            self._send(by, message, partial(self._serve, incarnation))
        elif target == _STARTER:
            self._send(by, message, partial(self._note_ready, incarnation))
        else:
            self._send(
                by,
                message,
                partial(self._to_client, incarnation),
                self._links[incarnation.node, CLIENTS],
            )

    def _serve(self, incarnation: _Incarnation, request: Message) -> bool:
        """Execute a request to a service, and send the response to the request's `src`."""
        source, body = request.src, _body(request)
        if source not in self._nodes and not self._was_client(source):
            source = self.name(incarnation.node)
        answer = self._services[request.dest].answer(source, body)
        response = _message(request.dest, source, {**answer, "in_reply_to": body.get("msg_id")})
        deliver = self._to_node if source in self._nodes else partial(self._to_client, incarnation)
        self._send(request.dest, response, deliver)
        return True

    def _initialize(self, incarnation: _Incarnation) -> None:
        """Send the next request that a new server must answer, or mark the server as ready."""
        if incarnation.requests:
            request = _message(_STARTER, self.name(incarnation.node), incarnation.requests[0])
            self._send(_STARTER, request, self._to_node)
        else:
            incarnation.is_restarting = False
            incarnation.is_ready.set()

    def _note_ready(self, incarnation: _Incarnation, message: Message) -> bool:
        body, kind = (
            _body(message),
            incarnation.requests[0]["type"] if incarnation.requests else "init",
        )
        if body.get("type") == f"{kind}_ok":
            del incarnation.requests[:1]
            self._initialize(incarnation)
        elif body.get("type") == "error":
            self.complain(
                incarnation.node, f"refused {kind}: {ErrorReply(self.name(incarnation.node), body)}"
            )
        elif body.get("type") != "init_ok":  # some nodes answer init twice
            what = f"answered {kind} with {body.get('type')!r} instead of {kind}_ok"
            self.complain(incarnation.node, what)
        return True

    def _to_node(self, message: Message) -> bool:
        """Deliver a message to a node, unless it is down or its inbox is full."""
        incarnation = self._incarnations.get(self._nodes[message.dest])
        if incarnation is None:
            return False
        if incarnation.is_restarting and self.after_init and message.src in self._nodes:
            return False  # in Maelstrom, no broadcast reaches a node before its topology
        is_accepted = incarnation.inbox.put(msgspec.json.encode(message) + b"\n")
        if not is_accepted:
            self.overflows += 1
        return is_accepted

    def _to_client(self, incarnation: _Incarnation, message: Message) -> bool:
        """Deliver a response from this node, or from a service on its behalf."""
        name, body = message.dest, _body(message)
        number, asker = body.get("in_reply_to"), self._askers.get(name)
        if asker is None:
            if self._was_client(name):
                return False
            problem = f"sent a message to {name!r}, which does not exist"
        elif not isinstance(number, int) or not 0 < number <= asker.asked:
            what = "without in_reply_to" if number is None else f"in reply to {number!r}"
            problem = f"answered {name} {what}, which matches no request"
        elif (kind := asker.abandoned.get(number)) and body.get("type") not in (
            f"{kind}_ok",
            "error",
        ):
            problem = f"answered a {kind} that had timed out with the response to another request"
        else:
            question = asker.open.get(number)
            if question is not None and question.answer is None:
                question.answer = body
                question.has_ended.set()
            return True
        self.complain(incarnation.node, f"{problem}: {_shown(msgspec.json.encode(message))}")
        return False

    def _was_client(self, name: str) -> bool:
        """Return whether a client with this name has ever existed."""
        number = name.removeprefix("c")
        return name != number and number.isdecimal() and 0 < int(number) <= self._clients

    # ---- links

    def _send(
        self,
        by: str,
        message: Message,
        receive: Callable[[Message], bool],
        link: _Link | None = None,
    ) -> None:
        """Pass a message to `receive`, which returns whether it arrived.

        The latency of the network applies. A link may also delay, duplicate or drop the message.
        """
        sent = self._journal.send(message, by)

        def arrive() -> None:
            if message.dest in self._services:  # it responds at once, so note the arrival first
                self._journal.end(sent, has_arrived=True)
                receive(message)
            else:
                self._journal.end(sent, has_arrived=receive(message))

        deliver = self._observed(sent, arrive)
        now = trio.current_time()
        arrivals = [now] if link is None else self._arrivals(link, now)
        if not arrivals:
            self._journal.end(sent, has_arrived=False)
        for arrival in arrivals:
            due = arrival + (0.0 if sent.involves_client else self._latency_s())
            if due > now:
                self._at(due, deliver)
            else:
                deliver()

    def _observed(self, sent: Sent, arrive: Callable[[], None]) -> Callable[[], None]:
        """Show a message for a node to the `Traffic`, and return what delivers it."""
        source, target = self._nodes.get(sent.by), self._nodes.get(sent.message.dest)
        if source is None and target is not None and is_client(sent.by):
            return partial(self.traffic.deliver_request, target, arrive)
        if source is None or target is None or source == target or sent.involves_client:
            return arrive
        heading = sent.heading
        self.traffic.note_sent(source, target, heading.type, is_reply=bool(heading.in_reply_to))
        return partial(self.traffic.arrive, source, target, heading.type, arrive)

    def limit_latency(self, mean_s: float) -> None:
        """Lower the mean latency of all further messages to at most this."""
        self._wiring = replace(self._wiring, latency_s=min(self._wiring.latency_s, mean_s))

    def _latency_s(self) -> float:
        wiring = self._wiring
        if not wiring.latency_s:
            return 0.0
        return LATENCIES[wiring.distribution](self._random, wiring.latency_s)

    def _arrivals(self, link: _Link, now: float) -> list[float]:
        """Return when each copy of a message leaves the link. A lost message has no copies."""
        random, copies = self._random, []
        if link.is_cut or (link.lose and random.random() < link.lose):
            self.hits += 1
            return []
        if link.duplicate and random.random() < link.duplicate:
            self.hits += 1
            copies.append(now + random.uniform(0, OVERTAKEN_S))
        if link.reorder and random.random() < link.reorder:
            self.hits += 1
            return [*copies, now + random.uniform(0, OVERTAKEN_S)]
        if link.delay_s or link.jitter_s:
            self.hits += 1
            late = now + link.delay_s + random.uniform(0, link.jitter_s)
            link.free_at = max(link.free_at, late)
        return [*copies, max(link.free_at, now)]

    def _at(self, time: float, deliver: Callable[[], None]) -> None:
        if len(self._late) >= LATE_MAX:
            self.overflows += 1
            return
        self._sent_late += 1  # keeps the order of messages that are due at the same time
        heappush(self._late, (time, self._sent_late, deliver))
        if self._late[0][1] == self._sent_late:
            self._alarm.deadline = time

    async def carry_late(self) -> None:
        """Deliver delayed messages when they are due, until cancelled."""
        while True:
            now = trio.current_time()
            while self._late and self._late[0][0] <= now:
                heappop(self._late)[2]()
            with trio.move_on_at(self._late[0][0] if self._late else inf) as self._alarm:
                await trio.sleep_forever()

    def cut(self, source: int, target: int) -> None:
        """Drop all messages from `source` to `target`."""
        self._links[source, target].is_cut = True

    def slow(self, source: int, target: int, *, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay the link's messages, preserving their order."""
        link = self._links[source, target]
        link.delay_s, link.jitter_s = delay_s, jitter_s

    def disturb(
        self,
        source: int,
        target: int,
        *,
        lose: float = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
    ) -> None:
        """Drop, duplicate and reorder the given shares of the link's messages."""
        link = self._links[source, target]
        link.lose, link.duplicate, link.reorder = lose, duplicate, reorder

    def break_connections(self, source: int, target: int) -> None:
        """Raise NotImplementedError, because there are no connections."""
        raise NotImplementedError(
            f"cannot break the link {source} → {target}: it carries messages, not connections"
        )

    def heal(self) -> None:
        """Remove all faults. Messages that are already delayed keep their delivery times."""
        for link in self._links.values():
            link.is_cut = False
            link.delay_s = link.jitter_s = link.lose = link.duplicate = link.reorder = 0.0


@asynccontextmanager
async def open_messages(
    nodes: int, random: Random, wiring: Wiring | None = None
) -> AsyncIterator[Messages]:
    """Open the network. Leaving the block stops all deliveries, so stop the servers first."""
    async with trio.open_nursery() as nursery:
        messages = Messages(nodes, random, nursery, wiring or Wiring())
        nursery.start_soon(messages.carry_late)
        yield messages
        nursery.cancel_scope.cancel()


def _message(source: str, target: str, body: Mapping[str, Any]) -> Message:
    return Message(source, target, msgspec.Raw(msgspec.json.encode(body)))


def _body(message: Message) -> Body:
    body = msgspec.json.decode(message.body)
    return body if isinstance(body, dict) else {}


def _shown(line: bytes) -> str:
    text = line.decode(errors="replace").strip()
    return repr(text if len(text) <= _SHOWN else f"{text[:_SHOWN]}…")
