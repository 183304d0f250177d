"""Keep an empty PostgreSQL cluster in the user's cache, because copying it takes a tenth of initdb.

A run without the template calls initdb itself. The template is created outside virtual time, and
each copy gets new timestamps, so a replay does not depend on when that was.
"""

import os
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path

from xxhash import xxh3_64_hexdigest

from gong.harness.adapters import postgres


def _place() -> Path | None:
    """Return the directory of the template for this user and installation, if there can be one."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"))  # noqa: PTH111 - it never raises
    if not (cache.is_absolute() and (server := postgres.find("postgres"))):
        return None
    program = Path(server).resolve()
    identity = f"{program} {program.stat().st_mtime_ns} {os.geteuid()}"
    return cache / "gong" / f"postgres-{xxh3_64_hexdigest(os.fsencode(identity))}"


def create() -> None:
    """Create the template unless it exists, or the cache is not writable. Raises StartError."""
    with suppress(OSError):
        if (place := _place()) is None or place.exists():
            return
        place.parent.mkdir(parents=True, exist_ok=True)
        building = Path(tempfile.mkdtemp(prefix="unfinished-", dir=place.parent))
        try:
            # The template is synced, so that a crash of the machine cannot leave half of it.
            postgres.init_data(building, "--wal-segsize=1")
            building.rename(place)  # this fails if another run was faster
        finally:
            shutil.rmtree(building, ignore_errors=True)


def copy_to(directory: Path) -> bool:
    """Put a new cluster into the directory of a node. Return False if there is no template."""
    place = _place()
    if place is None or not os.access(place, os.R_OK | os.X_OK):
        return False
    postgres.copy_data(place, directory)
    postgres.run_on_data(directory, "pg_resetwal")
    return True
