"""Write the result of a suite for the terminal, as Markdown, and as JUnit XML."""

import re
from collections import Counter
from collections.abc import Iterator
from itertools import groupby, islice
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from gong.harness.formatting.plurals import count_of
from gong.harness.suite.results import OUTCOMES, CellResult, FailureGroup, SuiteResult

_UNPRINTABLE: Final = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")
"""Characters that XML forbids or that a terminal would obey. Reasons may quote a server's log."""
_REMARKS_MAX: Final = 8
"""The number of remarks with each label that a summary shows for a cell. JSON and JUnit have all."""
_MARKUP: Final = re.compile(r"[\\`*_\[\]<>|&~$#@!]")


def printable(text: str) -> str:
    """Replace the characters that cannot be shown."""
    return _UNPRINTABLE.sub("?", text)


def headline(result: SuiteResult) -> str:
    """Return the outcome with the number of cells and runs."""
    counts = Counter(cell.outcome for cell in result.cells)
    cells = ", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES if counts[outcome])
    interrupted = "" if result.is_complete else "; interrupted before the end"
    return (
        f"{result.outcome.upper()}: {count_of(len(result.cells), 'cell')} ({cells}), "
        f"{count_of(len(result.runs), 'run')} in {result.seconds:.0f} s{interrupted}"
    )


def as_text(result: SuiteResult) -> str:
    """Return the summary for the terminal."""
    width = max(len(cell.name) for cell in result.cells)
    lines = [headline(result), ""]
    for cell in result.cells:
        details = cell.reason or count_of(cell.runs, "run")
        lines.append(f"  {cell.outcome:<9}  {cell.name:<{width}}  {details}")
        lines += ["    " + each.replace("\n", "\n    ") for each in _remarks(cell, _REMARKS_MAX)]
    for title, groups in _by_anomaly(result):
        lines += ["", f"{title}:"]
        for group in groups:
            lines.append(f"  {group.cell}: {_rate(group)}")
            lines += [f"    {line}" for line in (*(group.reason or "").splitlines(), group.replay)]
    return printable("\n".join([*lines, "", f"The results are in {result.suite}"]))


def as_markdown(result: SuiteResult) -> str:
    """Return a summary for a CI job's page."""
    lines = [f"## gong suite: {headline(result)}", ""]
    lines += ["| Cell | Outcome | Passed | Failed | Undecided | Details |"]
    lines += ["|---|---|--:|--:|--:|---|"]
    for cell in result.cells:
        outcome = cell.outcome if cell.outcome == "passed" else f"**{cell.outcome}**"
        lines.append(
            f"| {_escaped(cell.name)} | {outcome} | {cell.passed} | {cell.failed} | "
            f"{cell.undecided} | {_escaped(cell.reason or '')} |"
        )
    for cell in result.cells:
        if remarks := _remarks(cell, _REMARKS_MAX):
            lines += ["", f"**{_escaped(cell.name)}**", ""]
            lines += [f"- {_escaped(remark)}" for remark in remarks]
    for title, groups in _by_anomaly(result):
        lines += ["", f"### {_escaped(title)}"]
        for group in groups:
            lines += ["", f"**{_escaped(group.cell)}**: {_rate(group)}. {_escaped(group.reason)}"]
            lines += ["", *(f"    {line}" for line in str(group.replay).splitlines())]
    return printable("\n".join(lines) + "\n")


def as_junit(result: SuiteResult) -> bytes:
    """Return JUnit XML with one test case for each cell. An undecided cell is an error."""
    counts = Counter(cell.outcome for cell in result.cells)
    interruptions = 0 if result.is_complete else 1
    totals = {
        "tests": str(len(result.cells) + interruptions),
        "failures": str(counts["failed"]),
        "errors": str(counts["undecided"] + interruptions),
        "time": str(result.seconds),
    }
    root = Element("testsuites", totals)
    suite = SubElement(root, "testsuite", totals, name="gong", skipped="0")
    for cell in result.cells:
        system = printable(str(cell.options.get("test") or cell.options.get("system", "gong")))
        case = SubElement(
            suite, "testcase", classname=system, name=printable(cell.name), time=str(cell.seconds)
        )
        details = "".join(
            f"{group.anomaly}: {_rate(group)}\n{group.reason}\n{group.replay}\n"
            for group in result.failures
            if group.cell == cell.name
        )
        output = "".join(f"{remark}\n" for remark in _remarks(cell))
        if cell.outcome != "passed":
            tag = "failure" if cell.outcome == "failed" else "error"
            message = printable(cell.reason or "")
            SubElement(case, tag, type=cell.outcome, message=message).text = printable(details)
        elif details:
            output = f"{cell.reason}\n{details}{output}"
        if output:
            SubElement(case, "system-out").text = printable(output)
    if not result.is_complete:
        case = SubElement(suite, "testcase", classname="gong", name="the suite ran to its end")
        SubElement(case, "error", type="undecided", message="the suite was interrupted")
    indent(root)
    xml: bytes = tostring(root, encoding="utf-8", xml_declaration=True)
    return xml + b"\n"


def _by_anomaly(result: SuiteResult) -> Iterator[tuple[str, Iterator[FailureGroup]]]:
    def title(group: FailureGroup) -> str:
        return f"{group.anomaly} (expected)" if group.is_expected else group.anomaly

    return groupby(result.failures, title)


def _rate(group: FailureGroup) -> str:
    return f"{group.count} of {count_of(group.runs, 'run')} ({group.rate:.0%})"


def _remarks(cell: CellResult, limit: int | None = None) -> list[str]:
    lines = []
    by_label = groupby(cell.remarks, lambda remark: remark.label)
    for remark in (each for _, same in by_label for each in islice(same, limit)):
        where = f" ({remark.runs} of {cell.runs} runs, first with seed {remark.seed})"
        lines.append(f"{remark.label}{where if remark.runs < cell.runs else ''}: {remark.text}")
    if left_out := len(cell.remarks) - len(lines):
        lines.append(f"The suite's result.json has {count_of(left_out, 'more remark')}.")
    return lines


def _escaped(text: str | None) -> str:
    return _MARKUP.sub(r"\\\g<0>", " ".join((text or "").split()))
