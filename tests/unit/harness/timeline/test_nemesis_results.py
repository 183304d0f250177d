"""What the results of a hand-written nemesis show about the direction and the nodes of its actions."""

from math import inf

import pytest

from gong.harness.timeline.faults import annotations_of
from tests.support.harness.jepsen_histories import history_of, nemesis, operation

N1 = '{"n1" ""}'


def read(*actions):
    """Return the spans of the faults, in the numbers of these actions, and the other events."""
    parts = (nemesis(second, *action) for second, action in enumerate(actions))
    found = annotations_of(history_of(operation(0, "write", 1), *parts))
    spans = [(b.start // 10**9, inf if b.end is None else b.end // 10**9) for b in found.bands]
    return spans, found.marks


@pytest.mark.parametrize(
    ("fault", "healing"),
    [
        (("stop-node", N1), ("start-node", N1)),
        (("stop-node", N1), ("start", N1)),
        (("stop-tserver", '{"n1" :stopped}'), ("start-tserver", N1)),
        (("stop", '{"n1" :stopped}'), ("start", '{"n1" :started}')),
        (("start-node", '{"n1" [:killed "db"]}'), ("stop-node", N1)),
        (("start-flood", N1), ("stop-flood", '{"n1" :stopped}')),
    ],
)
def test_a_stop_may_be_the_fault_or_the_healing(fault, healing):
    assert read(fault, healing, fault, healing) == ([(0, 1), (2, 3)], [])


def test_a_pair_whose_direction_is_unclear_is_not_understood():
    spans, marks = read(("stop-pump", N1), ("start-pump", N1), ("stop-pump", N1))
    assert (spans, [mark.is_healing for mark in marks]) == ([], [False] * 3)


@pytest.mark.parametrize(
    ("f", "result", "miss"),
    [
        ("kill", "[]", "hit no node"),
        ("kill", "[:killed []]", "hit no node"),
        ("pause", "{:paused []}", "hit no node"),
        ("kill", '{:node "n1", :status :failed}', "threw"),
        ("start-partition", "[:isolated nil]", "cut no link"),
    ],
)
def test_an_action_without_an_effect_is_no_fault(f, result, miss):
    spans, (mark,) = read((f, result))
    assert (spans, mark.miss) == ([], miss)


@pytest.mark.parametrize("form", ['[:%s "%s"]', '{:%s ["%s"]}'])
def test_the_restart_of_another_node_ends_no_kill(form):
    restarts = (("start", form % ("started", node)) for node in ("n2", "n1"))
    assert read(("kill", form % ("killed", "n1")), *restarts)[0] == [(0, 2)]
