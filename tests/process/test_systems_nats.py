"""NATS, for real: any copy answers reads, so that they are late."""

from pathlib import Path

import pytest

from tests.support.famous import find_bug, judge

pytestmark = pytest.mark.process


async def test_reads_from_any_replica_are_stale(tmp_path: Path) -> None:
    assert "a get started" in await find_bug("nats", out=tmp_path)


async def test_reads_from_the_leader_are_not_stale(tmp_path: Path) -> None:
    options = ("--workload", "register", "--keys", 2, "--clients", 12, "--time-limit", 5)
    done = await judge("nats:leader", *options, out=tmp_path)
    assert done.code == 0, done.out + done.err
