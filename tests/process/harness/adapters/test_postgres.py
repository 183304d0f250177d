"""PostgreSQL, for real: a standby is behind the server that takes the writes."""

from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.support.harness.real_systems import find_bug, judge

pytestmark = pytest.mark.process


@pytest.fixture
def open_folder() -> Iterator[Path]:
    """Where tests run as root the server does not, and folders of pytest are for their owner only."""
    with TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        yield Path(folder)


async def test_reads_from_a_standby_are_stale(open_folder: Path) -> None:
    assert "a get started" in await find_bug("postgres:standby", out=open_folder)


async def test_the_primary_stays_linearizable_when_it_is_killed(open_folder: Path) -> None:
    faults = ("--nemesis", "kill-all", "--nemesis-interval", 3, "--time-limit", 5)
    done = await judge("postgres", *faults, out=open_folder)
    assert done.code == 0, done.out + done.err
