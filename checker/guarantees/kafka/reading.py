"""Read the operations of Kafka-style logs, in gong's form or in Jepsen's, as sends, polls and commits.

In gong's form a poll says at which offsets it starts. In Jepsen's form an operation is a transaction
of sends and polls. Its consumer is assigned some keys, and each poll continues where the consumer's
previous poll ended.

A poll returns a limited batch from some of its keys. It therefore shows the end of a log only if it
returns nothing for any key.
"""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Final

lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.guarantees.final_reads import marked
lazy from gong.checker.guarantees.kafka.logs import Log, Logs, Send
lazy from gong.checker.guarantees.rows import Row, RowStream
lazy from gong.checker.guarantees.tally import integer, member_name, refusal
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value, show, token
lazy from gong.history import History, Outcome

COMMIT: Final = "commit-offsets"
LIST_COMMITTED: Final = "list-committed-offsets"
FINAL_POLL: Final = "final-poll"
OPERATIONS: Final = (
    "send", "poll", FINAL_POLL, COMMIT, LIST_COMMITTED,
    "txn", "assign", "subscribe", "crash", "debug-topic-partitions",
)  # fmt: skip

_NO_OFFSET: Final = frozenset({None, -1, -1001})
"""Kafka's Java client reports an unknown offset as -1, and librdkafka as -1001."""

_SCALARS: Final = frozenset({int, str})
"""The types whose values are their own tokens."""

_OFFSETS: Final = "use integers as offsets"
_PAIRS: Final = "return a list of [offset, message] pairs for each key"
_STEPS: Final = "have a key, or consist of [send key [offset message]] and [poll {…}]"


@dataclass(slots=True)
class _Consumer:
    """What is known about the position of a process that polls in Jepsen's form."""

    previous: dict[Hashable, int] = field(default_factory=dict)
    """For each key, the offset just before the position."""
    is_subscribed: bool = False
    """The broker may move a subscriber between any two operations."""
    is_final: bool = False


def logs_of(history: History, model: Model) -> Logs:
    """Sort the operations into one log for each key.

    Raises:
        OperationError: an argument or a result has the wrong form.
    """
    stream = RowStream(history, model)
    reader = _Reader(
        marked(history, stream.named("assign"), "seektobeginning"), Logs(history.completions)
    )
    for operation in watched(stream):
        reader.take(operation)
        operation.value = operation.output = None  # they would take most of the memory
    return reader.logs


class _Reader:
    def __init__(self, rewinds: set[int], logs: Logs) -> None:
        self.logs = logs
        self._rewinds = rewinds
        """The assigns that return to the start of each log. Jepsen's final polls follow them."""
        self._consumers: dict[int | str, _Consumer] = {}
        self._by_spelling: dict[int | str, Log] = {}

    def take(self, operation: Row) -> None:
        f, key, value = operation.f, operation.key, operation.value
        if f == "txn" or (key is None and isinstance(value, list) and f in ("send", "poll")):
            self._transaction(operation)
        elif f == "send":
            self._send(operation, key, value, operation.output if operation.is_ok else None)
        elif f in ("poll", FINAL_POLL):
            if operation.is_ok and key is not None:
                self._poll_from(operation, key, value, operation.output, may_end=True)
            elif operation.is_ok:
                starts = _per_key(operation, value)
                asked = dict.fromkeys(name for name, at in starts.items() if at is not None)
                results = asked | _per_key(operation, operation.output)
                is_empty = not any(results.values())
                for name, pairs in results.items():
                    self._poll_from(operation, name, starts.get(name), pairs, may_end=is_empty)
        elif f in ("assign", "subscribe"):
            self._assign(operation)
        elif f == COMMIT and operation.outcome is not Outcome.FAILED:
            for name, offset in _offsets(operation, value):
                self._log(name).commits.append((operation, offset))
        elif f == LIST_COMMITTED and operation.is_ok:
            for name, offset in _offsets(operation, operation.output):
                self._log(name).listings.append((operation, offset))

    def _log(self, key: Value) -> Log:
        if type(key) in _SCALARS and (log := self._by_spelling.get(key)) is not None:
            return log
        name = member_name(key)
        if name not in self.logs.by_key:
            self.logs.by_key[name] = Log(name, key)
        if type(key) in _SCALARS:
            self._by_spelling[key] = self.logs.by_key[name]
        return self.logs.by_key[name]

    def _send(self, operation: Row, key: Value, message: Value, offset: Value) -> Send:
        if offset is not None and type(offset) is not int:
            offset = integer(operation, offset, _OFFSETS)
        log = self._log(key)
        send = Send(
            operation,
            log.name,
            message if type(message) in _SCALARS else token(message),
            None if offset in _NO_OFFSET else offset,
        )
        if operation.is_ok and send.offset is not None:
            log.sends.append(send)
        elif operation.outcome is Outcome.FAILED:
            log.failed_sends.append(send)
        else:
            log.sends.append(send)
            log.vague_sends.append(send)
        return send

    def _poll_from(
        self, operation: Row, key: Value, start: Value, pairs: Value, *, may_end: bool
    ) -> None:
        """Take the result for one key of a poll in gong's form."""
        if start is not None and type(start) is not int:
            start = integer(operation, start, _OFFSETS)
        log, is_known = self._log(key), start not in _NO_OFFSET
        if _add_entries(log, operation, start - 1 if is_known else None, pairs) is None:
            if may_end and operation.f == FINAL_POLL and (is_known or start is None):
                log.ends[start or 0] = operation
        elif not is_known and start is not None:
            # The poll may have started anywhere, so it passed nothing before its first message.
            log.previous[-len(pairs)] = log.offsets[-len(pairs)] - 1

    def _assign(self, operation: Row) -> None:
        if operation.outcome is Outcome.FAILED:
            return
        old = self._consumers.get(operation.process, _Consumer())
        # After an assign with unknown outcome, a subscriber may still be subscribed.
        consumer = _Consumer(is_subscribed=operation.f == "subscribe" or old.is_subscribed)
        if operation.f == "assign" and operation.is_ok:
            if not isinstance(operation.value, list | tuple | set | frozenset | None):
                raise refusal(operation, "take a list of keys", operation.value)
            keys = sorted(map(member_name, operation.value or ()), key=repr)
            if operation.index in self._rewinds:
                consumer = _Consumer(dict.fromkeys(keys, -1), is_final=True)
            else:  # a consumer keeps its position on the keys that it already had
                kept = old.previous
                consumer = _Consumer({key: kept[key] for key in keys if key in kept})
        self._consumers[operation.process] = consumer

    def _transaction(self, operation: Row) -> None:
        steps = operation.output if operation.is_ok else self._attempted_steps(operation)
        sends: list[Send] = []
        results: list[Value] = []
        for step in steps if isinstance(steps, list) else [steps]:
            match step:
                case ["send" | ":send", key, [offset, message]]:
                    sends.append(self._send(operation, key, message, offset))
                case ["send" | ":send", key, message]:
                    sends.append(self._send(operation, key, message, None))
                case ["poll" | ":poll", result]:
                    results.append({} if result is None else result)
                case ["poll" | ":poll"]:
                    results.append(None)
                case _:
                    raise refusal(operation, _STEPS, step)
        if operation.is_ok and operation.value is not None and self.logs.contradiction is None:
            self.logs.contradiction = _contradiction(operation)
        if len(sends) > 1:
            self.logs.transactions[operation] = sends
        if results:
            self._continue_polling(operation, results)
            if sends:
                self.logs.mixed.add(operation)

    def _attempted_steps(self, operation: Row) -> list[Value]:
        """Return the steps of an invocation, with the results that its `fail` or `info` has."""
        requested = operation.value if isinstance(operation.value, list) else [operation.value]
        partial = operation.output or self.logs.completion(operation).partial_result
        completed = partial if isinstance(partial, list) else []
        steps: list[Value] = []
        for step, done in zip_longest(requested, completed[: len(requested)]):
            match step, done:
                case ["send" | ":send", _, message], [_, _, [_, same]] if (
                    same == message and _completes(done, step)
                ):
                    steps.append(done)
                case ["send" | ":send", key, message], _:
                    steps.append(["send", key, [None, message]])
                case ["poll" | ":poll", *_], ["poll" | ":poll", dict()]:
                    steps.append(done)
                case ["poll" | ":poll", *_], _:
                    steps.append(["poll"])
                case _:
                    steps.append(step)
        return steps

    def _continue_polling(self, operation: Row, results: list[Value]) -> None:
        """Take the polls of one operation. A result is None if the history does not have it."""
        consumer = self._consumers.get(operation.process)
        if consumer is None:
            consumer = self._consumers[operation.process] = _Consumer()
        is_final = consumer.is_final and operation.is_ok
        is_aborted = not operation.is_ok and operation.outcome is Outcome.FAILED
        previous = consumer.previous
        if consumer.is_subscribed or not operation.is_ok:
            # Only a committed transaction moves a consumer, and only until a rebalance.
            previous = dict(previous)
        for result in results:
            if result is None:
                # Maelstrom's histories show successful final polls as `[:poll]`, whatever they
                # returned. Such a poll may have moved the consumer.
                for name in previous if is_final else ():
                    self._log(name).lacks_final_results = True
                previous.clear()
                continue
            if not isinstance(result, dict | frozendict):
                raise refusal(operation, "return an object with an entry for each key", result)
            for key, pairs in result.items():
                log = self._log(key)
                last = _add_entries(log, operation, previous.get(log.name), pairs)
                if last is not None:
                    if is_final and log.name in previous:  # an earlier, empty poll was only slow
                        log.ends.pop(previous[log.name] + 1, None)
                    previous[log.name] = last
                    log.has_aborted_polls |= is_aborted
            for name, offset in previous.items() if is_final and not any(result.values()) else ():
                self._log(name).ends[offset + 1] = operation
        if operation.f == "poll" and results == [None]:  # it may have failed after it had moved
            consumer.previous.clear()


def _contradiction(operation: Row) -> str | None:
    """Describe a completion that does more than add results to the steps of its invocation."""
    requested = operation.value if isinstance(operation.value, list) else [operation.value]
    completed = operation.output
    if len(requested) == len(completed) and all(map(_completes, completed, requested)):
        return None
    return (
        f"{place(operation.operation)}: {operation.f} was invoked as {show(operation.value)} "
        f"but completed as {show(completed)}; a completion may only add the offsets of sends "
        "and the results of polls"
    )


def _completes(done: Value, step: Value) -> bool:
    """Return whether `done` is the same send or poll as `step`, with or without its result."""
    match step:
        case ["send" | ":send", key, message] if done[0] in ("send", ":send"):
            _, same_key, sent = done
            if same_key != key and member_name(same_key) != member_name(key):
                return False
            return bool(
                sent == message or (isinstance(sent, list | tuple) and [*sent[1:]] == [message])
            )
        case ["poll" | ":poll", *_]:
            return done[0] in ("poll", ":poll")
        case _:
            return False


def _add_entries(log: Log, poll: Row, previous: int | None, pairs: Value) -> int | None:
    """Add what a poll returned for one key, and return the last offset, if there is one."""
    if type(pairs) is not list and not isinstance(pairs, list | tuple | None):
        raise refusal(poll, _PAIRS, pairs)
    for pair in pairs or ():
        if (type(pair) is not list and not isinstance(pair, list | tuple)) or len(pair) != 2:
            raise refusal(poll, _PAIRS, pairs)
        offset, message = pair
        if type(offset) is not int:
            offset = integer(poll, offset, _OFFSETS)
        if offset < 0 and offset in _NO_OFFSET:
            raise refusal(poll, "return the actual offset of each message", offset)
        log.readers.append(poll)
        log.previous.append(previous)
        log.offsets.append(offset)
        log.messages.append(message if type(message) in _SCALARS else token(message))
        previous = offset
    return previous if pairs else None


def _per_key(operation: Row, value: Value) -> dict[Hashable, Value]:
    """Return an argument or a result by key. An operation that has a key concerns only that key."""
    if operation.key is not None:
        return {member_name(operation.key): value}
    if not isinstance(value, dict | frozendict | None):
        raise refusal(operation, "have a key, or use an object with an entry for each key", value)
    return {member_name(key): item for key, item in (value or {}).items()}


def _offsets(operation: Row, value: Value) -> Iterator[tuple[Hashable, int]]:
    for key, offset in _per_key(operation, value).items():
        if offset is not None:
            yield key, integer(operation, offset, _OFFSETS)
