"""Count the errors that the servers have logged, so that a failure can quote the most frequent ones."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gong.findings import Finding, Kind, Level
from gong.harness.cluster.crash_signs import is_about_connection, last_own_frame
from gong.harness.cluster.log_excerpt import plain_text
from gong.harness.diagnosis.logs import LOGS_MAX
from gong.harness.formatting.plurals import times
lazy from gong.harness.files.log_times import read_arrivals
lazy from gong.history.analysis import NS_PER_S

_QUOTED_MAX: Final = 3
_WIDTH_MAX: Final = 1_000
"""Of a longer message, the middle is left out, because the reason is usually at its end."""
_CONTINUED_MAX: Final = 30
_MARGIN_S: Final = 2.0
"""The error behind an outage may be logged a little before it, or only after a timeout."""
_OF_SERVERS: Final = (Kind.NO_SUCCESS, Kind.NEVER_WORKED, Kind.NO_FAILOVER, Kind.CUT_SHORT)
"""The kinds of inconclusive finding that a server's error can explain."""
_LEVEL: Final = re.compile(
    r"""(?:\b(?:level|lvl|severity)["']?[=:]\s*["']?|\[)((?i:[a-z]+))\b"""
    r"|\b(TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|FATAL|PANIC)\b"
    r"|\s([DINWEC]) \| |^([IWEF])\d{4} "
)
"""The levels of structured logs, of most plain ones, of etcd 3.4 and of glog."""
_MILD: Final = frozenset(
    {"trace", "debug", "info", "notice", "warn", "warning", "dbg", "inf", "wrn", *"dinw"}
)
_SEVERE: Final = frozenset({"error", "err", "fatal", "panic", "critical", "crit", *"ecf"})
_ERLANG_PREFIX: Final = re.compile(r".*?\[\w+\] <\d+\.\d+\.\d+>")
"""Erlang's logger may repeat the time, the level and the process on each line of a message."""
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
_FRAME: Final = re.compile(r'\s+(?:at |File "|/|\d+: )')
_COMPARED: Final = 200
"""This much of a line identifies it, and has its level. Other messages may quote no more of it."""


@dataclass(slots=True)
class _Group:
    """Lines that differ only in their numbers and names."""

    first: str
    logs: Counter[str] = field(default_factory=Counter)

    def __str__(self) -> str:
        names = [*self.logs]
        where = ", ".join(names) if len(names) <= _LOGS_NAMED else f"{len(names)} logs"
        return f"{times(self.logs.total())} in {where}: {self.first}"


def errors_behind(
    finding: Finding, logs: Path, *, limit_s: float | None, shown: Sequence[str] = ()
) -> list[str]:
    """Quote the errors that may explain the finding that has decided a run.

    No error explains that gong has tested too little. An outage, whose `time` is when it exceeded
    `limit_s`, is explained only by the errors of that period.
    """
    is_about_test = finding.kind in (Kind.MISTAKE, Kind.INTERNAL_ERROR, Kind.COSTLY_RUN)
    if is_about_test or (finding.level is Level.INCONCLUSIVE and finding.kind not in _OF_SERVERS):
        return []
    period = None
    if finding.kind == Kind.UNAVAILABLE and finding.time is not None and limit_s:
        period = (
            finding.time - (limit_s + _MARGIN_S) * NS_PER_S,
            finding.time + _MARGIN_S * NS_PER_S,
        )
    return frequent_errors(logs, shown=shown, period=period)


def frequent_errors(
    logs: Path, *, shown: Sequence[str] = (), period: tuple[float, float] | None = None
) -> list[str]:
    """Quote the most frequent errors, once for all nodes. `shown` are texts that need no repetition.

    Warnings and errors about connections are left out, because correct servers log them during faults.
    """
    groups: dict[str, _Group] = {}
    quoted = _VARYING.sub("#", "\n".join(shown))
    arrivals = read_arrivals(logs) if period else {}
    for log in sorted(filter(Path.is_file, logs.glob("*.log")))[:LOGS_MAX]:
        begin, end = 0, log.stat().st_size
        if period and (sizes := arrivals.get(log.name)):
            begin = max((each.size for each in sizes if each.time < period[0]), default=0)
            end = max((each.size for each in sizes if each.time <= period[1]), default=0)
        for line, message in _errors_in(_lines(log, begin, end)):
            if _VARYING.sub("#", line[:_COMPARED]) not in quoted:
                group = groups.setdefault(_VARYING.sub("#", message), _Group(message))
                group.logs[log.name] += 1
    ranked = sorted(groups.values(), key=lambda each: -each.logs.total())
    return [*map(str, ranked[:_QUOTED_MAX])]


def _errors_in(lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the first line and the whole of each error.

    One that ends a Python traceback has its place in the user's code.
    """
    traceback, end = None, 0
    for number, line in enumerate(lines):
        if "Traceback (most recent call last)" in line:  # a logger may put its prefix before it
            traceback = number
        elif number < end or line[:1].isspace() or line.startswith("panic("):
            continue  # this is a part of a message, of a stack, or of a page of usage
        elif _is_error(line):
            is_end = traceback is not None and number - traceback < _FRAMES_MAX
            frame = last_own_frame(lines[traceback:number]) if is_end else None
            rest = [*_continuation(line, lines[number + 1 : number + 1 + _CONTINUED_MAX])]
            message = _shortened(" ".join(filter(None, (line, *rest))))
            place = "" if frame is None else f" ({lines[traceback:][frame].strip()})"
            yield line, message + place
            traceback, end = None, number + 1 + len(rest)
        elif number and lines[number - 1][:1].isspace():
            traceback = None


def _continuation(first: str, following: Sequence[str]) -> Iterator[str]:
    """Yield the further lines of a message. A stack trace is not a part of it."""
    prefix = _ERLANG_PREFIX.match(first)
    is_open = first.rstrip().endswith("===")  # the heading of an Erlang report
    for line in following:
        if prefix and line.startswith(prefix[0]):
            yield line.removeprefix(prefix[0]).strip()
        elif is_open or line.startswith("**") or (line[:1].isspace() and not _FRAME.match(line)):
            yield line.strip()
        else:
            return
        is_open = False


def _shortened(message: str) -> str:
    if len(message) <= _WIDTH_MAX:
        return message
    return f"{message[: _WIDTH_MAX // 3]} … {message[-2 * _WIDTH_MAX // 3 :]}"


def _is_mild(line: str) -> bool:
    """Return whether the first level that a line names is below that of an error."""
    for match in _LEVEL.finditer(line[:_COMPARED]):
        if (level := match[match.lastindex or 0].lower()) in _MILD | _SEVERE:
            return level in _MILD
    return False


def _is_error(line: str) -> bool:
    lowered = line.lower()  # searching for the words is much faster than matching the pattern
    has_word = any(word in lowered for word in _WORDS)
    if not (has_word and _ERROR.search(line)):
        return False
    return not (_is_mild(line) or is_about_connection(line) or _CLOSED_IN_GO.search(line))


def _lines(log: Path, begin: int, end: int) -> list[str]:
    with log.open("rb") as file:
        file.seek(begin)
        if end - begin <= 2 * _PART_BYTES:
            return plain_text(file.read(end - begin)).splitlines()
        beginning = plain_text(file.read(_PART_BYTES)).splitlines()[:-1]
        file.seek(end - _PART_BYTES)
        return beginning + plain_text(file.read(_PART_BYTES)).splitlines()[1:]
