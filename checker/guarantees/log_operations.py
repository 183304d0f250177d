"""Read the operations of a Kafka-style log, in gong's form or in Jepsen's, as sends, polls and commits.

In gong's form a poll says at which offsets it starts. In Jepsen's form it does not: a consumer is
assigned some keys, and each poll continues where the consumer's previous poll ended.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from msgspec import Struct

from gong.checker.guarantees.final_reads import marked
from gong.checker.guarantees.rows import Row
from gong.checker.guarantees.tally import integer, member_name, refusal
from gong.checker.limits import watched
from gong.checker.values import Value, token
from gong.history import History, Outcome

COMMIT: Final = "commit-offsets"
LIST_COMMITTED: Final = "list-committed-offsets"
FINAL_POLL: Final = "final-poll"
OPERATIONS: Final = (
    "send", "poll", FINAL_POLL, COMMIT, LIST_COMMITTED,
    "assign", "subscribe", "crash", "debug-topic-partitions",
)  # fmt: skip

_OFFSETS: Final = "use integers as offsets"


class Send(Struct, frozen=True, gc=False):
    """An attempt to append a message."""

    operation: Row
    message: Hashable
    offset: int | None
    """None unless the send was acknowledged with an offset."""


class Poll(Struct, frozen=True, gc=False):
    """What a successful poll returned for one key."""

    operation: Row
    start: int | None
    """The first offset that it asked for, if that is known."""
    entries: Sequence[tuple[int, Hashable]]
    """The offsets and the messages."""
    is_final: bool


@dataclass(slots=True)
class Log:
    """The operations on one key, each list in the order of the calls."""

    key: Value
    sends: list[Send] = field(default_factory=list)
    polls: list[Poll] = field(default_factory=list)
    commits: list[tuple[Row, int]] = field(default_factory=list)
    """The commits that may have taken effect, with their offsets."""
    listings: list[tuple[Row, int]] = field(default_factory=list)
    """The committed offsets that the system reported."""
    lacks_final_results: bool = False
    """Whether a final poll succeeded, but the history does not have its result."""


@dataclass(slots=True)
class _Consumer:
    """What is known about the position of a process that polls in Jepsen's form."""

    positions: dict[Hashable, int] = field(default_factory=dict)
    is_subscribed: bool = False
    """The broker may move a subscriber at any time, so its position is never known."""
    is_final: bool = False


def logs_of(history: History, operations: Sequence[Row]) -> list[Log]:
    """Sort the operations into one log for each key.

    Raises:
        OperationError: an argument or a result has the wrong form.
    """
    assigns = [operation for operation in operations if operation.f == "assign"]
    reader = _Reader(marked(history, assigns, "seektobeginning"))
    for operation in watched(operations):
        reader.take(operation)
    return list(reader.logs.values())


class _Reader:
    def __init__(self, rewinds: set[int]) -> None:
        self.logs: dict[Hashable, Log] = {}
        self._rewinds = rewinds
        """The assigns that return to the start of each log. Jepsen's final polls follow them."""
        self._consumers: dict[int | str, _Consumer] = {}

    def take(self, operation: Row) -> None:
        f, is_ok = operation.f, operation.is_ok
        if f in ("assign", "subscribe"):
            self._assign(operation)
        elif f in ("send", "poll") and operation.key is None and isinstance(operation.value, list):
            self._take_micro_operations(operation)
        elif f == "send":
            self._send(operation, operation.key, operation.value, operation.output)
        elif f in ("poll", FINAL_POLL) and is_ok and operation.key is not None:
            start = (
                None if operation.value is None else integer(operation, operation.value, _OFFSETS)
            )
            self._poll(operation, operation.key, start, operation.output, is_final=f == FINAL_POLL)
        elif f in ("poll", FINAL_POLL) and is_ok:
            starts = dict(_offsets(operation, operation.value))
            results = dict.fromkeys(starts) | _per_key(operation, operation.output)
            for key, entries in results.items():
                self._poll(operation, key, starts.get(key), entries, is_final=f == FINAL_POLL)
        elif f == COMMIT and operation.outcome is not Outcome.FAILED:
            for key, offset in _offsets(operation, operation.value):
                self._log(key).commits.append((operation, offset))
        elif f == LIST_COMMITTED and is_ok:
            for key, offset in _offsets(operation, operation.output):
                self._log(key).listings.append((operation, offset))

    def _log(self, key: Value) -> Log:
        name = member_name(key)
        if name not in self.logs:
            self.logs[name] = Log(key)
        return self.logs[name]

    def _send(self, operation: Row, key: Value, message: Value, offset: Value) -> None:
        known = integer(operation, offset, _OFFSETS) if operation.is_ok else None
        self._log(key).sends.append(Send(operation, token(message), known))

    def _poll(
        self, operation: Row, key: Value, start: int | None, pairs: Value, *, is_final: bool
    ) -> Poll:
        poll = Poll(operation, start, _entries(operation, pairs), is_final)
        self._log(key).polls.append(poll)
        return poll

    def _assign(self, operation: Row) -> None:
        if operation.outcome is Outcome.FAILED:
            return
        consumer = _Consumer(is_subscribed=operation.f == "subscribe")
        if operation.f == "assign" and operation.is_ok:
            if not isinstance(operation.value, list | tuple | set | frozenset | None):
                raise refusal(operation, "take a list of keys", operation.value)
            keys = sorted(map(member_name, operation.value or ()), key=repr)
            if operation.index in self._rewinds:
                consumer = _Consumer(dict.fromkeys(keys, 0), is_final=True)
            else:  # a consumer keeps its position on the keys that it already had
                old = self._consumers.get(operation.process, consumer).positions
                consumer = _Consumer({key: old[key] for key in keys if key in old})
        self._consumers[operation.process] = consumer

    def _take_micro_operations(self, operation: Row) -> None:
        is_ok = operation.is_ok
        steps = operation.output if is_ok else operation.value
        for step in steps if isinstance(steps, list) else [steps]:
            match step:
                case ["send" | ":send", key, [None, message]] if is_ok:
                    self._log(key).sends.append(Send(operation, token(message), None))
                case ["send" | ":send", key, [offset, message]] if is_ok:
                    self._send(operation, key, message, offset)
                case ["send" | ":send", key, message]:
                    self._log(key).sends.append(Send(operation, token(message), None))
                case ["poll" | ":poll", results] if is_ok:
                    self._continue_polling(operation, _per_key(operation, results))
                case ["poll" | ":poll", *rest] if not (is_ok and rest):
                    # Maelstrom's histories show successful final polls as `[:poll]`, whatever they
                    # returned. Like a poll that failed, such a poll may have moved the consumer.
                    consumer = self._consumers.get(operation.process, _Consumer())
                    for key in consumer.positions if is_ok and consumer.is_final else ():
                        self._log(key).lacks_final_results = True
                    consumer.positions.clear()
                case _:
                    expected = (
                        "have a key, or consist of [send key [offset message]] and [poll {…}]"
                    )
                    raise refusal(operation, expected, step)

    def _continue_polling(self, operation: Row, results: dict[Hashable, Value]) -> None:
        consumer = self._consumers.setdefault(operation.process, _Consumer())
        asked = dict.fromkeys(consumer.positions if consumer.is_final else ())
        for key, pairs in (asked | results).items():
            start = consumer.positions.get(key)
            poll = self._poll(operation, key, start, pairs, is_final=consumer.is_final)
            if poll.entries and not consumer.is_subscribed:
                consumer.positions[key] = poll.entries[-1][0] + 1


def _entries(poll: Row, pairs: Value) -> Sequence[tuple[int, Hashable]]:
    """Return the offsets and the tokens of the messages, if possible without copying them."""
    if type(pairs) is list:
        for pair in pairs:
            is_pair = type(pair) is list and len(pair) == 2
            if not (is_pair and type(pair[0]) is int and type(pair[1]) in (int, str)):
                break
        else:
            return pairs
    if not isinstance(pairs, list | tuple | None) or not all(map(_is_pair, pairs or ())):
        raise refusal(poll, "return a list of [offset, message] pairs for each key", pairs)
    return [(integer(poll, at, _OFFSETS), token(message)) for at, message in pairs or ()]


def _is_pair(value: Value) -> bool:
    return isinstance(value, list | tuple) and len(value) == 2


def _per_key(operation: Row, value: Value) -> dict[Hashable, Value]:
    """Return an argument or a result by key. An operation that has a key concerns only that key."""
    if operation.key is not None:
        return {member_name(operation.key): value}
    if not isinstance(value, dict | None):
        raise refusal(operation, "have a key, or use an object with an entry for each key", value)
    return {member_name(key): item for key, item in (value or {}).items()}


def _offsets(operation: Row, value: Value) -> Iterator[tuple[Hashable, int]]:
    for key, offset in _per_key(operation, value).items():
        if offset is not None:
            yield key, integer(operation, offset, _OFFSETS)
