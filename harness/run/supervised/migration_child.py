"""The run under the supervisor that only migrates a stack's data; see `migrated_data`."""

import sys
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Final

import msgspec
import trio

from gong.harness.cluster.interface import System
from gong.harness.cluster.nodes import open_system
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.run.factories.adapter import Adapted
from gong.harness.run.factories.from_options import load_system
from gong.harness.run.user_tests.pickling import unpickled_test
from gong.harness.run.user_tests.references import UNNAMED
from gong.harness.stack import migrations
from gong.harness.virtual.supervisor import MOUNT_POINT

TEST: Final = "test.pickle"
_TEMPORARY: Final = Path("/tmp")  # noqa: S108 - the run has its own


class MigrationInputs(msgspec.Struct, frozen=True):
    """The inputs of a run on which its migrations may depend."""

    test: str | None
    system: str
    settings: tuple[str, ...]
    import_path: tuple[str, ...]
    images: str | None
    image_ids: tuple[tuple[str, str], ...]


def migrate_if_wanted() -> bool:
    """Create the archive and return True, if that is all that this run is for."""
    if not migrations.WANTED.exists():
        return False
    wanted = msgspec.json.decode(migrations.WANTED.read_bytes(), type=MigrationInputs)
    sys.path += [entry for entry in wanted.import_path if entry not in sys.path]
    given = PartialOptions(
        test=wanted.test,
        system=wanted.system,
        settings=wanted.settings,
        images=wanted.images,
        image_ids=wanted.image_ids,
    )
    test = unpickled_test((MOUNT_POINT / TEST).read_bytes()) if wanted.test == UNNAMED else None
    system, _ = load_system(given, test)
    assert isinstance(system, Adapted)
    system.apply(RunOptions(settings=wanted.settings, seed=0))
    sys.dont_write_bytecode = True
    trio.run(_migrate, system.adapter, {*_TEMPORARY.iterdir()})
    return True


async def _migrate(stack: System, temporary_files: set[Path]) -> None:
    opening = stack.network(stack.nodes, Random(0))
    assert opening is not None
    async with opening as network:
        async with open_system(
            stack, directory=MOUNT_POINT, random=Random(0), network=network
        ) as cluster:
            with suppress(migrations.Migrated):
                await cluster.start_all()
            # A kill would empty unlogged tables, and make each run begin with a recovery.
            for node in cluster.nodes:
                await cluster.terminate(node, stack.start_timeout_s)
        migrations.store(sorted({*_TEMPORARY.iterdir()} - temporary_files))
