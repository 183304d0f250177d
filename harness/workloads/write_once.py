"""Keep the evidence of lost data, which the next write to a busy key would destroy.

The writes depend on the number of requests that a client has sent, and not on the time, so that a
seed fixes them.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from random import Random
from string import ascii_uppercase
from typing import Final

from gong.harness.workloads.load import Answered, Around, Context, Load, NotYet, Request, Step
from gong.history import Ok

WRITE_ONCE_WORKLOADS: Final = ("kv", "register", "cas-register")
VALUE_BYTES: Final = (0, 0, 0, 0, 100, 100, 100, 1000, 1000, 5000, 5000, 16_000)
"""Most values are short, and some span several sectors or blocks."""
_KEYS_MAX: Final = 300
"""More keys would make the final reads slow, because each node is asked for all of them."""
_KEYS_PER_S: Final = 5
_WRITE_SHARE: Final = 0.07
_READ_SHARE: Final = 0.25
"""The limits on the shares of all requests. Most other bugs need contention for the busy keys."""
_FULL_RATE: Final = 3000
"""A typical number of requests per second if the rate is not limited."""
_NEWEST: Final = 3
_LETTERS: Final = (10 * ascii_uppercase)[:256].encode()
"""A letter for each byte."""


def count_for(time_limit_s: float, rate: float | None) -> int:
    """Return the number of write-once keys that suits a run."""
    return min(_KEYS_MAX, int(time_limit_s * min(_KEYS_PER_S, _WRITE_SHARE * (rate or _FULL_RATE))))


def positions(count: int, time_limit_s: float, rate: float | None) -> tuple[float, ...]:
    """Spread writes over a run, and return the number of requests that precede each.

    If the rate is unknown, the distances grow, so that slow and fast systems both get many writes.
    """
    rate, power = (rate, 1) if rate and rate < _FULL_RATE else (_FULL_RATE, 2)
    return tuple(
        max(number / _WRITE_SHARE, rate * time_limit_s * (number / count) ** power)
        for number in range(count)
    )


def value_of(number: int, size: int) -> str:
    """Return a value that is padded to `size` with letters, which do not compress well."""
    value = f"v{1_000_000 + number}"
    return value + Random(number).randbytes(max(0, size - len(value))).translate(_LETTERS).decode()


def writes_of(key: str, number: int, size: int, operations: Sequence[str]) -> list[Request]:
    """Return the requests that give the key with this number its only value.

    A `put` that a recovery replays twice changes nothing, so every other key gets requests that are
    not idempotent, if the workload has any. The second of `operations` is the plain write.
    """
    value = value_of(number, size)
    if number % 2 and "append" in operations:
        return [Request("append", key, value)]
    if number % 4 == 1 and "cas" in operations:
        # The first request finds no value and fails. If it is replayed, it succeeds.
        short = value_of(number, 0)
        return [Request("cas", key, (short, f"{short}0")), Request("cas", key, (None, short))]
    return [Request(operations[1], key, value)]


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteOnce(Around):
    """Adds the writes of some new keys to a load, and reads of them after each recovery."""

    read: str
    """The name of the read operation."""
    writes: tuple[tuple[tuple[float, Request], ...], ...]
    """The remaining writes of each client, each with the value of `sent` at which it is due."""
    sent: tuple[int, ...]
    """The number of requests that each client has taken from the inner load."""
    keys: frozenset[str]
    recoveries: Callable[[], int]
    """Returns the number of recoveries so far."""
    recovered: int = 0
    written: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()

    def next(self, context: Context) -> Step:
        """Return a request for the client that has been free the longest."""
        client = context.free[0] if context.free else len(self.sent)
        if is_regular := client < len(self.sent):
            if (own := self.writes[client]) and own[0][0] <= self.sent[client]:
                writes = (*self.writes[:client], own[1:], *self.writes[client + 1 :])
                write = replace(own[0][1], client=client, at=context.time)
                return write, replace(self, writes=writes)
            if self.unread and context.random.random() < _READ_SHARE:
                read = Request(self.read, self.unread[0], client=client, at=context.time)
                return read, replace(self, unread=self.unread[1:])
        step = self.load.next(context)
        if step is None or isinstance(step, NotYet):
            return step and self.waiting(step)
        sent = self.sent
        if is_regular:
            sent = (*sent[:client], sent[client] + 1, *sent[client + 1 :])
        return step[0], replace(self, load=step[1], sent=sent)

    def update(self, answered: Answered, context: Context) -> Load:
        """Remember a write, repeat a failed read, and start reading again after a recovery."""
        after, key = self, answered.request.key
        if (recovered := self.recoveries()) != self.recovered:
            # The next crash may come before all are read, so sample old and new keys early.
            older = self.written[:-_NEWEST]
            unread = (*self.written[-_NEWEST:], *context.random.sample(older, len(older)))
            after = replace(self, recovered=recovered, unread=unread)
        if key not in self.keys:
            return Around.update(after, answered, context)
        is_ok = isinstance(answered.response, Ok)
        if answered.request.f == self.read:
            return after if is_ok else replace(after, unread=(key, *after.unread))
        return replace(after, written=(*after.written, key)) if is_ok else after


def with_writes(
    load: Load,
    writes: list[tuple[float, Request]],
    *,
    read: str,
    clients: int,
    recoveries: Callable[[], int],
) -> Load:
    """Divide writes, each with its entry of `positions`, among the first `clients` clients.

    The writes of one key go to the same client, so that they are sent in their order.
    """
    keys = dict.fromkeys(write.key for _, write in writes)
    owners = {key: number % clients for number, key in enumerate(keys)}
    return WriteOnce(
        load,
        read=read,
        writes=tuple(
            tuple((at / clients, write) for at, write in writes if owners[write.key] == client)
            for client in range(clients)
        ),
        sent=(0,) * clients,
        keys=frozenset(keys),
        recoveries=recoveries,
    )
