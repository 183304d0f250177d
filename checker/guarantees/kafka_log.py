"""Kafka-style logs: each key is a log, in which the system gives each message an offset.

The rules are those of Jepsen's and Maelstrom's `kafka` workloads. Offsets may have gaps, and a poll
may lag behind the sends by any amount. But all clients must agree on the message at each offset, and
a poll must return the messages from its starting offset in order, without skipping one. The messages
of a transaction become visible when it commits, all of them or none.
"""

from typing import ClassVar, Final

from gong.checker.guarantee import GuaranteeModel
from gong.checker.guarantees.kafka.reading import OPERATIONS, logs_of
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.errors import OperationError
lazy from gong.checker.guarantees.kafka.contents import (
    find_duplicates,
    find_uncommitted,
    place_messages,
)
lazy from gong.checker.guarantees.kafka.cycles import Dependencies
lazy from gong.checker.guarantees.kafka.delivery import find_lost
lazy from gong.checker.guarantees.kafka.logs import Logs
lazy from gong.checker.guarantees.kafka.order import (
    NONMONOTONIC_POLL,
    NONMONOTONIC_SEND,
    check_commits,
    check_polls,
    check_sends,
)
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History

_WRITE_ISOLATED: Final = "write-isolated"
"""Also forbids transactions to interleave their writes, which Kafka itself allows."""


@has_record(BUILT_IN["kafka-log"])
class KafkaLog(GuaranteeModel):
    """`send` appends a message, `poll` reads from an offset, and consumers commit their offsets."""

    name = "kafka-log"
    operations: ClassVar[tuple[str, ...]] = OPERATIONS
    guarantees: ClassVar[tuple[str, ...]] = ("log-consistent", _WRITE_ISOLATED)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check that the sends, polls and commits of each key fit one log."""
        logs, tally = logs_of(history, self), Tally()
        with tally.keeping_anomalies():
            _check_logs(logs, guarantee, tally)
            _summarize(logs, tally)
        if logs.contradiction is not None:
            tally = _only_nonmonotonic(logs.contradiction, tally)
        return tally.verdict(guarantee, len(logs.by_key))


def _check_logs(logs: Logs, guarantee: str, tally: Tally) -> None:
    dependencies = Dependencies(logs, isolates_writes=guarantee == _WRITE_ISOLATED)
    for log in logs:
        committed = logs.committed(log)
        tally.add("attempted", len(log.sends) + len(log.failed_sends))
        unknown = sum(not send.operation.is_ok for send in log.vague_sends)
        tally.add("acknowledged", len(log.sends) - unknown)
        tally.add("polled", len(set(log.offsets)))
        # A wrong offset also causes the later anomalies, so it is the one to show first.
        at = place_messages(log, committed, tally)
        find_uncommitted(logs, log, tally)
        find_duplicates(log, committed, at, tally)
        find_lost(logs, log, committed, tally)
        check_polls(logs, log, committed, at, tally)
        check_sends(log, committed, tally)
        check_commits(log, tally)
        dependencies.add(log, committed)
    dependencies.report_cycles(tally)


def _summarize(logs: Logs, tally: Tally) -> None:
    if not tally.count("polled"):
        tally.lacks(None, "no poll returned a message, so the history proves nothing")
    tally.summarize("Messages", "attempted", "acknowledged", "polled", "lost", "unobserved")
    if (logs.transactions or logs.mixed) and any(log.repeated for log in logs):
        tally.summary.append(
            "Not checked: the transactions of messages that were sent to one key more than once."
        )


def _only_nonmonotonic(contradiction: str, tally: Tally) -> Tally:
    """Keep only the offsets that go backwards, which a missing or an extra step cannot explain.

    Raises:
        OperationError: there are none. Any other verdict would depend on what was really sent.
    """
    kept = [name for name in tally.examples if name in (NONMONOTONIC_POLL, NONMONOTONIC_SEND)]
    if not kept:
        raise OperationError(contradiction)
    return Tally(
        summary=[f"Not checked: anything but the order of the offsets. See {contradiction}."],
        counts={name: tally.counts[name] for name in kept},
        examples={name: tally.examples[name] for name in kept},
    )


MODEL: Final[KafkaLog] = KafkaLog()
