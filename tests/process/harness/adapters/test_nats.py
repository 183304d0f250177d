"""A real NATS server. tests/manual finds the stale reads that its other replicas serve."""

from pathlib import Path

import pytest

from tests.support.harness.real_systems import judge

pytestmark = pytest.mark.process


async def test_reads_from_the_leader_are_not_stale(tmp_path: Path) -> None:
    options = ("--workload", "register", "--keys", 2, "--clients", 12, "--time-limit", 5)
    done = await judge("nats:leader", *options, out=tmp_path)
    assert done.code == 0, done.out + done.err
