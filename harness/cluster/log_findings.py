"""Search whole logs for signs of a crash, and for the patterns that an adapter forbids."""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TypeAlias

from gong.harness.cluster.crash_signs import SIGNS, report_at
from gong.harness.cluster.log_excerpt import WIDTH_MAX, plain_text
from gong.harness.plurals import times

Excuse: TypeAlias = Callable[[Path, int], str | None]
"""Returns the fault that allowed a server to crash when it wrote this byte of its log, if any."""

_BLOCK_BYTES: Final = 1 << 20
"""A log is read in blocks of whole lines. A line that is longer than a block may be split."""
_CONTEXT_BYTES: Final = 1 << 15


@dataclass(slots=True, kw_only=True)
class LogFinding:
    """The lines of one log that show the same kind of problem."""

    log: str
    what: str
    fails: bool
    """Whether it matches a pattern of the adapter, and so fails the run."""
    during: str | None
    """The fault that allowed the server to crash."""
    line: int
    """The number of the first of these lines."""
    quote: list[str]
    count: int = 0

    def __str__(self) -> str:
        often = f" {times(self.count)}, first" if self.count > 1 else ""
        place = f"{self.log} has {self.what}{often} at line {self.line:,}"
        if self.during is not None:
            return f"{place}, during {self.during}, when a server is allowed to stop"
        return "\n    ".join((f"{place}:", *self.quote))


def scan_logs(
    directory: Path, patterns: Sequence[str] = (), excuse: Excuse | None = None
) -> list[LogFinding]:
    """Return what the files `*.log` show. `excuse` does not apply to the adapter's `patterns`."""
    compiled = [re.compile(pattern) for pattern in patterns]
    found: dict[object, LogFinding] = {}
    for log in sorted(filter(Path.is_file, directory.glob("*.log"))):
        for number, offset, what, forbidden in _matches(log, compiled):
            fails = forbidden is not None
            during = None if fails or excuse is None else excuse(log, offset)
            if (key := (log, what, during)) not in found:
                quote = _report(log, offset) if forbidden is None else [forbidden]
                found[key] = LogFinding(
                    log=log.name, what=what, fails=fails, during=during, line=number, quote=quote
                )
            found[key].count += 1
    return list(found.values())


def _matches(
    log: Path, patterns: Sequence[re.Pattern[str]]
) -> Iterator[tuple[int, int, str, str | None]]:
    """Yield each matching line's number, offset and description, and its text if it is forbidden."""
    first = 1
    with log.open("rb") as file:
        while block := file.read(_BLOCK_BYTES) + file.readline(_BLOCK_BYTES):
            offset = file.tell() - len(block)
            signs = [sign for sign in SIGNS if sign.word.encode() in block]
            lines = block.removesuffix(b"\n").split(b"\n") if signs or patterns else ()
            for number, raw in enumerate(lines, start=first):
                line = plain_text(raw)
                if match := next(filter(None, (each.search(line) for each in patterns)), None):
                    start = max(0, min(match.start(), match.end() - WIDTH_MAX))
                    yield number, offset, f'"{match.re.pattern}"', line[start : start + WIDTH_MAX]
                elif sign := next((sign for sign in signs if sign.is_in(line)), None):
                    yield number, offset, sign.what, None
                offset += len(raw) + 1
            first += block.count(b"\n")


def _report(log: Path, offset: int) -> list[str]:
    """Quote the crash report that has a sign in the line at this offset."""
    with log.open("rb") as file:
        start = file.seek(max(0, offset - _CONTEXT_BYTES))
        before = plain_text(file.read(offset - start)).split("\n")[:-1]
        lines = before + plain_text(file.read(_CONTEXT_BYTES)).split("\n")
    return [lines[number].rstrip()[:WIDTH_MAX] for number in report_at(lines, len(before))]
