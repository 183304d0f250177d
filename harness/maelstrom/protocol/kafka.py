"""The load of Maelstrom's kafka workload, in which each client is a producer and a consumer.

A consumer chooses some keys and asks for their committed offsets. It then polls these keys together,
and commits the offsets of the messages that it receives, until it chooses other keys.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from gong.harness.workloads.load import (
    NOTHING,
    Answered,
    Context,
    Load,
    NotYet,
    Request,
    Step,
    filled_in,
)
from gong.harness.workloads.order import FAILURES_MAX, concat
from gong.history import Ok

COMMIT: Final = "commit-offsets"
LIST_COMMITTED: Final = "list-committed-offsets"
FINAL_POLL: Final = "final-poll"

_REASSIGN_SHARE: Final = 0.2
"""The probability that a consumer chooses other keys instead of polling."""
_ASSIGNED_MAX: Final = 5
_KEYS_PER_FINAL_POLL: Final = 16


@dataclass(frozen=True, slots=True)
class _Consumer:
    positions: Mapping[str, int] = field(default_factory=dict)
    """The offset at which to poll each assigned key."""
    uncommitted: Mapping[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class KafkaLoad(Load):
    """An endless load on `key_count` live keys, each replaced after `sends_per_key` sends."""

    key_count: int
    sends_per_key: int
    sends: Mapping[int, int] = field(default_factory=dict)
    """The number of sends so far at each key index, including those to replaced keys."""
    consumers: Mapping[int, _Consumer] = field(default_factory=dict)

    def next(self, context: Context) -> Step:
        """Return the next request of a random free client."""
        if not context.free:
            return NotYet()
        random = context.random
        client = random.choice(context.free)
        consumer, after = self.consumers.get(client, _Consumer()), self
        if consumer.uncommitted:
            request = Request(COMMIT, value=consumer.uncommitted)
            after = self._with(client, _Consumer(consumer.positions))
        elif random.random() < 0.5:
            index = random.randrange(self.key_count)
            sent = self.sends.get(index, 0)
            request = Request("send", self._key(index), sent % self.sends_per_key + 1)
            after = replace(self, sends={**self.sends, index: sent + 1})
        elif not consumer.positions or random.random() < _REASSIGN_SHARE:
            count = random.randint(1, min(self.key_count, _ASSIGNED_MAX))
            keys = [self._key(index) for index in random.sample(range(self.key_count), count)]
            request = Request(LIST_COMMITTED, value=keys)
        else:
            request = Request("poll", value=consumer.positions)
        return replace(request, client=client, at=context.time), after

    def update(self, answered: Answered, context: Context) -> Load:
        """Move the client's positions after a poll or a choice of keys."""
        request, response = answered.request, answered.response
        assert request.client is not None
        if isinstance(response, Ok) and request.f == LIST_COMMITTED:
            committed: Any = response.value
            positions = {key: max(committed.get(key, 0), 0) for key in request.value}
            return self._with(request.client, _Consumer(positions))
        if isinstance(response, Ok) and request.f == "poll":
            last = _last_offsets(request.value, response.value)
            return self._with(request.client, _Consumer(_advanced(request.value, last), last))
        return self

    def _key(self, index: int) -> str:
        return str(index + self.sends.get(index, 0) // self.sends_per_key * self.key_count)

    def _with(self, client: int, consumer: _Consumer) -> KafkaLoad:
        return replace(self, consumers={**self.consumers, client: consumer})


def poll_to_end(keys: Iterable[Any]) -> Load:
    """Return the final polls, which read each log from its start until no more messages come."""
    logs = [key for key in keys if key is not None]
    starts = range(0, len(logs), _KEYS_PER_FINAL_POLL)
    batches = (logs[start : start + _KEYS_PER_FINAL_POLL] for start in starts)
    return concat(*(_PollToEnd(dict.fromkeys(batch, 0)) for batch in batches))


@dataclass(frozen=True, slots=True)
class _PollToEnd(Load):
    positions: Mapping[str, int]
    failures_left: int = FAILURES_MAX

    def next(self, context: Context) -> Step:
        if not self.failures_left:
            return None
        request = filled_in(Request(FINAL_POLL, value=self.positions), context)
        return NotYet() if request is None else (request, self)

    def update(self, answered: Answered, context: Context) -> Load:
        if answered.request.value != self.positions:
            return self
        if not isinstance(answered.response, Ok):
            return _PollToEnd(self.positions, self.failures_left - 1)
        last = _last_offsets(self.positions, answered.response.value)
        return _PollToEnd(_advanced(self.positions, last)) if last else NOTHING


def _last_offsets(positions: Mapping[str, int], polled: Any) -> dict[str, int]:  # noqa: ANN401
    """Return the highest offset of each key for which a poll has returned a new message."""
    highest = {key: max((at for at, _ in polled.get(key) or ()), default=-1) for key in positions}
    return {key: offset for key, offset in highest.items() if offset >= positions[key]}


def _advanced(positions: Mapping[str, int], last: Mapping[str, int]) -> dict[str, int]:
    return {**positions, **{key: offset + 1 for key, offset in last.items()}}
