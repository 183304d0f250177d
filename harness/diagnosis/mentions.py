"""Find the lines of the servers' logs that contain the values of a violation.

The built-in workloads write each value only once, so these lines show which nodes handled a write.
"""

import re
from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from math import inf
from pathlib import Path
from typing import Final

from gong.harness.diagnosis.logs import named_logs
from gong.harness.formatting.text import log_text
from gong.history import Operation

AT_EACH_END: Final = 10
"""Of the lines of one log that contain one value, this many of the first and of the last are kept."""
MEGABYTES_MAX: Final = 64
"""Of a larger log, only the beginning is searched."""
_VALUES_MAX: Final = 8
_PREFIX: Final = 40
"""A longer value is found by this many of its first characters, because logs abbreviate it."""
_CONTEXT_BYTES: Final = 140
"""How much of a long line is kept on each side of the value."""
_SEARCHABLE: Final = re.compile(r"(?!-?\d{1,2}$).{2,}")
"""A single character or a number below 100 occurs in most logs by coincidence."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mention:
    """A line of a log, split around the value that it contains."""

    log: str
    time: int | None
    """When the line arrived, or None if that was not recorded."""
    before: str
    value: str
    after: str


def mentions_of(
    steps: Sequence[Operation], directories: Sequence[Path], *, since: float
) -> list[Mention]:
    """Return the log lines that contain a value of these operations, in the order of time.

    `since` is the start of the history. An earlier line can contain a value only by coincidence.
    """
    patterns = [_as_whole_word(value) for value in _values_of(steps)]
    if not patterns:
        return []
    found = []
    for name, path, arrivals in named_logs(directories, {step.node for step in steps}):
        with path.open("rb") as file:
            content = file.read(MEGABYTES_MAX << 20)
        start = max((each.size for each in arrivals if each.time < since), default=0)
        by_line: dict[int, re.Match[bytes]] = {}
        for pattern in patterns:
            matches = pattern.finditer(content, start)
            first = list(islice(matches, AT_EACH_END))
            for match in (*first, *deque(matches, AT_EACH_END)):
                by_line.setdefault(match.end(), match)
        for line_end, match in sorted(by_line.items()):
            index = bisect_left(arrivals, line_end, key=lambda arrival: arrival.size)
            time = arrivals[index].time if index < len(arrivals) else None
            found.append(_mention(name, time, match))
    return sorted(found, key=lambda each: inf if each.time is None else each.time)


def _values_of(steps: Sequence[Operation]) -> list[str]:
    """Return the arguments and the single results. A collection that was read has unrelated values."""
    values: list[object] = []
    for step in steps:
        if step.f == "txn" and isinstance(step.value, list | tuple):
            # A micro-operation begins with its name and its key.
            values += (micro[2:] for micro in step.value if isinstance(micro, list | tuple))
        else:
            values.append(step.value)
        if isinstance(step.output, str | int):
            values.append(step.output)
    distinct = dict.fromkeys(filter(_SEARCHABLE.fullmatch, _scalars(values)))
    return list(distinct)[:_VALUES_MAX]


def _scalars(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list | tuple):
        for each in value:
            yield from _scalars(each)
    elif isinstance(value, str | int) and not isinstance(value, bool):
        yield str(value)


def _as_whole_word(value: str) -> re.Pattern[bytes]:
    """Match the value and the rest of its line, but not inside a word, a time or a version.

    The pattern begins with the value and then looks back, because `re` finds a literal prefix quickly.
    """
    text = re.escape(value[:_PREFIX])
    starts_word = rf"(?<!\w{text})(?<!\d\.{text})"
    # Logs have colour codes, and escape the separators of binary messages.
    after_escape = rf"(?<=\dm{text})|(?<=\\[nrt]{text})|(?<=\\x..{text})|(?<=\\\d\d\d{text})"
    ends_word = r"(?!\w|\.\d)" if len(value) <= _PREFIX and value[-1].isalnum() else ""
    pattern = rf"({text})(?:{starts_word}|{after_escape}){ends_word}.*"
    return re.compile(pattern.encode(errors="surrogatepass"))


def _mention(log: str, time: int | None, match: re.Match[bytes]) -> Mention:
    def text(begin: int, end: int) -> str:
        return log_text(match.string[begin:end].decode(errors="backslashreplace"))

    start, end = match.span(1)
    line_start = match.string.rfind(b"\n", 0, start) + 1
    first = max(line_start, start - _CONTEXT_BYTES)
    last = min(match.end(), end + _CONTEXT_BYTES)
    return Mention(
        log=log,
        time=time,
        before=("…" if first > line_start else "") + text(first, start),
        value=text(start, end),
        after=text(end, last) + ("…" if last < match.end() else ""),
    )
