"""Notice a change of the files on which a set-up depends."""

import os
import stat
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
from xxhash import xxh3_128_hexdigest

from gong.harness.files.scratch import is_of_a_search
from gong.harness.run.set_up import cache
from gong.harness.virtual import supervisor

type State = dict[str, tuple[int, int]]
"""The size of each file, and the time of its last change."""

_MIRRORS: Final = (".git", ".hg", ".svn", "__pycache__")
_OUTPUTS: Final = (
    ("run.json", "plan.json"),
    ("suite.json", "junit.xml"),
    ("search.json", "search.html"),
    ("latest/run.json",),
)
"""The files by which the directory of a run, a suite, a search or several runs is recognized."""
_OF_THE_RUNNING_SYSTEM: Final = ("/dev/", "/proc/", "/run/", "/sys/")
_TEMPORARY: Final = "/tmp"  # noqa: S108 - a run has its own
_HARNESS: Final = Path(__file__).parents[2]
"""A run starts from a snapshot, so it does not read gong's own modules."""


class UsedFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The paths that the processes of a set-up have named, whether or not they exist."""

    named: frozenset[bytes] = frozenset()
    listed: frozenset[bytes] = frozenset()
    written: frozenset[bytes] = frozenset()

    def __or__(self, other: UsedFiles) -> UsedFiles:
        return UsedFiles(
            named=self.named | other.named,
            listed=self.listed | other.listed,
            written=self.written | other.written,
        )


def read_used_files(log: Path, programs: Iterable[str], *, skips_containers: bool) -> UsedFiles:
    """Read the file of the supervisor's option `--used`."""
    ignored = (*_OF_THE_RUNNING_SYSTEM, f"{cache.directory().parent}/")
    words = os.fsdecode(log.read_bytes()).split("\0")[:-1]
    words += (f"mr{each}" for each in (*programs, supervisor.program()))
    by_use = defaultdict[str, set[bytes]](set)
    for word in words:
        place, use, path = word[0], word[1], str(Path(word[2:]))
        is_ignored = f"{path}/".startswith(ignored) or "/__pycache__" in path or path == _TEMPORARY
        if not (is_ignored or (skips_containers and place == "c")):
            by_use[use].add(os.fsencode(path))
    return UsedFiles(
        named=frozenset().union(*by_use.values()),
        listed=frozenset(by_use["l"]),
        written=frozenset(by_use["w"]),
    )


def digest_of(state: State) -> str:
    """Return a hash that changes with any of the files."""
    return xxh3_128_hexdigest(ascii(sorted(state.items())).encode())


def state_of(sources: Sequence[Path], out: Path, used: UsedFiles) -> State:
    """Return the state of all files below `sources`, and of those that a set-up has used or listed."""
    out = out.parent if is_of_a_search(out) else out
    files = _state_of_used(used, out) | _state_below([*sources, _HARNESS], out)
    # gong's own output may be redirected to a file in the project.
    outputs = {os.path.realpath(f"/proc/{pid}/fd/{n}") for pid in _ancestors() for n in (1, 2)}
    return {path: each for path, each in files.items() if path not in outputs}


def _state_of_used(used: UsedFiles, out: Path) -> State:
    paths = [Path(os.fsdecode(each)) for each in used.named]
    for folder in (Path(os.fsdecode(each)) for each in used.listed):
        with suppress(OSError):
            paths += folder.iterdir()
    files: State = {}
    for path in paths:
        if os.path.islink(path):  # noqa: PTH114 - this never raises
            files[f"{path} -> {os.path.realpath(path)}"] = 0, 0
        with suppress(OSError):  # programs look for many files that do not exist
            status = path.stat()
            if stat.S_ISREG(status.st_mode):
                files[str(path)] = status.st_size, status.st_ctime_ns
            elif not _is_left_out(path, out):
                files[str(path)] = 0, 0
    return files


def _state_below(sources: Sequence[Path], out: Path) -> State:
    files: State = {}
    roots = [*dict.fromkeys(map(Path.resolve, sources))]
    for root in roots:  # the list grows by the targets of links
        if root.is_file():
            files[str(root)] = root.stat().st_size, root.stat().st_ctime_ns
        for directory, folders, names in os.walk(root):
            folders[:] = [n for n in folders if not _is_left_out(Path(directory, n), out)]
            for folder in (Path(directory, name) for name in folders):
                target = folder.resolve() if folder.is_symlink() else folder
                files[f"{folder} -> {target}"] = 0, 0
                if target != folder and target not in (*roots, *root.parents, out):
                    roots.append(target)
            for path in (f"{directory}/{name}" for name in names):
                files[path] = 0, 0
                with suppress(OSError):  # a link may lead nowhere
                    status = os.stat(path)  # noqa: PTH116 - a project has many files
                    files[path] = status.st_size, status.st_ctime_ns
    return files


def _is_left_out(folder: Path, out: Path) -> bool:
    """Return whether a folder only mirrors other files, or holds gong's own output."""
    if folder.name in _MIRRORS or folder == out or is_of_a_search(folder):
        return True
    return any(all(os.access(folder / name, os.F_OK) for name in each) for each in _OUTPUTS)


def _ancestors() -> Iterator[int]:
    """Yield this process and those above it, one of which may write gong's output to a file."""
    pid = os.getpid()
    with suppress(OSError):  # the processes of other users may be hidden
        while pid > 1:
            os.readlink(f"/proc/{pid}/fd/1")  # noqa: PTH115 - it raises for such a process
            yield pid
            pid = _parent_of(pid)


def _parent_of(pid: int) -> int:
    after_command = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2]
    _state, parent, *_ = after_command.split()
    return int(parent)
