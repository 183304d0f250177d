"""Read what the directory of a Jepsen or Maelstrom run records about its test, beside the history.

The log also has the test's other options, including passwords, so only the named fields leave this module.
"""

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple

lazy from gong.history.errors import HistoryError
lazy from gong.history.formats import edn

_HEAD_BYTES: Final = 1 << 20
"""The log begins with the test's options, and results that are longer list many anomalies."""
RUN_NAME: Final = re.compile(r"\d{8}T\d{6}\S*")
RUN_FILES: Final = frozenset({"jepsen.log", "results.edn", "test.jepsen", "test.fressian"})
_HISTORIES: Final = ("history.", "jepsen.log")
_OUTERMOST_VALID: Final = re.compile(r"^[{ ]:valid\? (true|false|:unknown)", re.MULTILINE)
"""Jepsen indents its results, so this finds the verdict in a file that is too long to parse."""
_WORKLOAD: Final = re.compile(
    r'^[{ ]:workload\s+[:"]([\w-]+)|^lein run .*?(?:-w|--workload)[ =]([\w-]+)', re.MULTILINE
)
_LEVELS: Final = re.compile(r"^[{ ]:consistency-models\s+[\[(]([^\])]+)", re.MULTILINE)
_ANOMALIES: Final = re.compile(r":anomaly-types\s+[\[(]([^\])]+)")
_KEYWORD: Final = re.compile(r":([\w+-]+)")

_CHECKERS: Final = {
    "linearizable": (":final-paths",),
    "fifo-queue": ("knossos.model.FIFOQueue",),
    "set-full": (":never-read-count", ":stable-count"),
    "set-or-total-queue": (":recovered", ":unexpected", ":lost"),
    "counter": (":reads", ":errors"),
    "pn-counter": (":final-reads", ":acceptable"),
}
"""The checkers of Jepsen and Maelstrom, by the words that only their results have."""
_OF_NO_GUARANTEE: Final = re.compile(
    r":(perf|timeline|latency|rate|html|stats|clock|exceptions|net$|availability|valid\?"
    r"|(crash|panic|assert|log)s?$|log-file)"
)
"""The parts of a result that draw plots, count errors or search logs."""
_NO_MODEL: Final = re.compile(r":model\s+(#knossos\.model\.NoOp)?\{\}")
"""Knossos with the model of Jepsen's empty test, which accepts every history."""


class RunVerdict(NamedTuple):
    """The verdict of a whole run, which also covers its statistics and its logs."""

    is_valid: bool | None
    """None stands for Jepsen's `:unknown`."""
    failed: tuple[str, ...] = ()
    """The checkers that failed, such as `stats` or `workload`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedTest:
    """What is known about the test that made a history. Any of it may be missing."""

    workload: str | None = None
    """The workload in the log, or else the name of the test's directory."""
    levels: tuple[str, ...] = ()
    """The isolation levels that the test asked for."""
    checkers: tuple[str, ...] = ()
    """The keys of `_CHECKERS` whose results are stored."""
    anomalies: tuple[str, ...] = ()
    """The anomalies that Elle found, which the test therefore forbids."""
    is_valid: bool | None = None
    """Whether the test accepted the results of its operations, or None if it did not judge them."""
    verdict: RunVerdict | None = None


def is_in_run(source: str) -> bool:
    """Return whether a file is the history of a whole run in a store."""
    directory = Path(source).absolute().parent.resolve()
    name = Path(source).name
    if not name.startswith(_HISTORIES) or directory.parent.name == "independent":
        return False
    has_files = any((directory / other).is_file() for other in RUN_FILES - {name})
    return has_files or RUN_NAME.fullmatch(directory.name) is not None


def why_no_history(run: Path) -> str:
    """Say that a run has no history, and where its log has the cause."""
    before, crash, _ = _excerpt(run / "jepsen.log").partition("Test crashed!")
    if not crash:
        return "it has no history"
    line = before.count("\n") + 1
    return f"it has no history, because the test crashed (jepsen.log, line {line})"


def recorded_test(source: str | None) -> RecordedTest:
    """Return what the files beside a history say. Those that are absent or damaged say nothing."""
    if source is None or not Path(source).name.startswith(_HISTORIES):
        return RecordedTest()
    directory = Path(source).absolute().parent.resolve()
    # Jepsen also stores the history of each key, in `independent/KEY`.
    run = directory.parents[1] if directory.parent.name == "independent" else directory
    log, results = _excerpt(run / "jepsen.log"), _excerpt(directory / "results.edn")
    workload = run.parent.name if RUN_NAME.fullmatch(run.name) else None
    if named := _WORKLOAD.search(log):
        workload = named[1] or named[2]
    checkers = [name for name, words in _CHECKERS.items() if all(w in results for w in words)]
    whole = _parsed(results)
    return RecordedTest(
        workload=workload,
        levels=_keywords(_LEVELS, log),
        checkers=() if _NO_MODEL.search(results) else tuple(checkers),
        anomalies=_keywords(_ANOMALIES, results),
        is_valid=_verdict(results, whole),
        verdict=_run_verdict(directory / "results.edn", whole),
    )


def _excerpt(path: Path, *, is_tail: bool = False) -> str:
    try:
        if not path.is_file():
            return ""
        with path.open("rb") as file:
            if is_tail:
                file.seek(max(0, path.stat().st_size - _HEAD_BYTES))
            return file.read(_HEAD_BYTES).decode(errors="replace")
    except OSError:
        return ""


def _keywords(pattern: re.Pattern[str], text: str) -> tuple[str, ...]:
    found = pattern.search(text)
    return tuple(_KEYWORD.findall(found[1])) if found else ()


def _parsed(results: str) -> dict[Any, Any] | None:
    try:
        whole = edn.read_one(results) if ":valid?" in results else None
    except HistoryError:  # it is cut off
        return None
    return whole if isinstance(whole, dict) else None


def _run_verdict(path: Path, whole: dict[Any, Any] | None) -> RunVerdict | None:
    if whole is None:
        found = _OUTERMOST_VALID.search(_excerpt(path) + _excerpt(path, is_tail=True))
        return RunVerdict({"true": True, "false": False}.get(found[1])) if found else None
    if (valid := whole.get(":valid?")) is None:
        return None
    failed = tuple(
        str(name).removeprefix(":")
        for name, part in whole.items()
        if isinstance(part, dict) and part.get(":valid?") is False
    )
    return RunVerdict(valid if isinstance(valid, bool) else None, failed)


def _verdict(results: str, whole: dict[Any, Any] | None) -> bool | None:
    if whole is None:  # a failure may be that of any part
        return True if ":valid? true" in results and ":valid? false" not in results else None
    parts = [part for name, part in whole.items() if not _OF_NO_GUARANTEE.match(str(name))]
    if isinstance(whole.get(":workload"), dict):  # the other parts are the same for all workloads
        parts = [whole[":workload"]]
    verdicts = [part[":valid?"] for part in parts if isinstance(part, dict) and ":valid?" in part]
    if parts and not verdicts:  # the result is that of a single checker
        verdicts = [whole.get(":valid?")]
    if any(verdict is False for verdict in verdicts):
        return False
    return True if verdicts and all(verdict is True for verdict in verdicts) else None
