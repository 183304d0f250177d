"""Add to the verdict of `gong check` what a run found and its history cannot show."""

from collections.abc import Mapping
from pathlib import Path
from textwrap import indent
from typing import Any, Final, NamedTuple

from gong.harness.cli import ExitCode, InputError
lazy from gong.findings import Column, Finding, Kind, Level, Outcome
lazy from gong.harness.cli.files import FileReport, InRunDirectory
lazy from gong.harness.files import upgrade
lazy from gong.harness.formatting.text import visible_lines
lazy from gong.harness.run.result import RunResult
lazy from gong.harness.run.stored.directory import RunDirectory

_VIOLATION: Final = ("verdict", "consistency", "counterexample", "anomalies", "summary")
"""The fields of a stored result that describe a violation."""
_CODES: Final = {
    **dict.fromkeys(("linearizable", "valid"), ExitCode.VALID),
    **dict.fromkeys(("not-linearizable", "invalid"), ExitCode.NOT_VALID),
}


def with_run_result(report: FileReport, file: str) -> FileReport:
    """Return the report on a history, amended if the run that recorded it did not pass.

    A run directory gets the worse of two outcomes: that of the new check, and that of the findings
    which no check of the history can repeat. For a history file, only the words change.
    """
    path = Path(file).parent / "result.json"
    is_of_run = Path(file).name.startswith("history.") and path.with_name("run.json").is_file()
    if is_of_run and report.result.get("masked"):
        report = _as_before_masking(report, path)
    if is_of_run and report.code is ExitCode.NOT_VALID:
        return _with_known_failures(report, path)
    if not is_of_run or report.code not in (ExitCode.VALID, ExitCode.UNDECIDED):
        return report
    # A model that gong has only guessed cannot refute the one with which the run was checked.
    if (run := _outcome_of(path, keeps_violation=report.result["is_model_inferred"])) is None:
        return report
    words = f"{visible_lines(run.headline)}\nThe history alone is {report.words}"
    result = report.result | {"run": {"outcome": run.outcome, "reason": run.reason}}
    if not (run.stands and isinstance(file, InRunDirectory)):
        return report._replace(result=result, words=words)
    is_failed = run.outcome == "failed"
    result |= {"outcome": "failed" if is_failed else "undecided", **run.violation}
    code = ExitCode.NOT_VALID if is_failed else ExitCode.UNDECIDED
    return report._replace(code=code, result=result, words=words)


def _with_known_failures(report: FileReport, path: Path) -> FileReport:
    """Say why the run has passed although its history has a violation."""
    try:
        result = RunDirectory(path.parent).read_result()
    except InputError:
        return report  # the violation stands, whatever became of the run
    if result.outcome != "passed" or not result.known_failures:
        return report
    names = ", ".join(dict.fromkeys(each.anomaly for each in result.known_failures))
    reason = f"its test accepts these failures: {names}"
    advice = "This check accepts only what you pass as --known-failure."
    return report._replace(
        result=report.result | {"run": {"outcome": "passed", "reason": reason}},
        words=f"{report.words}\n  The run passed, because {visible_lines(reason)}. {advice}",
    )


class _RunOutcome(NamedTuple):
    """Why a stored run has not passed."""

    outcome: str | None
    reason: str
    headline: str
    stands: bool = True
    """Whether it holds whatever a new check of the history finds."""
    violation: Mapping[str, Any] = {}


def _outcome_of(path: Path, *, keeps_violation: bool) -> _RunOutcome | None:
    """Read a run's result. Return None if it has passed."""
    try:
        result = RunDirectory(path.parent).read_result()
    except InputError as why:
        reason = str(why) if path.exists() else "it ended before it wrote result.json"
        return _RunOutcome(None, reason, f"The outcome of the run is unknown: {reason}")
    if result.outcome == "passed":
        return None
    if explanation := _broken_invariant(result):
        headline = "The run FAILED, because it broke an invariant of the test (see result.json):"
        stored = result.as_json()
        violation = {name: stored.get(name) for name in _VIOLATION} | {"valid": False}
        headline += f"\n{indent(explanation, '  ')}"
        return _RunOutcome("failed", explanation, headline, violation=violation)
    deciding = [each for each in result.findings if each.level.outcome != "passed"]
    if result.outcome == "failed":  # what a failed run has left untested is beside the point
        deciding = [each for each in deciding if each.level is not Level.INCONCLUSIVE]
    others = [each for each in deciding if not _is_of_history(each)]
    outcome: Outcome = result.outcome
    reason = result.reason or ""
    if result.counterexample and (keeps_violation or not others):
        reason = f"its check found that the history is not {result.violated or result.consistency}"
    elif others and others[0] is not deciding[0]:
        outcome, reason = others[0].level.outcome, others[0].text
    stands = bool(others or not deciding or (keeps_violation and result.counterexample))
    verb = "FAILED" if outcome == "failed" else "was UNDECIDED"
    return _RunOutcome(outcome, reason, f"The run {verb}: {reason}", stands)


def _is_of_history(finding: Finding) -> bool:
    """Return whether a new check would find this again, if it still applies."""
    return finding.level is not Level.FAILURE and finding.kind in Column.CHECK.kinds


def _as_before_masking(report: FileReport, path: Path) -> FileReport:
    """Return the run's verdict if it has made the same check with the real values, and differs."""
    try:
        stored, run = upgrade.read_result(path.parent), upgrade.read_description(path.parent)
    except InputError:
        return report
    code = _CODES.get(str(stored.get("verdict")))
    made = run.get("model"), stored.get("consistency")
    is_same_check = made == (report.result["model"], report.result["consistency"])
    if report.result["doubts"] or report.result["known_failures"]:
        return report
    is_of_invariant = any(
        each.get("kind") == Kind.BROKEN_INVARIANT for each in stored.get("findings", ())
    )
    if not is_same_check or code in (None, report.code) or is_of_invariant:
        return report
    holds = code is ExitCode.VALID
    words = (
        f"{'' if holds else 'not '}{stored['consistency']}, as the run found with the real values "
        "(see result.json). The masks of its secrets mislead the model."
    )
    found = {name: stored.get(name) for name in _VIOLATION} | {"valid": holds, "reason": None}
    found["outcome"] = "passed" if holds else "failed"
    return report._replace(code=code, result=report.result | found, words=words)


def _broken_invariant(result: RunResult) -> str | None:
    is_broken = any(each.kind == Kind.BROKEN_INVARIANT for each in result.findings)
    return result.counterexample.explanation if is_broken and result.counterexample else None
