"""The files through which gong asks a run for its set-up, and passes that to later runs."""

from typing import Final

from gong.harness.virtual.supervisor import MOUNT_POINT

ARCHIVE: Final = MOUNT_POINT / "migrated.tar"
"""A run in virtual time that finds this file does not migrate."""
WANTED: Final = MOUNT_POINT / "migrate-only"
"""One that finds this file only goes to the stage that it names, and creates the archive."""
