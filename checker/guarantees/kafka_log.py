"""Kafka-style logs: each key is a log, in which the system gives each message an offset.

The rules are those of Maelstrom's `kafka` workload. Offsets may have gaps, and a poll may lag behind
the sends by any amount. But all clients must agree on the message at each offset, and a poll must
return the messages from its starting offset in order, without skipping one.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Hashable, Iterator
from itertools import accumulate, pairwise
from math import inf
from typing import ClassVar, Final

from gong.checker.explain.explanation import Anomaly
from gong.checker.explain.wording.phrases import count_of, times
from gong.checker.guarantee import GuaranteeModel
from gong.checker.guarantees.final_reads import last_update
from gong.checker.guarantees.log_operations import OPERATIONS, Log, Poll, Send, logs_of
from gong.checker.guarantees.rows import Row, rows_of
from gong.checker.guarantees.tally import Line, Tally
from gong.checker.limits import watched
from gong.checker.values import show
from gong.checker.verdict import Invalid, Undecided, Valid
from gong.history import History, Outcome

INCONSISTENT_OFFSET: Final = "inconsistent offset"
SKIPPED_MESSAGE: Final = "skipped message"
NONMONOTONIC_POLL: Final = "nonmonotonic poll"
NONMONOTONIC_SEND: Final = "nonmonotonic send"
UNCOMMITTED_OFFSET: Final = "uncommitted offset"

_Span = tuple[float, float, Poll]
"""The first and the last offset that a poll covers."""


class KafkaLog(GuaranteeModel):
    """`send` appends a message, `poll` reads from an offset, and consumers commit their offsets."""

    name = "kafka-log"
    operations: ClassVar[tuple[str, ...]] = OPERATIONS
    guarantees: ClassVar[tuple[str, ...]] = ("log-consistent",)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check that the sends, polls and commits of each key fit one log."""
        del engine
        logs = logs_of(history, rows_of(history, self))
        tally = Tally()
        for one in map(_OneLog, watched(logs)):
            # A wrong offset also causes the later anomalies, so it is the one to show first.
            for find in (
                one.place_messages, one.find_unsent, one.find_duplicates, one.find_lost,
                one.check_polls, one.check_sends, one.check_commits,
            ):  # fmt: skip
                find(tally)
        if not tally.count("polled"):
            tally.cannot_pass(None, "no poll returned a message, so the history proves nothing")
        tally.summarize("Messages", "attempted", "acknowledged", "polled", "lost", "unobserved")
        return tally.verdict(guarantee, len(logs))


def _further(one: _Span, other: _Span) -> _Span:
    return other if other[1] > one[1] else one


def _step(operation: Row, offset: int | None, message: Hashable) -> Line:
    if offset is None:
        return operation, f"send {show(message)} completed without an offset"
    if operation.f == "send":
        return operation, f"send {show(message)} returned offset {offset}"
    return operation, f"a poll returned {show(message)} at offset {offset}"


def _poll_step(poll: Poll) -> Line:
    start = "" if poll.start is None else f" from offset {poll.start}"
    offsets = [offset for offset, _ in poll.entries]
    result = f"the offsets {show(offsets)}" if offsets else "no message"
    return poll.operation, f"a {'final ' if poll.is_final else ''}poll{start} returned {result}"


class _OneLog:
    """The checks of one key. `place_messages` must run first."""

    def __init__(self, log: Log) -> None:
        self._log, self._key = log, log.key
        self._acknowledged = [(s.offset, s) for s in log.sends if s.offset is not None]
        self._without_offset = [s for s in log.sends if s.offset is None and s.operation.is_ok]
        """The sends that were acknowledged without an offset, which Jepsen's form allows."""
        self._possible = [s for s in log.sends if s.operation.outcome is not Outcome.FAILED]
        """The sends that may have taken effect."""
        self._at: dict[int, tuple[Hashable, Row]] = {}
        """The message at each known offset, and an operation that shows it there."""
        self._polled: dict[int, Row] = {}
        """A poll that returned each offset."""

    def place_messages(self, tally: Tally) -> None:
        """Find offsets that were given to two sends, or at which clients saw different messages."""
        for offset, send in watched(self._acknowledged):
            if offset in self._at:
                self._report_conflict(tally, _step(send.operation, offset, send.message), offset)
            self._at.setdefault(offset, (send.message, send.operation))
        for poll in watched(self._log.polls):
            for offset, message in poll.entries:
                self._polled.setdefault(offset, poll.operation)
                if self._at.setdefault(offset, (message, poll.operation))[0] != message:
                    self._report_conflict(tally, _step(poll.operation, offset, message), offset)
        tally.add("attempted", len(self._log.sends))
        tally.add("acknowledged", len(self._acknowledged) + len(self._without_offset))
        tally.add("polled", len(self._polled))

    def _report_conflict(self, tally: Tally, step: Line, offset: int) -> None:
        if tally.is_first(INCONSISTENT_OFFSET):
            summary = f"two messages have offset {offset}"
            reason = "Each offset of a log holds at most one message."
            tally.explain(
                INCONSISTENT_OFFSET, self._key, summary, [self._shown(offset), step], reason
            )

    def _shown(self, offset: int) -> Line:
        message, operation = self._at[offset]
        return _step(operation, offset, message)

    def find_unsent(self, tally: Tally) -> None:
        """Find messages that a poll returned before any send of them that may have succeeded."""
        started = {send.message: send.operation.call for send in reversed(self._possible)}
        for poll in watched(self._log.polls):
            end = poll.operation.end
            for offset, message in poll.entries:
                if started.get(message, end) >= end and tally.is_first(Anomaly.NEVER_WRITTEN):
                    tally.explain(
                        Anomaly.NEVER_WRITTEN,
                        self._key,
                        f"a poll returned {show(message)}, but no client had sent it",
                        [_step(poll.operation, offset, message)],
                        f"Any send of {show(message)} failed, or started after this poll returned.",
                    )

    def find_duplicates(self, tally: Tally) -> None:
        """Find messages that have more offsets than they have sends."""
        stored = Counter(message for message, _ in self._at.values())
        if len(stored) == len(self._at):
            return
        sent = Counter(send.message for send in self._possible)
        for message, count in watched(stored.items()):
            if 0 < sent[message] < count and tally.is_first(Anomaly.DUPLICATE_WRITE):
                offsets = sorted(at for at, (other, _) in self._at.items() if other == message)
                tally.explain(
                    Anomaly.DUPLICATE_WRITE,
                    self._key,
                    f"{show(message)} is in the log {times(count)}",
                    [self._shown(offsets[0]), self._shown(offsets[-1])],
                    f"It was sent only {times(sent[message])}.",
                )

    def _missing(self) -> Iterator[tuple[Send, Poll | None]]:
        """Yield each acknowledged send that no poll returned, with a poll that should have, if any."""
        missing = [send for offset, send in self._acknowledged if offset not in self._polled]
        if self._without_offset:
            seen = {message for poll in self._log.polls for _, message in poll.entries}
            missing += (send for send in self._without_offset if send.message not in seen)
        if not missing:
            return
        sends = (send.operation for send in self._log.sends)
        settled = last_update(send for send in sends if send.is_ok)
        spans: list[_Span] = []
        for poll in watched(self._log.polls):
            # A consumer without a known position resumed where the earlier consumers had stopped.
            start = -inf if poll.start is None else poll.start
            if poll.entries:
                spans.append((start, poll.entries[-1][0], poll))
            elif poll.is_final and poll.operation.call > settled:
                spans.append((start, inf, poll))
        spans.sort(key=lambda span: span[0])
        starts = [start for start, _, _ in spans]
        furthest = list(accumulate(spans, _further))
        for send in watched(missing):
            offset = inf if send.offset is None else send.offset
            before = bisect_right(starts, offset)
            is_passed = before and furthest[before - 1][1] >= offset
            yield send, furthest[before - 1][2] if is_passed else None

    def find_lost(self, tally: Tally) -> None:
        """Find acknowledged messages that no poll returned, although a poll passed their offset."""
        lost, unobserved = [], []
        for send, poll in self._missing():
            if poll is None:
                unobserved.append(send.message)
                continue
            lost.append(send.message)
            if tally.is_first(Anomaly.LOST_WRITE):
                shown, offset = show(send.message), send.offset
                at = "" if offset is None else f" at offset {offset}"
                tally.explain(
                    Anomaly.LOST_WRITE,
                    self._key,
                    f"{shown} was acknowledged{at}, but it is missing",
                    [_step(send.operation, offset, send.message), _poll_step(poll)],
                    f"No poll returned {shown if offset is None else f'offset {offset}'}.",
                )
        tally.add_items("lost", self._key, lost)
        tally.add_items("unobserved", self._key, unobserved)
        if unobserved:
            advice = (
                "end the test with a final-poll that is repeated until it returns no more messages"
            )
            if self._log.lacks_final_results:
                advice = "the history does not record what the final polls returned"
            count = count_of(len(unobserved), "acknowledged message")
            tally.cannot_pass(self._key, f"no poll reached {count}; {advice}")

    def check_polls(self, tally: Tally) -> None:
        """Find polls that go backwards, or that skip a message that another poll returned."""
        existing = sorted(self._polled)
        for poll in watched(self._log.polls):
            offsets = [offset for offset, _ in poll.entries]
            if not offsets:
                continue
            start = offsets[0] if poll.start is None else poll.start
            first = bisect_left(existing, start)
            expected = existing[first : first + len(offsets)]
            if expected == offsets:
                continue
            if any(earlier >= later for earlier, later in pairwise((start - 1, *offsets))):
                if tally.is_first(NONMONOTONIC_POLL):
                    tally.explain(
                        NONMONOTONIC_POLL,
                        self._key,
                        "the offsets of a poll go backwards",
                        [_poll_step(poll)],
                        "A poll must return increasing offsets, from its starting offset onwards.",
                    )
            elif tally.is_first(SKIPPED_MESSAGE):
                skipped = next(a for a, b in zip(expected, offsets, strict=True) if a != b)
                tally.explain(
                    SKIPPED_MESSAGE,
                    self._key,
                    f"a poll skipped offset {skipped}",
                    [self._shown(skipped), _poll_step(poll)],
                    "A consumer that continues after this poll never receives that message.",
                )

    def check_sends(self, tally: Tally) -> None:
        """Find successive sends of one process whose offsets decrease."""
        latest: dict[int | str, tuple[int, Send]] = {}
        for offset, send in watched(self._acknowledged):
            before, earlier = latest.get(send.operation.process, (offset, send))
            latest[send.operation.process] = offset, send
            is_reversed = offset < before and earlier.operation.end < send.operation.call
            if is_reversed and tally.is_first(NONMONOTONIC_SEND):
                tally.explain(
                    NONMONOTONIC_SEND,
                    self._key,
                    "a client's later message has a lower offset",
                    [
                        _step(earlier.operation, before, earlier.message),
                        _step(send.operation, offset, send.message),
                    ],
                    "A log must hold the messages of one client in the order of their sends.",
                )

    def check_commits(self, tally: Tally) -> None:
        """Find committed offsets from which a consumer would miss messages that nobody processed.

        A commit of offset n covers the message at n, so a consumer may resume at n + 1 or earlier.
        """
        calls = [operation.call for operation, _ in self._log.commits]
        highest = list(accumulate((offset for _, offset in self._log.commits), max, initial=-1))
        for operation, offset in watched(self._log.listings):
            limit = highest[bisect_left(calls, operation.end)]
            if offset > limit + 1 and tally.is_first(UNCOMMITTED_OFFSET):
                committed = "no offset" if limit < 0 else f"no offset above {limit}"
                tally.explain(
                    UNCOMMITTED_OFFSET,
                    self._key,
                    f"the system reported offset {offset} as committed",
                    [(operation, f"{operation.f} returned offset {offset}")],
                    f"Clients had committed {committed}, so a consumer that resumes there can miss "
                    "messages.",
                )


MODEL: Final = KafkaLog()
