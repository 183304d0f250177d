"""Warnings about mistakes in recording: each is given where it helps, and nowhere else."""

import importlib
import io
import json
import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pytest
from msgspec.structs import replace

from gong.checker import Action, Model, State, check, find_model, lint
from gong.history import Operation, Outcome, record
from gong.history.columns import Columns, OperationsView
from gong.history.formats import operations as finished
from tests.support.strategies import ask_cas_register, atomic_history, operation, timeline

REGISTER = find_model("register")


@dataclass
class Recorded:
    operations: Sequence[Operation]
    has_times: bool = True


def warnings(*operations: Operation, model: str = "register") -> list[str]:
    return lint(Recorded(operations), find_model(model))


def test_a_history_without_mistakes_gets_no_warning() -> None:
    model = find_model("cas-register")
    for seed in range(20):
        history = atomic_history(
            random.Random(seed), model, ask_cas_register, operations=60, processes=4, crashed=0.05
        )
        assert lint(Recorded(history), model) == []


def test_a_timeout_recorded_as_a_failure_is_named_with_both_lines() -> None:
    found = warnings(
        operation(0, "write", 7, call=0, return_=1, outcome=Outcome.FAILED, line=12),
        operation(1, "read", None, 7, call=2, return_=3, line=30),
    )
    (warning,) = found
    assert warning == (
        "write 7 was recorded as failed (line 12) but read later (line 30). A timeout has an "
        "unknown outcome: record it as info, not as fail"
    )


def test_a_failed_write_that_is_retried_gets_no_warning() -> None:
    assert not warnings(
        operation(0, "write", 7, call=0, return_=1, outcome=Outcome.FAILED),
        operation(1, "write", 7, call=2, return_=3),
        operation(2, "read", None, 7, call=4, return_=5),
    )


def test_a_write_that_was_answered_with_another_value() -> None:
    (found,) = warnings(
        operation(0, "write", "red", "blue", call=0, return_=1, line=3),
        operation(1, "read", None, "red", call=2, return_=3, line=5),
    )
    assert found == (
        'write "red" returned "blue" (line 3): the model register ignores this result, so '
        "it is not checked"
    )


@pytest.mark.parametrize(
    ("model", "f", "value", "output"),
    [
        ("register", "write", 1, None),
        ("register", "write", 1, 1),
        ("register", "write", 1, 1.0),
        ("register", "write", 1, True),  # an acknowledgement
        ("set", "add", 1, False),
        ("set", "add", 1, 1),
        ("append-list", "append", 3, 3),
        ("kv", "delete", None, False),
    ],
)
def test_common_write_responses_get_no_warning(
    model: str, f: str, value: object, output: object
) -> None:
    assert not warnings(operation(0, f, value, output, call=0, return_=1), model=model)


def test_a_value_that_was_never_written_gets_a_warning() -> None:
    (found,) = warnings(*timeline(("write", 1, None, 0, 1), ("read", None, 2, 2, 3)))
    assert "read returned 2 (operation 1), which was never written" in found
    (found,) = warnings(*timeline(("write", "2", None, 0, 1), ("read", None, 2, 2, 3)))
    assert 'the string "2" was written, not the number' in found
    (found,) = warnings(*timeline(("write", 2, None, 0, 1), ("read", None, "2", 2, 3)))
    assert "the number 2 was written, not the string" in found
    (found,) = warnings(*timeline(("read", None, "2", 2, 3)))
    assert "--initial" in found


def test_the_initial_value_needs_no_write() -> None:
    model = REGISTER.with_initial(5)
    assert lint(Recorded(timeline(("read", None, 5, 0, 1))), model) == []


def test_a_queue_is_looked_at_too() -> None:
    (found,) = warnings(
        *timeline(("enqueue", 1, None, 0, 1), ("dequeue", None, 3, 2, 3)), model="fifo-queue"
    )
    assert "dequeue returned 3 (operation 1), which was never written" in found


def test_a_process_that_overlaps_itself() -> None:
    first = operation(0, "write", 1, call=0, return_=3, process=4)
    second = operation(1, "write", 2, call=1, return_=2, process=4)
    (found,) = warnings(first, second)
    assert "process 4 has two operations in flight at once (operation 0 and operation 1)" in found
    assert not warnings(*(replace(o, session=1, seq=o.index) for o in (first, second)))
    crashed = replace(first, outcome=Outcome.UNKNOWN, return_=None)
    assert not warnings(crashed, second)


def test_times_that_go_back() -> None:
    wrong = replace(operation(0, "write", 1, call=0, return_=1), call_time=9, return_time=3)
    found = warnings(wrong)
    assert any("returned before the call" in warning for warning in found)
    assert any("time goes back from 9 to 3" in warning for warning in found)
    assert lint(Recorded([wrong], has_times=False), REGISTER) == []


def test_operations_without_a_duration_are_a_mistake_when_there_are_many() -> None:
    history = timeline(*(("write", n, None, 2 * n, 2 * n + 1) for n in range(20)))
    instant = [replace(o, return_time=o.call_time) for o in history]
    (found,) = warnings(*instant)
    assert "20 of 20 completed operations took no time" in found
    assert not warnings(*history[:19], instant[19])
    (found,) = warnings(history[0], *instant[1:3])
    assert "2 of 3 completed operations took no time" in found


DAY = 86_400 * 10**9


def at(time: int) -> Operation:
    return replace(
        operation(0, "write", 1, call=0, return_=1), call_time=time, return_time=time + 9
    )


def test_a_wall_clock() -> None:
    (found,) = warnings(at(1_790_000_000_000_000_000))
    assert "wall clock (ns since 1970)" in found


@pytest.mark.parametrize("uptime", [0, DAY // 48, DAY // 24, 12 * DAY, 45 * DAY, 9_000 * DAY])
def test_a_monotonic_clock_gets_no_warning(uptime: int) -> None:
    """After half an hour it reads what a wall clock reads in ms, and after three weeks, in µs."""
    assert not warnings(at(uptime))


def test_back_to_back_operations_of_a_process_do_not_count_as_overlapping() -> None:
    """At equal times a call is ranked before a return."""
    first = operation(0, "write", 1, call=0, return_=2, process=4)
    second = operation(1, "write", 2, call=1, return_=3, process=4)
    touching = [replace(first, return_time=5), replace(second, call_time=5, return_time=6)]
    assert not warnings(*touching)


@pytest.mark.parametrize(("name", "noun"), [("key", "object"), ("process", "client")])
def test_a_number_and_its_string_form_are_different_values(name: str, noun: str) -> None:
    first = replace(operation(0, "write", 1, call=0, return_=1), **{"key": "a", name: 7})
    other = replace(operation(1, "write", 2, call=2, return_=3), **{"key": "a", name: "7"})
    assert not warnings(first)
    (found,) = warnings(first, other)
    assert found.startswith(f'{name} 7 and {name} "7" are two {noun}s, because ')


def test_a_key_that_was_recorded_as_an_argument() -> None:
    """So does `record` with a dictionary and no `key=`."""
    store: dict[str, int] = {}
    recording = record(store, {"__setitem__": "put", "get": "get"})
    recording.object["x"] = 1
    recording.object.get("x")
    found = lint(Recorded(recording.operations), find_model("kv"))
    assert 'get "x" (operation 1) has an argument, which the model kv ignores' in found[0]
    repeated = operation(0, "read", 5, 5, call=0, return_=1)
    assert not any("argument" in warning for warning in warnings(repeated))


def test_text_that_was_written_to_another_key_is_not_called_a_number() -> None:
    (found,) = warnings(
        operation(0, "write", "v1", call=0, return_=1, key="x"),
        operation(1, "write", 1, call=2, return_=3, key="y"),
        operation(2, "read", None, "v1", call=4, return_=5, key="y"),
    )
    assert 'which was never written to key "y"' in found
    assert "not the string" not in found


def test_a_value_that_was_read_before_it_failed_is_not_called_a_timeout() -> None:
    (found,) = warnings(
        operation(0, "read", None, 1, call=0, return_=1),
        operation(1, "write", 1, call=2, return_=3, outcome=Outcome.FAILED),
    )
    assert "which was never written" in found


class Numbers(Model):
    """A user's own that makes its values, and may have any name."""

    name = "register"

    def step(self, state: State, action: Action) -> State:
        return state

    def partition(self, operation: Operation) -> None:
        return None


def test_lint_makes_no_guesses_about_a_custom_model() -> None:
    history = [
        operation(0, "read", None, 17, call=0, return_=1),
        operation(1, "write", 1, 18, call=2, return_=3, key="x"),
    ]
    assert lint(Recorded(history), Numbers()) == []


def test_keys_that_are_missing_here_and_there() -> None:
    (found,) = warnings(
        operation(0, "write", 1, call=0, return_=1, key="x"),
        operation(1, "write", 1, call=2, return_=3, line=7),
    )
    assert "1 of the 2 completed operations has no key (first line 7)" in found


def test_one_mistake_is_not_repeated_for_ever() -> None:
    history = timeline(*(("read", None, n, 2 * n, 2 * n + 1) for n in range(1, 50)))
    found = warnings(*history)
    assert len(found) == 2
    assert "and 47 more" in found[0]


@pytest.fixture
def only_three(monkeypatch: pytest.MonkeyPatch) -> None:
    """Of the name `gong.checker.lint` there is a function too, and only the import system tells them."""
    monkeypatch.setattr(importlib.import_module("gong.checker.lint"), "OPERATIONS_MAX", 3)


@pytest.mark.usefixtures("only_three")
def test_a_write_that_was_not_looked_at_may_explain_a_value() -> None:
    before = [("write", 1, None, 0, 1), ("write", 2, None, 2, 3)]
    assert not warnings(*timeline(*before, ("read", None, 3, 4, 7), ("write", 3, None, 5, 6)))
    assert not warnings(*timeline(*before, ("read", None, 3, 6, 7), ("write", 3, None, 4, 5)))
    (found,) = warnings(*timeline(*before, ("read", None, 3, 4, 5), ("write", 3, None, 6, 7)))
    assert "read returned 3 (operation 2), which had not been written" in found


@pytest.mark.usefixtures("only_three")
def test_of_columns_only_the_beginning_becomes_objects(monkeypatch: pytest.MonkeyPatch) -> None:
    rows = [
        {"process": 0, "f": "write", "value": n, "call": 2 * n, "return": 2 * n + 1}
        for n in range(1, 9)
    ]
    rows[2] = {"process": 0, "f": "read", "output": 8, "call": 6, "return": 7}
    history = finished.read(io.BytesIO("\n".join(map(json.dumps, rows)).encode()))
    if history.columns is None:
        pytest.skip("no native reader in this build")
    made: list[int] = []
    real = Columns.operations_at

    def counted(self: Columns, indices: list[int]) -> Iterator[Operation]:
        made.extend(indices)
        return real(self, indices)

    def refuse(_: OperationsView) -> Iterator[Operation]:
        pytest.fail("all operations became objects")

    monkeypatch.setattr(Columns, "operations_at", counted)
    monkeypatch.setattr(OperationsView, "__iter__", refuse)
    (found,) = lint(history, REGISTER)
    assert "read returned 8 (line 3), which had not been written" in found
    assert made == [0, 1, 2]


def test_a_preexisting_value_is_reported_with_the_initial_option() -> None:
    zero = timeline(("read", None, 0, 0, 1), ("write", 1, None, 2, 3), ("read", None, 1, 4, 5))
    (warning,) = warnings(*zero)
    assert warning.endswith("pass --initial '0', which makes the history linearizable")
    stale = timeline(("read", None, 0, 0, 1), ("write", 1, None, 2, 3), ("read", None, 0, 4, 5))
    (warning,) = warnings(*stale)
    assert "linearizable" not in warning


def test_reads_whose_results_were_forgotten_are_named() -> None:
    write, early, late = (
        ("write", 1, None, 2, 3),
        ("read", None, None, 0, 1),
        ("read", None, None, 4, 5),
    )
    (warning,) = warnings(*timeline(write, early, late))
    assert warning.startswith("every read returned null, even after a write (operation 2)")
    assert not warnings(*timeline(write, early))
    assert not warnings(*timeline(write, late, ("read", None, 1, 6, 7)))


def test_times_of_two_clocks_are_named() -> None:
    write, read = timeline(("write", 1, None, 0, 1), ("read", None, 1, 2, 3))
    later = replace(read, call_time=1_767_000_000 * 10**9, return_time=1_767_000_001 * 10**9)
    (warning,) = warnings(write, later)
    assert warning.startswith(
        "times come from two different clocks (operation 0 and operation 1 are years apart)"
    )
    assert not warnings(write, read)


def test_a_pass_is_examined_less_far_than_a_violation(monkeypatch):
    monkeypatch.setattr(importlib.import_module("gong.checker.lint"), "_OF_PASS_MAX", 2)
    times = [(0, 1), (2, 3), (4, 7), (5, 6)]
    reads = [operation(n, "read", call=call, return_=end) for n, (call, end) in enumerate(times)]
    history = [replace(each, process=0) for each in reads]
    model = REGISTER
    assert any("in flight at once" in line for line in lint(history, model))
    assert not lint(history, model, check(history, model))
