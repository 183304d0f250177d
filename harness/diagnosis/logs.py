"""Select the lines that the servers logged closest in time to a violation, or to other moments.

`gong.harness.files.log_times` recorded when each part of a log arrived. The reading is bounded, so the size
of a log does not matter.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Final

from gong.harness.files.log_times import Arrival, read_arrivals
from gong.harness.formatting.text import log_text

LINES_MAX: Final = 100
"""The number of lines that are shown of each log."""
LOGS_MAX: Final = 16
_PART_BYTES_MAX: Final = 64 * 1024
"""Of a larger burst of output, only the end is read."""
_PARTS_MAX: Final = 2_000
"""Limits the reading of a log that has no line breaks."""
_TAIL_BYTES_MAX: Final = 16 << 20
"""Of a larger log, `timed_lines` reads only the end."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LogLine:
    """One line of a log."""

    log: str
    time: int | None
    """When the end of the line had arrived, or None if that was not recorded."""
    text: str
    follows_gap: bool
    """Whether the line before it is left out."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LogRow:
    """A line of a log, or an event of the history that is shown among the lines."""

    at: str
    source: str
    text: str
    style: str
    """The row's class in the style sheet."""


@dataclass(frozen=True, slots=True)
class _Part:
    begin: int
    end: int
    time: int | None


def log_lines(
    directories: Sequence[Path],
    moments: Sequence[float],
    nodes: Collection[str | None] = (),
    *,
    most: int = LINES_MAX,
) -> list[LogLine]:
    """Return the `most` lines of each `*.log` that are closest to any of these times, log by log.

    If there are too many logs, those of `nodes` are kept.
    """
    found: list[LogLine] = []
    for name, path, arrivals in named_logs(directories, nodes):
        parts = _parts(arrivals, path.stat().st_size)
        with path.open("rb") as file:
            found += _closest(file, name, parts, sorted(moments), most)
    return found


def named_logs(
    directories: Sequence[Path], nodes: Collection[str | None]
) -> Iterator[tuple[str, Path, Sequence[Arrival]]]:
    """Yield the name, the path and the arrivals of each log, starting with those of `nodes`."""
    for directory in directories:
        arrivals = read_arrivals(directory)
        paths = filter(Path.is_file, directory.glob("*.log"))
        for path in sorted(paths, key=lambda path: (path.stem not in nodes, path))[:LOGS_MAX]:
            name = path.stem if len(directories) == 1 else f"{directory.parent.name}/{path.stem}"
            yield log_text(name), path, arrivals.get(path.name, ())


def timed_lines(directory: Path) -> Iterator[LogLine]:
    """Yield the lines of each `*.log` whose times are known, log by log. Their text is raw."""
    arrivals = read_arrivals(directory)
    for path in sorted(filter(Path.is_file, directory.glob("*.log")))[:LOGS_MAX]:
        sizes = arrivals.get(path.name, [])
        with path.open("rb") as file:
            if (skipped := path.stat().st_size - _TAIL_BYTES_MAX) > 0:
                file.seek(skipped)
            while line := file.readline(_PART_BYTES_MAX):
                index = bisect_left(sizes, file.tell(), key=lambda arrival: arrival.size)
                if index < len(sizes) and line.strip():
                    text = line.decode(errors="backslashreplace").rstrip()
                    yield LogLine(
                        log=path.stem, time=sizes[index].time, text=text, follows_gap=False
                    )


def _parts(arrivals: Sequence[Arrival], size: int) -> list[_Part]:
    parts, begin = [], 0
    for end, time in (*((each.size, each.time) for each in arrivals), (size, None)):
        if begin < end <= size:
            parts.append(_Part(begin, end, time))
            begin = end
    return parts


def _closest(
    file: BinaryIO, log: str, parts: Sequence[_Part], moments: Sequence[float], most: int
) -> Iterator[LogLine]:
    def distance(part: _Part) -> float:
        if (time := part.time) is None:
            return 0
        after = bisect_left(moments, time)
        return min(abs(time - moment) for moment in moments[max(after - 1, 0) : after + 1])

    chosen: list[tuple[int, bytes, int | None]] = []
    for part in sorted(parts, key=distance)[:_PARTS_MAX]:
        lines = _lines(file, part, is_last=part is parts[-1])
        chosen += [(offset, line, part.time) for offset, line in lines[len(chosen) - most :]]
        if len(chosen) >= most:
            break
    expected = 0
    for offset, line, time in sorted(chosen, key=lambda each: each[0]):
        text = log_text(line.decode(errors="backslashreplace"))
        yield LogLine(log=log, time=time, text=text, follows_gap=offset != expected)
        expected = offset + len(line) + 1


def _lines(file: BinaryIO, part: _Part, *, is_last: bool) -> list[tuple[int, bytes]]:
    """Return the lines that end in this part, each with its offset."""
    offset = file.seek(max(part.end - _PART_BYTES_MAX, 0))
    *lines, unfinished = file.read(part.end - offset).split(b"\n")
    if is_last and unfinished:
        lines.append(unfinished)
    found = []
    for line in lines:
        if offset + len(line) >= part.begin:
            found.append((offset, line))
        offset += len(line) + 1
    return found
