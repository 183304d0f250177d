"""Accept the violation of a check if all anomalies that its history has are declared."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from math import inf

lazy from gong.bugs import has_bugs
lazy from gong.checker.doubting.readings import other_readings
lazy from gong.checker.errors import CheckerError
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.follow_up.damage import with_damage
lazy from gong.checker.follow_up.final_reads import final_reads_of
lazy from gong.checker.follow_up.lost_writes import Recovery
lazy from gong.checker.formal import case_of, check
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.known.rest_of_history import RestOfHistory, anomaly
lazy from gong.checker.model import Model
lazy from gong.checker.pipeline import finish
lazy from gong.checker.stages.case import Case
lazy from gong.checker.verdict import Invalid, KnownFailure, NotLinearizable, Undecided, Verdict
lazy from gong.conclusion import Declaration, declaration_for
lazy from gong.findings import Finding, Kind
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


def doubts_behind(case: Case, declarations: Sequence[Declaration]) -> Iterable[Finding]:
    """After an accepted violation, doubt the other readings that the declarations do not cover.

    An error such as "not found" may be a lost write, which accepting a stale read must not hide.
    """
    doubts: dict[Kind, Finding] = {}
    for reading in other_readings(case):
        if (verdict := _unless_accepted(reading, case, declarations)) is not None:
            doubts.setdefault(reading.kind, Finding.doubt(reading.kind, reading.text(verdict)))
    return doubts.values()


def _unless_accepted(
    reading: Reading, case: Case, declarations: Sequence[Declaration]
) -> Verdict | None:
    """Return the verdict in this reading, or None if it passes with the declarations."""
    given = case.given
    history = replace(reading.history, annotations=given.annotations, header=given.header)
    other = case_of(
        history, reading.model, budget=case.meter.budget, consistency=case.options.consistency,
        engine=case.options.engine, trust_stamps=False, effect_within_s=inf,
    )  # fmt: skip
    try:
        verdict = finish(other)
        if isinstance(verdict, NotLinearizable | Invalid):
            return None if accepted_violations(other, verdict, declarations)[0] else verdict
    except CheckerError as why:  # the history itself was accepted, so this is no bad input
        return Undecided(str(why), doubt=Kind.NOT_CHECKED)
    return verdict if isinstance(verdict, Undecided) else None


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
