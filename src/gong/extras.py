"""Say how to install an extra into the environment in which gong runs."""

import shlex
import sys
from importlib.util import find_spec
from pathlib import Path
lazy from importlib.metadata import requires


def install_command(extra: str) -> str:
    """Return a shell command that works in any directory, whether or not the environment is active.

    It names the packages of the extra, and never gong. Installing gong from its source again would
    take minutes, and the name `gong` on PyPI does not belong to this project.
    """
    packages = []
    for requirement in requires("gong") or ():
        package, _, marker = requirement.partition(";")
        if marker.strip() == f'extra == "{extra}"':
            packages.append(package.strip())
    return shlex.join([*_installer(), *packages])


def _installer() -> list[str]:
    environment = Path(sys.prefix)
    if (environment / "pipx_metadata.json").exists():
        return ["pipx", "inject", environment.name]
    if find_spec("pip") is None:  # uv leaves it out of its environments
        return ["uv", "pip", "install", "--python", sys.executable]
    return [sys.executable, "-m", "pip", "install"]
