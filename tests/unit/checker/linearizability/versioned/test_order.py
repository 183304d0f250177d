"""The versions give an order without a search, even if writes with unknown outcome build on each other."""

from functools import partial

import gong
from gong.history import pair
from gong.history.event import KINDS


def order_of(*steps):
    kinds = {**KINDS, "fail": partial(KINDS["fail"], error="mismatch")}
    events = (kinds[kind](process=p, f=f, key="x", value=value) for kind, p, f, value in steps)
    verdict = gong.check(
        pair(enumerate(events, start=1)).operations, gong.find_model("versioned-kv")
    )
    assert verdict.statistics.engines == {"versions": 1}
    return list(verdict.witness.order)


def test_a_cas_with_unknown_outcome_may_replace_a_version_that_no_client_saw():
    assert order_of(
        ("invoke", 0, "put", "a"),
        ("invoke", 1, "cas", [2, "b"]),
        ("invoke", 2, "get", None),
        ("ok", 2, "get", ["b", 3]),
    ) == [0, 1, 2]


def test_an_early_put_is_left_for_the_failed_cas_that_needs_it():
    assert order_of(
        ("invoke", 0, "put", "a"),
        ("invoke", 1, "cas", [0, "b"]),
        ("fail", 1, "cas", [0, "b"]),
        ("invoke", 1, "put", "c"),
        ("ok", 1, "put", 2),
        ("invoke", 2, "put", "d"),
        ("invoke", 1, "cas", [3, "e"]),
        ("ok", 1, "cas", 4),
    ) == [0, 1, 2, 3, 4]
