"""Add to the verdict of `gong check` what a run found and its history cannot show."""

from contextlib import suppress
from pathlib import Path
from textwrap import indent
from typing import Any, Final

from msgspec import ValidationError

from gong.findings import Kind
from gong.harness.cli import ExitCode, InputError
from gong.harness.cli.files import FileReport, InRunDirectory

_VIOLATION: Final = ("verdict", "consistency", "counterexample", "anomalies", "summary")
"""The fields of a stored result that describe a violation."""
_CODES: Final = {
    **dict.fromkeys(("linearizable", "valid"), ExitCode.VALID),
    **dict.fromkeys(("not-linearizable", "invalid"), ExitCode.NOT_VALID),
}


def with_run_result(report: FileReport, file: str) -> FileReport:
    """Return the report on a history, amended if the run that recorded it did not pass."""
    path = Path(file).parent / "result.json"
    is_of_run = Path(file).name.startswith("history.") and path.with_name("run.json").is_file()
    if is_of_run and report.result.get("masked"):
        report = _as_before_masking(report, path)
    if not is_of_run or report.code not in (ExitCode.VALID, ExitCode.UNDECIDED):
        return report
    from gong.harness.files.upgrade import read_result  # noqa: PLC0415
    from gong.harness.formatting.text import visible_lines  # noqa: PLC0415 - only for a run

    def amended(outcome: str | None, reason: str, headline: str) -> FileReport:
        words = f"{visible_lines(headline)}\nThe history alone is {report.words}"
        result = report.result | {"run": {"outcome": outcome, "reason": reason}}
        return report._replace(result=result, words=words)

    try:
        stored = read_result(path.parent, expected="the result of a run")
    except InputError as why:
        reason = str(why) if path.exists() else "it ended before it wrote result.json"
        return amended(None, reason, f"The outcome of the run is unknown: {reason}")
    if explanation := _broken_invariant(stored):
        headline = "The run FAILED, because it broke an invariant of the test (see result.json):"
        report = amended("failed", explanation, f"{headline}\n{indent(explanation, '  ')}")
        if not isinstance(file, InRunDirectory):
            return report
        violation = {name: stored.get(name) for name in _VIOLATION} | {
            "valid": False,
            "outcome": "failed",
        }
        return report._replace(code=ExitCode.NOT_VALID, result=report.result | violation)
    if stored.get("verdict") in ("invalid", "not-linearizable"):
        reason = f"its check found that the history is not {_violated(stored)}"
        return amended("failed", reason, f"The run FAILED: {reason}")
    if not (reason := str(stored.get("reason") or "")):
        return report
    if stored["outcome"] != "undecided":
        return amended("failed", reason, f"The run FAILED: {reason}")
    return amended("undecided", reason, f"The run was UNDECIDED: {reason}")


def _as_before_masking(report: FileReport, path: Path) -> FileReport:
    """Return the run's verdict if it has made the same check with the real values, and differs."""
    from gong.harness.files import upgrade  # noqa: PLC0415 - only for a run

    try:
        stored, run = upgrade.read_result(path.parent), upgrade.read_description(path.parent)
    except InputError:
        return report
    code = _CODES.get(str(stored.get("verdict")))
    made = run.get("model"), stored.get("consistency")
    is_same_check = made == (report.result["model"], report.result["consistency"])
    if report.result["doubts"] or report.result["known_failures"]:
        return report
    if not is_same_check or code in (None, report.code) or _broken_invariant(stored):
        return report
    holds = code is ExitCode.VALID
    words = (
        f"{'' if holds else 'not '}{stored['consistency']}, as the run found with the real values "
        "(see result.json). The masks of its secrets mislead the model."
    )
    found = {name: stored.get(name) for name in _VIOLATION} | {"valid": holds, "reason": None}
    found["outcome"] = "passed" if holds else "failed"
    return report._replace(code=code, result=report.result | found, words=words)


def _broken_invariant(stored: dict[str, Any]) -> str | None:
    from gong.harness.run.result import RunResult  # noqa: PLC0415 - only for a run

    with suppress(ValidationError):  # the caller reports what it can read of a damaged result
        result = RunResult.of(stored)
        if result.counterexample and Kind.BROKEN_INVARIANT in (f.kind for f in result.findings):
            return result.counterexample.explanation
    return None


def _violated(stored: dict[str, Any]) -> object:
    return stored.get("violated") or stored.get("consistency") or "linearizable"
