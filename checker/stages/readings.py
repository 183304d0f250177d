"""Check the other readings of a history. One that has another verdict is a doubt."""

from collections.abc import Iterable

from msgspec import structs

lazy from gong.checker.assumptions import NO_ASSUMPTIONS
lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import CheckerError
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.guarantee_lists import holds
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.stages.case import Case
lazy from gong.checker.stages.decision import decide_guarantee, recheck
lazy from gong.checker.stages.doubts import guarding
lazy from gong.checker.verdict import Undecided, Verdict
lazy from gong.findings import Finding, Kind


def doubt_from(readings: Iterable[Reading], verdict: Verdict, case: Case) -> Finding | None:
    """Return the doubt of the first reading that is not shown to have this verdict.

    The readings of a pass get the rest of the budget. The explanation of a violation may have used that
    up, so its readings get the budget anew. So do the readings of an undecided verdict, which are no
    doubt if they pass.
    """
    is_valid = holds(verdict)
    meter = case.meter if is_valid else Meter(case.meter.budget)
    for reading in readings:
        is_other_valid = holds(other := _verdict_in(reading, case, meter.rest()))
        if is_other_valid is not is_valid and not (is_valid is None and is_other_valid):
            text = reading.text(other)
            return Finding.doubt(reading.kind, text, reading.subject, invalidates=is_valid is False)
    return None


def _verdict_in(reading: Reading, case: Case, meter: Meter) -> Verdict:
    history, model, options = reading.history, reading.model, case.options
    options = structs.replace(
        options,
        shrink=False,
        consistency=reading.consistency or options.consistency,
        assumptions=options.assumptions if reading.keeps_facts else NO_ASSUMPTIONS,
    )
    try:
        if isinstance(model, GuaranteeModel):
            return decide_guarantee(Case(history, model, meter, options), model)
        with guarding(case):
            return recheck(history, options, model, meter)
    except CheckerError as why:  # the history itself was accepted, so this is no bad input
        return Undecided(str(why), doubt=Kind.NOT_CHECKED)
