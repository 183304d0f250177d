"""Collect what is shown next to a verdict, so that the terminal, reports and suites agree."""

from collections.abc import Iterator, Mapping
from typing import Any, Literal, NamedTuple, TypeAlias

from gong.harness.report.text import visible_lines

Label: TypeAlias = Literal["also failed", "not tested", "warning", "note"]
"""From the most serious to the least."""


class Remark(NamedTuple):
    """One statement next to a verdict. Any lines after the first quote a log."""

    label: Label
    text: str

    def __str__(self) -> str:
        return f"{self.label}: {self.text}"


def remarks_of(result: Mapping[str, Any]) -> list[Remark]:
    """Return the remarks of a run's result, starting with the most serious."""
    skipped: dict[str, list[str]] = {}
    for kind, why in result.get("faults_skipped", {}).items():
        skipped.setdefault(why, []).append(kind)
    found = [
        *(Remark("also failed", each) for each in _other_failures(result)),
        *(Remark("not tested", f"{', '.join(kinds)}: {why}") for why, kinds in skipped.items()),
        *(Remark("warning", each) for each in result.get("warnings", ())),
        *(Remark("note", each) for each in result.get("notes", ())),
    ]
    return list(dict.fromkeys(Remark(label, visible_lines(str(text))) for label, text in found))


def _other_failures(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield the failures that the headline lacks, without quoting the same log lines twice."""
    shown = [reason := result.get("reason") or ""]
    for failure in result.get("failures", ()):
        if failure not in reason:
            summary, _, quote = failure.rpartition(" says:\n")
            event, _, log = summary.rpartition(": ")
            is_quoted = event and any(each.endswith(f" {log} says:\n{quote}") for each in shown)
            yield event if is_quoted else failure
            shown.append(failure)
