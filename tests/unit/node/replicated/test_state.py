"""A replicated call behaves like a call of the checker's model, and shares nothing with its caller."""

import io
from collections import defaultdict
from random import Random
from unittest.mock import Mock

import pytest

import gong
from gong.node.replicated.calls import Calls
from gong.node.replicated.machine import ObjectMachine
from gong.node.replicated.state import ObjectState
from gong.node.types import Command, Query


class Full(Exception):
    def __init__(self, *, size):
        super().__init__(f"it has {size}")
        self.size, self.file = size, io.BytesIO()


class Box:
    def __init__(self):
        self.items = self.alias = []
        self.counts = defaultdict(int)

    def put(self, item):
        self.items.append(item)
        if len(self.items) > 2:
            raise Full(size=len(self.items))
        return self.alias

    def drain(self):
        while self.alias:
            yield self.items.pop()

    def leak(self):
        self.items.append("leaked")
        return {"file": io.BytesIO()}

    def find(self, name):
        raise FileNotFoundError(2, "missing", name)

    def address(self):
        return id(self)

    @gong.read_only
    def all(self):
        return self.alias

    @gong.read_only
    def count(self, key):
        return self.counts[key]


class Local:
    """An object without a log."""

    def __init__(self, kind=Box):
        self.calls = Calls(kind)
        self.state = ObjectState(self.calls)
        self.state.execute(self.state.missing(kind()))

    def __call__(self, method, *arguments):
        run = self.state.query if method in self.calls.read_only else self.state.execute
        return self.calls.result(run(self.calls.encode(method, arguments, {})))

    def load(self, other):
        self.state.restore(self.state.decode(other.state.encode(other.state.capture())))


def test_an_exception_reaches_the_caller_and_earlier_changes_stay():
    box = Local()
    box("put", 1), box("put", 2)
    with pytest.raises(Full, match=r"it has 3\n.*Box.put \(test_state.py:\d+\)") as raised:
        box("put", 3)
    assert raised.value.size == 3
    assert box("all") == [1, 2, 3]
    with pytest.raises(FileNotFoundError, match=r"\[Errno 2\] missing: 'a'"):
        box("find", "a")


def test_arguments_and_results_are_copies():
    box, item = Local(), [1]
    box("put", item).clear()
    box("all")[0].clear()
    item.clear()
    assert box("all") == [[1]]


def test_a_bad_call_is_refused_and_a_bad_result_says_that_the_call_was_executed():
    box = Local()
    with pytest.raises(gong.NotEncodable, match=r"Box.put was not called: args\[0\]\[1\]"):
        box("put", [0, print])
    with pytest.raises(TypeError, match=r"Box.put\(\): missing"):
        box("put")
    with pytest.raises(gong.Rejected, match="at most 1048576"):
        box("put", bytes(1 << 20))
    with pytest.raises(gong.NotEncodable, match=r"was executed, but its result\['file'\]"):
        box("leak")
    assert box("all") == ["leaked"]


def test_a_read_that_changes_the_object_is_undone_even_beyond_the_allowance():
    box = Local()
    before = box.state.digest()
    for key in range(250):
        with pytest.raises(RuntimeError, match=r"Box.count is marked .* changed the object"):
            box("count", key)
    assert box.state.digest() == before


def test_different_results_give_different_digests():
    one, other = Local(), Local()
    assert one.state.digest() == other.state.digest()
    one("address"), other("address")
    assert one.state.digest() != other.state.digest()


def test_results_are_those_of_the_model_whenever_snapshots_are_loaded():
    model, random, steady, restarted = gong.model_of(Box), Random(1), Local(), Local()
    state = model.initial
    for step in range(60):
        call = random.choice([("put", step), ("put", [step]), ("drain",), ("all",)])
        restarted.load(restarted)
        for box in (steady, restarted):
            try:
                output = box(*call)
            except Full:
                output = "Full"
            after = model.step(state, gong.Action(call[0], (*call, None)[1], output, None))
            assert after is not gong.ILLEGAL
        state = after
        assert steady.state.digest() == restarted.state.digest()


def test_a_member_stops_at_an_unknown_parameter_and_never_uses_half_a_slot():
    class Newer(Box):
        def put(self, item, *, is_urgent=False):
            pass

    observer = Mock()
    machine = ObjectMachine(Local().state, observer)
    machine.execute_slot(1, (Command(7, 0, 0, b""),))
    session = observer.on_answer.call_args.args[0].session
    body = Calls(Newer).encode("put", (1,), {"is_urgent": True})
    for use in (
        lambda: machine.execute_slot(2, (Command(session, 1, 0, body),)),
        lambda: machine.execute_slot(3, ()),
        lambda: machine.read(Query(1, 1, b"")),
        machine.capture,
    ):
        with pytest.raises(gong.ClassMismatch, match="is_urgent"):
            use()
