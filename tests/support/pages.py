"""Runs the commands of a page in one shell, and compares the results with what the page shows.

A command gets one try, unless its step declares more. Only a command that reaches no conclusion, as
on a busy machine, is repeated without that. Every repetition is listed in pytest's summary.
"""

import os
import re
import select
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from random import Random
from tempfile import NamedTemporaryFile
from typing import NamedTuple

import pytest

from gong.harness.adapters.catalogue import find_system
from gong.harness.cluster.network.ports import free_ports
from tests.support.needed import is_missing
from tests.support.tries import report_extra_try

ROOT = Path(__file__).parents[2]
FINDINGS = [
    f"../examples/systems/findings/{page.name}"
    for page in sorted(ROOT.glob("examples/systems/findings/*.md"))
]
"""The reports of bugs, by their paths from `docs`."""
TIMEOUT_S = 400

_SHORT_S, _LONG_S = 4, 60
_ATTEMPTS_MAX = 3
_UNDECIDED = 2
_OPTIONAL_REMARK = re.compile(r".*The history is (not )?sequentially consistent.*")
"""`gong check` omits this remark unless it can decide it within a second."""

_BLOCK = re.compile(r"(?ms)^```(\w*)\n(.*?)^```$")
_TABLE_ROW = r"^\| `(gong [a-z]+ [^`]+)`"
_LOOPBACK = re.compile(r"127\.0\.0\.1:\d+")
_LEAVES_THE_TEST = re.compile(
    r"--hosts|://(?!(\w+@)?127\.)|\b(?!127\.)\d+(\.\d+){3}\b|\b(sudo|ssh|docker|apt|pip)\b"
)


class Command(NamedTuple):
    text: str
    shown: str | None
    """The output, if the page shows the command after a prompt."""


@dataclass(frozen=True)
class Step:
    """How to run the commands that contain `text`."""

    text: str
    _: KW_ONLY
    status: int | None = None
    """By default it is 1 if the shown output begins with "NOT", and otherwise 0."""
    prints: str = ""
    """A regular expression for what the page's prose says about the output."""
    varies: bool = False
    """Whether to compare only the `outline` of the output, as for every `gong run`."""
    replace: dict[str, str] = field(default_factory=dict)
    add: str = ""
    seconds: float | None = _SHORT_S
    """The `--time-limit` of a run; None keeps the page's. A repetition is four times as long."""
    tries: int = 1
    """How many conclusive runs, up to three, may be needed to see a result that depends on chance."""


def follows(name, *steps):
    """Give the test's fixture `page` the commands that match a step. The first match applies."""

    def decorate(test):
        test.follows = name, [Step(step) if isinstance(step, str) else step for step in steps]
        return pytest.mark.process(test)

    return decorate


def read(name):
    return (ROOT / name if name == "README.md" else ROOT / "docs" / name).read_text()


def blocks(text, language):
    return [body for kind, body in _BLOCK.findall(text) if kind == language]


def files(text):
    """Return the Python blocks that begin with a file name in a comment."""
    return dict(re.findall(r"(?ms)^```python\n# (\S+\.py)\n(.*?)^```$", text))


def commands(text):
    """Return the commands of the shell blocks, and those that begin a row of a table."""
    found = []
    for kind, body, row in re.findall(f"{_BLOCK.pattern}|{_TABLE_ROW}", text):
        lines = re.sub(r"(?m) +# .*$", "", re.sub(r"\\\n *", "", body))
        if row:
            found.append(Command(row, None))
        elif lines.startswith("$ "):
            found += map(Command._make, re.findall(r"(?m)^\$ (.+)\n((?:(?!\$ ).*\n)*)", lines))
        elif kind in ("sh", "bash") or (not kind and re.match(r"(gong|make|python) ", lines)):
            whole = re.findall(r"(?m)^[^\s#].*(?:\n(?: .*|done))*", lines)
            found += [Command(each, None) for each in whole]
    prompted = {line for line, shown in found if shown is not None}
    return [each for each in found if each.shown is not None or each.text not in prompted]


def outline(shown):
    """Return what every run has in common: the verdict, the summary's labels and the anomalies."""
    return [
        *re.findall(r"(?i)\A(?:not )?[a-z-]+", shown),
        *re.findall(r"(?m)^(?=.{13}  \S)  [a-z]+  +(?<=.{15})", shown),
        *re.findall(r"[A-Z][a-z ]+ on key|\S+ \([a-z ]+\):(?= the)|lost-update", shown),
    ]


def agrees(shown, printed):
    """Compare the words, without durations and engines. An ellipsis stands for any text."""
    shown, printed = (
        " ".join(re.sub(r"\d+\.\d+ ?s\b(, \w+ engine)?", "", text).split())
        for text in (shown, printed)
    )
    pattern = ".*".join(re.escape(part.strip()) for part in shown.split("…"))
    return re.fullmatch(pattern, printed) is not None


class Page:
    """A page whose loopback addresses have free ports, and a shell in a scratch directory."""

    def __init__(self, name, steps, folder, shell):
        self.folder, self._shell = folder, shell
        shown = sorted(set(_LOOPBACK.findall(read(name))))
        free = [f"127.0.0.1:{port}" for port in free_ports(len(shown), Random())]
        self.addresses = dict(zip(shown, free, strict=True))
        self.text = _LOOPBACK.sub(lambda match: self.addresses[match[0]], read(name))
        self.pending = [
            (command, step)
            for original, command in zip(commands(read(name)), commands(self.text), strict=True)
            if (step := next((step for step in steps if step.text in original.text), None))
        ]
        for file, text in files(self.text).items():
            self.save(file, text)

    def blocks(self, language):
        return blocks(self.text, language)

    def save(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def shell(self, line):
        """Return a line's exit status and output. Variables and jobs last until the test ends."""
        assert not _LEAVES_THE_TEST.search(line), f"a test must not run this: {line}"
        for name in re.findall(r"\s(docs|examples|tests|benchmarks)[/.]", line):
            with suppress(FileExistsError):
                (self.folder / name).symlink_to(ROOT / name)
        with NamedTemporaryFile("r") as output:
            self._shell.stdin.write(f"{{ {line}\n}} </dev/null &>'{output.name}'; echo $?\n")
            self._shell.stdin.flush()
            ended = select.select([self._shell.stdout], [], [], TIMEOUT_S)[0]
            assert ended, f"{line} did not end:\n{output.read()}"
            return int(self._shell.stdout.readline()), output.read()

    def follow(self, *, until=None):
        """Run the pending commands in order, but stop before one that contains `until`."""
        while self.pending and not (until and until in self.pending[0][0].text):
            self._run(*self.pending.pop(0))

    def _run(self, command, step):
        line, shown = f"{command.text} {step.add}".strip(), command.shown
        for old, new in step.replace.items():
            line = line.replace(old, new)
        for system in re.findall(r"--system (?!gong|maelstrom)([\w:-]+)(?!\S)", line):
            if missing := find_system(system).missing():
                is_missing(missing)
        if shown and re.fullmatch(r"cat [\w.-]+", line) and not (self.folder / line[4:]).exists():
            self.save(line[4:], shown)
        is_run = bool(
            re.match(r"gong (run|search|replay|suite|maelstrom test) (?!.*--conformance)", line)
        )
        expected = (shown or "").upper().startswith("NOT ") if step.status is None else step.status
        seconds, misses = step.seconds if is_run else None, 0
        for attempt in range(1, _ATTEMPTS_MAX + 1):
            limited = re.sub(r" --time-limit \S+|$", f" --time-limit {seconds}", line, count=1)
            status, printed = self.shell(ran := limited if seconds else line)
            is_complete = status == expected and re.search(step.prints, printed)
            if is_complete and _is_as_shown(shown, printed, varies=is_run or step.varies):
                return
            if is_run and status == _UNDECIDED:
                why = "the run was inconclusive"
            elif is_complete and shown and agrees(_OPTIONAL_REMARK.sub("", shown), printed):
                why = "the check had no time for its remark on sequential consistency"
            elif status in (0, expected) and (misses := misses + 1) < step.tries:
                why = "MISSED the violation" if status != expected else "MISSED the shown output"
            else:
                break  # a false alarm, in particular, is never tried again
            if attempt < _ATTEMPTS_MAX:
                headline = re.search(r"(?m)^[A-Z]{3}.*|\Z", printed)[0]
                report_extra_try(f"{why}: {ran}" + f" ({headline})" * bool(headline))
                # With a shorter load than its run's, a replay would miss the later steps.
                if is_run and (seconds or not line.startswith("gong replay")):
                    seconds = min(4 * (seconds or _SHORT_S), _LONG_S)
        pytest.fail(
            f"$ {ran}\nexited with status {status} and printed:\n{printed}\n"
            f"Expected status {expected:d} and:\n{shown or ''}{step.prints}"
        )


def _is_as_shown(shown, printed, *, varies):
    if varies:
        # A run may or may not go on to prove that the write which a read missed was lost.
        printed += "Stale read on key" * ("Lost write on key" in printed)
        return all(part in printed for part in outline(shown or ""))
    return shown is None or agrees(shown, printed)


@contextmanager
def open_page(name, steps, folder):
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    # The developer's own cluster must not receive the commands of a page.
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("GONG_")}
    with subprocess.Popen(
        ["bash", "-o", "pipefail"],
        cwd=folder,
        env={**inherited, "PATH": path, "GONG_STRICT_BUGS": "1"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as shell:
        try:
            yield Page(name, steps, folder, shell)
        finally:
            os.killpg(shell.pid, signal.SIGKILL)
