"""PostgreSQL, for real: a standby is behind the server that takes the writes."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest
import trio

from gong.harness.adapters import postgres
from gong.harness.adapters.postgres_client import Session
from gong.harness.cluster.nodes import open_system
from tests.support.harness.real_systems import find_bug, judge
from tests.support.needed import is_missing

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


class WithOwnSetUp(postgres.System):
    def set_up(self, node):
        assert not [*node.data.iterdir()]
        super().set_up(node)


def execute(node, *statements):
    with closing(Session(node.address(), "gong")) as session:
        return [session.run(each).rows for each in statements][-1]


async def test_a_standby_catches_up_after_checkpoints_that_it_has_missed(open_folder: Path) -> None:
    if problem := (system := WithOwnSetUp()).missing():
        is_missing(problem)
    async with open_system(system, directory=open_folder, nodes=2, random=Random()) as cluster:
        await cluster.start_all()
        primary, standby = cluster.places
        cluster.kill(2)
        execute(primary, *2 * ["SELECT pg_switch_wal()", "CHECKPOINT"], "CREATE DATABASE late")
        await cluster.start(2)
        with trio.fail_after(60):
            while not execute(standby, "SELECT 1 FROM pg_database WHERE datname = 'late'"):  # noqa: ASYNC110
                await trio.sleep(0.1)
