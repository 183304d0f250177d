"""Check the order in one log: producers append in order, and consumers advance without skipping."""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterator
from itertools import accumulate
from math import inf
from typing import Final

lazy from gong.checker.guarantees.kafka.logs import Log, Logs, Send, deadline
lazy from gong.checker.guarantees.kafka.wording import (
    merged,
    offset_line,
    offset_lines,
    poll_line,
    send_line,
)
lazy from gong.checker.guarantees.tally import Tally, member_name
lazy from gong.checker.limits import watched
lazy from gong.checker.values import show
lazy from gong.history import Outcome

SKIPPED_MESSAGE: Final = "skipped message"
NONMONOTONIC_POLL: Final = "nonmonotonic poll"
NONMONOTONIC_SEND: Final = "nonmonotonic send"
UNCOMMITTED_OFFSET: Final = "uncommitted offset"


def check_polls(
    logs: Logs, log: Log, committed: list[Send], at: dict[int, Hashable], tally: Tally
) -> None:
    """Find polls that go backwards, or that skip an offset at which `at` has a message."""
    existing = sorted(at)
    backwards: list[int] = []
    skips: list[tuple[int, int]] = []
    for entry, (previous, offset) in enumerate(
        watched(zip(log.previous, log.offsets, strict=True))
    ):
        if previous is None or previous + 1 == offset:
            continue
        if offset <= previous:
            if not _may_have_moved(logs, log, entry):
                backwards.append(entry)
            continue
        expected = existing[bisect_right(existing, previous)]
        if expected < offset and not _may_have_moved(logs, log, entry):
            skips.append((entry, expected))
    if backwards and tally.is_first(NONMONOTONIC_POLL, log.readers[backwards[0]], len(backwards)):
        tally.explain(
            NONMONOTONIC_POLL,
            log.key,
            "the offsets of a poll go backwards",
            [poll_line(log, backwards[0])],
            "A poll must return increasing offsets, from its starting offset onwards.",
        )
    if skips and tally.is_first(SKIPPED_MESSAGE, log.readers[skips[0][0]], len(skips)):
        entry, skipped = skips[0]
        tally.explain(
            SKIPPED_MESSAGE,
            log.key,
            f"a poll skipped offset {skipped}",
            merged([offset_line(log, committed, skipped), poll_line(log, entry)]),
            _why_skips_matter(log, entry, skipped),
        )


def _may_have_moved(logs: Logs, log: Log, entry: int) -> bool:
    """Whether a rebalance may have moved the consumer within the operation of this entry."""
    reader = log.readers[entry]
    if not entry or log.readers[entry - 1] is not reader or reader.key is not None:
        return False
    return log.name in map(member_name, logs.completion(reader).rebalanced)


def _why_skips_matter(log: Log, entry: int, skipped: int) -> str:
    process = log.readers[entry].process
    for reader, offset in zip(log.readers[:entry], log.offsets, strict=False):
        if offset == skipped and reader.process == process and reader.outcome is Outcome.FAILED:
            return (
                "This consumer had polled that message in a transaction that aborted. Kafka does "
                "not rewind a consumer after an abort, so the client must seek back."
            )
    return "A consumer that continues after this poll never receives that message."


def check_sends(log: Log, committed: list[Send], tally: Tally) -> None:
    """Find successive sends of one process whose offsets decrease."""
    latest: dict[int | str, int] = {}
    suspects: set[int | str] = set()
    for send in watched(committed):
        if (offset := send.offset) is not None:
            process = send.operation.process
            if offset < latest.get(process, offset):
                suspects.add(process)
            latest[process] = offset
    for send, later in lowest_successors(committed, suspects):
        is_lower = offset_or_last(later) < offset_or_last(send) < inf
        if is_lower and tally.is_first(NONMONOTONIC_SEND, later.operation):
            lines = [send_line(send), send_line(later)]
            if send.operation is later.operation:
                first, second = (_with_offset(one) for one in (send, later))
                lines = [(send.operation, f"an operation sent {first} and then {second}")]
            tally.explain(
                NONMONOTONIC_SEND,
                log.key,
                "a client's later message has a lower offset",
                [*lines, *offset_lines(log, later), *offset_lines(log, send)],
                "A log must hold the messages of one client in the order of their sends.",
            )


def lowest_successors(sends: list[Send], processes: set[int | str]) -> Iterator[tuple[Send, Send]]:
    """Pair each send of these processes with the send that must follow it and has the lowest offset.

    A send must follow the earlier sends of its operation, and those that its process had completed.
    """
    by_process: dict[int | str, list[Send]] = {}
    for send in watched(sends if processes else ()):
        if send.operation.process in processes:
            by_process.setdefault(send.operation.process, []).append(send)
    for own in by_process.values():
        calls = [send.operation.call for send in own]
        lowest = [*accumulate(reversed(own), _lower)][::-1]
        pairs: list[tuple[Send, Send]] = []
        for at in watched(reversed(range(len(own)))):
            send, following = own[at], own[at + 1 : at + 2]
            if not following or following[0].operation is not send.operation:
                after = bisect_right(calls, deadline(send.operation))
                following = lowest[after : after + 1]
            elif pairs and pairs[-1][0] is following[0]:
                following.append(pairs[-1][1])
            if following:
                pairs.append((send, min(following, key=offset_or_last)))
        yield from reversed(pairs)


def offset_or_last(send: Send) -> float:
    """Return the offset of a send, or a number above all offsets if it is not known."""
    return inf if send.offset is None else send.offset


def _lower(one: Send, other: Send) -> Send:
    return min(one, other, key=offset_or_last)


def _with_offset(send: Send) -> str:
    return show(send.message) + ("" if send.is_inferred else f" at offset {send.offset}")


def check_commits(log: Log, tally: Tally) -> None:
    """Find committed offsets from which a consumer would miss messages that nobody processed.

    A commit of offset n covers the message at n, so a consumer may resume at n + 1 or earlier.
    """
    calls = [operation.call for operation, _ in log.commits]
    highest = list(accumulate((offset for _, offset in log.commits), max, initial=-1))
    for operation, offset in watched(log.listings):
        limit = highest[bisect_left(calls, operation.end)]
        if offset > limit + 1 and tally.is_first(UNCOMMITTED_OFFSET, operation):
            committed = "no offset" if limit < 0 else f"no offset above {limit}"
            tally.explain(
                UNCOMMITTED_OFFSET,
                log.key,
                f"the system reported offset {offset} as committed",
                [(operation, f"{operation.f} returned offset {offset}")],
                f"Clients had committed {committed}, so a consumer that resumes there can miss "
                "messages.",
            )
