"""Combine a formal verdict, the doubts about it and the user's declarations into one outcome."""

# ruff: noqa: PLC0415 - most checks declare nothing

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, Self

from gong.checker.doubting.survey import doubts_in
from gong.checker.model import Model
from gong.checker.stages.case import Case
from gong.checker.verdict import Invalid, KnownFailure, NotLinearizable, Undecided, Verdict
from gong.findings import Finding, Kind

if TYPE_CHECKING:
    from gong.checker.known.declarations import Declaration

ARGUMENT: Final = "known_failure="
FLAG: Final = "--known-failure "

_OF_TOO_LITTLE: Final = (Kind.NO_RESULT, Kind.NO_SUCCESS)


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The declarations for some checks."""

    declarations: Sequence[Declaration] = ()
    option: str = ARGUMENT
    """How the user declares a finding."""

    @classmethod
    def declaring(
        cls, given: str | Sequence[str] | None, model: Model | None, option: str = ARGUMENT
    ) -> Self:
        """Read the values of the option. Raises UnsupportedError if one is misspelt."""
        if given is None or given in ((), []):
            return cls((), option)
        from gong.checker.known.names import declaration_for_check

        values = given if isinstance(given, list | tuple) else [given]
        return cls([declaration_for_check(each, model, option) for each in values], option)

    def of(self, case: Case, verdict: Verdict) -> Verdict:
        """Return the verdict whose `outcome` counts. The case has the history that was decided."""
        if isinstance(verdict, Undecided):
            return self._of_undecided(verdict)
        known: list[KnownFailure] = []
        is_failed = isinstance(verdict, NotLinearizable | Invalid)
        if isinstance(verdict, NotLinearizable | Invalid) and self.declarations:
            from gong.checker.known.violations import accepted_violations

            known, verdict = accepted_violations(case, verdict, self.declarations)
            is_failed = not known
        remaining = []
        for doubt in doubts_in(case, verdict, only_invalidating=is_failed):
            if (accepted := self.accepted(doubt.kind, doubt.text)) is None:
                remaining.append(doubt)
            elif not is_failed:
                known.append(accepted)
        if not remaining:
            return replace(verdict, known_failures=tuple(known)) if known else verdict
        return Undecided(
            self.reason(remaining),
            verdict.statistics,
            getattr(verdict, "findings", None),
            lacks_operations=all(each.kind in _OF_TOO_LITTLE for each in remaining),
            doubts=tuple(remaining),
            formal=verdict,
            known_failures=tuple(known),
        )

    def _of_undecided(self, verdict: Undecided) -> Undecided:
        if not self.declarations:
            return verdict
        from gong.checker.known.declarations import NOT_CHECKED

        accepted = self.accepted(NOT_CHECKED, verdict.reason)
        return verdict if accepted is None else replace(verdict, known_failures=(accepted,))

    def accepted(self, name: str, text: str) -> KnownFailure | None:
        """Return the entry for a finding, if a declaration describes it."""
        for each in self.declarations:
            from gong.checker.known.declarations import Sighting

            if each.describes(Sighting(anomaly=name, text=text), name):
                return KnownFailure(each.given, str(name), text)
        return None

    def reason(self, doubts: Sequence[Finding]) -> str:
        """Return a line for each doubt, which ends with the declaration that accepts it."""
        lines = (f'{d.text}. To accept this, pass {self.option}"{d.kind}".' for d in doubts)
        return "\n".join(lines)
