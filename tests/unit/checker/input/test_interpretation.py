"""Operation names in any letter case, and failures that are observations."""

import io
import json
from collections.abc import Iterator
from typing import Any, ClassVar
from unittest import mock

import pytest

import gong
from gong.checker import OperationError, cut_down, formal, with_weaker_orders
from gong.checker.input.interpretation import interpreted
from gong.checker.linearizability.streaming.checker import StreamingChecker
from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History, Outcome
from gong.history.columns import OperationsView
from gong.history.event import KINDS
from gong.history.files import columnar
from gong.history.formats import operations

Step = tuple[str, Any, dict[str, Any]]
"""An operation's name, its argument, and the fields of its response."""


@pytest.fixture(params=["native", "python"], autouse=True)
def _reader(request: pytest.FixtureRequest) -> Iterator[None]:
    is_native = columnar.IS_NATIVE and request.param == "native"
    with mock.patch.object(columnar, "IS_NATIVE", new=is_native):
        yield


def ok(f: str, argument: object = None, result: object = None) -> Step:
    return f, argument, {"type": "ok", "value": result}


def fail(f: str, error: object, argument: object = None) -> Step:
    return f, argument, {"type": "fail", "error": error}


def records(steps: list[Step]) -> Iterator[dict[str, Any]]:
    for f, argument, response in steps:
        yield {"type": "invoke", "process": 0, "f": f, "value": argument}
        yield {"process": 0, "f": f, **response}


def load(text: str) -> History:
    return gong.load(io.BytesIO(text.encode()))


def history_of(steps: list[Step]) -> History:
    return load("".join(json.dumps(record) + "\n" for record in records(steps)))


def passes(steps: list[Step], model: Model | str) -> bool:
    """The verdict, on which a file, a list, a stream and the certificate must agree."""
    model = gong.find_model(model) if isinstance(model, str) else model
    history = history_of(steps)
    verdict = formal.check(history, model, shrink=False)
    assert formal.check(list(history.operations), model, engine="reference").kind is verdict.kind
    stream = StreamingChecker(model)
    for record in records(steps):
        stream.feed(KINDS[record.pop("type")](**record))
    assert stream.finish().kind is verdict.kind
    if isinstance(verdict, gong.NotLinearizable):
        verdict = cut_down(history.operations, verdict, model)
        # With a single process, a sequential order is also a linearization.
        assert with_weaker_orders(history.operations, verdict, model).also["sequential"] is False
    certificate = certify(history.operations, verdict, model=model.name)
    assert verify(history.operations, certificate, model) is None
    return bool(verdict)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("model", "insert", "take", "error"),
    [
        ("fifo-queue", "enqueue", "dequeue", "empty"),
        ("fifo-queue", "Enqueue", "DEQUEUE", "exhausted"),
        ("fifo-queue", "enqueue", "peek", "Queue is empty"),
        ("stack", "push", "pop", "EMPTY_STACK"),
        ("priority-queue", "insert", "poll", ":empty"),
    ],
)
def test_an_empty_collection_is_an_observation(
    model: str, insert: str, take: str, error: str
) -> None:
    lost = [ok(insert, 1), fail(take, error)]
    assert not passes(lost, model)
    assert passes(lost[::-1], model)


@pytest.mark.parametrize(
    "text",
    [
        (
            "{:process 0 :type :invoke :f :enqueue :value 1}\n{:process 0 :type :ok :value 1}\n"
            "{:process 0 :type :invoke :f :dequeue}\n{:process 0 :type :fail :value :exhausted}\n"
        ),
        (
            "0\t:invoke\t:enqueue\t1\n0\t:ok\t:enqueue\t1\n"
            "0\t:invoke\t:dequeue\tnil\n0\t:fail\t:dequeue\tnil\t:empty\n"
        ),
        "process,f,value,call,return,status,error\n0,enqueue,1,1,2,ok,\n0,peek,,3,4,fail,empty\n",
    ],
)
def test_an_empty_queue_in_other_formats(text: str) -> None:
    assert not gong.check(load(text), gong.find_model("fifo-queue"))


@pytest.mark.medium
@pytest.mark.parametrize(
    ("model", "first", "failure", "is_doubtful"),
    [
        ("fifo-queue", ok("enqueue", 1), fail("dequeue", "pool exhausted"), False),
        ("fifo-queue", ok("enqueue", 1), fail("dequeue", "empty reply from server"), False),
        ("fifo-queue", ok("enqueue", 1), fail("dequeue", "no messages available"), True),
        ("fifo-queue", ok("enqueue", 1), fail("dequeue", None), False),
        ("fifo-queue", ok("enqueue", 1), fail("dequeue", "connection refused"), False),
        ("fifo-queue", ok("enqueue", 1), fail("enqueue", "empty", 2), False),
        ("kv", ok("put", 1), fail("Get", "not-found"), True),
        ("kv", ok("put", 1), fail("get", [":key-does-not-exist", "no key"]), True),
        ("kv", ok("put", 1), fail("get", None), False),
        ("kv", ok("put", 1), fail("get", "lookup n1: no such host"), False),
        ("kv", ok("put", 1), fail("get", "leader not found"), False),
        ("kv", ok("put", 1), fail("get", "Refused: no node leads"), False),
        ("kv", ok("put", 1), fail("get", "KeeperErrorCode = NoNode for /x"), True),
        ("kv", ok("put", 1), fail("get", "the leader says: key not found"), True),
        ("set", ok("add", 1), fail("remove", "NOT_FOUND", 1), True),
        ("set", ok("add", 1), fail("add", "already exists", 2), True),
        ("set", ok("add", 1), fail("add", "already exists", 1), False),
    ],
)
def test_other_failures_are_a_doubt_if_they_would_be_violations_as_observations(
    model: str, first: Step, failure: Step, *, is_doubtful: bool
) -> None:
    steps = [first, failure, failure]
    assert passes(steps, model)
    verdict = gong.check(history_of(steps), model, known_failure="no result")
    assert verdict.outcome == ("undecided" if is_doubtful else "passed")
    assert not is_doubtful or [each.kind for each in verdict.doubts] == ["not found"]


def test_conversion_to_finished_operations_keeps_the_observation() -> None:
    history = history_of([ok("push", 1), fail("pop", "refused"), fail("pop", "empty")])
    file = io.BytesIO()
    operations.write(file, history.operations)
    converted = load(file.getvalue().decode())
    assert len(converted.operations) == 2
    assert not gong.check(converted, gong.find_model("stack"))


class BlockingQueue(Model):
    name, operations, initial = "blocking", ("Put", "dequeue"), ()

    def step(self, state: State, action: Action) -> State:
        if action.f == "Put":
            return (*state, action.value)
        return state[1:] if state and action.output in (state[0], UNKNOWN) else ILLEGAL


def test_a_users_model_gets_no_result_that_it_may_not_expect() -> None:
    steps = [fail("dequeue", "empty"), ok("Put", 1)]
    assert passes(steps, BlockingQueue())
    verdict = gong.check(history_of(steps[::-1]), BlockingQueue(), known_failure="no result")
    assert [each.kind for each in verdict.doubts] == ["not found"]


def test_a_users_model_sees_its_own_spelling() -> None:
    assert passes([ok("put", 1), ok("Dequeue", None, 1)], BlockingQueue())
    assert not passes([ok("PUT", 1), ok("Dequeue", None, 2)], BlockingQueue())


def test_an_ambiguous_name_is_refused() -> None:
    class Ambiguous(BlockingQueue):
        operations: ClassVar[tuple[str, ...]] = ("Put", "PUT")

    with pytest.raises(OperationError, match="no operation 'put'"):
        gong.check(history_of([ok("put", 1)]), Ambiguous())


def test_names_in_any_case_have_their_usual_meaning() -> None:
    steps = [ok("Put", 1), ok("CAS", [1, 2], [1, 2]), fail("Cas", "mismatch", [1, 3])]
    assert passes([*steps, ok("GET", None, 2)], "kv")
    assert not passes([*steps, ok("get", None, 1)], "kv")
    assert not passes([*steps, fail("CAS", "mismatch", [2, 3])], "kv")


def test_jepsens_conventions_apply_in_any_case() -> None:
    text = (
        "0 :invoke :Write [7 1]\n0 :ok :Write [7 1]\n0 :invoke :READ [7 nil]\n0 :ok :READ [7 nil]\n"
    )
    _, read = load(text).operations
    assert (read.key, read.outcome) == (7, Outcome.UNKNOWN)


def test_columns_stay_columns_and_the_original_is_unchanged() -> None:
    history = history_of([ok("Push", 1), ok("PUSH", 2), fail("Pop", "empty")])
    result = interpreted(history, gong.find_model("stack"))
    assert isinstance(result.operations, OperationsView) == columnar.IS_NATIVE
    assert [(o.f, o.outcome.value) for o in result.operations][1:] == [
        ("push", "ok"),
        ("pop", "ok"),
    ]
    assert (history.operations[2].f, history.operations[2].outcome) == ("Pop", Outcome.FAILED)
    assert interpreted(result, gong.find_model("stack")) is result
