"""Name the command that leads on from a failure: shrink it, check its fix, and keep it."""

import shlex
from pathlib import Path
from typing import Final

_FOLDER: Final = "failures"


def to_shrink(run: Path | str) -> str:
    """Return the command for a run that has failed."""
    return shlex.join(["gong", "shrink", str(run)])


def to_check(run: Path | str) -> str:
    """Return the command for a failure that is small enough to fix. It follows the fix."""
    return shlex.join(["gong", "replay", str(run), "--search", "2m"])


def to_keep(run: Path | str) -> str:
    """Return the command for a failure that is fixed."""
    return shlex.join(["gong", "replay", str(run), "--failures", _FOLDER])
