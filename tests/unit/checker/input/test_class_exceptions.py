"""A violation that rests on an exception of a user's class names that exception."""

import re

import pytest
import trio

import gong
from tests.support.strategies import timeline


class Tally:
    def __init__(self):
        self.counts = {}

    def start(self):
        self.counts["n"] = 0

    def peek(self):
        return self.counts["n"]


def caveat(*rows):
    spans = [(f, None, output, 2 * n, 2 * n + 1) for n, (f, output) in enumerate(rows)]
    verdict = gong.check(timeline(*spans), gong.model_of(Tally))
    assert isinstance(verdict, gong.NotLinearizable)
    return verdict.caveat


def test_an_exception_that_no_operation_records_is_named_with_its_method():
    expected = r"Tally\.peek raises KeyError .*test_class_exceptions\.py, line \d+"
    assert re.search(expected, caveat(("peek", 0)))


def test_other_violations_have_no_caveat():
    assert caveat(("start", None), ("peek", 1)) is None
    assert caveat(("peek", "KeyError"), ("peek", 0)) is None


class Cache:
    def __init__(self):
        self.items = {"a": 1}

    def evict(self, key):
        if key not in self.items:
            return False
        self._switch()
        del self.items[key]
        return True

    def _switch(self):
        pass


class BusyError(Exception):
    pass


def evicted_during(interference):
    """Record an eviction in whose middle something else happens, as after a switch of threads."""
    pending = [interference]

    class Interrupted(Cache):
        def _switch(self):
            if pending:
                pending.pop()(recording.object)

    recording = gong.record(Interrupted(), Cache)
    with pytest.raises((KeyError, OSError, BusyError, trio.TooSlowError)):
        recording.object.evict("a")
    return recording


def test_an_exception_that_only_a_race_can_cause_is_a_violation(tmp_path):
    recording = evicted_during(lambda cache: cache.evict("a"))
    recording.save(tmp_path / "h.jsonl")
    for history in (recording, gong.load(tmp_path / "h.jsonl")):
        with pytest.raises(AssertionError, match='evict "a" raised KeyError'):
            gong.assert_linearizable(history, gong.model_of(Cache))


@pytest.mark.parametrize("kind", [TimeoutError, ConnectionResetError, trio.TooSlowError])
def test_a_timeout_of_an_instance_stays_unknown(kind):
    def fail(_):
        raise kind

    recording = evicted_during(fail)
    recording.object.evict("a")
    assert kind.__name__ in gong.check(recording, gong.model_of(Cache)).caveat


def test_an_exception_that_may_be_a_timeout_is_undecided_until_it_is_declared():
    def fail(_):
        raise BusyError

    def fail_as_timeout(_):
        raise BusyError from TimeoutError()

    undeclared, declared = evicted_during(fail), evicted_during(fail_as_timeout)
    undeclared.object.evict("a")
    declared.object.evict("a")
    reason = gong.check(undeclared, gong.model_of(Cache)).reason
    assert re.search("BusyError from evict.*deriving its class from TimeoutError", reason)
    assert "BusyError" in gong.check(declared, gong.model_of(Cache)).caveat
