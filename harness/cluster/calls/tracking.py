"""Learn the calls that pass the proxies, and stop a connection at a wanted one.

    caller ──▶ request ──▶ callee        a stop here holds the request back
    caller ◀── response ◀── callee       a stop here holds the response back

A request is what the end that opened a connection sends after the other end has spoken, or after a
pause. Its response is whatever comes back next. In HTTP, neither a pause nor an interim response such
as `100 Continue` ends the request. Held bytes keep their place in the stream, so they either arrive
late or the connection is reset.
"""

import os
import time
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from math import inf
from typing import Final, Literal, NamedTuple, Protocol

import trio

from gong.harness.cluster.calls.journal import SENT_BYTES_MAX, Entry, Journal
from gong.harness.cluster.calls.logins import Logins
from gong.harness.cluster.calls.names import CUT, Name, Namer, Vocabulary, is_http
from gong.harness.cluster.calls.responses import (
    Content,
    Polls,
    is_interim,
    is_unfinished_interim,
)
from gong.harness.concurrency.waiting import notify, until
from gong.harness.formatting.secret_values import Secrets, secrets_among

CALLS_MAX: Final = 300
_PAUSE_NS: Final = 20_000_000
"""Bytes that are sent sooner than this after others continue the same request or response."""
_OTHER: Final = Name(CUT)
"""The name of all further calls, once there are `CALLS_MAX`."""

type Side = Literal["request", "response"]
type Hold = Callable[[], Awaitable[None]]
"""Waits until a fault releases some bytes. It must be cancelled if their connection ends."""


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

    def answer(self, response: bytes) -> None:
        """Discard the held bytes, respond in the callee's place, and end the connection."""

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
    is_empty_poll: bool = False
    """Whether the held bytes are the response to a poll that found no work."""
    is_poll_with_work: bool = False
    """Whether they are the response to a poll that found work, unlike some earlier ones."""
    is_continued: bool = False
    """Set this to have the next bytes of the same response offered to the holders too."""


class Calls:
    """The calls of all links."""

    def __init__(self, role_of: Callable[[int], str], secrets: Secrets | None = None) -> None:
        self._seen: Counter[Call] = Counter()
        self._links: dict[Call, set[tuple[int, int]]] = defaultdict(set)
        self._responses: Counter[str] = Counter()
        self._polls = Polls()
        self._contents: Counter[tuple[Call, Content]] = Counter()
        self.journal: Journal | None = None
        self.connection_numbers = count()
        self.secrets = secrets or Secrets(secrets_among(os.environ.items()))
        self.needed_bytes = SENT_BYTES_MAX + max(map(len, self.secrets.spellings), default=0)
        """How much of each chunk matters. A secret that is cut off could not be masked."""
        self.catch_up: Callable[[], None] = lambda: None
        """Makes the network report the calls so far, and tells it whether there are holders."""
        self._role_of = role_of
        self._learns = True
        self._vocabularies: dict[tuple[str, str], Vocabulary] = defaultdict(Vocabulary)
        self.holders: list[Callable[[Stop], bool]] = []

    @property
    def seen(self) -> Counter[Call]:
        """The number of requests of each call."""
        self._update()
        return self._seen

    @property
    def links(self) -> dict[Call, set[tuple[int, int]]]:
        """The source and the target of each call's requests."""
        self._update()
        return self._links

    @property
    def responses(self) -> Counter[str]:
        """The number of responses from each role."""
        self._update()
        return self._responses

    @property
    def contents(self) -> Counter[tuple[Call, Content]]:
        """The number of each call's responses that had each kind of content."""
        self._update()
        return self._contents

    def _update(self) -> None:
        if not self.holders:  # otherwise the network reports each call at once
            self.catch_up()

    def forget(self) -> None:
        """Forget the calls so far, such as those of a migration."""
        self._update()
        for learned in self._seen, self._links, self._vocabularies, self._contents:
            learned.clear()

    @contextmanager
    def ignoring_new(self) -> Iterator[None]:
        """Neither learn nor hold new calls during the block, in which gong sends its own requests."""
        self._update()
        self._learns = False
        try:
            yield
        finally:
            self._update()
            self._learns = True

    def is_ignored(self, call: Call) -> bool:
        """Return whether `ignoring_new` applies to a call."""
        return not self._learns and call not in self._seen

    @contextmanager
    def offering(self, holds: Callable[[Stop], bool]) -> Iterator[None]:
        """Offer a holder each request and response. If it returns true, it must release the stop."""
        self.holders.append(holds)
        try:
            self.catch_up()
            yield
        finally:
            self.holders.remove(holds)
            self.catch_up()

    async def stop_at(self, wants: Callable[[Request, Side], bool]) -> Stop:
        """Hold the first request or response that is wanted. The fault must release or reset it."""
        stops: list[Stop] = []

        def holds(stop: Stop) -> bool:
            if is_wanted := not stops and wants(stop.request, stop.side):
                stops.append(stop)
                notify()
            return is_wanted

        try:
            with self.offering(holds):
                await until(lambda: stops)
        except trio.Cancelled:
            for stop in stops:
                stop.released.set()
            raise
        return stops[0]

    def masked(self, data: bytes) -> bytes:
        """Return the bytes to name and to record. Secrets keep their lengths, as framing needs."""
        return self.secrets.masked(data[: self.needed_bytes])[:SENT_BYTES_MAX]

    def count(self, source: int, target: int, name: Name) -> Request:
        """Count a request."""
        roles = self._role_of(source), self._role_of(target)
        call = Call(*roles, self._vocabularies[roles].bounded(name))
        if call not in self._seen and len(self._seen) >= CALLS_MAX:
            call = Call(*roles, _OTHER)
        if not self.is_ignored(call):
            self._seen[call] += 1
            self._links[call].add((source, target))
        return Request(call, source, target, name, bytearray())

    def classify(self, stop: Stop) -> None:
        """Count the content of a response, and note in its stop whether a poll has found work."""
        call, sent = stop.request.call, bytes(stop.request.sent)
        content = self._polls.content_of(call.name.words, sent, stop.held[:SENT_BYTES_MAX])
        self._contents[call, content] += 1
        stop.is_empty_poll = content is Content.NOTHING
        is_poll = self._contents[call, Content.NOTHING] > 0
        stop.is_poll_with_work = is_poll and content is Content.SOMETHING

    def count_response(self, request: Request) -> None:
        """Count the response to a request."""
        self._responses[request.call.callee] += 1
        if self.holders:
            notify()


class Conversation:
    """Follows the requests and responses of one connection."""

    def __init__(self, calls: Calls, link: tuple[int, int], connection: Connection) -> None:
        self._calls, self._link, self._connection = calls, link, connection
        self._namer, self._logins = Namer(), Logins()
        self._unanswered: Request | None = None
        self._sent_at = self._answered_at = -inf
        self._number = next(calls.connection_numbers)
        self._entry: Entry | None = None
        self._last_response: Stop | None = None
        self._interim = b""
        """The beginning of an interim response whose headers come in several chunks."""

    async def from_caller(self, data: bytes, sent: int) -> None:
        """Wait until these bytes may go to the callee. No bytes mean that the caller has closed."""
        if hold := self.note_request(data, sent, time.monotonic_ns(), may_hold=True):
            await hold()

    async def from_callee(self, data: bytes, sent: int) -> None:
        """Wait until these bytes may go to the caller."""
        if hold := self.note_response(data, sent, time.monotonic_ns(), may_hold=True):
            await hold()

    def note_request(self, data: bytes, sent: int, now: int, *, may_hold: bool) -> Hold | None:
        """Note the bytes that the caller sent at the time `sent`, and that arrive `now`."""
        shown = self._logins.masked_request(self._calls.masked(data))
        pause, self._sent_at = sent - self._sent_at, sent
        if not data:
            self._unanswered = None
        elif self._unanswered is None or _is_new_request(self._unanswered, data, pause):
            request = self._calls.count(*self._link, self._namer.name(shown))
            request.sent.extend(shown)
            entry = self._add_entry(request.full_name, request.sent, now)
            stop = Stop(request, "request", self._connection, data)
            if may_hold and (hold := self._offer(stop, entry)):
                return hold
            self._unanswered = request
        else:
            self._unanswered.sent.extend(shown[: SENT_BYTES_MAX - len(self._unanswered.sent)])
        return None

    def note_response(self, data: bytes, sent: int, now: int, *, may_hold: bool) -> Hold | None:
        """Note the bytes that the callee sent at the time `sent`, and that arrive `now`."""
        if self._unanswered and is_http(self._unanswered.sent) and self._is_interim(data):
            return None
        request, self._unanswered = self._unanswered, None
        if not data or (entry := self._entry) is None:
            return None
        if entry.end is not None and sent - self._answered_at > _PAUSE_NS:
            # The callee speaks unasked, as a broker does when it delivers a message.
            entry = self._add_entry(entry.name, bytearray(), now)
        if entry.end is None:
            entry.end, self._answered_at = now, sent
        shown = self._logins.masked_response(self._calls.masked(data))
        entry.received.extend(shown[: SENT_BYTES_MAX - len(entry.received)])
        if request is not None:
            stop = self._last_response = Stop(request, "response", self._connection, data)
            self._calls.classify(stop)
            if may_hold and (hold := self._offer(stop, entry)):
                entry.is_lost = True  # until it is released
                return hold
            self._calls.count_response(request)
        elif may_hold and (last := self._last_response) and last.is_continued:
            last.is_continued = False
            if hold := self._offer(Stop(last.request, "response", self._connection, data), entry):
                entry.is_lost = True
                return hold
        return None

    def _is_interim(self, data: bytes) -> bool:
        """Return whether the final response to an HTTP request is still to come after these bytes."""
        so_far, self._interim = self._interim + data, b""
        if data and len(so_far) < SENT_BYTES_MAX and is_unfinished_interim(so_far):
            self._interim = so_far
            return True
        return bool(data) and is_interim(so_far)

    def _add_entry(self, name: Name, sent: bytearray, now: int) -> Entry:
        self._entry = Entry(self._link, self._number, name, sent, start=now)
        if self._calls.journal is not None:
            self._calls.journal.add(self._entry)
        return self._entry

    def _offer(self, stop: Stop, entry: Entry) -> Hold | None:
        if self._calls.is_ignored(stop.request.call):
            return None
        is_held = any(holds(stop) for holds in self._calls.holders)
        return partial(self._hold, stop, entry, time.monotonic_ns()) if is_held else None

    async def _hold(self, stop: Stop, entry: Entry, began: int) -> None:
        try:
            await stop.released.wait()
        finally:
            entry.held = began, time.monotonic_ns()
        if stop.side == "request":
            self._unanswered, self._sent_at = stop.request, time.monotonic_ns()
        else:
            entry.is_lost = False
            self._calls.count_response(stop.request)


def _is_new_request(unanswered: Request, data: bytes, pause_ns: float) -> bool:
    """The body of an HTTP request may follow its headers after any pause."""
    return pause_ns > _PAUSE_NS and (is_http(data) or not is_http(unanswered.sent))
