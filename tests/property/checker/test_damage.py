"""The linear count of lost additions agrees with testing each element against each read."""

from math import inf
from random import Random

import pytest

from gong.checker import find_model
from gong.checker.budget import Budget, Meter
from gong.checker.explain.diagnosis.case import end
from gong.checker.follow_up import damage
from gong.checker.follow_up.before_faults import remark_on_beginning
from gong.checker.follow_up.lost_writes import Recovery
from gong.checker.formal import check
from gong.history import History, Operation, Outcome

pytestmark = pytest.mark.medium


def operation(index, call, return_, f="add", *, value=None, output=None):
    return Operation(
        index=index, process=index, f=f, value=value, output=output, call=call, return_=return_,
        outcome=Outcome.UNKNOWN if return_ is None else Outcome.OK,
        call_time=call, return_time=return_,
    )  # fmt: skip


def uses(rng, as_result):
    ranks = rng.sample(range(100), 28)
    spans = [sorted(ranks[2 * n : 2 * n + 2]) for n in range(14)]
    elements = ["a", "b", "ab", "ba", "abc", "c", ""]
    added = [
        (operation(n, call, rng.choice([return_, None])), rng.choice(elements))
        for n, (call, return_) in enumerate(spans[:8])
    ]
    reads = [
        (operation(n, *span), as_result(rng.sample(elements, rng.randrange(4))))
        for n, span in enumerate(spans[8:], start=8)
    ]
    return added, reads


def is_lost(after, element, reads, recovery):
    reads = sorted(reads, key=lambda use: use[0].call)
    final = [use for use in reads if use[0].call_time > recovery.final_reads] or reads[-1:]
    return end(after) < final[0][0].call and not any(element in result for _, result in final)


@pytest.mark.parametrize("searched_max", [0, 500])
@pytest.mark.parametrize("as_result", [list, "".join])
def test_the_same_writes_are_lost_and_retracted(as_result, searched_max, monkeypatch):
    monkeypatch.setattr(damage, "_SEARCHED_MAX", searched_max)
    counts = [0, 0]
    for seed in range(300):
        rng = Random(seed)
        added, reads = uses(rng, as_result)
        recovery = Recovery(final_reads=rng.choice([inf, rng.randrange(100)]))
        lost, retracted = set(), set()
        for write, element in added:
            if is_lost(write, element, reads, recovery):
                lost.add(write.index)
            seen = [read for read, result in reads if end(read) > write.call and element in result]
            if write.return_ is None and seen and is_lost(seen[0], element, reads, recovery):
                retracted.add(write.index)
        losses = damage._lost_elements(None, added, reads, recovery)
        assert {write.index for loss in losses for write in loss.writes} == lost, seed
        assert {write.index for write in damage._retracted(added, reads, recovery)} == retracted, (
            seed
        )
        counts = [counts[0] + len(lost), counts[1] + len(retracted)]
    assert min(counts) > 20


def test_without_an_allowance_the_losses_are_still_counted_and_the_rest_is_said_to_be_left():
    adds = [
        operation(n, 2 * n, 2 * n + 1 if n < 3 else None, value=n, output=True) for n in range(4)
    ]
    history = History(operations=[*adds, operation(4, 10, 11, "read", output=[2])])
    model, meter = find_model("set"), Meter(Budget()).allowing(0)
    meter.spend(1)
    found = check(history, model).counterexample
    counted = damage.with_damage(found, history, model, Recovery(), meter)
    assert [write.index for write, _ in counted.lost_writes] == [0, 1]
    assert "No time was left" in counted.explanation
    assert (
        "No time was left" not in damage.with_damage(found, history, model, Recovery()).explanation
    )
    options = {"guarantee": "linearizable", "first_fault": 5, "meter": meter}
    assert "No time was left" in remark_on_beginning(found, history, model, **options)
