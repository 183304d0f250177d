"""What recorders write as the answer to an operation: understood, refused or named, by every engine alike."""

import re
from itertools import product
from typing import Any

import pytest

from gong.checker import Linearizable, NotLinearizable, OperationError, Verdict, find_model, lint
from gong.checker.answers import Answer
from gong.checker.formal import check
from gong.checker.linearizability.variants.counter_sums import has_returned_sums
from gong.checker.models.catalogue import MODELS
from gong.history import Call, History, Operation, record
from tests.support.strategies import timeline

ANSWERS: list[Any] = [
    None, True, False, 0, 1, 7, 1.5, "", "OK", "timeout", [], [1, 2], [1, 2, 3], {"a": 1},
]  # fmt: skip
"""One of every JSON type, and the usual suspects."""

ARGUMENTS: dict[str, Any] = {"cas": [1, 2], "append": "a", "delete": None, "acquire": None}

CHANGES = [(name, f) for name, model in MODELS.items() for f in model.answers]


def _said(history: list[Operation], name: str, engine: str) -> str:
    try:
        return check(history, find_model(name), engine=engine, shrink=False).kind
    except OperationError as why:
        return str(why)


def _histories(name: str, f: str, output: object) -> list[list[Operation]]:
    """The operation alone, behind one that changed the object, and between that and a look."""
    argument = ARGUMENTS.get(f, 1)
    before = {"kv": ("put", 1, None), "cas-register": ("write", 1, None)}.get(
        name, (f, argument, None)
    )
    look = {"set": ("contains", 1, True), "mutex": ("release", None, None)}.get(
        name, (f, argument, None)
    )
    rows: list[tuple[str, Any, Any]] = [before, (f, argument, output), look]
    return [
        timeline(
            *(
                (name, asked, told, 2 * i, 2 * i + 1)
                for i, (name, asked, told) in enumerate(rows[begin:end])
            )
        )
        for begin, end in ((1, 2), (0, 2), (0, 3), (1, 3))
    ]


@pytest.mark.medium
@pytest.mark.parametrize(("name", "f"), CHANGES)
def test_all_engines_read_an_answer_in_the_same_way(name: str, f: str) -> None:
    for output in ANSWERS:
        for history in _histories(name, f, output):
            said = {_said(history, name, engine) for engine in ("auto", "native", "reference")}
            assert len(said) == 1, (output, history, said)


@pytest.mark.medium
@pytest.mark.parametrize(("name", "f"), CHANGES)
def test_no_response_is_silently_ignored(name: str, f: str) -> None:
    """Unless it says nothing, it decides, or it is refused, or it is named."""
    model, argument = find_model(name), ARGUMENTS.get(f, 1)
    for output in ANSWERS:
        says_nothing = output is None or output is True or output == argument
        says_nothing |= f == "cas" and output == 1  # the value that it was to replace
        (plain, *_), (history, *_) = _histories(name, f, None), _histories(name, f, output)
        is_refused = (
            re.search(rf"{f} returned .*, expected ", _said(history, name, "auto")) is not None
        )
        is_used = model.action(history[0]) != model.action(plain[0]) or has_returned_sums(
            History(operations=history), model
        )
        is_named = any("ignores this result" in w for w in lint(History(operations=history), model))
        if type(output) is type(argument) or not says_nothing:
            assert says_nothing != (is_refused or is_used or is_named), output


def _judged(name: str, initial: object, *rows: tuple[str, object, object]) -> Verdict:
    history = timeline(*((*row, 2 * i, 2 * i + 1) for i, row in enumerate(rows)))
    return check(history, find_model(name).with_initial(initial))


@pytest.mark.parametrize("done", [None, True, [3, 4], 3])
def test_a_cas_without_a_false_succeeded(done: object) -> None:
    """`compare_and_set` may return nothing, and raise when it misses."""
    cas = ("cas", [3, 4], done)
    assert isinstance(_judged("cas-register", 3, cas, ("read", None, 4)), Linearizable)
    assert isinstance(_judged("cas-register", 1, cas, ("read", None, 1)), NotLinearizable)


@pytest.mark.parametrize("found", [4, 1, 0, "OK", [1, 2, 3]])
def test_a_cas_with_an_ambiguous_result_is_rejected(found: object) -> None:
    """A 4 may be the value that it made, or the one that it found."""
    with pytest.raises(OperationError, match=r"cas returned .*, expected true, or false"):
        _judged("cas-register", 1, ("cas", [3, 4], found), ("read", None, 1))


def test_a_delete_that_answered_false_found_nothing() -> None:
    gone = ("delete", None, False)
    assert isinstance(_judged("kv", None, gone), Linearizable)
    assert isinstance(
        _judged("kv", None, ("put", 1, None), ("delete", None, 1), gone), Linearizable
    )
    verdict = _judged("kv", None, ("put", 1, None), gone)
    assert isinstance(verdict, NotLinearizable)
    assert "a delete started and found nothing to delete" in verdict.counterexample.explanation


@pytest.mark.parametrize(
    ("name", "f"), [c for c in CHANGES if MODELS[c[0]].answers[c[1]] is Answer.DONE]
)
def test_a_false_result_can_mean_that_the_operation_had_no_effect(name: str, f: str) -> None:
    """A full queue, say: whoever records it has to say whether it is a fail."""
    with pytest.raises(
        OperationError, match=r"returned false.*an operation that had no effect as f"
    ):
        _judged(name, None, (f, ARGUMENTS.get(f, 1), False))


@pytest.mark.medium
@pytest.mark.parametrize(
    "answer",
    [
        "timeout",
        "ERR timed out",
        "context deadline exceeded",
        "Connection reset",
        {"error": "x"},
        "etcdserver: request timed out",
        "not leader",
        "NotLeader",
        "MOVED 3999 127.0.0.1:6381",
        "503 Service Unavailable",
        {"ok": False},
        {"status": 503},
        {"status": "error"},
    ],
    ids=repr,
)
@pytest.mark.parametrize(("name", "f"), CHANGES)
def test_a_failure_string_can_mean_that_the_operation_had_no_effect(
    name: str, f: str, answer: object
) -> None:
    """Taken for a success, such a write would accuse whoever still reads the value before it."""
    for engine in ("auto", "reference"):
        history = timeline((f, ARGUMENTS.get(f, 1), answer, 0, 1))
        assert re.search(rf"{f} returned .*, expected ", _said(history, name, engine))


def test_other_strings_mean_that_the_operation_took_effect() -> None:
    for answer in (
        "OK",
        "ok",
        "created",
        "17",
        "503",
        "e7a1",
        {"err": None, "version": 3},
        {"ok": True},
    ):
        for engine in ("auto", "reference"):
            assert _said(timeline(("write", 1, answer, 0, 1)), "register", engine) == "linearizable"


def test_an_echoed_written_string_is_not_read_as_a_status() -> None:
    for text in ("timeout", "error"):
        verdict = _judged("register", None, ("write", text, text), ("read", None, text))
        assert isinstance(verdict, Linearizable)


def test_results_of_a_python_object_are_interpreted_the_same_way() -> None:
    class Cell:
        """Its cas raises when it misses; this one never does."""

        value = 1

        def read(self) -> int:
            return self.value

        def swap(self, old: int, new: int) -> None:
            if self.value == old:
                self.value = new

    recording = record(Cell(), {"read": "read", "swap": Call("cas", answers={ValueError: False})})
    recording.object.swap(3, 4)
    recording.object.read()
    model = find_model("cas-register").with_initial(1)
    kinds = {check(recording, model, engine=engine).kind for engine in ("auto", "reference")}
    assert kinds == {"not-linearizable"}


def test_false_is_also_a_value() -> None:
    for f, output in product(("write", "read"), (False,)):
        value = False if f == "write" else None
        assert _judged("register", False, (f, value, output))
