"""What the clients sent to each log and what they polled from it, and which sends are committed."""

from collections import Counter
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from math import inf

from msgspec import Struct

lazy from gong.checker.errors import OperationError
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.limits import watched
lazy from gong.checker.values import Value
lazy from gong.history import HistoryError, Outcome
lazy from gong.history.history import Completion, CompletionReader


class Send(Struct, gc=False, eq=False):
    """An attempt to append a message."""

    operation: Row
    log_name: Hashable
    message: Hashable
    offset: int | None
    """The offset that the producer was told or, if `is_inferred`, at which a poll found it."""
    is_inferred: bool = False


@dataclass
class Log:
    """The operations on one key, each list in the order of the calls.

    An *entry* is a message that a poll returned. It is an index into the four parallel lists that
    begin with `readers`, because an object for each entry would take several times the memory.
    """

    name: Hashable
    """The key in the form that `member_name` gives it."""
    key: Value
    sends: list[Send] = field(default_factory=list)
    """The sends that may have taken effect."""
    vague_sends: list[Send] = field(default_factory=list)
    """Those of `sends` whose outcome or offset the producer did not learn."""
    failed_sends: list[Send] = field(default_factory=list)
    readers: list[Row] = field(default_factory=list)
    offsets: list[int] = field(default_factory=list)
    messages: list[Hashable] = field(default_factory=list)
    previous: list[int | None] = field(default_factory=list)
    """The offset just before the consumer's position when it received the entry, if that is known."""
    ends: dict[int, Row] = field(default_factory=dict)
    """For each offset, the last final poll that started there and returned nothing."""
    commits: list[tuple[Row, int]] = field(default_factory=list)
    """The commits of offsets that may have taken effect."""
    listings: list[tuple[Row, int]] = field(default_factory=list)
    """The committed offsets that the system reported."""
    has_aborted_polls: bool = False
    lacks_final_results: bool = False
    """Whether a final poll succeeded, but the history does not have its result."""

    @cached_property
    def repeated(self) -> set[Hashable]:
        """The messages that several sends have, so that an entry cannot be traced to one send."""
        if len({send.message for send in self.sends}) == len(self.sends):
            return set()
        counts = Counter(send.message for send in self.sends)
        return {message for message, count in counts.items() if count > 1}

    @cached_property
    def first_entries(self) -> dict[Hashable, int]:
        """The first entry of each message that was polled."""
        return dict(zip(reversed(self.messages), reversed(range(len(self.messages))), strict=True))

    def entry_of(self, send: Send) -> int | None:
        """Return an entry that can only have come from this send, which did not fail."""
        return None if send.message in self.repeated else self.first_entries.get(send.message)


@dataclass
class Logs:
    """All logs of a history, and the transactions that connect them."""

    completions: CompletionReader | None
    by_key: dict[Hashable, Log] = field(default_factory=dict)
    transactions: dict[Row, list[Send]] = field(default_factory=dict)
    """The sends of each operation that has more than one."""
    mixed: set[Row] = field(default_factory=set)
    """The operations that both send and poll."""
    contradiction: str | None = None
    """Describes the first `ok` completion that has other steps than its invocation."""
    _witnesses: dict[Row, tuple[Log, int] | None] = field(default_factory=dict)

    def __iter__(self) -> Iterator[Log]:
        return iter(watched(self.by_key.values()))

    def completion(self, operation: Row) -> Completion:
        """Return what the completion of an operation has, and the operation does not keep.

        Raises:
            OperationError: the history's file cannot be read again, or a rebalance is malformed.
        """
        if self.completions is None:
            return Completion()
        try:
            return self.completions(operation.operation, watched)
        except HistoryError as why:
            raise OperationError(f"cannot read the completions of transactions: {why}") from why

    def is_transaction(self, operation: Row) -> bool:
        """Whether an operation that sends is more than a single send."""
        return operation.f == "txn" or operation in self.transactions or operation in self.mixed

    def log_of(self, send: Send) -> Log:
        """Return the log to which a message was sent."""
        return self.by_key[send.log_name]

    def witness(self, send: Send) -> tuple[Log, int] | None:
        """Return a log and an entry that show a message of this send's transaction."""
        operation = send.operation
        if operation not in self._witnesses:
            sends = self.transactions.get(operation, [send])
            found = ((self.log_of(one), self.log_of(one).entry_of(one)) for one in sends)
            self._witnesses[operation] = next(
                ((log, entry) for log, entry in found if entry is not None), None
            )
        return self._witnesses[operation]

    def committed(self, log: Log) -> list[Send]:
        """Return the sends that certainly took effect, and give them the offsets that polls show.

        A transaction with unknown outcome has committed if a poll returned any of its messages.
        """
        doubtful: set[Send] = set()
        for send in watched(log.vague_sends):
            if not (send.operation.is_ok or self.witness(send)):
                doubtful.add(send)
            elif send.offset is None and (entry := log.entry_of(send)) is not None:
                send.offset, send.is_inferred = log.offsets[entry], True
        return [send for send in log.sends if send not in doubtful] if doubtful else log.sends


def deadline(operation: Row) -> float:
    """Return the rank by which an operation has had all its effects."""
    return inf if operation.outcome is Outcome.UNKNOWN else operation.end
