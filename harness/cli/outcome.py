"""The outcome of `gong check`: its formal verdicts, with their doubts and the user's declarations."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict
from typing import Any, Final, NamedTuple

lazy from gong.checker import CheckerError, Model, Undecided, Valid, Verdict
lazy from gong.checker.doubting.survey import with_valid_history
lazy from gong.checker.input.guarantee_lists import holds
lazy from gong.checker.known.conclusion import FLAG, Declared
lazy from gong.checker.stages.case import Case
lazy from gong.harness.errors import as_input_error

_WORST_FIRST: Final = ("failed", "undecided", "passed")


class Acceptance(NamedTuple):
    """The options with which a user accepts findings."""

    known_failures: Sequence[str] = ()
    passes_unproved: bool = False

    def declared(self, model: Model) -> Declared:
        """Read the declarations. Raises InputError if one is misspelt."""
        with as_input_error(CheckerError):
            return Declared.read(self.known_failures, model, FLAG)

    def concluded(
        self, verdicts: Mapping[str, Verdict], case_for: Callable[..., Case]
    ) -> dict[str, Verdict]:
        """Apply the doubts and the declarations to the formal verdict on each guarantee."""
        return {name: self._of(case_for(consistency=name), verdicts[name]) for name in verdicts}

    def _of(self, case: Case, verdict: Verdict) -> Verdict:
        findings = verdict.findings if isinstance(verdict, Undecided) else None
        if self.passes_unproved and findings and findings.as_json().get("unproved"):
            verdict = Valid(case.options.consistency, findings, verdict.statistics)
        if holds(verdict) or (holds(verdict) is False and self.known_failures):
            case = with_valid_history(case)
        return self.declared(case.model).concluded(case, verdict)


def outcome_fields(name: str, concluded: Mapping[str, Verdict]) -> dict[str, Any]:
    """Return the fields about the worst outcome of all guarantees. `name` has the worst formal verdict."""
    verdicts = [concluded[name], *concluded.values()]
    outcome = min((each.outcome for each in verdicts), key=_WORST_FIRST.index)
    doubted = [each for each in verdicts if isinstance(each, Undecided) and each.doubts]
    doubted = doubted if outcome == "undecided" else []
    doubts = dict.fromkeys(doubt for each in doubted for doubt in each.doubts)
    reasons = dict.fromkeys(line for each in doubted for line in each.reason.split("\n"))
    known = dict.fromkeys(failure for each in verdicts for failure in each.known_failures)
    return {
        "outcome": outcome,
        "doubts": [{"name": str(each.kind), "text": each.text} for each in doubts],
        "known_failures": [*map(asdict, known)],
        **({"reason": "\n".join(reasons)} if reasons else {}),
    }
