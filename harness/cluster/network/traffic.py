"""Observe the typed messages between nodes, hold some back, and infer which node leads.

Only a network that relays whole messages, as Maelstrom's does, has a `Traffic`.

A node completes a *round* when it has sent requests of one type to enough peers to form a majority,
and to at least two. Followers talk only to their leader, and gossiping nodes all complete rounds. A
type belongs to leaders once a single node has completed many of its rounds in a row.

A proposer of a leaderless protocol may do so too while the other nodes are idle. But an idle proposer
starts a round whenever a client asks it, and a follower does not. If the most frequent rounds
usually start in that way, the protocol has no leader.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import Final

import trio

from gong.harness.concurrency.waiting import notify

type Listener = Callable[[str, int, str], None]
"""Is called with "sent" or "received", the node that did so, and the type of the message."""
type Tap = Callable[[int, int, str], None]
"""Is called with the source, the target and the type of a message that is being sent. A network of
proxies calls it without a type, for each chunk of bytes on a slow link."""
type Interceptor = Callable[[int, int, Callable[[], None]], bool]
"""Is called with the source, the target and the delivery of a message that is about to arrive. If it
returns true, the message arrives only when it calls the delivery."""

TYPES_MAX: Final = 100
"""The limit on the types that are tracked, in case a node puts data into the type."""
HELD_MAX: Final = 10_000
"""The limit on the messages of one hold. Further messages overtake them."""
_ROUNDS_MIN: Final = 10
_STREAK_MIN_S: Final = 1.0
_PROMPT_S: Final = 0.1
"""A round within this time after a client's request counts as the reaction to it."""
_PROMPTED_MIN: Final = 2
_SILENCE_S: Final = (0.5, 3.0)
"""The bounds on the time without a round after which a node no longer counts as a leader."""


@dataclass(slots=True, eq=False)
class Held:
    """The messages of one type that are being held back."""

    type: str
    deliveries: list[Callable[[], None]] = field(default_factory=list)
    has_message: trio.Event = field(default_factory=trio.Event)


@dataclass(slots=True)
class _Rounds:
    """The rounds of one type of request."""

    addressed: dict[int, dict[int, float]] = field(default_factory=dict)
    """When each node sent a request to each peer in its current round."""
    completed_at: dict[int, float] = field(default_factory=dict)
    count: int = 0
    streak: tuple[int, int, float] = (0, 0, 0.0)
    """The node that completed the latest rounds, their number, and the time of the first."""
    silence_s: float = 0.0
    """How long a leader may go without a round. It is 0 until a node has had a long streak."""
    asked_at: dict[int, float] = field(default_factory=dict)
    """When a client asked each node that had not completed a round recently."""
    asked: int = 0
    prompted: int = 0
    """The number of such requests, and of those to which the node reacted with a round."""

    @property
    def are_prompted(self) -> bool:
        return self.prompted >= _PROMPTED_MIN and 2 * self.prompted > self.asked

    def add_request(self, node: int) -> None:
        now = trio.current_time()
        is_idle = now - self.completed_at.get(node, -inf) > _SILENCE_S[0]
        if is_idle and now - self.asked_at.get(node, -inf) > _PROMPT_S:
            self.asked_at[node] = now
            self.asked += 1

    def add(self, source: int, target: int, peers: int) -> bool:
        """Note a request, and return whether it completes a round."""
        now, earlier = trio.current_time(), self.addressed.pop(source, {})
        recent = {n: at for n, at in earlier.items() if now - at < _SILENCE_S[0]} | {target: now}
        if len(recent) < peers:
            self.addressed[source] = recent
            return False
        self.count += 1
        self.completed_at[source] = now
        if now - self.asked_at.pop(source, -inf) <= _PROMPT_S:
            self.prompted += 1
        _, length, began = self.streak if self.streak[0] == source else (source, 0, now)
        self.streak = (source, length + 1, began)
        if length >= _ROUNDS_MIN and now - began >= _STREAK_MIN_S:
            self.silence_s = min(max(5 * (now - began) / length, _SILENCE_S[0]), _SILENCE_S[1])
        return True


class Traffic:
    """The messages that nodes send to each other."""

    def __init__(self, nodes: int) -> None:
        self.sent = Counter[str]()
        """The number of messages of each type."""
        self.responses = Counter[str]()
        self.listeners: list[Listener] = []
        self.taps: list[Tap] = []
        self.interceptors: list[Interceptor] = []
        self.last_types: dict[int, str] = {}
        """The type of each node's last message. Taps see that of the message before."""
        self.leader_type: str | None = None
        """The type of the requests that leaders keep sending, once it is known."""
        self._campaigning: set[int] = set()
        """The nodes that have sent a new type of request since they last behaved like leaders."""
        self._sent_at: dict[tuple[int, str], float] = {}
        self._peers = max(2, nodes // 2)
        self._rounds: dict[str, _Rounds] = defaultdict(_Rounds)
        self._holds: list[Held] = []

    def note_sent(self, source: int, target: int, kind: str, *, is_reply: bool) -> None:
        """Note a message, whether or not it will arrive."""
        if kind in self.sent or len(self.sent) < TYPES_MAX:
            for tap in self.taps:
                tap(source, target, kind)
            if kind == self.leader_type:
                self._campaigning.discard(source)
            elif not is_reply and self.is_new(source, kind):
                self._campaigning.add(source)
            self._sent_at[source, kind], self.last_types[source] = trio.current_time(), kind
            self.sent[kind] += 1
            if is_reply:
                self.responses[kind] += 1
            elif self._rounds[kind].add(source, target, self._peers):
                before, self.leader_type = self.leader_type, self._infer_leader_type()
                if self.leader_type != before:
                    notify()
        for listener in self.listeners:
            listener("sent", source, kind)

    def deliver_request(self, node: int, deliver: Callable[[], None]) -> None:
        """Note and deliver a client's request to a node."""
        for rounds in self._rounds.values():
            rounds.add_request(node)
        deliver()

    def _infer_leader_type(self) -> str | None:
        if max(self._rounds.values(), key=lambda rounds: rounds.count).are_prompted:
            return None
        # An isolated candidate also completes rounds alone, but fewer than leaders do.
        of_leaders = [each for each, rounds in self._rounds.items() if rounds.silence_s]
        return max(of_leaders, key=lambda each: self._rounds[each].count, default=None)

    def is_new(self, node: int, kind: str) -> bool:
        """Return whether the node has sent no message of this type for several heartbeats.

        A former leader may be elected again within that time. It has then sent a new request first.
        """
        usual = self.leader_type
        if kind == usual and node in self._campaigning:
            return True
        silence_s = _SILENCE_S[0] if usual is None else self._rounds[usual].silence_s
        return trio.current_time() - self._sent_at.get((node, kind), -inf) > silence_s

    def arrive(self, source: int, target: int, kind: str, deliver: Callable[[], None]) -> None:
        """Deliver a message that has passed its link, unless a fault intercepts it."""
        if not self.interceptors:
            self.deliver(target, kind, deliver)
            return
        onward = partial(self.deliver, target, kind, deliver)
        if not any(intercept(source, target, onward) for intercept in self.interceptors):
            onward()

    def deliver(self, target: int, kind: str, deliver: Callable[[], None]) -> None:
        """Deliver a message, or keep it if its type is held back."""
        for held in self._holds:
            if held.type == kind and len(held.deliveries) < HELD_MAX:
                held.deliveries.append(lambda: self.deliver(target, kind, deliver))
                held.has_message.set()
                return
        deliver()
        for listener in self.listeners:
            listener("received", target, kind)

    @contextmanager
    def holding(self, kind: str) -> Iterator[Held]:
        """Hold back the messages of this type, and deliver them in order when the block ends."""
        self._holds.append(held := Held(kind))
        try:
            yield held
        finally:
            self._holds.remove(held)
            for deliver in held.deliveries:
                deliver()

    @property
    def has_leaders(self) -> bool:
        """Whether the messages so far show that the protocol has a leader."""
        return self.leader_type is not None

    def leads(self, node: int) -> bool:
        """Return whether the node behaves like a leader, as one that is cut off may still do."""
        rounds = None if (kind := self.leader_type) is None else self._rounds[kind]
        if rounds is None or node not in rounds.completed_at:
            return False
        return trio.current_time() - rounds.completed_at[node] < rounds.silence_s


def traffic_of(network: object) -> Traffic | None:
    """Return the traffic of a network that relays whole messages, or else None."""
    traffic = getattr(network, "traffic", None)
    return traffic if isinstance(traffic, Traffic) else None


def taps_of(network: object) -> list[Tap] | None:
    """Return the list to which a fault adds its `Tap`, or None if gong does not see the traffic."""
    taps: list[Tap] | None = getattr(traffic_of(network) or network, "taps", None)
    return taps
