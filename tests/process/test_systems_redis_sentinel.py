"""Redis with Sentinel, for real: a master that was paused acknowledges writes, and loses them."""

from pathlib import Path

import pytest

from gong.history import load
from tests.support.famous import find_bug, judge

pytestmark = pytest.mark.process


async def test_a_paused_master_loses_acknowledged_writes(tmp_path: Path) -> None:
    assert "pause-leader 1" in await find_bug("redis-sentinel", out=tmp_path)


async def test_the_master_is_linearizable_without_faults(tmp_path: Path) -> None:
    done = await judge("redis-sentinel", "--nemesis", "", "--time-limit", 3, out=tmp_path)
    assert done.code == 0, done.out + done.err
    assert {o.node for o in load(tmp_path / "latest" / "history.jsonl").operations} == {"n1"}
