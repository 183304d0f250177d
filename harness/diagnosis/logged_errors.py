"""Count the errors that the servers have logged, so that a failure can quote the most frequent ones."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gong.harness.cluster.crash_signs import is_about_connection, last_own_frame
from gong.harness.cluster.log_excerpt import plain_text
from gong.harness.diagnosis.logs import LOGS_MAX
from gong.harness.formatting.plurals import times

_QUOTED_MAX: Final = 3
_WIDTH_MAX: Final = 200
_LOGS_NAMED: Final = 3
_PART_BYTES: Final = 1 << 20
"""Of a larger log, only this much of its beginning and of its end is read."""
_WORDS: Final = ("erro", "fatal", "panic", "exception")
_ERROR: Final = re.compile(
    r"(?:(?i:(?<![\w/.-])(?:error?|fatal|panic(?:ked)?|exception))|[a-z](?:Error|Exception))\b"
    r"""(?!["']?\s*[=:]\s*(?:<nil>|nil\b|null\b|None\b|false\b|0\b|""|''))"""
)
"""A field such as `error=null` says that there was none."""
_VARYING: Final = re.compile(r"""\w*\d\w*|(?<!\w)'[^' ]*'""")
_CLOSED_IN_GO: Final = re.compile(r"https?://\S+: EOF$")
"""Without a URL, the same word may report a truncated file."""
_FRAMES_MAX: Final = 200


@dataclass(slots=True)
class _Group:
    """Lines that differ only in their numbers and names."""

    first: str
    logs: Counter[str] = field(default_factory=Counter)

    def __str__(self) -> str:
        names = [*self.logs]
        where = ", ".join(names) if len(names) <= _LOGS_NAMED else f"{len(names)} logs"
        return f"{times(self.logs.total())} in {where}: {self.first}"


def frequent_errors(logs: Path, *, shown: Sequence[str] = ()) -> list[str]:
    """Quote the most frequent errors, once for all nodes. `shown` are texts that need no repetition.

    Errors about connections are left out, because correct servers log them during faults.
    """
    groups: dict[str, _Group] = {}
    quoted = _VARYING.sub("#", "\n".join(shown))
    for log in sorted(filter(Path.is_file, logs.glob("*.log")))[:LOGS_MAX]:
        for line, frame in _errors_in(log):
            if (pattern := _VARYING.sub("#", line)) not in quoted:
                group = _Group(f"{line} ({frame})" if frame else line)
                groups.setdefault(pattern + frame, group).logs[log.name] += 1
    ranked = sorted(groups.values(), key=lambda each: -each.logs.total())
    return [*map(str, ranked[:_QUOTED_MAX])]


def _errors_in(log: Path) -> Iterator[tuple[str, str]]:
    """Yield each error, with its place in the user's code if it ends a Python traceback."""
    lines, traceback = _lines(log), None
    for number, line in enumerate(lines):
        if "Traceback (most recent call last)" in line:  # a logger may put its prefix before it
            traceback = number
        elif line[:1].isspace() or line.startswith("panic("):
            continue  # this is a part of a stack, or of a page of usage
        elif _is_error(line):
            is_end = traceback is not None and number - traceback < _FRAMES_MAX
            frame = last_own_frame(lines[traceback:number]) if is_end else None
            yield line[:_WIDTH_MAX], "" if frame is None else lines[traceback:][frame].strip()
            traceback = None
        elif number and lines[number - 1][:1].isspace():
            traceback = None


def _is_error(line: str) -> bool:
    lowered = line.lower()  # searching for the words is much faster than matching the pattern
    has_word = any(word in lowered for word in _WORDS)
    if not (has_word and _ERROR.search(line)):
        return False
    return not (is_about_connection(line) or _CLOSED_IN_GO.search(line))


def _lines(log: Path) -> list[str]:
    with log.open("rb") as file:
        if log.stat().st_size <= 2 * _PART_BYTES:
            return plain_text(file.read()).splitlines()
        beginning = plain_text(file.read(_PART_BYTES)).splitlines()[:-1]
        file.seek(-_PART_BYTES, 2)
        return beginning + plain_text(file.read(_PART_BYTES)).splitlines()[1:]
