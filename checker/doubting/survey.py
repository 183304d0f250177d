"""Collect all doubts about the formal verdict of a case."""

from collections.abc import Iterable, Iterator
from typing import Any

lazy from gong.checker.doubting import coverage, own_models, readings, recording
lazy from gong.checker.doubting.torn_end import of_torn_end
lazy from gong.checker.formal import case_of
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.faithful import trusting_recorder_of
lazy from gong.checker.input.given import HasOperations
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import client_history
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.stages.case import Case, well_formed
lazy from gong.checker.stages.doubts import of_identities, of_unrecorded_calls
lazy from gong.checker.verdict import Invalid, Linearizable, NotLinearizable, Verdict
lazy from gong.findings import Finding, Level
lazy from gong.history import Operation
lazy from gong.history.errors import OF_TORN_END


def doubts_about(
    verdict: Verdict,
    history: Iterable[Operation] | HasOperations,
    model: Model,
    **options: Any,  # noqa: ANN401 - those of `case_of`
) -> list[Finding]:
    """Return the doubts about a verdict that an earlier check with these arguments has given."""
    return doubts_in(with_valid_history(case_of(history, model, **options)), verdict)


def with_valid_history(case: Case) -> Case:
    """Give a new case the history that deciding it would leave there."""
    valid = well_formed(case)
    if isinstance(case.model, GuaranteeModel):
        case.history = interpreted(valid, case.model)
    else:
        case.history, case.left_out = client_history(valid, case.model, case.names)
    return case


def doubts_in(case: Case, verdict: Verdict, *, only_invalidating: bool = False) -> list[Finding]:
    """Return the doubts about the verdict of a case, beginning with the suspected defects.

    A violation has only those that would remain if the user accepted it. An undecided verdict has those
    of a pass, apart from its own reason, because accepting that reason must accept nothing else.
    """
    if only_invalidating:
        return [*_invalidating(case, verdict)]
    with trusting_recorder_of(case.given):
        found = [*_doubts(case, verdict)]
    return sorted(found, key=lambda doubt: doubt.level.rank)


def _invalidating(case: Case, verdict: Verdict) -> Iterator[Finding]:
    given = case.given
    yield from (doubt for doubt in recording.of_reader(given) if doubt.level is Level.MEANINGLESS)
    yield from of_unrecorded_calls(case, verdict)
    if not isinstance(verdict, NotLinearizable | Invalid):
        return
    if any(isinstance(each, OF_TORN_END) for each in given.warnings):
        yield from of_torn_end(case, given, verdict)


def _doubts(case: Case, verdict: Verdict) -> Iterator[Finding]:
    history, model = case.history, case.model
    yield from recording.of_reader(case.given)
    yield from (unsuccessful := [*coverage.without_success(history, model)])
    yield from recording.of_calls(case, history)
    yield from of_unrecorded_calls(case, verdict)
    yield from recording.of_keys(history, model)
    yield from recording.of_times(history)
    if isinstance(verdict, NotLinearizable | Invalid):
        return
    yield from readings.of_readings(case, history, verdict)
    empty = None
    if not is_built_in(model):
        yield from own_models.unchecked_results(history, model)
    if not is_built_in(model) and isinstance(verdict, Linearizable):
        yield from of_identities(case, verdict)
        empty = own_models.rejects_nothing(verdict, history, case)
    if not unsuccessful:  # otherwise those are the cause, and one name accepts both
        yield from filter(None, [empty or coverage.without_result(case, history, verdict)])
