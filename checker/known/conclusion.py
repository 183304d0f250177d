"""Give a formal verdict the outcome that follows from the doubts about it and the user's declarations."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final, Self

from msgspec import Struct

lazy from gong.checker.doubting.survey import doubts_in, with_valid_history
lazy from gong.checker.known.names import declaration_for_check
lazy from gong.checker.known.violations import accepted_violations, doubts_behind
lazy from gong.checker.model import Model
lazy from gong.checker.pipeline import questioning
lazy from gong.checker.stages.case import Case
lazy from gong.checker.verdict import Invalid, KnownFailure, NotLinearizable, Undecided, Verdict
lazy from gong.conclusion import Declaration, conclude
lazy from gong.findings import Column, Finding, Kind, Level

ARGUMENT: Final = "known_failure="
FLAG: Final = "--known-failure "


class Declared(Struct, frozen=True):
    """The declarations for some checks."""

    declarations: Sequence[Declaration] = ()
    option: str = ARGUMENT
    """How the user declares a finding."""

    @classmethod
    def read(
        cls, given: str | Sequence[str] | None, model: Model | None, option: str = ARGUMENT
    ) -> Self:
        """Read the values of the option. Raises UnsupportedError if one is misspelt."""
        if given is None:
            return cls((), option)
        values = given if isinstance(given, list | tuple) else [given]
        return cls([declaration_for_check(each, model, option) for each in values], option)

    def concluded(self, case: Case, verdict: Verdict) -> Verdict:
        """Return the verdict whose `outcome` counts. The case has the history that was decided."""
        with questioning(verdict):
            return self._concluded(case, verdict)
        return verdict  # type: ignore[unreachable]

    def _concluded(self, case: Case, verdict: Verdict) -> Verdict:
        if isinstance(verdict, Undecided):
            return self._of_undecided(case, verdict)
        violations: list[KnownFailure] = []
        is_failed = isinstance(verdict, NotLinearizable | Invalid)
        if isinstance(verdict, NotLinearizable | Invalid) and self.declarations:
            violations, verdict = accepted_violations(case, verdict, self.declarations)
            is_failed = not violations
        doubts = doubts_in(case, verdict, only_invalidating=is_failed)
        if violations:
            doubts += doubts_behind(case, self.declarations)
        remaining, known = self.sorted_out(doubts)
        known = () if is_failed else (*violations, *known)
        if not remaining:
            return replace(verdict, known_failures=known) if known else verdict
        return Undecided(
            self.reason(remaining),
            verdict.statistics,
            getattr(verdict, "findings", None),
            lacks_operations=all(each.kind in Column.TOO_LITTLE.kinds for each in remaining),
            doubts=remaining,
            formal=verdict,
            doubt=Kind(remaining[0].kind),
            known_failures=known,
        )

    def _of_undecided(self, case: Case, verdict: Undecided) -> Undecided:
        """Accept the reason, or name it as a doubt. A limit and an empty history need no such advice."""
        reason = Finding.doubt(verdict.doubt, verdict.reason)
        is_accepted = not self.sorted_out([reason])[0]
        if not is_accepted and verdict.doubt in (Kind.NOT_CHECKED, Kind.NO_RESULT):
            return verdict
        # A limit may have ended the validation. If it has cut an iterator short, there is no history.
        others = doubts_in(with_valid_history(case), verdict) if case.unread is None else []
        remaining, known = self.sorted_out([reason, *others])
        if not remaining:
            return replace(verdict, known_failures=known)
        return replace(
            verdict, reason=self.reason(remaining), doubts=remaining, formal=verdict,
            doubt=Kind(remaining[0].kind), known_failures=known,
        )  # fmt: skip

    def sorted_out(
        self, doubts: Iterable[Finding]
    ) -> tuple[tuple[Finding, ...], tuple[KnownFailure, ...]]:
        """Return the doubts that remain, with the most serious first, and the accepted ones."""
        found = conclude(doubts, self.declarations, where=Column.CHECK)
        remaining = tuple(each for each in found.findings if each.level is not Level.NOTE)
        return remaining, tuple(KnownFailure(by.given, f.name, f.text) for by, f in found.accepted)

    def reason(self, doubts: Sequence[Finding]) -> str:
        """Return a line for each doubt, which ends with the declaration that accepts it."""
        lines = (f'{d.text}. To accept this, pass {self.option}"{d.kind}".' for d in doubts)
        return "\n".join(lines)
