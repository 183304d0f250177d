"""Each write of a built-in client arrives. A run of a system that is expected to fail cannot show that."""

from collections.abc import Iterator
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest
import trio

from gong.harness.adapters.catalogue import SYSTEMS, find_system
from gong.harness.cluster.nodes import open_system
from gong.harness.cluster.session import Session
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

WITHOUT_PUT = ("mariadb", "sqlite")


@pytest.fixture
def directory() -> Iterator[Path]:
    """PostgreSQL does not run as root, and other users cannot enter the directories of pytest."""
    with TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        yield Path(folder)


@pytest.mark.parametrize("name", [name for name in SYSTEMS if name not in WITHOUT_PUT])
async def test_a_put_creates_and_replaces_a_value(name: str, directory: Path) -> None:
    system = find_system(name)
    if missing := system.missing():
        is_missing(missing)
    async with open_system(system, directory=directory, random=Random()) as cluster:
        await cluster.start_all()
        session = Session(system, cluster.client_places[0])
        try:
            await session.open()
            for number in range(12):
                key, value = f"k{number % 3}", f"v{number}"
                await session.call("put", key, value)
                with trio.move_on_after(10):  # some of the systems serve stale reads
                    while await session.call("get", key) != value:  # noqa: ASYNC110
                        await trio.sleep(0.05)
                    continue
                pytest.fail(f"{name} has dropped the put of {value} to {key}")
        finally:
            await session.close()
