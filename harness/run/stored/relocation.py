"""Find the files of a stored run's test when it is replayed in another directory or checkout."""

import os
import re
import shlex
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from gong.harness.adapters.catalogue import MAELSTROM, MAELSTROM_TEST
from gong.harness.planning.options import RunOptions

_LIKE_A_PATH: Final = re.compile(r"[./]\w")
_FILE_OF_REFERENCE: Final = re.compile(r"^.*\.(py(?=:|$)|ya?ml$)")
"""The file in FILE.py or FILE.py:NAME, or a Compose file."""


@dataclass(frozen=True, slots=True)
class Relocation:
    """The working directory of a run, and the one that takes its place."""

    old: Path
    new: Path

    def path(self, name: str) -> str:
        """Return the name under which this process finds a file of the run."""
        if Path(name).is_relative_to(self.old) and self.old != self.new:
            moved = self.new / Path(name).relative_to(self.old)
        elif self.new != Path.cwd():
            moved = self.new / name
        else:
            return name
        return str(moved) if os.access(moved, os.F_OK) else name

    def options(self, options: RunOptions) -> RunOptions:
        """Return the options with the present names of the files that they mention."""
        return _with_paths(options, self.path)


def relocation_for(run: Path, options: RunOptions, old: Path) -> Relocation:
    """Choose the directory that has the most files of the test. The current one wins a tie."""
    names: list[Path] = []

    def collect(name: str) -> str:
        if (old / name).is_relative_to(old):
            names.append((old / name).relative_to(old))
        return name

    def files_in(directory: Path) -> int:
        return sum(os.access(directory / name, os.F_OK) for name in names)

    _with_paths(options, collect)
    best = max(_candidates(run, old), key=files_in)
    if not files_in(best) and os.access(old, os.X_OK):
        best = old
    return Relocation(old, best)


def _candidates(run: Path, old: Path) -> Iterator[Path]:
    yield from (Path.cwd(), old)
    yield from Path.cwd().parents
    yield from run.resolve().parents


def with_absolute_paths(options: RunOptions) -> RunOptions:
    """Return the options with one spelling for each of their files."""
    return _with_paths(options, os.path.abspath)


def _with_paths(options: RunOptions, change: Callable[[str], str]) -> RunOptions:
    """Apply `change` to each name of a file in the options."""

    def changed(name: str) -> str:
        kind, _, command = name.partition(":")
        if kind in {MAELSTROM, MAELSTROM_TEST}:
            try:
                words = shlex.split(command)
            except ValueError:  # preparing the run reports this
                return name
            new = [change(word) if _LIKE_A_PATH.search(word) else word for word in words]
            return name if new == words else f"{kind}:{shlex.join(new)}"
        return _FILE_OF_REFERENCE.sub(lambda file: change(file[0]), name)

    return replace(
        options,
        system=changed(options.system),
        test=options.test and changed(options.test),
        images=options.images and change(options.images),
        workload_file=options.workload_file and changed(options.workload_file),
        fault_files=tuple(map(changed, options.fault_files)),
    )
