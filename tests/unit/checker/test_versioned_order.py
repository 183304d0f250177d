"""The versions give an order without a search, even if writes with unknown outcome build on each other."""

import gong
from gong.history import pair
from gong.history.event import KINDS


def test_a_cas_with_unknown_outcome_may_replace_a_version_that_no_client_saw():
    steps = [
        ("invoke", 0, "put", "a"),
        ("invoke", 2, "cas", [2, "c"]),
        ("invoke", 3, "get", None),
        ("ok", 3, "get", ["c", 3]),
    ]
    events = (KINDS[kind](process=p, f=f, key="x", value=value) for kind, p, f, value in steps)
    verdict = gong.check(
        pair(enumerate(events, start=1)).operations, gong.find_model("versioned-kv")
    )
    assert list(verdict.witness.order) == [0, 1, 2]
    assert verdict.statistics.engines == {"versions": 1}
