"""The order that a system's stamps imply is verified before it is accepted."""

import pytest
from msgspec import structs

from gong.checker import (
    Action,
    Budget,
    Linearizable,
    Model,
    ModelError,
    NotLinearizable,
    State,
    find_model,
)
from gong.checker.budget import Meter
from gong.checker.errors import OperationError
from gong.checker.formal import check
from gong.checker.limits import LimitReached, check_limits, limited
from gong.checker.sequential import Consistency
from gong.checker.sequential.precedence import PrecedenceGraph
from gong.checker.sequential.proposed import verified_stamps
from gong.checker.sequential.stamps import order_from_stamps
from gong.history import Outcome
from gong.history.event import Stamp
from tests.support.checker.stamps import get, put, told
from tests.support.strategies import operation

KV = find_model("kv")


def test_shards_and_sessions_make_one_order() -> None:
    """The picture of `gong.checker.sequential.stamps`."""
    history = [
        put(0, "x", "1", session=1, seq=1, stamp=(0, 1)),
        put(1, "y", "2", session=1, seq=2, stamp=("b", 4)),
        put(2, "x", "3", session=1, seq=3, stamp=(0, 9)),
        put(3, "x", "4", session=2, seq=1, stamp=(0, 5)),
        put(4, "y", "5", session=2, seq=2, stamp=("b", 7)),
    ]
    order = order_from_stamps(history, KV, Consistency.MDL)
    assert order is not None
    place = {index: position for position, index in enumerate(order)}
    assert place[0] < place[3] < place[2]
    assert place[1] < place[4]
    verdict = check(history, KV, consistency="mdl")
    assert isinstance(verdict, Linearizable)
    assert verdict.witness.order == tuple(order)
    assert verdict.statistics.engines == {"proposed": 1}


def test_without_stamps_nothing_is_claimed() -> None:
    history = [put(n, "x", str(n), session=n, seq=1, stamp=None) for n in range(3)]
    assert verified_stamps(history, KV, "mdl") is None
    assert verified_stamps([], KV, "mdl") is None


def test_shards_that_contradict_the_order_of_issue_claim_nothing() -> None:
    history = [
        put(0, "x", "1", session=1, seq=1, stamp=(0, 2)),
        put(1, "x", "2", session=1, seq=2, stamp=(0, 1)),
    ]
    assert order_from_stamps(history, KV, Consistency.MDL) is None
    verdict = check(history, KV, consistency="mdl")
    assert isinstance(verdict, Linearizable), "stamps are not what was promised"
    assert "proposed" not in verdict.statistics.engines


def test_real_time_counts_where_it_is_guaranteed() -> None:
    history = [
        get(0, "x", None, call=0, stamp=(0, 2)),
        get(1, "x", None, call=2, stamp=(0, 1)),
    ]
    assert order_from_stamps(history, KV, Consistency.MDL) is None
    assert order_from_stamps(history, KV, Consistency.SEQUENTIAL) == [1, 0]


def test_the_stamp_of_a_failed_operation_is_ignored() -> None:
    history = [
        get(0, "x", None, call=0, stamp=(0, 2)),
        told(operation(1, "put", "1", call=3, return_=4, outcome=Outcome.FAILED, key="x"), (0, 1)),
        get(2, "x", None, call=5, stamp=(0, 3)),
    ]
    assert order_from_stamps(history, KV, Consistency.MDL) == [0, 2]


def test_an_explicitly_requested_engine_is_used() -> None:
    history = [
        put(0, "x", "1", session=1, seq=1, stamp=(0, 1)),
        put(1, "y", "2", session=1, seq=2, stamp=(1, 1)),
    ]
    verdict = check(history, KV, consistency="mdl", engine="reference")
    assert "proposed" not in verdict.statistics.engines


def test_limits_are_checked_during_sorting() -> None:
    precedence: PrecedenceGraph[int] = PrecedenceGraph()
    precedence.add_chain(range(3))
    with limited(Meter(Budget(time_limit_s=0))), pytest.raises(LimitReached):
        precedence.order()
    assert precedence.order() == [0, 1, 2]


@pytest.mark.parametrize("stamp", [None, (0, 1)])
def test_a_violation_is_explained_the_same_with_and_without_stamps(stamp: Stamp | None) -> None:
    """The search ends at the first object that has no order, and need not know the other's operations."""
    history = [
        told(operation(0, "put", "1", call=0, return_=1, key="x"), stamp),
        operation(1, "get", None, "2", call=2, return_=3, key="x"),
        *(operation(2 + n, "frob", call=4 + n, return_=20 + n, key="y") for n in range(6)),
    ]
    assert isinstance(check(history, KV, consistency="mdl"), NotLinearizable)
    del history[1]
    with pytest.raises(OperationError, match="no operation 'frob'"):
        check([structs.replace(o, index=n) for n, o in enumerate(history)], KV, consistency="mdl")


class Narrow(Model):
    """Knows one state only."""

    name = "narrow"
    initial = 1

    def step(self, state: State, action: Action) -> State:
        """Fails from any other."""
        return {1: action.value}[state]


@pytest.mark.parametrize("stamp", [None, (0, 1)])
def test_a_model_that_fails_is_named(stamp: Stamp | None) -> None:
    history = [
        told(operation(n, "put", 2, call=n, return_=9 + n), stamp and (0, n)) for n in range(2)
    ]
    with pytest.raises(ModelError, match="the model failed on Action"):
        check(history, Narrow(), consistency="mdl")


@pytest.mark.slow
def test_half_of_the_time_is_left_for_the_search(monkeypatch: pytest.MonkeyPatch) -> None:
    def for_ever(*_: object) -> None:
        while True:
            check_limits()

    monkeypatch.setattr("gong.checker.sequential.proposed.order_from_stamps", for_ever)
    history = [put(n, "x", str(n), session=n, seq=1, stamp=(0, n)) for n in range(3)]
    verdict = check(history, KV, consistency="mdl", budget=Budget(time_limit_s=2))
    assert isinstance(verdict, Linearizable)
    assert "proposed" not in verdict.statistics.engines
