"""Locate the failure of a stored run in time, whatever its kind is."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

from gong.harness.diagnosis.logs import LogLine, timed_lines
from gong.history import History, Operation, Outcome

_QUOTE_MIN: Final = 12
"""A shorter line of a log can be a part of the reason by chance."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """The evidence of a failure. Times are on the clock of the history."""

    operations: Sequence[Operation]
    """The operations of the counterexample."""
    quoted: Sequence[LogLine]
    """The lines of the logs that the reason quotes, such as those of a crash."""
    outage: tuple[int, int] | None
    """The longest period without a successful operation, if there is no other evidence."""
    time: int | None
    """When the evidence was complete, if that is known."""


def end_of(operation: Operation) -> int:
    """Return when the client stopped waiting for an operation."""
    return int(operation.return_time or operation.call_time)


def locate_failure(run: Path, history: History, judged: Mapping[str, Any]) -> Failure:
    """Find the evidence for `judged`, the contents of the run's `result.json`."""
    found, everything = judged.get("counterexample"), history.operations
    indexes = found.get("operations") if isinstance(found, Mapping) else None
    operations = [
        everything[index]
        for index in (indexes if isinstance(indexes, list) else ())
        if isinstance(index, int) and 0 <= index < len(everything)
    ]
    quoted = [] if found else _quoted(run / "logs", _quotes(run / "logs", judged))
    times = [int(o.call_time) if o.outcome is Outcome.UNKNOWN else end_of(o) for o in operations]
    times += [line.time for line in quoted if line.time is not None]
    if not (times or found):
        times = [each["time"] for each in judged.get("findings", [])[:1] if "time" in each]
    return Failure(
        operations=operations,
        quoted=quoted,
        outage=None if times else _longest_outage(everything),
        time=max(times, default=None),
    )


def _quotes(logs: Path, judged: Mapping[str, Any]) -> dict[str, str]:
    """Return what the findings of the deciding kind quote from each log."""
    found = judged.get("findings")
    if found and "quotes" in found[0] and found[0]["kind"] != "broken assertion":
        deciding = [each for each in reversed(found) if each["kind"] == found[0]["kind"]]
        return {log: words for each in deciding for log, words in each.get("quotes", {}).items()}
    # Without quotes, the reason may have lines of the logs that it names. A node may also have
    # logged the message of its assertion.
    reason = str(judged.get("reason") or "")
    return {log.name: reason for log in logs.glob("*.log") if log.stem in reason}


def _quoted(logs: Path, quotes: Mapping[str, str]) -> list[LogLine]:
    """Return the first occurrence of each quoted line."""
    first: dict[tuple[str, str], LogLine] = {}
    for line in timed_lines(logs):
        text = line.text.strip()
        if len(text) >= _QUOTE_MIN and text in quotes.get(f"{line.log}.log", ""):
            first.setdefault((line.log, text), line)
    return list(first.values())


def _longest_outage(operations: Sequence[Operation]) -> tuple[int, int] | None:
    if not operations:
        return None
    times = [int(operations[0].call_time), max(map(end_of, operations))]
    times += [end_of(each) for each in operations if each.outcome is Outcome.OK]
    return max(pairwise(sorted(times)), key=lambda pair: pair[1] - pair[0])
