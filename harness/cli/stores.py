"""Check a whole store, or any other directory of runs, with one line for each run."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from gong.harness.cli import ExitCode
lazy from gong.harness.cli.caveats import stored_verdict_text
lazy from gong.harness.cli.files import FileReport, HistoryFile
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.text import value_text, visible
lazy from gong.harness.overview.histories import sources_of
lazy from gong.harness.overview.store_page import StoredVerdict, render_store
lazy from gong.harness.report import ReportError
lazy from gong.harness.report.assembly import write_page
lazy from gong.harness.stats.sources import Skipped, Source

_OUTCOMES: Final = {
    ExitCode.NOT_VALID: "not valid",
    ExitCode.UNDECIDED: "undecided",
    ExitCode.WRONG_INPUT: "not checked",
    ExitCode.DEFECT: "crashed",
    ExitCode.VALID: "valid",
}


def runs_of(arguments: Sequence[str]) -> tuple[list[str], list[Skipped]]:
    """Return the history files for which the arguments stand, and the runs that have none."""
    found = [run for argument in arguments for run in sources_of(argument)]
    files = [HistoryFile().convert(r.name, None, None) for r in found if isinstance(r, Source)]
    return files, [run for run in found if isinstance(run, Skipped)]


def _headline(report: FileReport) -> str:
    """Return the verdict of one run in a line."""
    result = report.result
    if result.get("error"):
        return visible(f"not checked: {'; '.join(_findings(result))}")
    parts = [report.words.partition("\n")[0]]
    if result.get("is_model_inferred") and result["operations"]:
        parts.append(f"inferred model {result['model']}")
    parts += (each for each in _findings(result) if each not in parts[0])
    return visible("; ".join(parts))


def _findings(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield what the terminal and the index say after a verdict, starting with its anomaly or reason."""
    if error := result.get("error"):
        yield error.removeprefix(result["file"]).lstrip(":, ")
        return
    if reason := result.get("reason") or (result.get("counterexample") or {}).get("anomaly"):
        yield reason.partition("\n")[0]
    if (unsuccessful := result.get("never_succeeded")) and unsuccessful not in (reason or ""):
        yield unsuccessful
    is_decided = result.get("is_model_inferred") and result["valid"] is not None
    if is_decided and "probable_initial" in result:
        yield f"inferred initial value {value_text(result['probable_initial'])}"
    if stored := result.get("stored_verdict"):
        yield stored_verdict_text(stored)
    yield from (f"known failure: {each['anomaly']}" for each in result.get("known_failures", ()))


def line_of(report: FileReport) -> str:
    """Return the line of one run for the terminal."""
    return f"{visible(_run_name(report.result['file']))}: {_headline(report)}"


def _run_name(file: str) -> str:
    """Return the directory of a run, given its history."""
    return str(Path(file).parent) if Path(file).name.startswith("history.") else file


def last_lines(reports: Sequence[FileReport], skipped: Sequence[Skipped]) -> Iterator[str]:
    """Yield a line for each skipped run, and the totals."""
    for run in skipped:
        yield visible(f"{run.name}: skipped: {run.reason}")
    counts = Counter(_OUTCOMES[report.code] for report in reports)
    counts["skipped"] = len(skipped)
    parts = (f"{counts[name]} {name}" for name in (*_OUTCOMES.values(), "skipped") if counts[name])
    yield (
        f"{count_of(counts.total(), 'run')}: {', '.join(parts)}. For the explanation and the "
        "notes of a run, check it alone."
    )


def write_index(
    page: Path, title: str, reports: Sequence[FileReport], skipped: Sequence[Skipped]
) -> None:
    """Write the page that lists the runs. A result's `page` is its report. Raises InputError."""
    rows = [_row(report) for report in reports]
    rows += (StoredVerdict(run=Path(r.name), outcome="skipped", details=r.reason) for r in skipped)
    with as_input_error(ReportError):
        write_page(page, render_store(title, rows, page.parent))


def _row(report: FileReport) -> StoredVerdict:
    result = report.result
    findings = list(_findings(result))
    if report.code is ExitCode.VALID:
        findings.insert(0, result["consistency"])
    elif run := result.get("run"):
        findings.insert(0, run["reason"].partition("\n")[0])
    model = result.get("model") or ""
    return StoredVerdict(
        run=Path(_run_name(result["file"])),
        outcome=_OUTCOMES[report.code],
        details=visible("; ".join(findings)),
        model=f"{model} (inferred)" if model and result.get("is_model_inferred") else model,
        counts=[result[outcome] for outcome in ("ok", "fail", "info") if outcome in result],
        report=result.get("page"),
        history=result["file"],
    )
