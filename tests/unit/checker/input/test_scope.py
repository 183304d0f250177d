"""An empty history does not pass, and the model distinguishes clients from annotators."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from gong.checker import (
    CONSISTENCIES,
    ENGINES,
    Linearizable,
    NotLinearizable,
    OperationError,
    StreamingChecker,
    Undecided,
    cut_down,
    find_model,
    lint,
    with_weaker_orders,
)
from gong.checker.formal import check
from gong.history import History, Info, Invocation, Ok, Operation, Outcome, load
from tests.support.strategies import operation

REGISTER = find_model("register")
FAILED = operation(0, "write", 1, call=0, return_=1, outcome=Outcome.FAILED)
UNANSWERED = operation(1, "write", 1, call=2, return_=None)

NOTHING: dict[str, list[Operation]] = {
    "the history has no operations": [],
    "all operations failed": [FAILED],
    "no operation completed": [FAILED, UNANSWERED],
}


@pytest.mark.medium
@pytest.mark.parametrize("reason", list(NOTHING))
@pytest.mark.parametrize("consistency", CONSISTENCIES)
@pytest.mark.parametrize("engine", ENGINES)
def test_a_history_without_responses_is_undecided(
    reason: str, consistency: str, engine: str
) -> None:
    operations = NOTHING[reason]
    for history in (operations, iter(operations), History(operations=operations)):
        verdict = check(history, REGISTER, consistency=consistency, engine=engine)
        assert isinstance(verdict, Undecided)
        assert verdict.reason.startswith(reason)
        assert verdict.statistics.operations == len(operations)


def test_an_empty_proposed_order_is_undecided() -> None:
    assert isinstance(check([UNANSWERED], REGISTER, proposed=[1]), Undecided)
    assert isinstance(check([], REGISTER, proposed=[]), Undecided)


@pytest.mark.parametrize("lines", [[], ["info"], ["fail"]])
def test_a_file_without_responses_is_undecided(tmp_path: Path, lines: list[str]) -> None:
    file = tmp_path / "history.jsonl"
    events = [{"type": kind, "process": 1, "f": "write", "value": 1} for kind in ("invoke", *lines)]
    file.write_text("".join(f"{json.dumps(event)}\n" for event in events if lines))
    assert isinstance(check(load(file), REGISTER), Undecided)


def test_a_stream_without_responses_is_undecided() -> None:
    checker = StreamingChecker(REGISTER)
    checker.feed(Invocation(process=1, f="write", value=1))
    verdict = checker.finish()
    assert (verdict.kind, verdict.reason) == (
        "undecided",
        "no operation completed, so the history has no results to check",
    )


def test_invalid_operations_are_rejected_even_without_responses() -> None:
    with pytest.raises(OperationError, match="the model register has no operation 'push'"):
        check([operation(0, "push", 1, call=0, return_=None)], REGISTER)


def _by(process: int | str, *rows: tuple[str, object, object], start: int = 0) -> list[Operation]:
    """Operations of one process, one after the other."""
    return [
        operation(start + i, f, value, output, call=2 * (start + i), return_=2 * (start + i) + 1,
                  process=process)
        for i, (f, value, output) in enumerate(rows)
    ]  # fmt: skip


def test_a_client_may_have_a_name() -> None:
    stale = _by("client-1", ("write", 1, None), ("write", 2, None), ("read", None, 1))
    assert isinstance(check(stale, REGISTER), NotLinearizable)
    assert isinstance(check(stale[:2], REGISTER), Linearizable)


def test_a_named_process_with_no_model_operations_is_treated_as_annotations() -> None:
    remarks = _by("monitor", ("kill", "n1", None), ("restart", "n1", None))
    clients = _by(1, ("write", 1, None), ("read", None, 1), start=2)
    verdict = check([*remarks, *clients], REGISTER)
    assert isinstance(verdict, Linearizable)
    assert list(verdict.witness.order) == [2, 3]
    assert isinstance(check(remarks, REGISTER), Undecided)


def test_a_process_treated_as_a_non_client_is_named() -> None:
    history = [*_by("monitor", ("kill", "n1", None)), *_by(1, ("write", 1, None), start=1)]
    (warning,) = lint(History(operations=history), REGISTER)
    assert warning.startswith(
        'process "monitor" performs no operation of the model register '
        "(first 'kill', operation 0)"
    )


def test_annotations_stay_out_of_the_evidence() -> None:
    remarks = _by("monitor", ("kill", "n1", None))
    history = [*remarks, *_by(1, ("write", 1, None), ("read", None, 2), start=1)]
    verdict = check(history, REGISTER, shrink=False)
    assert isinstance(verdict, NotLinearizable)
    told = with_weaker_orders(history, cut_down(history, verdict, REGISTER), REGISTER)
    assert told.counterexample.core == (2,)
    assert told.also == {"sequential": False}


def test_a_client_operation_that_the_model_does_not_know_is_rejected() -> None:
    """Whatever it is called: to pass over what it did would clear or accuse somebody else."""
    for process in (1, "client-1"):
        with pytest.raises(OperationError, match="operation 1: the model register has no operat"):
            check(_by(process, ("write", 1, None), ("swap", 2, None)), REGISTER)


def test_operations_of_another_model_are_not_treated_as_annotations() -> None:
    history = [*_by(1, ("write", 1, None)), *_by("client-2", ("cas", [1, 2], True), start=1)]
    with pytest.raises(
        OperationError, match='if process "client-2" is not a client, name it "nemesis"'
    ):
        check(history, REGISTER)


@pytest.mark.parametrize("f", ["PUT", "Put", "set", "send", "unlock"])
def test_a_client_with_custom_operation_names_is_not_treated_as_annotations(f: str) -> None:
    """The read would be accused of the write that was passed over."""
    history = [*_by("writer", (f, 1, None)), *_by("reader", ("read", None, 1), start=1)]
    with pytest.raises(OperationError, match=f"no operation '{f}', expected read, write; if proc"):
        check(history, REGISTER)


def test_an_annotation_that_looks_like_an_operation_is_rejected() -> None:
    clients = _by(1, ("write", 1, None))
    said = History(operations=clients, annotations=[Info(process="client-2", f="write", value=2)])
    with pytest.raises(
        OperationError, match="process \"client-2\" has an event for 'write' without"
    ):
        check(said, REGISTER)
    for harmless in (Info(process="nemesis", f="write"), Info(process="client-2", f="kill")):
        assert check(History(operations=clients, annotations=[harmless]), REGISTER)


def _stream(*asked: tuple[str, str]) -> str:
    checker = StreamingChecker(REGISTER)
    for process, f in asked:
        checker.feed(Invocation(process=process, f=f, value=None if f == "read" else 1))
        checker.feed(Ok(process=process, f=f))
    return checker.finish().kind


def test_a_stream_also_distinguishes_clients_from_non_client_processes() -> None:
    assert (
        _stream(("monitor", "kill"), ("client-1", "write"), ("monitor", "restart"))
        == "linearizable"
    )
    assert _stream(("monitor", "kill")) == "undecided"
    with pytest.raises(OperationError, match='if process "client-2" is not a client, name it'):
        _stream(("client-2", "cas"))
    with pytest.raises(OperationError, match="the model register has no operation 'swap'"):
        _stream(("client-1", "write"), ("client-1", "swap"))
    with pytest.raises(OperationError, match=r"were treated as annotations.*'turn'"):
        _stream(("client-1", "turn"), ("client-1", "write"))


@pytest.mark.parametrize(("model", "result"), [("register", 1), ("eventual-set", [1])])
def test_no_violation_is_reported_after_a_process_was_left_out(model: str, result: object) -> None:
    history = [*_by("writer", ("upload", 1, None)), *_by(1, ("read", None, result), start=1)]
    with pytest.raises(OperationError, match='without process "writer"'):
        check(history, find_model(model))


def test_a_stream_raises_no_alarm_after_a_process_was_left_out() -> None:
    with pytest.raises(OperationError, match='without process "writer"'):
        _stream(("c", "write"), ("writer", "erase"), ("c", "read"))


STALE = ("write", "a", None), ("write", "b", None), ("read", None, "a")
LOST = ("write", 1, None), ("read", None, None)


@pytest.mark.parametrize(
    ("model", "rows", "key", "other", "is_clear"),
    [
        ("register", STALE, None, {"value": "n1"}, True),
        ("register", STALE, None, {}, True),
        ("register", STALE, None, {"value": {"data": "a"}}, False),
        ("register", LOST, None, {"value": "n1"}, True),
        ("register", LOST, None, {}, False),
        ("register", LOST, None, {"outcome": Outcome.FAILED}, True),
        ("register", LOST, None, {"call": 20, "return_": 21}, True),
        ("register", LOST, "x", {"value": 1}, True),
        ("register", LOST, "x", {"key": "x"}, False),
        ("register", LOST, "x", {"value": ["x", "y"]}, False),
        ("counter", [("add", 1, None), ("read", None, 6)], None, {"value": 5}, False),
        ("eventual-set", [("add", 1, None), ("read", None, [2])], None, {"value": "n1"}, True),
    ],
)
def test_a_violation_stands_if_the_ignored_process_cannot_explain_it(
    *, model, rows, key, other, is_clear
) -> None:
    ignored = replace(operation(0, "act", None, call=0, return_=19, process="other"), **other)
    history = [ignored, *(replace(each, key=key) for each in _by(1, *rows, start=1))]
    if is_clear:
        assert check(history, find_model(model)).counterexample
    else:
        with pytest.raises(OperationError, match='without process "other"'):
            check(history, find_model(model))


def test_a_stream_raises_an_alarm_that_a_fault_injector_cannot_explain() -> None:
    checker = StreamingChecker(REGISTER)
    for process, f, value in (1, "write", 1), ("chaos", "kill", "n1"), (1, "read", None):
        checker.feed(Invocation(process=process, f=f, value=value))
        checker.feed(Ok(process=process, f=f))
    assert checker.finish().kind == "not-linearizable"


def test_reads_of_nil_are_not_said_to_be_incomplete(tmp_path: Path) -> None:
    file = tmp_path / "history.edn"
    file.write_text(
        "{:type :invoke, :f :read, :process 0}\n{:type :ok, :f :read, :value nil, :process 0}"
    )
    assert "reads of nil" in check(load(file), REGISTER).reason
