"""Sets whose `add` and `remove` answer nothing: a second add may have found the element there."""

from typing import Any

import pytest
from msgspec import structs

from gong.checker import (
    Budget,
    NotLinearizable,
    StreamingChecker,
    Undecided,
    cut_down,
    find_model,
    with_weaker_orders,
)
from gong.checker.formal import check
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Invocation, Ok, Operation, record
from tests.support.strategies import timeline

Row = tuple[str, Any, Any, int, int | None]

SET = find_model("set")

INNOCENT: dict[str, list[Row]] = {
    "added twice": [("add", 1, None, 0, 1), ("add", 1, 1, 2, 3), ("read", None, [1], 4, 5)],
    "retried, and seen before that": [
        ("add", 1, None, 0, None),
        ("read", None, [1], 1, 2),
        ("add", 1, None, 3, 4),
        ("read", None, [1], 5, 6),
    ],
    "removed where it was not": [("remove", 1, None, 0, 1), ("add", 1, None, 2, 3)],
}

GUILTY: dict[str, list[Row]] = {
    "lost": [("add", 1, None, 0, None), ("add", 1, None, 1, 2), ("read", None, [], 3, 4)],
    "added by nobody": [("add", 1, None, 0, 1), ("add", 1, None, 2, 3), ("read", None, [2], 4, 5)],
    "still there": [("add", 1, 1, 0, 1), ("remove", 1, None, 2, 3), ("contains", 1, True, 4, 5)],
    "changed twice, as it says": [("add", 1, True, 0, 1), ("add", 1, True, 2, 3)],
}


def _streamed(history: list[Operation]) -> str:
    checker = StreamingChecker(SET)
    events: list[tuple[int, Invocation | Ok]] = []
    for number, o in enumerate(history):
        events.append((o.call, Invocation(process=number, f=o.f, value=o.value, time=o.call)))
        if o.return_ is not None:
            events.append((o.return_, Ok(process=number, f=o.f, value=o.output, time=o.return_)))
    for _, event in sorted(events, key=lambda pair: pair[0]):
        checker.feed(event)
    return checker.finish().kind


@pytest.mark.medium
@pytest.mark.parametrize("rows", [*INNOCENT.values(), *GUILTY.values()], ids=[*INNOCENT, *GUILTY])
def test_unrecorded_results_neither_cause_nor_hide_a_violation(rows: list[Row]) -> None:
    history = timeline(*rows)
    expected = "linearizable" if rows in INNOCENT.values() else "not-linearizable"
    for engine in ("auto", "native", "reference"):
        verdict = check(history, SET, engine=engine)
        assert verdict.kind == expected
        assert verify(history, certify(history, verdict, model="set"), SET) is None
        if isinstance(verdict, NotLinearizable):
            assert "unknown" not in verdict.counterexample.explanation
    assert _streamed(history) == expected


def test_later_shrinking_also_leaves_unrecorded_results_open() -> None:
    rows: list[Row] = [("remove", 2, True, 0, 2), ("remove", 1, True, 1, 4), ("add", 1, 1, 3, 5)]
    history = timeline(*rows)
    verdict = check(history, SET, shrink=False)
    assert isinstance(verdict, NotLinearizable)
    verdict = cut_down(history, verdict, SET)
    assert verify(history, certify(history, verdict, model="set"), SET) is None


def test_weaker_consistency_models_also_leave_unrecorded_results_open() -> None:
    """Stale is the read, and no more: both adds are fine."""
    rows: list[Row] = [("add", 1, None, 0, 1), ("add", 1, None, 2, 3), ("read", None, [], 4, 5)]
    *adds, read = timeline(*rows)
    history = [*adds, structs.replace(read, process="reader")]
    verdict = check(history, SET)
    assert isinstance(verdict, NotLinearizable)
    assert with_weaker_orders(history, verdict, SET).also == {"sequential": True}


def test_a_python_set_is_linearizable() -> None:
    recording = record(set[int](), {"add": "add", "discard": "remove", "__contains__": "contains"})
    for element in (1, 1, 2):
        recording.object.add(element)
    for _ in range(2):
        recording.object.discard(1)
        assert 1 not in recording.object
    assert check(recording, SET)


def test_the_second_attempt_names_the_time_limit_as_it_was_set() -> None:
    """It has only what the first one left, which nobody set."""
    twice: list[Row] = [("add", 1, None, 0, 1), ("add", 1, None, 2, 3)]
    at_once: list[Row] = [("add", n, None, 10 + n, 90 + n) for n in range(2, 32)]
    history = timeline(*twice, *at_once, ("read", None, [99], 50, 60))
    verdict = check(history, SET, engine="reference", budget=Budget(time_limit_s=0.1))
    assert isinstance(verdict, Undecided)
    assert verdict.reason.startswith("the time limit of 0.1 s was reached")
