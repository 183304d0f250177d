"""Install releases side by side, from the package sources that this machine is configured with."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final, Literal, NamedTuple

_KEYRING: Final = "/usr/share/keyrings/debian-archive-keyring.gpg"
_VERSION: Final = "installed-version"
"""The file that completes an installation."""


class NotInstalled(Exception):
    """A release cannot be installed on this machine."""


class Release(NamedTuple):
    """One version of a system."""

    source: Literal["conda", "debian", "npm", "pypi"]
    package: str
    version: str
    """For Debian, this is a suite."""
    libraries: tuple[str, ...] = ()
    """Further requirements for pip, or further packages of that suite. With `libc6`, the programs
    also run on an older Debian."""
    server: Release | None = None
    """The release of a server that a client library needs."""
    is_shared_library: bool = False

    def __str__(self) -> str:
        return f"{self.source}-{self.package}-{self.version}"

    def install(self, root: Path) -> str:
        """Install the release unless it is there, and return its version. Raises NotInstalled."""
        place, version = root / str(self), self.version
        if self.server:
            self.server.install(root)
        if not (place / _VERSION).exists():
            shutil.rmtree(place, ignore_errors=True)
            root.mkdir(parents=True, exist_ok=True)
            wanted = f"{self.package}=={version}"
            if self.source == "conda":
                _run("micromamba", "create", "--yes", "-p", place, "-c", "conda-forge", wanted)
            elif self.source == "npm":
                _run("npm", "install", "--prefix", place, f"{self.package}@{version}")
            elif self.source == "pypi":
                pip = sys.executable, "-m", "pip", "install"
                _run(*pip, "--target", place, wanted, *self.libraries)
            else:
                version = self._unpack(place, root / f"apt-{version}")
            (place / _VERSION).write_text(version)
        return (place / _VERSION).read_text()

    def environment(self, root: Path) -> dict[str, str]:
        """Return an environment in which gong and its servers find this release first."""
        place = root / str(self)
        # A wheel's own script would start Python before each start of the server.
        first = {"PATH": [*place.glob("*/*bin"), place / "bin"]}
        if self.source == "pypi":
            first["PYTHONPATH"] = [place]
        elif self.source == "npm":
            first["NODE_PATH"] = [place / "node_modules"]
        elif (self.libraries and "libc6" not in self.libraries) or self.is_shared_library:
            first["LD_LIBRARY_PATH"] = [place / "lib", *place.glob("usr/lib/*-linux-gnu")]
        rest = self.server.environment(root) if self.server else dict(os.environ)
        return rest | {
            name: os.pathsep.join(map(str, filter(None, [*paths, rest.get(name)])))
            for name, paths in first.items()
        }

    def _unpack(self, place: Path, state: Path) -> str:
        """Use a separate state of apt, so that the machine's own packages stay as they are."""
        listed = _run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
        if not listed:
            raise NotInstalled("apt knows no mirror of Debian; run apt-get update")
        (state / "partial").mkdir(parents=True, exist_ok=True)
        sources = state.with_suffix(".list")
        sources.write_text(f"deb [signed-by={_KEYRING}] {listed[0]} {self.version} main\n")
        settings = {
            "Dir::Etc::SourceList": sources,
            "Dir::Etc::SourceParts": "-",
            "Dir::State::Lists": state,
            "Dir::Cache": state.with_suffix(".cache"),
            "Acquire::Languages": "none",
        }
        apt = ["apt-get", *(f"--option={name}={value}" for name, value in settings.items())]
        _run(*apt, "update")
        place.mkdir()
        packages = (f"{name}/{self.version}" for name in (self.package, *self.libraries))
        _run(*apt, "download", *packages, cwd=place)
        for file in place.glob("*.deb"):
            _run("dpkg-deb", "--extract", file, place)
        if "libc6" in self.libraries:
            _use_own_loader(place)
        return _run("dpkg-deb", "--field", *place.glob(f"{self.package}_*.deb"), "Version").strip()


def _use_own_loader(place: Path) -> None:
    """Wrap each program, because on LD_LIBRARY_PATH this C library would break all others."""
    (loader,) = place.glob("usr/lib/*-linux-gnu/ld-linux*")
    for program in [*place.glob("usr/bin/*")]:
        words = loader, "--library-path", loader.parent, program.rename(f"{program}.real")
        program.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, words))} "$@"\n')
        program.chmod(0o755)


def _run(*command: str | Path, cwd: Path | None = None) -> str:
    if not shutil.which(command[0]):
        raise NotInstalled(f"{command[0]} is missing")
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)  # noqa: S603
    if done.returncode:
        raise NotInstalled(done.stderr.strip()[-500:])
    return done.stdout
