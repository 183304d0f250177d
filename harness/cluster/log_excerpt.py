"""Choose the lines of a server's log that explain why it failed.

The last line is often only "Aborting", so the excerpt also has the lines that mention an error,
and the start of the first crash report.
"""

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from gong.harness.cluster.crash_signs import SIGNS, last_own_frame, report_at

_ERROR: Final = re.compile(r"error|fatal|panic|exception|\bcrit", re.IGNORECASE)
_TROUBLE: Final = re.compile(
    r"fail|cannot|can't|could not|unable|denied|refused|invalid|unknown|no such|not found|in use",
    re.IGNORECASE,
)
"""Weaker signs, which count only if no line has the level of an error."""
_USAGE: Final = re.compile(r"^\s*usage\b", re.IGNORECASE)
_PYTHON_FRAME: Final = re.compile(r'^\s+File ".*", line \d+')
_CONTROL: Final = re.compile(r"\x1b\[[\d;]*m|[\x00-\x08\x0b-\x1f\x7f-\x9f]")
_TAIL_BYTES: Final = 1 << 20
_FIRST_TROUBLES: Final = 3
"""The first errors are often the cause of the later ones."""
_LAST_TROUBLES: Final = 5
_LAST_LINES: Final = 3
WIDTH_MAX: Final = 400


class Exit(NamedTuple):
    """An unexpected exit of a server, and its description."""

    status: int
    text: str
    node: str = ""
    noticed: int = 0
    """When gong noticed it, on the clock of the history."""


@dataclass(slots=True)
class LastWords:
    """What the messages about a cluster's servers have reported, so that no check repeats it."""

    exits: list[Exit] = field(default_factory=list)
    allowed_exits: list[Exit] = field(default_factory=list)
    """The exits during disk faults. Only the end of a fault shows whether it can explain them."""
    lines: dict[str, set[str]] = field(default_factory=dict)
    """The stripped lines of the excerpts, by the name of their log."""
    excerpts: list[tuple[str, str]] = field(default_factory=list)
    """The name of a log and a whole excerpt, as a message has it."""

    def quote(self, node: str, words: str) -> str:
        """Note that a message has this excerpt of a node's log, and return it."""
        log = f"{node.replace(' ', '-')}.log"
        self.lines.setdefault(log, set()).update(map(str.strip, words.splitlines()))
        if (log, words) not in self.excerpts:
            self.excerpts.append((log, words))
        return words

    def quoted_in(self, message: str) -> dict[str, str]:
        """Return the excerpts that a message has, by the name of their log."""
        return {log: words for log, words in self.excerpts if words in message}


def excerpt(log: Path, since: int = 0) -> str:
    """Return the relevant lines after byte `since` of a log, as the end of a message.

    One line is returned as it is. Several are returned indented, each on a line of its own.
    """
    lines = _lines(log, since)
    if len(lines) <= 1:
        return lines[0] if lines else "the log is empty"
    # A server that rejects its arguments prints the reason before or after a page of usage, whose
    # descriptions of options may have any word.
    usage = next(iter(_matching(_USAGE, lines)), len(lines))
    said = ["" if n > usage and line[0].isspace() else line for n, line in enumerate(lines)]
    troubles = _matching(_ERROR, said) or _matching(_TROUBLE, said)
    troubles = sorted({lines[n]: n for n in reversed(troubles)}.values())  # retries repeat an error
    crash = next((n for n, line in enumerate(lines) if any(s.is_in(line) for s in SIGNS)), None)
    frame = last_own_frame(lines)
    chosen = {
        *(() if crash is None else report_at(lines, crash)),
        *(_matching(_PYTHON_FRAME, lines)[-1:] if frame is None else [frame]),
        *(range(usage)[-_LAST_LINES:] if usage < len(lines) else ()),
        *troubles[:_FIRST_TROUBLES],
        *troubles[-_LAST_TROUBLES:],
        *range(len(lines))[-_LAST_LINES:],
    }
    shown = [f"{log.name} says:"]
    for number in sorted(chosen):
        if number and number - 1 not in chosen:
            shown.append("…")
        shown.append(lines[number])
    return "\n    ".join(shown)


def plain_text(logged: bytes) -> str:
    """Decode a part of a log, without colour codes and control characters."""
    return _CONTROL.sub("", logged.decode(errors="replace"))


def _matching(pattern: re.Pattern[str], lines: list[str]) -> list[int]:
    return [number for number, line in enumerate(lines) if pattern.search(line)]


def _lines(log: Path, since: int) -> list[str]:
    if not log.exists():
        return []
    with log.open("rb") as file:
        file.seek(max(since, log.stat().st_size - _TAIL_BYTES))
        text = plain_text(file.read())
    return [line.rstrip()[:WIDTH_MAX] for line in text.splitlines() if line.strip()]
