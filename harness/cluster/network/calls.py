"""Learn the calls that pass the proxies, and stop a connection at a wanted one.

    caller ──▶ request ──▶ callee        a stop here holds the request back
    caller ◀── response ◀── callee       a stop here holds the response back

A request is what the end that opened a connection sends after the other end has spoken, or after a
pause. Its response is whatever comes back next. Held bytes keep their place in the stream, so they
either arrive late or the connection is reset.
"""

import os
import re
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from math import inf
from typing import Final, Literal, NamedTuple, Protocol, TypeAlias

import trio

from gong.harness.cluster.network.call_journal import Entry, Journal
from gong.harness.cluster.network.call_names import CUT, Name, Namer, Vocabulary
from gong.harness.secret_values import secrets_among
from gong.harness.waiting import notify, until

CALLS_MAX: Final = 300
_PAUSE_S: Final = 0.02
"""Bytes that follow others sooner than this continue the same request."""
_SENT_BYTES_MAX: Final = 2048
_REDIS_LOGIN: Final = re.compile(rb"(?is)(?<=\$4\r\nAUTH\r\n).*|(?<=\AAUTH ).*")
_OTHER: Final = Name(CUT)
"""The name of all further calls, once there are `CALLS_MAX`."""

Side: TypeAlias = Literal["request", "response"]


class Call(NamedTuple):
    """A kind of request from one role to another."""

    caller: str
    callee: str
    name: Name

    def __str__(self) -> str:
        return f"{self.caller} → {self.callee}: {self.name}"


class Request(NamedTuple):
    """One occurrence of a call, between two ends of the network."""

    call: Call
    source: int
    target: int
    full_name: Name
    """The name before it was bounded. Unlike that of `call`, it does not depend on earlier calls."""
    sent: bytearray
    """Its first bytes. They grow while the caller continues the request."""


class Connection(Protocol):
    """A relayed connection that a fault can end."""

    def reset(self) -> None:
        """Discard the held bytes, and reset both ends."""

    def reset_caller(self, in_flight: bytes, arrives: trio.Event) -> None:
        """Reset the caller's end now. The callee still gets these bytes once `arrives` is set."""


@dataclass(slots=True)
class Stop:
    """A connection that is being held at a request, or at its response."""

    request: Request
    side: Side
    connection: Connection
    held: bytes
    released: trio.Event = field(default_factory=trio.Event)
    """Set this to deliver the held bytes."""


class Calls:
    """The calls of all links."""

    def __init__(self, role_of: Callable[[int], str]) -> None:
        self.seen: Counter[Call] = Counter()
        self.links: dict[Call, set[tuple[int, int]]] = defaultdict(set)
        """The source and the target of each call's requests."""
        self.responses: Counter[str] = Counter()
        """The number of responses from each role."""
        self.journal: Journal | None = None
        self.connection_numbers = count()
        self._secrets = [*map(os.fsencode, secrets_among(os.environ.items()))]
        self._role_of = role_of
        self._vocabularies: dict[tuple[str, str], Vocabulary] = defaultdict(Vocabulary)
        self.holders: list[Callable[[Stop], bool]] = []
        """Each is offered every request and response. If it returns true, it must release the stop."""

    def forget(self) -> None:
        """Forget the calls so far, such as those of a migration."""
        for learned in self.seen, self.links, self._vocabularies:
            learned.clear()

    async def stop_at(self, wants: Callable[[Request, Side], bool]) -> Stop:
        """Hold the first request or response that is wanted. The fault must release or reset it."""
        stops: list[Stop] = []

        def holds(stop: Stop) -> bool:
            if is_wanted := not stops and wants(stop.request, stop.side):
                stops.append(stop)
                notify()
            return is_wanted

        self.holders.append(holds)
        try:
            await until(lambda: stops)
        except trio.Cancelled:
            for stop in stops:
                stop.released.set()
            raise
        finally:
            self.holders.remove(holds)
        return stops[0]

    def masked(self, data: bytes) -> bytes:
        """Return the bytes to name and to record. Secrets keep their lengths, as framing needs."""
        for secret in self._secrets:
            data = data.replace(secret, b"*" * len(secret))
        return _REDIS_LOGIN.sub(b"", data[:_SENT_BYTES_MAX])

    def count(self, source: int, target: int, name: Name) -> Request:
        """Count a request."""
        roles = self._role_of(source), self._role_of(target)
        call = Call(*roles, self._vocabularies[roles].bounded(name))
        if call not in self.seen and len(self.seen) >= CALLS_MAX:
            call = Call(*roles, _OTHER)
        self.seen[call] += 1
        self.links[call].add((source, target))
        return Request(call, source, target, name, bytearray())


class Conversation:
    """Follows the requests and responses of one connection."""

    def __init__(self, calls: Calls, link: tuple[int, int], connection: Connection) -> None:
        self._calls, self._link, self._connection = calls, link, connection
        self._namer = Namer()
        self._unanswered: Request | None = None
        self._sent_at = -inf
        self._number = next(calls.connection_numbers)
        self._entry: Entry | None = None

    async def from_caller(self, data: bytes) -> None:
        """Wait until these bytes may go to the callee. No bytes mean that the caller has closed."""
        shown = self._calls.masked(data)
        if not data:
            self._unanswered = None
        elif self._unanswered is None or trio.current_time() - self._sent_at > _PAUSE_S:
            request = self._calls.count(*self._link, self._namer.name(shown))
            request.sent.extend(shown)
            self._entry = Entry(self._link, self._number, request.full_name, request.sent)
            if self._calls.journal is not None:
                self._calls.journal.add(self._entry)
            await self._let_pass(request, "request", data, self._entry)
            self._unanswered = request
        else:
            self._unanswered.sent.extend(shown[: _SENT_BYTES_MAX - len(self._unanswered.sent)])
        self._sent_at = trio.current_time()

    async def from_callee(self, data: bytes) -> None:
        """Wait until these bytes may go to the caller."""
        request, self._unanswered = self._unanswered, None
        if not data or (entry := self._entry) is None:
            return
        now = time.monotonic_ns()
        if entry.end is not None and now - entry.end > _PAUSE_S * 1e9:
            # The callee speaks unasked, as a broker does when it delivers a message.
            entry = self._entry = Entry(
                self._link, self._number, entry.name, bytearray(), start=now
            )
            if self._calls.journal is not None:
                self._calls.journal.add(entry)
        entry.end = entry.end or now
        entry.received.extend(self._calls.masked(data)[: _SENT_BYTES_MAX - len(entry.received)])
        if request is not None:
            entry.is_lost = True  # a reset cancels the wait
            await self._let_pass(request, "response", data, entry)
            entry.is_lost = False
            self._calls.responses[request.call.callee] += 1
            notify()

    async def _let_pass(self, request: Request, side: Side, data: bytes, entry: Entry) -> None:
        """Return at once, unless a fault wants to hold the connection here."""
        if self._calls.holders:
            stop = Stop(request, side, self._connection, data)
            if any(holds(stop) for holds in self._calls.holders):
                began = time.monotonic_ns()
                try:
                    await stop.released.wait()
                finally:
                    entry.held = began, time.monotonic_ns()
