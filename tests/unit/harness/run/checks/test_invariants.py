"""An invariant that hangs or has a bug neither blocks the check nor hides a violation."""

import threading  # noqa: TID251
import time

import pytest

import gong
from gong.harness.errors import UserCodeError
from gong.harness.run.checks.invariants import check_invariants
from gong.history import Invocation, Ok, pair

HISTORY = pair(enumerate([Invocation(process=0, f="take"), Ok(process=0, f="take")], start=1))


def test_an_endless_invariant_is_stopped_at_the_time_limit():
    def endless(_history):
        while True:
            time.sleep(0.001)

    before = set(threading.enumerate())
    with pytest.raises(UserCodeError, match="endless reached the time limit"):
        check_invariants(HISTORY, [endless], 0.1)
    for thread in set(threading.enumerate()) - before:
        thread.join(60)
        assert not thread.is_alive()


@pytest.mark.parametrize("order", [1, -1])
def test_a_bug_in_one_invariant_does_not_hide_the_finding_of_another(order):
    verdict = check_invariants(HISTORY, [lambda _: False, lambda _: 1 / 0][::order], 60)
    assert isinstance(verdict, gong.Invalid)
    assert "ZeroDivisionError" in " ".join(verdict.findings.summary)
