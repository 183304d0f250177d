"""Events whose lines are not in the order in which they happened."""

import json
from io import BytesIO
from itertools import permutations

import pytest

from gong.history import History, HistoryError, Info, Invocation, Ok
from gong.history.event import Event
from gong.history.formats.jsonl import read
from gong.history.schema.ordering import Lined, in_order

FIRST = [Invocation(process=1, f="write", time=10), Ok(process=1, time=20)]
SECOND = [Invocation(process=2, f="read", time=15), Ok(process=2, time=30)]


def ordered(*events: Event, warnings: list[str] | None = None) -> list[Event]:
    lined: list[Lined] = list(enumerate(events, start=1))
    found: list[str] = [] if warnings is None else warnings
    return [event for _, event in in_order(lined, source=None, warnings=found)]


def refused(*events: Event) -> HistoryError:
    with pytest.raises(HistoryError) as caught:
        ordered(*events)
    return caught.value


def test_events_are_sorted_by_their_times() -> None:
    expected = [FIRST[0], SECOND[0], FIRST[1], SECOND[1]]
    for order in permutations(range(4)):
        events = [[*FIRST, *SECOND][place] for place in order]
        if events.index(FIRST[0]) < events.index(FIRST[1]) and events.index(
            SECOND[0]
        ) < events.index(SECOND[1]):
            assert ordered(*events) == expected


def test_events_of_one_process_never_change_places() -> None:
    error = refused(*SECOND, FIRST[1], FIRST[0])
    assert (error.line, error.message) == (4, "the time of process 1 goes backwards from 20 to 10")
    tied = [Invocation(process=1, f="read", time=20), Ok(process=1, time=20)]
    assert ordered(*SECOND, *tied) == [SECOND[0], *tied, SECOND[1]]


def test_operations_of_a_session_may_overlap_within_a_process() -> None:
    calls = [
        Invocation(process=1, f="read", session=1, seq=seq, time=time)
        for seq, time in enumerate([5, 3])
    ]
    assert ordered(*calls) == [calls[1], calls[0]]


def test_an_annotation_without_a_time_stays_after_its_preceding_event() -> None:
    remark = Info(process="nemesis", f="kill")
    assert ordered(*SECOND, remark, *FIRST) == [FIRST[0], SECOND[0], FIRST[1], SECOND[1], remark]


def test_an_annotation_is_sorted_along_with_a_single_operation() -> None:
    remark, call = (
        Info(process="nemesis", f="kill", time=8),
        Invocation(process=1, f="read", time=5),
    )
    assert ordered(remark, call) == [call, remark]


def test_some_events_without_a_time_are_refused() -> None:
    error = refused(*FIRST, Invocation(process=2, f="read"))
    assert error.line == 3
    assert "no time, but the event in line 1 has one" in error.message


@pytest.mark.parametrize("time", [-1, 0, 7])
def test_where_all_times_are_equal_the_order_of_the_lines_counts(time: int) -> None:
    warnings: list[str] = []
    events = [Invocation(process=1, f="read", time=time), Ok(process=1, time=time)]
    assert ordered(*events, warnings=warnings) == events
    assert warnings == []
    remark = Info(process="nemesis", f="kill", time=8)
    found = ordered(*events, *events, remark, warnings=warnings)
    assert {event.time for event in found} == {None}
    assert f"all events have the time {time}" in warnings[0]


def test_a_time_of_minus_one_among_valid_times_is_rejected() -> None:
    error = refused(*FIRST, Invocation(process=2, f="read", time=-1))
    assert (error.line, error.message[:21]) == (3, "the event has time -1")


def line(index: int, kind: str, process: int, time: int | None) -> dict[str, object]:
    event = {"type": kind, "index": index, "process": process, "f": "read"}
    return event if time is None else {**event, "time": time}


def written(*lines: dict[str, object]) -> History:
    return read(BytesIO(b"".join(json.dumps(each).encode() + b"\n" for each in lines)))


HEADER: dict[str, object] = {"history": 1}


def test_an_index_with_holes_is_accepted_without_a_header() -> None:
    """As after cutting out one key with grep."""
    lines = [line(3, "invoke", 1, None), line(7, "ok", 1, None)]
    assert len(written(*lines).operations) == 1
    with pytest.raises(
        HistoryError, match="line 2: the event has index 3, expected 0, so events are missing"
    ):
        written(HEADER, *lines)
    with pytest.raises(HistoryError, match="line 2: the event has index 3, expected more than 7"):
        written(line(7, "invoke", 1, None), line(3, "ok", 1, None))


def test_without_times_a_global_index_determines_the_order() -> None:
    """As where each process has a file, and all count together."""
    first = [line(0, "invoke", 1, None), line(3, "ok", 1, None)]
    second = [line(1, "invoke", 2, None), line(2, "ok", 2, None)]
    assert [o.return_ for o in written(*first, *second).operations] == [3, 2]
    with pytest.raises(HistoryError, match="line 3: the event has index 0, expected more than 3"):
        written(*first, line(0, "invoke", 2, None))


def test_files_that_were_joined_are_one_history() -> None:
    """Each recorder wrote a header, and counted from 0."""
    first = [HEADER, line(0, "invoke", 1, 10), line(1, "ok", 1, 40)]
    second = [HEADER, line(0, "invoke", 2, 20), line(1, "ok", 2, 30)]
    history = written(*first, *second)
    assert [(o.call, o.return_) for o in history.operations] == [(0, 3), (1, 2)]
    with pytest.raises(HistoryError, match="line 5: unsupported history file version 2"):
        written(*first, HEADER, {"history": 2})


def test_an_event_without_a_process_is_rejected_even_if_times_go_backwards() -> None:
    with pytest.raises(HistoryError, match="line 2: the event has no process"):
        written(line(0, "invoke", 1, 40), {"type": "invoke", "f": "read", "time": 30, "index": 1})
