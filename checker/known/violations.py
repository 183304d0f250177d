"""Accept the violation of a check if all anomalies that its history has are declared."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf

lazy from gong.bugs import has_bugs
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.follow_up.damage import with_damage
lazy from gong.checker.follow_up.final_reads import final_reads_of
lazy from gong.checker.follow_up.lost_writes import Recovery
lazy from gong.checker.formal import check
lazy from gong.checker.known.rest_of_history import RestOfHistory, anomaly
lazy from gong.checker.model import Model
lazy from gong.checker.stages.case import Case
lazy from gong.checker.verdict import Invalid, KnownFailure, NotLinearizable, Verdict
lazy from gong.conclusion import Declaration, declaration_for
lazy from gong.findings import Finding
lazy from gong.history import History


def accepted_violations[Violation: NotLinearizable | Invalid](
    case: Case, verdict: Violation, declarations: Sequence[Declaration]
) -> tuple[list[KnownFailure], Violation]:
    """Return the accepted anomalies, or none and a verdict that names the first undeclared one."""
    model, options = case.model, case.options

    def check_part(part: History, guarantee: str) -> Verdict:
        found = check(
            part, model, budget=case.meter.rest().as_budget(), consistency=guarantee,
            engine=options.engine, trust_stamps=options.assumptions.trust_stamps,
            effect_within_s=options.assumptions.effect_within_s or inf,
        )  # fmt: skip
        is_violated = isinstance(found, NotLinearizable | Invalid)
        return _with_losses(found, part, model) if is_violated else found  # type: ignore[type-var]

    rest = RestOfHistory(case.history, model, [options.consistency], check_part)
    known: dict[str, KnownFailure] = {}
    for each in _sightings(verdict, rest):
        if (declared := declaration_for(each, declarations)) is None:
            return [], _with_line(verdict, f"No known failure covers this: {each.name}.")
        first_line = each.text.partition("\n")[0]
        known.setdefault(each.name, KnownFailure(declared.given, each.name, first_line))
    if has_bugs():  # the step that has raised might have named a worse anomaly
        return [], _with_line(verdict, "No known failure covers this, because gong has met a bug.")
    if unchecked := rest.account.describe_unjudged(rest.history):
        name, first = next(iter(known.items()))
        known[name] = replace(first, text=f"{first.text} {unchecked}.")
    return [*known.values()], verdict


def _sightings(verdict: NotLinearizable | Invalid, rest: RestOfHistory) -> Iterator[Finding]:
    """The further checks may name the first violation differently, so its own name comes first."""
    found = verdict.counterexample
    yield anomaly(found.anomaly, found.without_faults)
    if found.lost_writes:
        yield anomaly(Anomaly.LOST_WRITE, found.without_faults)
    yield from rest.sightings()


def _with_losses[Violation: NotLinearizable | Invalid](
    verdict: Violation, history: History, model: Model
) -> Violation:
    """Name a lost write as a run does, because the declaration of a stale read must not accept it."""
    recovery = Recovery(final_reads=final_reads_of(history))
    found = with_damage(verdict.counterexample, history, model, recovery)
    return replace(verdict, counterexample=found)


def _with_line[Violation: NotLinearizable | Invalid](verdict: Violation, line: str) -> Violation:
    found = verdict.counterexample
    found = replace(found, explanation=f"{found.explanation}\n{line}")
    return replace(verdict, counterexample=found)
