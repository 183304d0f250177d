"""Find the program, script or module of a command in the user's project.

A server runs in its data directory, where `./server` does not exist. Only the code is looked up. If gong
rewrote other arguments too, the nodes might share a data file, and would change the user's copy.
"""

import os
import re
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.machinery import PathFinder
from pathlib import Path
from typing import Final, Self

from gong.harness.cluster.interface import Node, System, search_path
from gong.harness.user_code import is_users
from gong.introspection.ownership import is_installed

_RUNNERS: Final = re.compile(
    r"(python|pypy)[\d.]*t?|(ba|da|z)?sh|node|deno|bun|tsx|ts-node|java|dotnet|ruby|perl|php|lua"
    r"|elixir|escript|env|nice|setpriv|stdbuf|uv"
)
"""Programs whose first operand is the code to run."""
_WITH_VALUES: Final = ("-X", "-W", "-n", "-r", "--require", "--import")
"""Their options whose value is not that operand."""
_CLASS_PATHS: Final = ("-cp", "-classpath", "--class-path")


@dataclass(frozen=True, slots=True)
class Project:
    """The places in which gong looks for what a node's data directory lacks."""

    data: Path
    directories: Sequence[Path]

    @classmethod
    def of(cls, system: System, node: Node) -> Self:
        """Return the adapter's directory and the current one. Included adapters need neither."""
        code = getattr(system.command, "__code__", None)
        if code is None or not is_users(system.command):
            return cls(node.data, ())
        return cls(node.data, (Path(code.co_filename).absolute().parent, Path.cwd()))

    def find(self, name: str) -> str | None:
        """Return the absolute form of a relative path that exists only in the project."""
        if os.access(self.data / name, os.F_OK):
            return None
        paths = (directory / name for directory in self.directories)
        return next((str(path) for path in paths if os.access(path, os.F_OK)), None)

    def resolve(self, command: Sequence[str], path: str | None = None) -> list[str]:
        """Return the command with absolute paths to its code. `path` is the server's PATH."""
        words = list(command)
        if not self.directories:
            return words
        for index in _places_of_code(words):
            word = words[index]
            if index and words[index - 1] in _CLASS_PATHS:
                words[index] = os.pathsep.join(map(self._class_path, word.split(os.pathsep)))
            elif "/" in word or not shutil.which(word, path=path or search_path()):
                words[index] = self.find(word) or word
        return words

    def resolve_for_host(self, command: Sequence[str]) -> list[str]:
        """Do the same for another machine, to which gong copies only single files.

        The bare name of a program is for that machine's PATH, which may have more than this one's.
        """
        words = list(command)
        for index, resolved in enumerate(self.resolve(command)):
            is_bare_program = index == 0 and "/" not in command[0]
            if not is_bare_program and os.path.isfile(resolved):  # noqa: PTH113 - any word is allowed
                words[index] = resolved
        return words

    def _class_path(self, entry: str) -> str:
        if entry == ".":
            return os.pathsep.join([entry, *map(str, self.directories)])
        if entry.endswith("/*") and (directory := self.find(entry.removesuffix("/*"))):
            return f"{directory}/*"
        return self.find(entry) or entry

    def import_root(self, command: Sequence[str]) -> Path | None:
        """Return the directory that `python -m MODULE` needs on its path, if any."""
        if "-m" not in command[:-1]:
            return None
        package = command[command.index("-m") + 1].partition(".")[0]
        found = self.find(package) or self.find(f"{package}.py")
        return Path(found).parent if found and not _is_installed_package(package) else None


def _is_installed_package(name: str) -> bool:
    """The project must not hide such a package, with its uncompiled source or an adapter of its name."""
    spec = PathFinder.find_spec(name, [*filter(is_installed, map(str, sys.path))])
    return spec is not None and spec.has_location


def _places_of_code(words: Sequence[str]) -> list[int]:
    """Return the indices of the program, and of what an interpreter or a wrapper is told to run."""
    places = []
    for index, word in enumerate(words):
        previous = words[index - 1] if index else ""
        if word in ("-c", "-m"):
            break
        is_subcommand = word == "run" and Path(previous).name in ("uv", "deno", "bun")
        if re.match(r"-|\w+=", word) or previous in _WITH_VALUES or is_subcommand:
            continue
        places.append(index)
        if not _RUNNERS.fullmatch(Path(word).name):
            break
    return places
