"""A real Redis with Sentinel. tests/manual finds the writes that a paused master loses."""

from pathlib import Path

import pytest

from gong.history import load
from tests.support.harness.real_systems import judge

pytestmark = pytest.mark.process


async def test_the_master_is_linearizable_without_faults(tmp_path: Path) -> None:
    done = await judge("redis-sentinel", "--nemesis", "", "--time-limit", 3, out=tmp_path)
    assert done.code == 0, done.out + done.err
    assert {o.node for o in load(tmp_path / "latest" / "history.jsonl").operations} == {"n1"}
