"""Search whole logs for signs of a crash, and for the patterns that an adapter forbids."""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gong.harness.cluster.crash_signs import (
    SANITIZER,
    SIGNS,
    TRACEBACK,
    Sign,
    report_at,
    shows_crash,
    shows_dead_thread,
    whole_report,
)
from gong.harness.cluster.log_excerpt import WIDTH_MAX, plain_text
from gong.harness.formatting.plurals import times

type Excuse = Callable[[Path, int, Sign], str | None]
"""Returns the fault that allowed a server to write a sign at this byte of its log, if any."""
type Counts = Callable[[Path, int, str], bool]
"""Returns whether a dead thread or a crash counts, given the offset and the text of its report in this log."""

OF_COMMANDS: Final = ".commands.log"
"""The ending of the logs of test commands. A command may print errors that it has handled."""
_BLOCK_BYTES: Final = 1 << 20
"""A log is read in blocks of whole lines. A line that is longer than a block may be split."""
_CONTEXT_BYTES: Final = 1 << 15
_REPORTS_MAX: Final = 1000
"""The number of reports with one sign that are read in each log. Later ones are only counted."""
_EXCEPTION: Final = re.compile(
    r'(?m)(?:^|^Exception in thread ".*" )([\w.]+(?:Error|Exception))\b| panicked at (\S+:\d+)'
)


@dataclass(slots=True, kw_only=True)
class LogFinding:
    """The lines of one log that show the same kind of problem."""

    log: str
    what: str
    fails: bool
    """Whether it matches a pattern of the adapter, and so fails the run."""
    pattern: str
    """That pattern, if it does."""
    during: str | None
    """The fault that allowed the server to crash."""
    line: int
    """The number of the first of these lines."""
    quote: list[str]
    count: int = 0
    is_dead_thread: bool = False
    """Whether the lines show that a thread has died, and nothing excuses that."""
    is_crash: bool = False
    """The same for another defect, such as a failed assertion."""

    @property
    def exception(self) -> str:
        """The class of the exception or the place of the panic, or "" if the quote shows neither."""
        found = _EXCEPTION.findall("\n".join(self.quote))
        return "".join(found[-1]) if found else ""

    def __str__(self) -> str:
        often = f" {times(self.count)}, first" if self.count > 1 else ""
        place = f"{self.log} has {self.what}{often} at line {self.line:,}"
        if self.during is not None:
            return f"{place}, during {self.during}, when a server is allowed to stop"
        return "\n    ".join((f"{place}:", *self.quote))


def scan_logs(
    directory: Path,
    patterns: Sequence[str] = (),
    excuse: Excuse | None = None,
    counts: Counts = lambda *_: True,
    *,
    apart: Sequence[str] = (),
) -> list[LogFinding]:
    """Return what the files `*.log` show. `excuse` does not apply to the adapter's `patterns`.

    Lines belong to one finding only if they match the same of the regular expressions in `apart`.
    """
    compiled = [re.compile(pattern) for pattern in patterns]
    found: dict[object, LogFinding] = {}
    for log in sorted(filter(Path.is_file, directory.glob("*.log"))):
        reported_until, reports = 0, Counter[Sign]()
        for number, offset, match in _matches(log, compiled):
            during, quote, report = None, [], []
            is_dead = is_crash = False
            if isinstance(match, Sign):
                if match.what == TRACEBACK and number <= reported_until:
                    continue
                what, during = match.what, None if excuse is None else excuse(log, offset, match)
                reports[match] += 1
                if what != TRACEBACK and reports[match] <= _REPORTS_MAX:
                    lines, index = _lines_around(log, offset)
                    whole = whole_report(lines, index)
                    reported_until = number + whole[-1] - index
                    report = lines[whole.start : whole.stop]
                    # A sanitizer reports leaks while its server stops.
                    if during is None and (
                        what == SANITIZER or counts(log, offset, "\n".join(report))
                    ):
                        is_dead, is_crash = (
                            shows_dead_thread(match, report),
                            shows_crash(match, report),
                        )
            else:
                what, quote = f'"{match.re.pattern}"', [_matching_part(match)]
            text = "\n".join(quote or report)
            matches = tuple(bool(re.search(each, text)) for each in apart)
            if (key := (log, what, during, is_dead, is_crash, matches)) not in found:
                found[key] = LogFinding(
                    log=log.name,
                    what=what,
                    fails=not isinstance(match, Sign),
                    pattern="" if isinstance(match, Sign) else match.re.pattern,
                    during=during,
                    line=number,
                    quote=quote or _quote(log, offset),
                    is_dead_thread=is_dead,
                    is_crash=is_crash,
                )
            found[key].count += 1
    return list(found.values())


def _matches(
    log: Path, patterns: Sequence[re.Pattern[str]]
) -> Iterator[tuple[int, int, re.Match[str] | Sign]]:
    """Yield the number and the offset of each line that matches a pattern or has a sign."""
    first = 1
    with log.open("rb") as file:
        while block := file.read(_BLOCK_BYTES) + file.readline(_BLOCK_BYTES):
            offset = file.tell() - len(block)
            signs = [sign for sign in SIGNS if sign.word.encode() in block]
            lines = block.removesuffix(b"\n").split(b"\n") if signs or patterns else ()
            for number, raw in enumerate(lines, start=first):
                line = plain_text(raw)
                if match := next(filter(None, (each.search(line) for each in patterns)), None):
                    yield number, offset, match
                elif sign := next((sign for sign in signs if sign.is_in(line)), None):
                    yield number, offset, sign
                offset += len(raw) + 1
            first += block.count(b"\n")


def _matching_part(match: re.Match[str]) -> str:
    start = max(0, min(match.start(), match.end() - WIDTH_MAX))
    return match.string[start : start + WIDTH_MAX]


def _quote(log: Path, offset: int) -> list[str]:
    """Quote the crash report that has a sign in the line at this offset."""
    lines, index = _lines_around(log, offset)
    return [lines[number].rstrip()[:WIDTH_MAX] for number in report_at(lines, index)]


def _lines_around(log: Path, offset: int) -> tuple[list[str], int]:
    """Return the lines around the one at this offset, and its index among them."""
    with log.open("rb") as file:
        start = file.seek(max(0, offset - _CONTEXT_BYTES))
        before = plain_text(file.read(offset - start)).split("\n")[:-1]
        return before + plain_text(file.read(_CONTEXT_BYTES)).split("\n"), len(before)
