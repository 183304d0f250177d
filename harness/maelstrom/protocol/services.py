"""The services that Maelstrom nodes can call: three key-value stores and a timestamp oracle.

The services exist as long as the network, are never killed, and are always reachable. Each maps a
request body to a response body.

| name | guarantee |
|---|---|
| lin-kv | linearizable |
| seq-kv | sequentially consistent: a request that changes nothing may see stale state |
| lww-kv | almost none: replicas exchange state at random, and the last write wins |
| lin-tso | each timestamp is greater than all earlier ones |
"""

import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import permutations
from math import inf
from random import Random
from typing import Any, Final

import msgspec

from gong.harness.maelstrom.protocol.errors import KEY_DOES_NOT_EXIST, NOT_SUPPORTED, PRECONDITION

Body = dict[str, Any]

_WINDOW: Final = 32
"""The maximum number of writes by which a request to seq-kv may be stale."""
_BUSY_S: Final = 0.5
_STAYS: Final = 0.97
"""The probability that a request does not advance its sender's position in seq-kv, within `_BUSY_S`
of the last write. Maelstrom always chooses the position uniformly. That allows the same outcomes,
but a node that relies on fresh reads then often passes by luck."""
_COPIES: Final = 5

_encode = msgspec.json.Encoder(order="sorted").encode


class Service(ABC):
    """A service that handles one request at a time."""

    @abstractmethod
    def answer(self, source: str, body: Body) -> Body:
        """Return the response to `source`, without `in_reply_to`."""


@dataclass(frozen=True, slots=True)
class _Effect:
    """The result of a request to a store."""

    response: Body
    written: bytes | None = None
    """The key's new value, if the request writes it."""


type _Execute = Callable[[bytes | None], _Effect]


def _execute(body: Body, key: bytes, value: bytes | None) -> _Effect:
    """Execute a read, write or cas on a key that has this value, or None if it is absent."""
    absent = _Effect(_error(KEY_DOES_NOT_EXIST, f"there is no key {key.decode()}"))
    match body.get("type"):
        case "read":
            return absent if value is None else _Effect(_ok("read", value=msgspec.Raw(value)))
        case "write":
            return _Effect(_ok("write"), _encode(body.get("value")))
        case "cas":
            expected = _encode(body.get("from"))
            if value is None and not body.get("create_if_not_exists"):
                return absent
            if value not in (None, expected):
                what = f"{key.decode()} is {value.decode()}, not {expected.decode()}"
                return _Effect(_error(PRECONDITION, what))
            return _Effect(_ok("cas"), _encode(body.get("to")))
        case other:
            what = f"a store supports read, write and cas, not {other}"
            return _Effect(_error(NOT_SUPPORTED, what))


class Store(Service):
    """A key-value store. Subclasses decide on which state a request is executed.

    Keys and values are stored as JSON, so any value can be a key, and `true` differs from 1.
    """

    def answer(self, source: str, body: Body) -> Body:
        """Handle a read, write or cas."""
        key = _encode(body.get("key"))
        return self._apply(source, key, partial(_execute, body, key)).response

    @abstractmethod
    def _apply(self, source: str, key: bytes, execute: _Execute) -> _Effect:
        """Call `execute` with a value of the key, store what it writes, and return its result."""


class LinearizableStore(Store):
    """A store with a single copy of the state."""

    def __init__(self) -> None:
        self._values: dict[bytes, bytes] = {}

    def _apply(self, source: str, key: bytes, execute: _Execute) -> _Effect:
        effect = execute(self._values.get(key))
        if effect.written is not None:
            self._values[key] = effect.written
        return effect


class SequentialStore(Store):
    """A store whose writes are totally ordered. Each sender's position in that order only advances.

    A request is first executed on a random state that is no older than the sender's position. If
    it changes nothing there, that result stands. This applies to a read, to a cas that fails, and
    to a write or cas that stores the value that the key already had. Any other request is executed
    on the newest state.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._oldest: dict[bytes, bytes] = {}
        """The state before the writes in `_writes`."""
        self._forgotten = 0
        self._writes: deque[tuple[bytes, bytes]] = deque()
        self._written_at = -inf
        self._positions: dict[str, int] = {}
        """The number of writes that each sender has observed."""

    def _apply(self, source: str, key: bytes, execute: _Execute) -> _Effect:
        position = max(self._positions.get(source, 0), self._forgotten)
        is_busy = time.monotonic() - self._written_at < _BUSY_S
        if not is_busy or self._random.random() >= _STAYS:
            position = self._random.randint(position, self._newest)
        value = self._value_at(key, position)
        effect = execute(value)
        if effect.written not in (None, value):
            effect = execute(self._value_at(key, self._newest))
            if effect.written is not None:
                self._write(key, effect.written)
            position = self._newest
        self._positions[source] = position
        return effect

    @property
    def _newest(self) -> int:
        return self._forgotten + len(self._writes)

    def _value_at(self, key: bytes, position: int) -> bytes | None:
        for index in range(position - self._forgotten - 1, -1, -1):
            if self._writes[index][0] == key:
                return self._writes[index][1]
        return self._oldest.get(key)

    def _write(self, key: bytes, value: bytes) -> None:
        self._writes.append((key, value))
        self._written_at = time.monotonic()
        if len(self._writes) > _WINDOW:
            old_key, old = self._writes.popleft()
            self._oldest[old_key] = old
            self._forgotten += 1


@dataclass(eq=False, slots=True)
class _Replica:
    """One copy of the state of lww-kv."""

    values: dict[bytes, tuple[int, bytes]] = field(default_factory=dict)
    """The timestamp and value of each key's last write."""
    clock: int = 0
    """The greatest timestamp seen here. Other replicas may be ahead, as with clock skew."""
    unshared: dict[_Replica, dict[bytes, None]] = field(default_factory=dict)
    """For each other replica, the keys that have changed since it last merged from this one."""

    def store(self, key: bytes, written: tuple[int, bytes]) -> None:
        """Keep a write, unless the key has a later one."""
        if key not in self.values or written > self.values[key]:
            self.values[key] = written
            self.clock = max(self.clock, written[0])
            for keys in self.unshared.values():
                keys[key] = None

    def merge_from(self, other: _Replica) -> None:
        """Take over the other replica's later writes."""
        keys, other.unshared[self] = other.unshared[self], {}
        for key in keys:
            self.store(key, other.values[key])


class LastWriteStore(Store):
    """A store in which a random replica serves each request, and replicas gossip at random."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._replicas = [_Replica() for _ in range(_COPIES)]
        for replica, other in permutations(self._replicas, 2):
            replica.unshared[other] = {}

    def _apply(self, source: str, key: bytes, execute: _Execute) -> _Effect:
        receiver, sender = self._random.sample(self._replicas, 2)
        receiver.merge_from(sender)
        replica = self._random.choice(self._replicas)
        effect = execute(replica.values[key][1] if key in replica.values else None)
        if effect.written is not None:
            replica.store(key, (replica.clock + 1, effect.written))
        return effect


class Timestamps(Service):
    """Issues consecutive integers, starting from 0."""

    def __init__(self) -> None:
        self._next = 0

    def answer(self, source: str, body: Body) -> Body:
        """Return the next timestamp."""
        if body.get("type") != "ts":
            return _error(NOT_SUPPORTED, f"lin-tso supports ts, not {body.get('type')}")
        self._next += 1
        return _ok("ts", ts=self._next - 1)


SERVICES: Final[dict[str, Callable[[Random], Service]]] = {
    "lin-kv": lambda _: LinearizableStore(),
    "seq-kv": SequentialStore,
    "lww-kv": LastWriteStore,
    "lin-tso": lambda _: Timestamps(),
}
"""The function that creates each service, by the name to which nodes send their requests."""


def make_services(random: Random) -> Mapping[str, Service]:
    """Create all services."""
    return {name: make(random) for name, make in SERVICES.items()}


def _ok(request: str, **fields: object) -> Body:
    return {"type": f"{request}_ok", **fields}


def _error(code: int, text: str) -> Body:
    return {"type": "error", "code": code, "text": text}
