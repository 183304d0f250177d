"""Search whole logs for signs of a crash, and for the patterns that an adapter forbids."""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from gong.harness.cluster.crash_signs import (
    SANITIZER,
    SIGNS,
    TRACEBACK,
    Cause,
    Sign,
    cause_of,
    ends_thread,
    report_at,
    whole_report,
)
from gong.harness.cluster.log_excerpt import WIDTH_MAX, plain_text
from gong.harness.formatting.plurals import times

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
    is_doubtful: bool = False
    """Whether a thread has died of an error that a fault may or may not explain."""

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


@dataclass(frozen=True, slots=True, kw_only=True)
class Circumstances:
    """What the faults of a run say about the report at some byte of a log. By default, there are none."""

    excuse: Callable[[Path, int], str | None] = lambda *_: None
    """Returns the fault that allowed the server to crash, if any."""
    earlier_fault: Callable[[Path, int], str | None] = lambda *_: None
    """Returns a fault whose errors may have spread to the server, if any."""
    counts: Callable[[Path, int, str], bool] = lambda *_: True
    """Returns whether a dead thread or a crash counts, given also the text of its report."""


class _Reading(NamedTuple):
    """The fields of a `LogFinding` that say how serious a report is."""

    during: str | None = None
    is_dead_thread: bool = False
    is_crash: bool = False
    is_doubtful: bool = False


def scan_logs(
    directory: Path,
    patterns: Sequence[str] = (),
    circumstances: Circumstances | None = None,
    *,
    apart: Sequence[str] = (),
) -> list[LogFinding]:
    """Return what the files `*.log` show. No fault excuses the adapter's `patterns`.

    Lines belong to one finding only if they match the same of the regular expressions in `apart`.
    """
    compiled = [re.compile(pattern) for pattern in patterns]
    circumstances = circumstances or Circumstances()
    found: dict[object, LogFinding] = {}
    for log in sorted(filter(Path.is_file, directory.glob("*.log"))):
        reported_until, reports = 0, Counter[Sign]()
        for number, offset, match in _matches(log, compiled):
            reading, quote, report = _Reading(), [], []
            if isinstance(match, Sign):
                if match.what == TRACEBACK and number <= reported_until:
                    continue
                reports[match] += 1
                if match.may_be_defect and reports[match] <= _REPORTS_MAX:
                    lines, index = _lines_around(log, offset)
                    whole = whole_report(lines, index)
                    reported_until = number + whole[-1] - index
                    report = lines[whole.start : whole.stop]
                what, reading = match.what, _read(match, report, log, offset, circumstances)
            else:
                what, quote = f'"{match.re.pattern}"', [_matching_part(match)]
            text = "\n".join(quote or report)
            matches = tuple(bool(re.search(each, text)) for each in apart)
            if (key := (log, what, reading, matches)) not in found:
                found[key] = LogFinding(
                    log=log.name,
                    what=what,
                    fails=not isinstance(match, Sign),
                    pattern="" if isinstance(match, Sign) else match.re.pattern,
                    line=number,
                    quote=quote or _quote(log, offset),
                    **reading._asdict(),
                )
            found[key].count += 1
    return list(found.values())


def _read(
    sign: Sign, report: Sequence[str], log: Path, offset: int, circumstances: Circumstances
) -> _Reading:
    """Judge one report, which is empty if it was only counted."""
    if excuse := circumstances.excuse(log, offset):
        return _Reading(excuse)
    if sign.what == SANITIZER:  # it reports leaks while its server stops
        return _Reading(is_crash=True)
    fault = circumstances.earlier_fault(log, offset)
    is_defect = report and (sign.is_crash or ends_thread(sign, report))
    if not (is_defect and circumstances.counts(log, offset, "\n".join(report))):
        return _Reading(fault)
    cause = cause_of(sign, report)
    if cause is Cause.CONNECTION:
        return _Reading(fault)
    if cause is Cause.IN_HANDLER or (cause is Cause.UNKNOWN and fault):
        return _Reading(is_doubtful=True)
    return _Reading(is_dead_thread=not sign.is_crash, is_crash=sign.is_crash)


def _matches(
    log: Path, patterns: Sequence[re.Pattern[str]]
) -> Iterator[tuple[int, int, re.Match[str] | Sign]]:
    """Yield the number and the offset of each line that matches a pattern or has a sign."""
    first, previous = 1, ""
    with log.open("rb") as file:
        while block := file.read(_BLOCK_BYTES) + file.readline(_BLOCK_BYTES):
            offset = file.tell() - len(block)
            signs = [sign for sign in SIGNS if sign.word.encode() in block]
            lines = block.removesuffix(b"\n").split(b"\n") if signs or patterns else ()
            for number, raw in enumerate(lines, start=first):
                line = plain_text(raw)
                if match := next(filter(None, (each.search(line) for each in patterns)), None):
                    yield number, offset, match
                elif sign := next((sign for sign in signs if sign.is_in(line, previous)), None):
                    yield number, offset, sign
                previous = line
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
