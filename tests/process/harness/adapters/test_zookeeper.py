"""A real ZooKeeper: reads can be stale, and `sync` prevents that while the leader stays the same."""

from pathlib import Path

import pytest

from tests.support.harness.real_systems import LAGGING_FOLLOWER, find_bug, judge

pytestmark = pytest.mark.process


async def test_reads_are_stale(tmp_path: Path) -> None:
    assert "a get started" in await find_bug("zookeeper", *LAGGING_FOLLOWER, out=tmp_path)


async def test_reads_after_a_sync_are_fresh_while_the_leader_stays(tmp_path: Path) -> None:
    """Slow links keep the leader. After a pause it could be replaced, and serve stale reads."""
    done = await judge("zookeeper:sync", "--nemesis", "slow", out=tmp_path)
    assert done.code == 0, done.out + done.err


async def test_cas_and_delete_are_linearizable(tmp_path: Path) -> None:
    """The test uses 12 keys, because with the default of two a slow run may have no successful cas."""
    done = await judge("zookeeper:sync", "--workload", "kv", "--keys", 12, out=tmp_path)
    assert done.code == 0, done.out + done.err
