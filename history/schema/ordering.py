"""Restore the order of events that were not written in the order in which they happened.

Threads read the clock before they acquire the file's lock, and users concatenate the files of
separate processes. The times then give the true order, so events are sorted by time. The events of
one process are never reordered, because a client knows its own order; a time that contradicts that
order is an error.
"""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event, Invocation
lazy from gong.history.pairing import NEMESIS, NO_PROCESS, describe_process

type Lined = tuple[int, Event]

_UNKNOWN: Final = -1
"""What some recorders write as the time when they do not know it."""


def in_order(events: list[Lined], *, source: str | None, warnings: list[str]) -> list[Lined]:
    """Return the events in time order or, if they have no times, in index or line order.

    Raises:
        HistoryError: only some events have a time, or the time of a process goes backwards. The
            error names the line.
    """
    of_clients = list(_of_clients(events))
    timed = next((line for line, event in of_clients if event.time is not None), None)
    untimed = next((line for line, event in of_clients if event.time is None), None)
    if timed is None:
        return _by_index(events)
    if untimed is not None:
        message = (
            f"the event has no time, but the event in line {timed} has one; either all events "
            "have a time, or none does"
        )
        raise HistoryError(message, untimed, source)
    calls = sum(isinstance(event, Invocation) for _, event in of_clients)
    if calls > 1 and len({event.time for _, event in of_clients}) == 1:
        warnings.append(
            f"all events have the time {of_clients[0][1].time}, so they are ordered by their "
            "lines instead"
        )
        return [(line, replace(event, time=None)) for line, event in events]
    times = [event.time for _, event in events if event.time is not None]
    if all(before <= after for before, after in pairwise(times)):
        return events
    return _sorted(events, source)


def rejoined(events: list[Lined], *, warnings: list[str]) -> list[Lined]:
    """Sort events by a shared index or clock if the file concatenates separate processes' files.

    This is for formats in which file order is the order of the history. Any other file keeps its
    order.
    """
    clients = [event for _, event in events if isinstance(event.process, int)]
    indices = {event.index for event in clients}
    for field in ("index", "time"):
        numbers = [getattr(event, field) for event in clients]
        is_common = None not in numbers and (field == "time" or len(indices) == len(clients))
        if is_common and _are_joined(clients, numbers):
            warnings.append(
                "the file is a concatenation of parts with separate processes, so the "
                f"events are ordered by :{field}"
            )
            return _in_order_of(events, field)
    return events


def _are_joined(events: list[Event], numbers: list[int]) -> bool:
    """Return whether the numbers restart somewhere, and no process appears in two of the parts."""
    part, parts, last = 0, dict[object, int](), numbers[0] if numbers else 0
    for event, number in zip(events, numbers, strict=True):
        part += number < last
        last = number
        if parts.setdefault(event.process, part) != part:
            return False
    return part > 0


def _in_order_of(events: list[Lined], field: str) -> list[Lined]:
    """Sort by `field`. An annotation that lacks it stays after the event that precedes it."""
    last = min(number for _, event in events if (number := getattr(event, field)) is not None)
    keyed: list[tuple[int, Lined]] = []
    for lined in events:
        number = getattr(lined[1], field)
        last = last if number is None else number
        keyed.append((last, lined))
    keyed.sort(key=lambda pair: pair[0])
    return [lined for _, lined in keyed]


def _of_clients(events: list[Lined]) -> Iterator[Lined]:
    """Return the events, except those that are certainly annotations."""
    asked = {event.process for _, event in events if isinstance(event, Invocation)} - {NEMESIS}
    return (
        (line, event)
        for line, event in events
        if event.process in asked or isinstance(event.process, int)
    )


def _by_index(events: list[Lined]) -> list[Lined]:
    """Sort untimed events by index if that is a valid order. Pairing rejects any other indices."""
    indices = [event.index for _, event in events if event.index is not None]
    if len(indices) < len(events) or len(set(indices)) < len(indices) or indices == sorted(indices):
        return events
    latest: dict[object, int] = {}
    for _, event in events:
        assert event.index is not None
        if event.index < latest.get(event.process, event.index):
            return events
        latest[event.process] = event.index
    return [events[place] for place in sorted(range(len(events)), key=indices.__getitem__)]


def _sorted(events: list[Lined], source: str | None) -> list[Lined]:
    latest: dict[object, int] = {}
    """The latest time of each process, or of each session and seq if operations may overlap."""
    keyed: list[tuple[int, Lined]] = []
    time = min(event.time for _, event in events if event.time is not None)
    is_known = False
    for line, event in events:
        if event.time is None:
            keyed.append(
                (time, (line, event))
            )  # an annotation stays after the event that precedes it
            continue
        time = event.time
        is_known = is_known or time != _UNKNOWN
        if time == _UNKNOWN and is_known and event.process != NEMESIS:
            message = (
                "the event has time -1, which some recorders write for an unknown time, but "
                "others have real times"
            )
            raise HistoryError(message, line, source)
        owner: object = event.process
        if event.session is not None and event.seq is not None:
            owner = event.session, event.seq
        if time < latest.get(owner, time) and event.process != NEMESIS:
            if event.process is None:
                raise HistoryError(NO_PROCESS, line, source)
            message = (
                f"the time of {describe_process(event.process)} goes backwards from "
                f"{latest[owner]} to {time}"
            )
            raise HistoryError(message, line, source)
        latest[owner] = time
        keyed.append((time, (line, event)))
    keyed.sort(key=lambda pair: pair[0])
    return [lined for _, lined in keyed]
