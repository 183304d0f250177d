"""An operation may return an item of the initial state, even one that resembles a recording error."""

import pytest

from gong.checker import OperationError, StreamingChecker, VerdictKind, check, find_model
from gong.history.unpairing import events_of
from tests.support.strategies import timeline

CASES = [
    ("priority-queue", [[1, "job"]], ("poll", None, [1, "job"]), ("insert", 1, None)),
    ("fifo-queue", ["1"], ("dequeue", None, "1"), ("enqueue", 1, None)),
    ("fifo-queue", ["Job"], ("peek", None, "Job"), ("enqueue", "job", None)),
    ("fifo-queue", ["none"], ("dequeue", None, "none"), ("enqueue", "a", None)),
    ("stack", [{"id": 2}], ("pop", None, {"id": 2}), ("push", 2, None)),
    ("set", ["7"], ("contains", "7", True), ("add", 7, True)),
    ("set", ["A"], ("read", None, ["A"]), ("add", "a", True)),
    ("append-list", ["7"], ("read", None, ["7"]), ("append", 7, None)),
]


@pytest.mark.parametrize(("name", "initial", "returning", "writing"), CASES)
def test_an_initial_item_is_not_taken_for_a_recording_error(name, initial, returning, writing):
    history = timeline((*returning, 0, 3), (*writing, 1, 4))
    model = find_model(name)
    with pytest.raises(OperationError):
        check(history, model)
    assert check(history, model, initial=initial)
    stream = StreamingChecker(model.with_initial(initial))
    for event in events_of(history):
        stream.feed(event)
    assert stream.finish().kind is VerdictKind.LINEARIZABLE
