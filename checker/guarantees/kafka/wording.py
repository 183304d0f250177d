"""Describe sends and polls as lines of an explanation."""

from typing import Final

lazy from gong.checker.guarantees.kafka.logs import Log, Send
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.guarantees.tally import Line
lazy from gong.checker.values import show
lazy from gong.history import Outcome

_POLL: Final = "a poll"
_FINAL_POLL: Final = "a final poll"
_ABORTED_POLL: Final = "a poll in an aborted transaction"
_SUBJECTS: Final = (_POLL, _FINAL_POLL, _ABORTED_POLL)
"""Each line about a poll begins with one of these, which `merged` does not repeat."""


def send_line(send: Send) -> Line:
    """Say how a send ended."""
    operation, message = send.operation, show(send.message)
    offset = None if send.is_inferred else send.offset
    if operation.outcome is Outcome.FAILED:
        return operation, f"an operation that sent {message} failed"
    if operation.outcome is Outcome.UNKNOWN:
        at = "" if offset is None else f" at offset {offset}"
        return operation, f"an operation that sent {message}{at} had an unknown outcome"
    if offset is None:
        return operation, f"send {message} completed without an offset"
    return operation, f"send {message} returned offset {offset}"


def offset_lines(log: Log, send: Send) -> list[Line]:
    """Return the poll from which the offset of a send is known, if the send did not report it."""
    return [entry_line(log, log.first_entries[send.message])] if send.is_inferred else []


def entry_line(log: Log, entry: int, *, names_key: bool = False) -> Line:
    """Say that a poll returned a message."""
    message, offset = show(log.messages[entry]), log.offsets[entry]
    key = f" of key {show(log.key)}" if names_key else ""
    reader = log.readers[entry]
    return reader, f"{_poll(reader)} returned {message} at offset {offset}{key}"


def poll_line(log: Log, entry: int) -> Line:
    """List the offsets that the operation of this entry received from the log."""
    reader, first, end = log.readers[entry], entry, entry + 1
    while first and log.readers[first - 1] is reader:
        first -= 1
    while end < len(log.readers) and log.readers[end] is reader:
        end += 1
    previous = log.previous[first]
    start = "" if previous is None else f" from offset {previous + 1}"
    offsets = show(log.offsets[first:end])
    return reader, f"{_poll(reader)}{start} returned the offsets {offsets}"


def end_line(log: Log, start: int) -> Line:
    """Say that a final poll found the end of the log."""
    return log.ends[start], f"{_FINAL_POLL} from offset {start} returned no message"


def offset_line(log: Log, committed: list[Send], offset: int) -> Line:
    """Return the first evidence of the message at this offset."""
    for send in committed:
        if send.offset == offset and not send.is_inferred:
            return send_line(send)
    return entry_line(log, log.offsets.index(offset))


def merged(lines: list[Line]) -> list[Line]:
    """Join the lines about the results of one poll, so that it is one step of the explanation."""
    found: list[Line] = []
    places: dict[Row, int] = {}
    for operation, words in lines:
        subject = max(filter(words.startswith, _SUBJECTS), key=len, default="")
        if subject and operation in places:
            _, earlier = found[places[operation]]
            found[places[operation]] = operation, f"{earlier}, and{words.removeprefix(subject)}"
            continue
        if subject:
            places[operation] = len(found)
        found.append((operation, words))
    return found


def _poll(reader: Row) -> str:
    if reader.outcome is Outcome.FAILED:
        return _ABORTED_POLL
    return _FINAL_POLL if reader.f == "final-poll" else _POLL
