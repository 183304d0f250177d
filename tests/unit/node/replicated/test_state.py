"""A replicated call behaves like a call of the checker's model, and shares nothing with its caller."""

import io
import signal
import sys
from collections import defaultdict
from dataclasses import dataclass, make_dataclass
from functools import cached_property, partial
from random import Random
from unittest.mock import Mock

import attrs
import pytest

import gong
from gong.node.replicated import machine as machines
from gong.node.replicated.calls import Calls
from gong.node.replicated.machine import ObjectMachine
from gong.node.replicated.state import ObjectState
from gong.node.types import Command, Query
from tests.support.node.object_log import Log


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


@pytest.mark.medium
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


@pytest.mark.medium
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


def leave(*_):
    sys.exit(3)


class Leaver:
    def __call__(self, *_):
        sys.exit(3)


@pytest.mark.parametrize("handler", [leave, partial(leave, "server"), Leaver(), Leaver().__call__])
def test_an_exit_from_a_signal_handler_is_not_the_outcome_of_the_update_that_it_interrupts(handler):
    class Interrupted:
        def work(self):
            signal.raise_signal(signal.SIGUSR1)

        def quit(self):
            sys.exit(1)

    local = Local(Interrupted)
    previous = signal.signal(signal.SIGUSR1, handler)
    try:
        local.state.execute(local.calls.encode("quit", (), {}))
        with pytest.raises(SystemExit):
            local.state.execute(local.calls.encode("work", (), {}))
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert local.state.version == 1


def test_reads_of_a_large_object_are_checked_too():
    box = Local()
    box("put", bytes(200_000))
    box.state.allow_audits(10)
    with pytest.raises(RuntimeError, match="changed the object"):
        box("count", 1)


def test_a_replay_is_neither_saved_nor_compared_before_it_is_checked():
    first, again = Local(), Local()
    first("put", 1)
    again.state.before_restart = first.state.version, first.state.outcomes
    machine = ObjectMachine(again.state, Mock(), is_recent=lambda _: True)
    machine.execute_slot(1, (machine.compared_behind,))
    assert not machine.may_capture()
    assert not machine.point(1)
    again("put", 1)
    assert machine.may_capture()


@pytest.mark.medium
@pytest.mark.parametrize("slots", [False, True])
@pytest.mark.parametrize("frozen", [False, True])
def test_members_agree_while_only_some_have_a_new_field(slots, frozen):
    def member(*added):
        class Jobs(Box):
            Job = make_dataclass(
                "Job", ["id", *added], slots=slots, frozen=frozen, unsafe_hash=True
            )
            Job.__module__ = __name__

            def put(self, item):
                self.items += item, set(map(self.Job, range(9)))
                return self.items

        return Local(Jobs)

    old, new = member(), member(("retries", int, 0))
    for sender, other in ((old, new), (new, old), (old, new)):
        body = sender.calls.encode("put", (sender.calls.kind.Job(1),), {})
        old.state.execute(body), new.state.execute(body)
        assert old.state.digest() == new.state.digest()
        other.load(sender)
        assert old.state.digest() == new.state.digest()
    assert new("all")[0].retries == 0


def test_groups_and_exceptions_that_cannot_be_rebuilt_keep_their_messages():
    odd = UnicodeDecodeError("ascii", b"x", 0, 1, "the reason")
    odd.args = ()
    calls = Calls(Box)
    with pytest.RaisesGroup(
        pytest.RaisesExc(UnicodeError, match="UnicodeDecodeError: .*the reason"),
        pytest.RaisesGroup(pytest.RaisesExc(Full, match="it has 3")),
        match="outer",
    ):
        calls.result(
            calls.raised(ExceptionGroup("outer", [odd, ExceptionGroup("", [Full(size=3)])]))
        )


async def test_state_in_a_class_attribute_is_never_replaced_by_a_snapshot():
    class Flags:
        flags = {}  # noqa: RUF012 - the mistake

        def set(self, name):
            self.flags[name] = True

    log = Log(Flags, size=1)
    log.save(1)
    log.call(1, "set", "beta")
    for _ in range(2):  # the second member finds the data that the first has left in the class
        assert log.digests()
        assert "Flags.flags has changed" in log[1].state.alarm
        with pytest.raises(gong.NotEncodable):
            log.save(1)
        log.start(1, Flags)


DEFAULTS = []


async def test_a_variable_that_has_changed_as_a_part_of_the_object_raises_the_alarm():
    class Aliases:
        def put(self, item):
            self.one = self.other = DEFAULTS
            self.one.append(item)

    log = Log(Aliases, size=1)
    log.call(1, "put", 1)
    assert log.digests()
    assert "DEFAULTS has changed" in log[1].state.alarm


@dataclass(frozen=True)
class Word:
    text: str

    @cached_property
    def length(self):
        return len(self.text)


@attrs.frozen
class Commit:
    parents: tuple = ()


class Shares:
    def __init__(self):
        self.words, self.head = [], Commit()

    def share(self):
        self.words = [Word("a")] * 2

    def measure(self):
        return self.words[0].length

    def commit(self, count):
        for _ in range(count):
            self.head = Commit((self.head,))


async def test_what_a_shared_frozen_value_has_cached_is_not_compared():
    log = Log(Shares, size=2)
    log.call(1, "share")
    log.save(2)
    log.start(2, Shares)
    log.call(1, "measure")
    assert len(log.digests()) == 1


async def test_a_long_chain_of_frozen_instances_is_still_compared():
    log = Log(Shares, size=1)
    log.call(1, "commit", 200)
    assert log.digests()


async def test_a_snapshot_is_due_when_a_replay_would_be_slow(monkeypatch):
    log, clock = Log(Box, size=1), Mock()
    monkeypatch.setattr(machines, "time", clock)
    clock.monotonic.side_effect = range(0, 100, 2)  # each slot takes two seconds
    for is_slow in (False, True):
        log.call(1, "drain")
        assert log[1].machine.is_replay_slow() == is_slow
    log.save(1)
    assert not log[1].machine.is_replay_slow()
