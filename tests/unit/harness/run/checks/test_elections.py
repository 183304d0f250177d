"""An election counts however long it takes, if the history has recorded its winner."""

import pytest

from gong.harness.faults.interface import Kill
from gong.harness.run.checks.elections import with_elections
from gong.harness.timeline.bands import Leader

S = 10**9


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        ([Leader(name="n2", time=35 * S)], [25.0, None]),
        ([Leader(name="n2", time=35 * S), Leader(name="n3", time=62 * S)], [25.0, 12.0]),
        ([Leader(name="n2", time=62 * S)], [None, None]),
        ([Leader(name="n9", time=35 * S, shard="other")], [None, None]),
    ],
)
def test_a_kill_gets_the_next_leader_of_its_shard(later, expected):
    kills = [Kill(1, "", 10, time=10 * S), Kill(2, "", 10, time=50 * S)]
    found = with_elections(kills, [Leader(name="n1", time=0), *later])
    assert [each.new_leader_s for each in found] == expected
