"""Find the XDG directories in which gong keeps a user's files between commands.

The package platformdirs reads only the environment of this process, and ignores a relative
`XDG_CACHE_HOME`.
"""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

_CACHE_VARIABLE: Final = "XDG_CACHE_HOME"


def state_directory(name: str) -> Path:
    """Return a directory for the user's decisions. Raises RuntimeError if the user has no home.

    A relative `XDG_STATE_HOME` is ignored, because the current directory may have foreign files.
    """
    state = Path(os.environ.get("XDG_STATE_HOME", ""))
    if not state.is_absolute():
        state = Path.home() / ".local" / "state"
    return state / "gong" / name


def cache_directory(name: str) -> Path:
    """Return a cache. Each user has one, because `sudo` may keep the home directory."""
    return Path(_cache_home(os.environ), "gong", f"{name}-{os.geteuid()}").absolute()


def variables_to_share(variables: Mapping[str, str]) -> dict[str, str]:
    """Return what must be added to an environment so that it has the cache of this process."""
    own = _cache_home(os.environ)
    return {} if _cache_home(variables) == own else {_CACHE_VARIABLE: own}


def _cache_home(variables: Mapping[str, str]) -> str:
    home = variables.get("HOME") or os.path.expanduser("~")  # noqa: PTH111 - it never raises
    return variables.get(_CACHE_VARIABLE) or f"{home}/.cache"
