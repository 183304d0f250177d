"""A common bug gets the same name whichever engine finds it."""

import random

import pytest
from msgspec import structs

from gong.checker import Anomaly, NotLinearizable, StreamingChecker, find_model
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from gong.history import Operation
from tests.support.checker.anomalies import hold_steps
from tests.support.checker.event_streams import events_of
from tests.support.strategies import timeline

ENGINES = ("auto", "reference") if native_search() is None else ("auto", "reference", "native")


def in_turn(*rows: tuple[str, object, object]) -> list[Operation]:
    return timeline(*((*row, 2 * at, 2 * at + 1) for at, row in enumerate(rows)))


def do(f: str, *values: object) -> list[tuple[str, object, object]]:
    """Operations that take an argument and succeed."""
    return [(f, value, True if f == "cas" else None) for value in values]


def got(f: str, *outputs: object) -> list[tuple[str, object, object]]:
    return [(f, None, output) for output in outputs]


BUGS = {
    "distinct values": ("register", "stale read", [*do("write", 1, 2), *got("read", 1)]),
    "repeated values": (
        "register",
        "stale read",
        [*do("write", 1, 2, 1, 2), *got("read", 1), *do("write", 1)],
    ),
    "after a cas": (
        "cas-register",
        "stale read",
        [*do("write", 1), *do("cas", [1, 2], [2, 1], [1, 2]), *got("read", 1)],
    ),
    "after a delete": ("kv", "stale read", [*do("put", 1, 1), *do("delete", None), *got("get", 1)]),
    "cas twice": ("cas-register", "lost update", [*do("write", 1), *do("cas", [1, 2], [1, 3])]),
    "cas twice, repeated": ("kv", "lost update", [*do("put", 1, 2, 1), *do("cas", [1, 2], [1, 2])]),
    "cas over a write": ("cas-register", "lost write", [*do("write", 1, 2), *do("cas", [1, 3])]),
    "cas refused": ("cas-register", "lost write", [*do("write", 1), ("cas", [1, 2], False)]),
    "garbage": ("register", "read of a value never written", [*do("write", 1, 1), *got("read", 9)]),
    "future": ("register", "read from the future", [*got("read", 1), *do("write", 1, 1)]),
    "lost append": ("kv", "lost write", [*do("append", "a", "b"), *got("get", "b")]),
    "late append": ("kv", "stale read", [*do("append", "a", "b"), *got("get", "a", "ab")]),
    "lost add": ("set", "lost write", [*do("add", 1, 2, 3), *got("read", [1, 3])]),
    "lost add, retried": ("set", "lost write", [*do("add", 1, 2, 2), *got("read", [1])]),
    "late add": ("set", "stale read", [*do("add", 1, 2), *got("read", [1], [1, 2])]),
    "lost element": ("append-list", "lost write", [*do("append", 1, 2, 3), *got("read", [1, 3])]),
    "late element": ("append-list", "stale read", [*do("append", 1, 2), *got("read", [1], [1, 2])]),
    "element twice": ("append-list", "duplicate write", [*do("append", 1), *got("read", [1, 1])]),
    "swapped": ("append-list", "reordered writes", [*do("append", 1, 2), *got("read", [2, 1])]),
    "lost increment": ("counter", "lost update", [*do("add", 1, 1), *got("read", 1)]),
    "lost amount": ("counter", "lost update", [*do("add", 1, 5, 2), *got("read", 3)]),
    "late increment": ("counter", "stale read", [*do("add", 1, 1), *got("read", 1, 2)]),
    "increment twice": ("counter", "overcount", [*do("add", 1, 1), *got("read", 3)]),
    "redelivery": (
        "fifo-queue",
        "duplicate delivery",
        [*do("enqueue", 1, 2), *got("dequeue", 1, 1, 2)],
    ),
    "redelivery, repeated": (
        "stack",
        "duplicate delivery",
        [*do("push", 1, 1), *got("pop", 1, 1, 1)],
    ),
    "dropped": (
        "fifo-queue",
        "lost message",
        [*do("enqueue", 1, 2, 3), *got("dequeue", 1, 3, None)],
    ),
    "dropped, repeated": (
        "fifo-queue",
        "lost message",
        [*do("enqueue", 1, 1), *got("dequeue", 1, None)],
    ),
    "overtaken": (
        "fifo-queue",
        "out-of-order delivery",
        [*do("enqueue", 1, 2), *got("dequeue", 2, 1, None)],
    ),
    "overtaken, not drained": (
        "fifo-queue",
        "out-of-order delivery",
        [*do("enqueue", 1, 2), *got("dequeue", 2)],
    ),
    "wrong priority": (
        "priority-queue",
        "out-of-order delivery",
        [*do("insert", 1, 2, 2), *got("poll", 2, 1, 2)],
    ),
    "empty too early": ("stack", "false empty result", [*do("push", 1), *got("pop", None, 1)]),
    "two holders": ("mutex", "lock held twice", do("acquire", None, None)),
    "two releases": (
        "mutex",
        "release of a lock not held",
        [*do("acquire", None), *do("release", None, None)],
    ),
}


@pytest.mark.medium
@pytest.mark.parametrize("bug", BUGS)
def test_every_engine_gives_the_same_name(bug: str) -> None:
    model, anomaly, rows = BUGS[bug]
    part = in_turn(*rows)
    for options in (*({"engine": engine} for engine in ENGINES), {"partitioned": False}):
        verdict = check(part, find_model(model), **options)
        assert isinstance(verdict, NotLinearizable)
        assert verdict.counterexample.anomaly == anomaly, (
            options,
            verdict.counterexample.explanation,
        )
        hold_steps(verdict.counterexample.details, part)


@pytest.mark.parametrize(
    ("model", "anomaly", "rows"),
    [
        (
            "set",
            "stale read",
            [*do("add", *range(300)), *got("read", [*range(299)], [*range(299)], [*range(300)])],
        ),
        (
            "set",
            "lost write",
            [*do("add", *range(300)), *got("read", [*range(299)], [*range(299)])],
        ),
        (
            "append-list",
            "stale read",
            [*do("append", *range(300)), *got("read", [*range(299)], [*range(300)])],
        ),
        (
            "fifo-queue",
            "lost message",
            [*do("enqueue", *range(300)), *got("dequeue", 0, *range(2, 300), None)],
        ),
    ],
    ids=["late add", "lost add", "late element", "dropped"],
)
def test_later_results_count_although_only_an_excerpt_is_shrunk(
    model: str, anomaly: str, rows: list
) -> None:
    assert check(in_turn(*rows), find_model(model)).counterexample.anomaly == anomaly


@pytest.mark.parametrize("engine", ENGINES)
def test_a_read_is_stale_although_a_cas_with_unknown_outcome_has_its_value(engine: str) -> None:
    part = timeline(
        ("write", 4, None, 0, 1),
        ("write", 1, None, 2, 3),
        ("cas", [3, 4], None, 4, None),
        ("read", None, 4, 5, 6),
    )
    found = check(part, find_model("cas-register"), engine=engine).counterexample
    assert found.anomaly is Anomaly.STALE_READ
    assert "such as step 3, could have written 4 again" in found.explanation


@pytest.mark.parametrize("engine", ENGINES)
def test_two_sessions_that_hold_a_lock_are_both_listed(engine: str) -> None:
    part = in_turn(*do("acquire", None, None), *do("release", None))
    part = [structs.replace(o, session=s) for o, s in zip(part, "abb", strict=True)]
    found = check(part, find_model("mutex"), engine=engine).counterexample
    assert found.anomaly is Anomaly.LOCK_HELD_TWICE
    assert [step.operation for step in found.timeline] == [0, 1]


def test_a_stale_read_is_named_under_mdl_and_allowed_under_sequential() -> None:
    part = in_turn(*do("put", 1, 2), *got("get", 1))
    assert (
        check(part, find_model("kv"), consistency="mdl").counterexample.anomaly
        is Anomaly.STALE_READ
    )
    assert check(part, find_model("kv"), consistency="sequential")


@pytest.mark.medium
@pytest.mark.parametrize("before", [0, 300])
@pytest.mark.parametrize(
    "bug", ["distinct values", "repeated values", "cas twice, repeated", "cas refused"]
)
def test_an_alarm_gives_the_same_name_also_when_it_has_forgotten_the_start(
    bug: str, before: int
) -> None:
    model, anomaly, rows = BUGS[bug]
    stream = StreamingChecker(find_model(model))
    for event in events_of(random.Random(1), in_turn(*do("write", *[1, 2] * before), *rows)):
        stream.feed(event)
    (alarm,) = stream.finish().alarms
    assert alarm.anomaly == anomaly
    assert alarm.timeline[-1].operation == alarm.operation


def test_an_alarm_does_not_call_a_forgotten_value_never_written() -> None:
    stream = StreamingChecker(find_model("register"))
    for event in events_of(random.Random(1), in_turn(*do("write", *range(300)), *got("read", 0))):
        stream.feed(event)
    (alarm,) = stream.finish().alarms
    assert alarm.anomaly is Anomaly.NO_VALID_ORDER
    assert alarm.explanation.endswith("the value could only be 299.")
