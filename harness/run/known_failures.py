"""Accept the failures and the doubts that a test declares with `--known-failure`, and only those.

A history cannot prove that a fault has caused a failure. "After" means that it can have: the fault
began before the failure was seen, and was not over before the failure began, if that time is known.
An accepted violation must not hide another, so `RestOfHistory` goes on checking.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from math import inf

from msgspec.structs import replace

from gong.bugs import has_bugs
from gong.checker import Invalid, NotLinearizable
from gong.checker.explain.explanation import Anomaly
from gong.checker.input.suspect_answers import placeholders_as_values
from gong.checker.known.rest_of_history import Account, RestOfHistory, anomaly, sightings_in
from gong.conclusion import Conclusion, Declaration, conclude, declaration_for
from gong.findings import UNLESS_FAILED, Column, Finding, Kind, Level
from gong.harness.diagnosis.failure import locate_failure
from gong.harness.faults.kinds import KINDS
from gong.harness.run.checks.findings import EndedRun, hints
from gong.harness.run.checks.hangs import calm_since
from gong.harness.run.checks.history import budget_of, check_model, guarantees_of, model_used
from gong.harness.run.declarations import declarations_in
from gong.harness.run.result import KnownFailure
from gong.harness.timeline.faults import Fault
from gong.history.analysis import NS_PER_S


@dataclass(slots=True)
class KnownFailures:
    """Compares the failures of one run with the declarations of its test."""

    run: EndedRun
    of_adapter: Sequence[str] = ()
    """The doubts that the adapter declares. It cannot excuse a limit that the user has set."""
    accepted: list[KnownFailure] = field(default_factory=list)
    account: Account | None = None
    """If a violation has been accepted, what the further checks have covered."""
    _refused: list[str] = field(default_factory=list)
    _doubts: dict[tuple[str, str], str] = field(default_factory=dict)
    """The hints about accepted failures, by their declaration and their topic."""

    def accept_violation(self) -> bool:
        """Accept the violation of the history, if it has one and all its anomalies are declared."""
        verdict, run = self.run.verdict, self.run
        if not (isinstance(verdict, NotLinearizable | Invalid) and run.options.known_failures):
            return False
        is_of_invariant = run.checked.has_broken_invariant
        kind = Kind.BROKEN_INVARIANT if is_of_invariant else Kind.VIOLATION
        model = model_used(run.test.own_workload, run.history)
        shown, *others = sightings_in(verdict, run.history, model)
        if verdict.counterexample.lost_writes:
            others.append(anomaly(Anomaly.LOST_WRITE, shown.text))
        known = self._known(replace(shown, kind=kind))
        if known is None or not all(self._known(replace(each, kind=kind)) for each in others):
            return False
        if model is None:
            # Each invariant has seen the whole history. A model that is not at hand has stopped.
            account, operations = Account(), run.history.operations
            account.add(operations, unjudged=() if is_of_invariant else operations)
        else:
            names = guarantees_of(run.options, run.history.header, model)
            check = partial(check_model, model, budget=budget_of(run.options))
            rest = RestOfHistory(run.history, model, names, check)
            if not self._accepts_all(rest):
                return False
            account = rest.account
        if has_bugs():  # the step that has raised might have named a worse anomaly
            return False
        self.accepted.append(known)
        self.account = account
        return True

    def _accepts_all(self, rest: RestOfHistory) -> bool:
        firsts = (self._faults_of(each)[:1] for each in self._declarations())
        starts = sorted({fault.start for first in firsts for fault in first})
        with placeholders_as_values():
            searches = (*map(rest.sightings_before, starts), rest.sightings())
            return all(self._known(s) for each in searches for s in each)

    def conclusion(self, found: Iterable[Finding]) -> Conclusion:
        """Conclude from the findings of the run, and add notes on what was accepted and refused."""
        findings = (*self._left_untested(), *map(self._as_the_adapter_expects, found))
        conclusion = conclude(findings, self._declarations(), after=self._is_after)
        self.accepted += (self._entry(*each) for each in conclusion.accepted)
        for each in conclusion.findings if self.run.options.known_failures else ():
            if each.level is Level.FAILURE:
                self._refuse(each)
        return conclusion.with_notes(self._notes(conclusion))

    def is_declared(self, doubt: Finding) -> bool:
        """Return whether the user or the adapter has declared a doubt."""
        declarations = (*self._declarations(), *declarations_in(self.of_adapter))
        return declaration_for(doubt, declarations, after=self._is_after) is not None

    def _left_untested(self) -> Iterator[Finding]:
        """Yield what an accepted violation has kept the run from checking."""
        if self.accepted and self.run.observed.streaming.alarm:
            text = "--fail-fast stopped the run at a known failure, so the rest was not tested"
            yield Finding(Level.INCONCLUSIVE, text, kind=Kind.CUT_SHORT)
        if self.accepted and (why := self.run.checked.invariants_undecided):
            yield Finding(Level.INCONCLUSIVE, why, kind=Kind.NOT_CHECKED)

    def _as_the_adapter_expects(self, finding: Finding) -> Finding:
        """Turn a doubt into a note if the adapter declares it, and the user does not."""
        if not self.of_adapter or finding.level.outcome == "failed":
            return finding
        accepting = partial(declaration_for, finding, after=self._is_after)
        if accepting(self._declarations()) or not accepting(declarations_in(self.of_adapter)):
            return finding
        text = finding.text.partition("\n")[0]
        return Finding(Level.NOTE, f"As the adapter expects: {text}", UNLESS_FAILED)

    def _notes(self, conclusion: Conclusion) -> Iterator[Finding]:
        if any(each.kind is Kind.STUCK for _, each in conclusion.accepted):
            text = (
                "the known failure has prevented the final reads and the check of the recovery "
                "from finishing, so lost data may have gone unnoticed"
            )
            yield from hints([text], UNLESS_FAILED)
        yield from hints(self._doubts.values(), UNLESS_FAILED)
        if self._refused:
            listed = "; ".join(dict.fromkeys(self._refused))
            yield Finding(Level.NOTE, f"No known failure covers this: {listed}.", ["failed"])

    def _declarations(self) -> list[Declaration]:
        return declarations_in(self.run.options.known_failures)

    def _is_after(self, declaration: Declaration, failure: Finding) -> bool:
        return bool(self._explaining(failure, self._faults_of(declaration)))

    def _known(self, found: Finding) -> KnownFailure | None:
        """Return the entry for an anomaly if it is declared, or else remember that it is not."""
        if declared := declaration_for(found, self._declarations(), after=self._is_after):
            return self._entry(declared, found)
        self._refuse(found)
        return None

    def _entry(self, declared: Declaration, failure: Finding) -> KnownFailure:
        faults = self._explaining(failure, self._faults_of(declared)) if declared.faults else []
        self._note_doubts(declared, failure, faults)
        return KnownFailure(
            declaration=declared.given,
            anomaly=failure.name,
            fault=str(faults[-1]) if faults else "",
            text=failure.text.partition("\n")[0],
        )

    def _refuse(self, failure: Finding) -> None:
        faults = self.run.timeline.faults
        when = "before any fault"
        if names := [each.exact_name for each in self._explaining(failure, faults)]:
            when = f"after {','.join(dict.fromkeys(names))}"
        elif faults and min(each.start for each in faults) < self._seen_at(failure):
            when = "while no fault was active"
        self._refused.append(f"{failure.name} {when}")

    def _explaining(self, failure: Finding, faults: Iterable[Fault]) -> list[Fault]:
        """Return those of the faults that may have caused a failure.

        As in an explanation, they are the ones that were active during its evidence. In a cluster,
        a deposed leader or a lagging replica may go on serving for a while after the fault.
        """
        seen_at, since = self._seen_at(failure), -inf if failure.since is None else failure.since
        earlier = [each for each in faults if each.start < seen_at]
        active = [each for each in earlier if each.end >= since]
        if active or self.run.options.nodes == 1:
            return active
        return [each for each in earlier if since < calm_since([each], since)]

    def _note_doubts(self, known: Declaration, failure: Finding, faults: list[Fault]) -> None:
        accepted = f"{known.given!r} has accepted"
        ended = max((each.end for each in faults), default=inf)
        if failure.since is not None and (gap := failure.since - ended) > 0:
            self._doubts[known.given, "late"] = (
                f"{accepted} a failure that began {gap / NS_PER_S:.1f} s after the fault had "
                "ended. The recovery can cause that, but so can another bug"
            )
        if known.pattern and failure.count > 1:
            self._doubts[known.given, failure.name] = (
                f"{accepted} {failure.count:,} cases of {failure.name}, but gong has compared "
                "only the first with its regular expression"
            )

    def _faults_of(self, declaration: Declaration) -> list[Fault]:
        """Return the faults of the run that a declaration names, unless they affected nothing."""
        layout = self.run.topology.layout(self.run.options.nodes)
        roles = {name: layout.role_of(node) for node, name in enumerate(layout.names, start=1)}
        found = []
        for fault in self.run.timeline.faults:
            kind = re.split("[:@]", fault.name)[0]
            kinds = {kind, re.split("[:@]", fault.exact_name)[0], fault.action}
            kinds.add(KINDS[kind].variant_of if kind in KINDS else "")
            places = {*fault.nodes, *(roles[node] for node in fault.nodes if node in roles)}
            names = {fault.name, fault.exact_name, *kinds}
            names |= {f"{each}:{place}" for each in kinds for place in places}
            if fault.has_effect and not names.isdisjoint(declaration.faults):
                found.append(fault)
        return found

    def _seen_at(self, finding: Finding) -> float:
        """Return the time by which a failure had occurred. It is infinite if only the end shows it."""
        run = self.run
        if finding.kind in Column.IN_LOGS.kinds and finding.quotes:
            judged = {"findings": [{"kind": finding.kind, "quotes": finding.quotes}]}
            return locate_failure(run.directory.path, run.history, judged).time or inf
        if finding.time is not None:
            return finding.time
        exits = {each.text: each.noticed for each in run.observed.ends.last_words.exits}
        return exits.get(finding.text) or inf
