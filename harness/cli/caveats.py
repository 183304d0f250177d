"""What `gong check` says beside a verdict: its notes, and the verdict that Jepsen has stored."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

lazy from gong.checker import Model, Undecided, Verdict
lazy from gong.checker.input.coverage import never_succeeded
lazy from gong.checker.input.guarantee_lists import holds
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.lint import hints_about, limits_of
lazy from gong.harness.cli.models import Specification
lazy from gong.harness.cli.not_checked import not_checked, not_checked_text
lazy from gong.harness.timeline import timeline, warnings
lazy from gong.history import History
lazy from gong.history.errors import Dropped
lazy from gong.history.formats.jepsen_store import recorded_test


class Remarks(NamedTuple):
    """The notes about a file, which are not part of the explanation of its verdict."""

    shown: Sequence[str] = ()
    routine: Sequence[str] = ()
    """Only `--verbose` prints these."""


def explaining_lack(verdict: Verdict, history: History, model: Model) -> Verdict:
    """If a verdict lacks operations, give as its reason those that never succeeded."""
    if not (isinstance(verdict, Undecided) and verdict.lacks_operations):
        return verdict
    reason = never_succeeded(interpreted(history, model), model)
    return verdict if reason is None else replace(verdict, reason=reason)


def caveats_of(
    verdict: Verdict, history: History, specified: Specification, notes: Sequence[str]
) -> dict[str, Any]:
    """Return the fields of a result that qualify its verdict. They include the earlier `notes`."""
    model = specified.model
    unsuccessful = never_succeeded(interpreted(history, model), model)
    if unsuccessful and holds(verdict) is False and history.is_of_jepsen_run:
        notes = [f"In this run, {unsuccessful}.", *notes]  # this is the first thing to fix
    if stored := _stored_verdict(verdict, history, specified):
        notes = [*notes, f"The run's {stored_verdict_text(stored)}."]
    omitted = not_checked(history, model)
    return {
        "notes": [*notes, *not_checked_text(omitted, history)],
        "not_checked": omitted,
        "never_succeeded": unsuccessful,
        "stored_verdict": stored,
    }


def remarks_on(
    verdict: Verdict, history: History, specified: Specification, *, shows_routine: bool
) -> Remarks:
    """Return the notes about a file whose formal verdict this is.

    The hints about a pass are routine and take several passes over the history, so they need `shows_routine`.
    """
    model = specified.model
    shown = [*limits_of(history, model, verdict), *specified.warnings]
    shown += (note for note in history.notes if isinstance(note, Dropped))
    of_reader = [note for note in history.notes if not isinstance(note, Dropped)]
    hints = hints_about(history, model, verdict) if shows_routine or not holds(verdict) else []
    if "masked" in history.header:
        shown.append(
            "secrets in its keys or values are masked, which can mislead a model that joins, sorts "
            "or parses strings"
        )
    if not holds(verdict):
        # Any oddity of an unknown recorder, such as a wall clock, may have caused a violation.
        if history.is_of_jepsen_run:
            return Remarks([*shown, *hints], of_reader)
        return Remarks([*shown, *hints, *of_reader])
    routine = [*hints, *of_reader]
    if history.annotations:
        history = interpreted(history, model)
        usual = {*warnings.routine_notes(timeline.Timeline(history))}
        for note in warnings.fault_warnings(history):
            (routine if note in usual else shown).append(note)
    return Remarks(shown, routine)


def add_remarks(result: dict[str, Any], remarks: Remarks) -> Remarks:
    """Add the remarks to a result, and return those that its reason and its notes do not have already."""
    said = "\n".join([result["reason"] or "", *result["notes"]])
    shown, routine = (
        [str(note) for note in notes if not all(part in said for part in note.split("; no "))]
        for notes in remarks
    )
    # Released scripts find what may explain a result in `warnings`. A pass has none.
    warnings = [] if result["outcome"] == "passed" else shown
    result["warnings"] = [*(each["text"] for each in result["doubts"]), *warnings]
    result["notes"] = [*result["notes"], *(n for n in (*shown, *routine) if n not in warnings)]
    return Remarks(shown, routine)


def _stored_verdict(
    verdict: Verdict, history: History, specified: Specification
) -> dict[str, Any] | None:
    if not history.is_of_jepsen_run:
        return None
    test = specified.inference.test if specified.inference else recorded_test(history.source)
    if test.verdict is None:
        return None
    is_valid, failed = test.verdict
    differs = {is_valid, holds(verdict)} == {True, False}
    return {"valid": is_valid, "failed": list(failed), "differs": differs}


def stored_verdict_text(stored: dict[str, Any]) -> str:
    """Describe the `stored_verdict` of a result."""
    word = {True: "valid", False: "not valid", None: "unknown"}[stored["valid"]]
    text = f"results.edn says {word}"
    if stored["failed"]:
        text += f" ({', '.join(stored['failed'])})"
    if stored["differs"]:
        text += ", which DIFFERS from gong's verdict"
    return text
