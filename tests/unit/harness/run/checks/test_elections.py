"""An election counts however long it takes, if another node has won it while the leader was down."""

from types import SimpleNamespace

import pytest

from gong.harness.faults.interface import Kill
from gong.harness.run.checks.elections import with_elections
from gong.harness.timeline.bands import Leader

S = 10**9


@pytest.mark.parametrize(
    ("successor", "writes", "expected"),
    [
        (Leader(name="n2", time=35 * S), 0, 25.0),
        (Leader(name="n2", time=41 * S), 1, 31.0),
        (Leader(name="n2", time=41 * S), 0, None),
        (Leader(name="n1", time=41 * S), 1, None),
        (Leader(name="n9", time=35 * S, shard="other"), 1, None),
    ],
    ids=["slow", "seen late", "after the restart", "the same node", "another shard"],
)
def test_a_kill_from_second_10_to_40(successor, writes, expected):
    timeline = SimpleNamespace(
        leaders=[Leader(name="n1", time=0), successor],
        faults=[SimpleNamespace(is_crash=True, start=10 * S, end=40 * S)],
        possible_writes=SimpleNamespace(between=lambda *_: writes),
    )
    [kill] = with_elections([Kill(1, "", 10, time=10 * S)], timeline)
    assert kill.new_leader_s == expected


@pytest.mark.parametrize(("elected_s", "expected"), [(15, 5.0), (41, None)])
def test_each_shard_needs_a_successor_and_the_writes_of_another_prove_none(elected_s, expected):
    timeline = SimpleNamespace(
        leaders=[
            *(Leader(name="n1", time=0, shard=shard) for shard in "ab"),
            Leader(name="n2", time=12 * S, shard="a"),
            Leader(name="n3", time=elected_s * S, shard="b"),
        ],
        faults=[SimpleNamespace(is_crash=True, start=10 * S, end=40 * S)],
        possible_writes=SimpleNamespace(between=lambda *_: 1),
    )
    [kill] = with_elections([Kill(1, "", 10, time=10 * S, shards=dict.fromkeys("ab"))], timeline)
    assert (kill.new_leader_s, kill.shards) == (expected, {"a": 2.0, "b": expected})
