"""Put the bugs that gong has met while it judged a run into the run's result and its directory."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gong.bugs import Bug
from gong.findings import Finding, Kind, Level
from gong.harness.formatting.secret_values import Secrets
from gong.harness.run.result import RunResult

INTERNAL_ERRORS_FILE: Final = "internal-errors.txt"


def findings_on(bugs: Sequence[Bug], level: Level = Level.SUSPECT) -> list[Finding]:
    """By default, the bugs come before the conclusion, and so may hide a failure."""
    texts = (f"{each.text}; this is a bug in gong" for each in bugs)
    return [Finding(level, text, kind=Kind.INTERNAL_ERROR) for text in texts]


def with_notes_on(result: RunResult, bugs: Sequence[Bug]) -> RunResult:
    """Add a note for each bug that the result does not have yet."""
    known = {each.text for each in result.findings}
    notes = [each for each in findings_on(bugs, Level.NOTE) if each.text not in known]
    return result.with_findings([*result.findings, *notes]) if notes else result


def store_tracebacks(run: Path, bugs: Sequence[Bug], secrets: Secrets) -> None:
    """Add the tracebacks to the run's directory, because a search does not show the output of its runs."""
    for each in bugs:
        with (run / INTERNAL_ERRORS_FILE).open("a", errors="backslashreplace") as file:
            file.write(secrets.masked_text(f"{each.text}\n{each.traceback}\n"))
