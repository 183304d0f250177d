"""Find a server's executable on PATH, next to this Python, or in a distribution's directory."""

import shutil
import sys
from pathlib import Path

from gong.harness.adapters import search_path


def find_program(name: str, *places: str) -> str | None:
    """Return the path of the first matching executable, or None.

    Each of `places` is an absolute glob pattern, whose matches are tried in reverse sorted order. A
    wheel installs its programs next to the Python executable, which need not be on PATH.
    """
    if found := shutil.which(name) or shutil.which(name, path=str(Path(sys.executable).parent)):
        return found
    if found := shutil.which(name, path=search_path()):
        return found
    for place in places:
        for folder in sorted(Path("/").glob(place.lstrip("/")), reverse=True):
            if found := shutil.which(name, path=str(folder)):
                return found
    return None
