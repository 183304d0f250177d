"""Check that one log delivers every committed message, and tell lost messages from late ones."""

from bisect import bisect_right
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from itertools import accumulate
from math import inf
from typing import Final

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.final_reads import last_update
lazy from gong.checker.guarantees.kafka.logs import Log, Logs, Send, deadline
lazy from gong.checker.guarantees.kafka.order import lowest_successors, offset_or_last
lazy from gong.checker.guarantees.kafka.wording import (
    end_line,
    entry_line,
    merged,
    offset_lines,
    poll_line,
    send_line,
)
lazy from gong.checker.guarantees.tally import Line, Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.values import show
lazy from gong.history import Outcome
lazy from gong.plurals import count_of

TORN_TRANSACTION: Final = "torn transaction"

type _Evidence = Callable[[], list[Line]]
"""Describes the polls that should have returned a message. Few of these are ever called."""


def find_lost(logs: Logs, log: Log, committed: list[Send], tally: Tally) -> None:
    """Find committed messages that were not delivered, although polls passed their place.

    A poll in an aborted transaction delivers nothing, because the application discards its result.
    """
    entries: Sequence[int] = range(len(log.readers))
    if log.has_aborted_polls:
        failed = Outcome.FAILED
        entries = [entry for entry in entries if log.readers[entry].outcome is not failed]
    messages = set(map(log.messages.__getitem__, entries))
    missing = [send for send in committed if send.message not in messages]
    if log.repeated:  # only the offsets tell these messages apart
        offsets = {None, *map(log.offsets.__getitem__, entries)}
        missing = [s for s in committed if s.message not in messages or s.offset not in offsets]
    lost: list[Hashable] = []
    unobserved: list[Hashable] = []
    if missing:
        coverage = _Coverage(logs, log, entries, committed, missing)
        for send in watched(missing):
            evidence = coverage.evidence_against(send)
            (unobserved if evidence is None else lost).append(send.message)
            if evidence is not None:
                _report(logs, log, send, evidence, tally)
    tally.add_items("lost", log.key, lost)
    tally.add_items("unobserved", log.key, unobserved)
    if unobserved:
        advice = "end the test with a final-poll that is repeated until it returns no more messages"
        if log.lacks_final_results:
            advice = "the history does not record what the final polls returned"
        kind = "acknowledged" if all(send.operation.is_ok for send in missing) else "committed"
        count = count_of(len(unobserved), f"{kind} message")
        tally.lacks(log.key, f"no poll reached {count}; {advice}")


def _report(logs: Logs, log: Log, send: Send, evidence: _Evidence, tally: Tally) -> None:
    witness = logs.witness(send)
    is_torn = witness is not None and log.entry_of(send) is None
    if is_torn and witness is not None and tally.is_first(TORN_TRANSACTION, send.operation):
        other, entry = witness
        message, seen = show(send.message), show(other.messages[entry])
        outcome = "committed" if send.operation.is_ok else "had an unknown outcome"
        words = f"a transaction sent {seen} to key {show(other.key)} and {message} to key"
        at = "" if send.offset is None else f" at offset {send.offset}"
        polls = [entry_line(other, entry, names_key=other is not log), *_on_key(evidence(), log)]
        tally.explain(
            TORN_TRANSACTION,
            log.key,
            f"{seen} was delivered, but {message} of the same transaction is missing",
            [
                (send.operation, f"{words} {show(log.key)}{at}, and {outcome}"),
                *merged(polls),
            ],
            f"No poll returned {message}. A transaction delivers all of its messages or none.",
        )
    if (send.operation.is_ok or not is_torn) and tally.is_first(Anomaly.LOST_WRITE, send.operation):
        message = show(send.message)
        at = "" if send.offset is None else f" at offset {send.offset}"
        if log.entry_of(send) is not None:
            summary = f"{message} is in the log{at}, but it was never delivered"
            reason = "Only transactions that aborted polled it."
        else:
            summary = f"{message} was acknowledged{at}, but it is missing"
            is_empty = send.offset is not None and send.offset not in log.offsets
            reason = f"No poll returned {f'offset {send.offset}' if is_empty else message}."
        lines = merged([send_line(send), *offset_lines(log, send), *evidence()])
        tally.explain(Anomaly.LOST_WRITE, log.key, summary, lines, reason)


def _on_key(lines: list[Line], log: Log) -> list[Line]:
    return [(operation, f"{words} for key {show(log.key)}") for operation, words in lines]


class _Coverage:
    """The offsets of a log that polls have passed. Each entry covers those since the one before."""

    def __init__(
        self,
        logs: Logs,
        log: Log,
        entries: Sequence[int],
        committed: list[Send],
        missing: list[Send],
    ) -> None:
        self._logs, self._log = logs, log
        entries = sorted(entries, key=self._start)
        self._starts = [*map(self._start, entries)]
        self._furthest = [*accumulate(entries, partial(max, key=log.offsets.__getitem__))]
        self._gap = 0
        """The lowest offset that no poll has passed."""
        while (entry := self._covering(self._gap)) is not None:
            self._gap = log.offsets[entry] + 1
        self._top = log.offsets[self._furthest[-1]] + 1 if entries else 0
        """The offset after the last message that was delivered."""
        settled = last_update(send.operation for send in committed if send.operation.is_ok)
        self._ends = {start for start, poll in log.ends.items() if poll.call > settled}
        self._lowest_end = min(self._ends, default=None)
        processes = {send.operation.process for send in missing if send.offset is None}
        self._successors = dict(lowest_successors(committed, processes))

    def _start(self, entry: int) -> float:
        # A consumer without a known position resumed where the earlier consumers had stopped.
        previous = self._log.previous[entry]
        return -inf if previous is None else previous + 1

    def _covering(self, offset: int) -> int | None:
        """Return an entry whose poll passed this offset."""
        before = bisect_right(self._starts, offset)
        is_passed = before and self._log.offsets[self._furthest[before - 1]] >= offset
        return self._furthest[before - 1] if is_passed else None

    def evidence_against(self, send: Send) -> _Evidence | None:
        """Return why a message that was not delivered is lost, or None if it may only be late."""
        log = self._log
        if send.offset is not None:
            if (entry := self._covering(send.offset)) is not None:
                return lambda: [poll_line(log, entry)]
        elif (later := self._successors.get(send)) and offset_or_last(later) <= self._gap:
            return partial(self._lines_of_successor, later)
        end = self._end_for(send)
        if end is not None and end <= (self._gap if send.offset is None else send.offset):
            return lambda: [end_line(log, end)]
        return None

    def _end_for(self, send: Send) -> int | None:
        """Return the offset from which a final poll should have returned the rest of the log."""
        if send.operation.is_ok:
            return self._lowest_end
        # Jepsen's final polls do not wait for a transaction with unknown outcome. An empty poll
        # therefore counts only at the very end of the log, and after the commit was observed.
        witness = self._logs.witness(send)
        assert witness is not None
        observer = witness[0].readers[witness[1]]
        is_late = self._top in self._ends and self._log.ends[self._top].call > deadline(observer)
        return self._top if is_late else None

    def _lines_of_successor(self, later: Send) -> list[Line]:
        assert later.offset is not None
        words = f"the same client sent {show(later.message)}, which has offset {later.offset}"
        entry = self._covering(later.offset)
        entry = self._covering(later.offset - 1) if entry is None else entry
        return [(later.operation, words), *([] if entry is None else [poll_line(self._log, entry)])]
