"""A loaded history and its bare operations get the same verdict, whatever holds the operations."""

import io
from types import SimpleNamespace

import pytest
from hypothesis import given, settings, strategies as st
from msgspec import structs

import gong
from gong.checker import CheckerError
from gong.history import History
from gong.history.formats import operations as finished
from tests.support.strategies import CAS_LETTERS, KV_LETTERS, any_history, operation

QUEUE_LETTERS = [("enqueue", 1, None), ("enqueue", 2, None), ("dequeue", None, 1)]
SET_LETTERS = [("add", 1, None), ("add", 2, None), ("read", None, [1]), ("read", None, [1, 2])]


class Cell:
    value = None

    def read(self):
        return self.value

    def write(self, value):
        self.value = value


CASES = {
    "cas-register": ("cas-register", CAS_LETTERS, None),
    "sequential": ("cas-register", CAS_LETTERS, "sequential"),
    "kv": ("kv", KV_LETTERS, None),
    "fifo-queue": ("fifo-queue", QUEUE_LETTERS, None),
    "eventual-set": ("eventual-set", SET_LETTERS, None),
    "class": (gong.model_of(Cell), [one for one in CAS_LETTERS if one[0] != "cas"], None),
}


def forms_of(operations):
    listed = list(operations)
    yield from (operations, listed, tuple(listed), iter(listed), dict(enumerate(listed)).values())
    yield History(operations=listed)
    yield SimpleNamespace(operations=iter(listed))


def result_of(history, model, consistency):
    try:
        verdict = gong.check(history, model, consistency=consistency, shrink=False)
    except CheckerError as why:
        return str(why)
    doubts = [doubt.kind for doubt in getattr(verdict, "doubts", ())]
    return type(verdict), doubts, verdict.statistics.operations


def loaded(operations):
    file = io.BytesIO()
    finished.write(file, operations)
    return gong.load(io.BytesIO(file.getvalue()))


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
@settings(max_examples=25, deadline=None)
@given(data=st.data(), has_fault=st.booleans())
def test_a_history_and_its_bare_operations_get_the_same_verdict(name, data, has_fault):
    model, letters, consistency = CASES[name]
    operations = data.draw(any_history(letters, keys=("x", "y")).filter(bool))
    if has_fault:
        fault = operation(len(operations), "kill", "n1", None, call=100, return_=101)
        operations.append(structs.replace(fault, process="faults"))
    history = loaded(operations)
    expected = result_of(history, model, consistency)
    for bare in forms_of(history.operations):
        assert result_of(bare, model, consistency) == expected, type(bare)
