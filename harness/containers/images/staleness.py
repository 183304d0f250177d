"""Find the source files that have changed since an image was built."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

_YEAR_2000: Final = 946_684_800
"""Reproducible builds, such as those of Bazel, Nix and Buildpacks, claim an earlier date."""
_GENERATED: Final = frozenset({"__pycache__", "node_modules"})
_MARKS_OF_OUTPUT: Final = (
    *("run.json", "shrink.json", "suite.json"),
    *("pyvenv.cfg", "oci-layout", "CACHEDIR.TAG"),
)
_NOT_SOURCES: Final = re.compile(r"(docker-)?compose(\..*)?\.ya?ml|.*\.(log|tar(\.\w+)?|tgz)")
_CONTENTS_OF_TESTING: Final = {
    ".py": re.compile(rb"(?m)^(from|import) (.*, )?gong\b"),
    ".json": re.compile(rb'\A\{\s*"version": \d+,\s*"test": '),  # a stored failure
}
_WILDCARDS: Final = {"**/": "(.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}


@cache
def changed_since(built: float, sources: tuple[Path, ...]) -> Path | None:
    """Return the newest of the source files that are newer than an image, if there is one.

    Hidden files, what `.dockerignore` excludes, and the files of testing do not count. The result is
    cached, because each run of a search asks.
    """
    if built < _YEAR_2000:
        return None
    newest, newest_time = None, built + 1  # some builders round down to seconds
    for source in sources:
        for file in _files_in(source) if source.is_dir() else [source]:
            with suppress(OSError):  # a file that cannot be read cannot be built from either
                if (modified := file.lstat().st_mtime) > newest_time and not _is_of_testing(file):
                    newest, newest_time = file, modified
    return newest


def _is_of_testing(file: Path) -> bool:
    """Return whether a file is a Compose file, an archive, a test of gong, or gong's output."""
    if _NOT_SOURCES.fullmatch(file.name) or not file.is_file():
        return True
    if any(file.samefile(f"/proc/self/fd/{output}") for output in (1, 2)):
        return True
    contents = _CONTENTS_OF_TESTING.get(file.suffix)
    return bool(contents and contents.search(file.read_bytes()))


def _files_in(context: Path) -> Iterator[Path]:
    rules = _ignore_rules(context)
    has_exceptions = any(is_exception for _, is_exception in rules)

    def is_ignored(path: Path) -> bool:
        relative = path.relative_to(context).as_posix()
        matching = [is_exception for pattern, is_exception in rules if pattern.fullmatch(relative)]
        return bool(matching) and not matching[-1]

    def may_have_sources(directory: Path) -> bool:
        if directory.name.startswith(".") or directory.name in _GENERATED:
            return False
        is_generated = any(os.path.lexists(directory / each) for each in _MARKS_OF_OUTPUT)
        return not is_generated and (has_exceptions or not is_ignored(directory))

    for directory, directories, files in os.walk(context):
        directories[:] = [name for name in directories if may_have_sources(Path(directory, name))]
        paths = (Path(directory, name) for name in files if not name.startswith("."))
        yield from (path for path in paths if not is_ignored(path))


def _ignore_rules(context: Path) -> list[tuple[re.Pattern[str], bool]]:
    """Return the patterns of `.dockerignore`, each with whether it is an exception."""
    try:
        lines = (context / ".dockerignore").read_text(errors="replace").splitlines()
    except OSError:
        return []
    rules = []
    for line in map(str.strip, lines):
        if line and not line.startswith("#"):
            pattern = os.path.normpath(line.removeprefix("!").strip()).strip("/")
            parts = re.findall(r"\*\*/?|\[\^?\w[\w-]*\]|.", pattern)
            with suppress(re.error):  # Docker reports that when it builds
                expression = re.compile("".join(map(_expression, parts)) + "(/.*)?")
                rules.append((expression, line.startswith("!")))
    return rules


def _expression(part: str) -> str:
    return _WILDCARDS.get(part) or (part if len(part) > 1 else re.escape(part))
