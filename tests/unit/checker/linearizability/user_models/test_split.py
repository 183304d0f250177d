"""A class whose keys are independent is checked key by key."""

import pytest
from msgspec.structs import replace

from gong.checker import NotLinearizable, Undecided, model_of
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.user_models.split import independent_keys
from gong.checker.support.shrink_steps import Rule
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation, Outcome

pytestmark = pytest.mark.slow


class Store:
    def __init__(self):
        self.data = {}

    def put(self, key, value):
        self.data[key] = value

    def get(self, key):
        return self.data.get(key)

    def size(self):
        return len(self.data)


def in_waves(keys, waves):
    """All keys are written at once, and then read at once. The second wave also has a write that times out."""
    calls = []
    for wave in range(waves):
        if wave == 1:
            calls += [("put", [key, -1], None, 4 * wave, None) for key in range(keys)]
        calls += [("put", [key, wave], None, 4 * wave, 4 * wave + 1) for key in range(keys)]
        calls += [("get", key, wave, 4 * wave + 2, 4 * wave + 3) for key in range(keys)]
    return [
        Operation(
            index=n, process=n, f=f, value=value, output=output, call=1000 * call + n,
            outcome=Outcome.OK if end else Outcome.UNKNOWN, return_=end and 1000 * end + n,
            call_time=None, return_time=None,
        )
        for n, (f, value, output, call, end) in enumerate(calls)
    ]  # fmt: skip


def within(work):
    return Meter(Budget()).allowing(work, is_excerpt=False).as_budget()


def test_many_concurrent_keys_take_little_work():
    assert check(in_waves(40, 5), model_of(Store), budget=within(40_000))


@pytest.mark.parametrize("shrink", [True, False])
def test_the_first_violation_of_any_key_is_reported_with_a_certificate(shrink):
    history, model = in_waves(2, 110), model_of(Store)
    first, later = history[-9], history[-2]
    assert (first.f, first.value, later.f, later.value) == ("get", 1, "get", 0)
    for read in first, later:
        history[read.index] = replace(read, output=read.output - 1)
    verdict = check(history, model, shrink=shrink)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.is_confirmed
    assert verdict.counterexample.operation == first.index
    assert Rule.VALUES in [step.rule for step in verdict.counterexample.steps]
    assert verify(history, certify(history, verdict, model="class"), model) is None


def test_a_read_of_all_keys_prevents_the_split():
    history, model = in_waves(10, 6), model_of(Store)
    assert len(independent_keys(prepare(history, model))) == 10
    history[-1] = replace(history[-1], f="size", value=None, output=9)
    assert independent_keys(prepare(history, model)) is None


def test_a_limit_never_gives_a_pass_while_a_key_is_left():
    history, model = in_waves(10, 6), model_of(Store)
    history[-1] = replace(history[-1], output=0)
    verdicts = [check(history, model, budget=within(1000 * 2**n), shrink=False) for n in range(9)]
    assert {type(verdict) for verdict in verdicts} == {Undecided, NotLinearizable}
