"""Check the contents of one log: each offset has one message, which a committed send put there."""

from collections import Counter
from collections.abc import Hashable
from itertools import compress, count
from operator import ne
from typing import Final

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.phrases import times
lazy from gong.checker.guarantees.kafka.logs import Log, Logs, Send, deadline
lazy from gong.checker.guarantees.kafka.wording import entry_line, merged, offset_line, send_line
lazy from gong.checker.guarantees.tally import Line, Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.values import show

INCONSISTENT_OFFSET: Final = "inconsistent offset"
ABORTED_READ: Final = "aborted read"
PRECOMMITTED_READ: Final = "precommitted read"


def place_messages(log: Log, committed: list[Send], tally: Tally) -> dict[int, Hashable]:
    """Return the message at each known offset, and report the offsets that have several."""

    def report(offset: int, line: Line) -> None:
        tally.explain(
            INCONSISTENT_OFFSET,
            log.key,
            f"two messages have offset {offset}",
            merged([offset_line(log, committed, offset), line]),
            "Each offset of a log holds at most one message.",
        )

    at: dict[int, Hashable] = {}
    for send in watched(committed):
        if send.offset is None or send.is_inferred:
            continue
        if send.offset not in at:
            at[send.offset] = send.message
        elif tally.is_first(INCONSISTENT_OFFSET, send.operation):
            report(send.offset, send_line(send))
    stored = map(at.setdefault, watched(log.offsets), log.messages)
    for entry in compress(count(), map(ne, stored, log.messages)):
        if tally.is_first(INCONSISTENT_OFFSET, log.readers[entry]):
            report(log.offsets[entry], entry_line(log, entry))
    return at


def find_uncommitted(logs: Logs, log: Log, tally: Tally) -> None:
    """Find messages that a poll returned before any send of them can have committed."""
    writers = {send.message: send.operation for send in reversed(log.sends)}
    unsent: list[int] = []
    entries = zip(log.readers, log.messages, strict=True)
    for entry, (reader, message) in enumerate(watched(entries)):
        writer = writers.get(message)
        if writer is None or (writer.call > reader.end and writer.call > deadline(reader)):
            unsent.append(entry)
        elif (
            writer is reader
            and message not in log.repeated
            and tally.is_first(PRECOMMITTED_READ, reader)
        ):
            tally.explain(
                PRECOMMITTED_READ,
                log.key,
                f"a transaction polled its own message {show(message)}",
                [entry_line(log, entry)],
                "A message must be invisible to all consumers until its transaction has committed.",
            )
    aborted = {
        send.message: send
        for send in log.failed_sends
        if send.message not in writers and logs.is_transaction(send.operation)
    }
    for entry in watched(unsent):
        _report_unsent(log, entry, aborted.get(log.messages[entry]), tally)


def _report_unsent(log: Log, entry: int, aborted: Send | None, tally: Tally) -> None:
    message = log.messages[entry]
    if aborted is not None:
        if tally.is_first(ABORTED_READ, log.readers[entry]):
            tally.explain(
                ABORTED_READ,
                log.key,
                f"a poll returned {show(message)}, which only an aborted transaction had sent",
                [send_line(aborted), entry_line(log, entry)],
                "A consumer at read_committed must never receive a message of such a transaction.",
            )
    elif tally.is_first(Anomaly.NEVER_WRITTEN, log.readers[entry]):
        tally.explain(
            Anomaly.NEVER_WRITTEN,
            log.key,
            f"a poll returned {show(message)}, but no client had sent it",
            [entry_line(log, entry)],
            f"Any send of {show(message)} failed, or started after this poll returned.",
        )


def find_duplicates(log: Log, committed: list[Send], at: dict[int, Hashable], tally: Tally) -> None:
    """Find messages that have more offsets than they have sends."""
    if len(set(at.values())) == len(at):
        return
    stored = Counter(at.values())
    sent = Counter(send.message for send in log.sends)
    senders = {send.message: send.operation for send in log.sends}
    for message, copies in watched(stored.items()):
        if 0 < sent[message] < copies and tally.is_first(Anomaly.DUPLICATE_WRITE, senders[message]):
            offsets = sorted(offset for offset, other in at.items() if other == message)
            tally.explain(
                Anomaly.DUPLICATE_WRITE,
                log.key,
                f"{show(message)} is in the log {times(copies)}",
                merged(
                    [offset_line(log, committed, offset) for offset in (offsets[0], offsets[-1])]
                ),
                f"It was sent only {times(sent[message])}.",
            )
