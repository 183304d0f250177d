"""Question a verdict of `gong check` that may rest on the wrong initial value or on an inferred model."""

import shlex
from collections.abc import Callable, Mapping
from functools import partial
from itertools import groupby
from typing import Any, Final, NamedTuple

import msgspec

from gong.checker.budget import WORK_PER_S, Meter
lazy from gong.checker import (
    Budget,
    CheckerError,
    Invalid,
    Linearizable,
    Model,
    NotLinearizable,
    Undecided,
    Valid,
    Verdict,
)
lazy from gong.checker.formal import case_of, check
lazy from gong.checker.inference import doubts, readings
lazy from gong.checker.inference.initial import (
    EarlyValue,
    early_value,
    first_values,
    is_about_beginning,
)
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.stages.case import Case
lazy from gong.checker.stages.readings import doubt_from
lazy from gong.checker.support.places import place_of
lazy from gong.checker.transactions.results import Isolation
lazy from gong.checker.values import token
lazy from gong.harness.cli.inferred import as_arguments
lazy from gong.harness.cli.models import Specification, initial_value
lazy from gong.harness.formatting.text import name_text
lazy from gong.history import History, Outcome

_RECHECK_WORK: Final = 10 * WORK_PER_S
"""The work for the check with another initial value. A valid order is usually found with far less."""
_FIRST_VALUES_MAX: Final = 16
"""Each costs a check. Jepsen's tests of registers usually have five or ten values."""


class Review(NamedTuple):
    """What speaks against a violation."""

    remark: str | None = None
    """A sentence about a probable initial value."""
    initial: str | None = None
    """The argument of `--initial` that gives the `corrected` verdict, or else a valid one."""
    doubt: str | None = None
    """Why the verdict must be undecided."""
    corrected: Linearizable | NotLinearizable | Invalid | None = None
    """The verdict with `initial`, if that replaces the one with the model's own initial value."""


def review(
    verdict: NotLinearizable | Invalid,
    history: History,
    specified: Specification,
    meter: Meter,
    **options: Any,  # noqa: ANN401 - the arguments of `check`
) -> Review:
    """Look for another initial value and, if the model was inferred, for other doubts."""

    def budget() -> Budget:
        return meter.allowing(_RECHECK_WORK, is_excerpt=False).as_budget()

    def recheck(judged: History, model: Model, **changes: Any) -> Verdict:  # noqa: ANN401 - as above
        arguments = {"shrink": False, "consistency": specified.consistency, **options, **changes}
        return check(judged, model, budget=budget(), **arguments)

    def new_case() -> Case:
        model, consistency = specified.model, specified.consistency
        return case_of(history, model, budget=budget(), consistency=consistency, **options)

    def check_from(value: object) -> object:
        return recheck(history, specified.model, initial=value)

    inference, culprit = specified.inference, verdict.counterexample.operation
    found = Review()
    early = early_value(history, specified.model, culprit) if _may_be_initial(verdict) else None
    if early:
        found = _review_initial(early, "any write can have produced it", specified, check_from)
    # The early value may be the work of a cas, and a concurrent write may hide the initial value.
    if found.initial is None and (early or (inference is not None and specified.initial is None)):
        reviews = (
            _review_initial(each, "any write had completed", specified, check_from)
            for each in first_values(history, specified.model, culprit)[:_FIRST_VALUES_MAX]
        )
        for each in reviews:
            if each.initial is not None:
                found = each
                break
            if each.doubt is not None and found.doubt is None:  # that value has not been ruled out
                found = each
    if inference is None or found.corrected is not None:
        return found
    doubt, judged = found.doubt, interpreted(history, specified.model)
    if not inference.is_recorded and specified.initial is None:
        doubt = doubt or doubts.doubt_about_workload(judged, specified.model, inference.test)
    if early and doubt is None and specified.initial is None and not specified.others:
        found = _from_beginning(early, judged, culprit, specified, recheck) or found
    if found.corrected is not None:
        model = specified.model.with_initial(initial_value(str(found.initial)))
        specified = specified._replace(model=model, initial=found.initial)
    if not inference.is_recorded and found.doubt is None:
        reasons = doubt, _doubt_about_reading(verdict, judged, specified, new_case)
        doubt = ". Besides, ".join(filter(None, reasons)) or None
    if specified.is_guarantee_default:
        remaining = found.corrected if isinstance(found.corrected, Invalid) else verdict
        doubt = doubt or doubts.doubt_about_level(remaining, inference.test)
    if not inference.is_recorded and inference.level is None:
        names = specified.model_name, specified.consistency
        doubt = doubt or doubts.doubt_about_model(*names, inference.test)
    return found._replace(doubt=doubt)


def _may_be_initial(verdict: NotLinearizable | Invalid) -> bool:
    """Spare most violations of transactions the pass over the history that looks for an initial value."""
    if isinstance(verdict, NotLinearizable):
        return True
    return not isinstance(verdict.findings, Isolation) or "garbage-read" in verdict.findings.counts


def _from_beginning(
    early: EarlyValue,
    history: History,
    culprit: int,
    specified: Specification,
    recheck: Callable[..., Verdict],
) -> Review | None:
    """Return the violation that remains with a probable initial value, which is the real one."""
    if not is_about_beginning(history, specified.model, culprit):
        return None
    try:
        text = msgspec.json.encode(early.value).decode()
        model = specified.model.with_initial(msgspec.json.decode(text))
        other = recheck(history, specified.model, initial=msgspec.json.decode(text), shrink=True)
    except TypeError, ValueError, CheckerError:  # the model cannot begin with this value
        return None
    if not isinstance(other, NotLinearizable | Invalid):
        return None
    if is_about_beginning(history, model, other.counterexample.operation):
        return None  # the operations disagree about the beginning, so neither value is probable
    remark = (
        f"gong took the initial value {name_text(text)} (--initial {shlex.quote(text)}), because "
        f"the {early.operation.f} ({place_of(early.operation)}) found it before any write can have "
        f"produced it. The history is not {specified.consistency} without that value either."
    )
    return Review(remark, text, corrected=other)


def _doubt_about_reading(
    verdict: Verdict, history: History, specified: Specification, new_case: Callable[[], Case]
) -> str | None:
    """Return the commands for the other readings that fit the whole history, or None."""
    assert specified.inference is not None
    model, test = specified.model, specified.inference.test
    arguments = history, model, test, partial(_command, specified)
    others = [*readings.other_readings(*arguments)] if specified.initial is None else []
    if specified.is_guarantee_default:
        others += readings.weaker_readings(*arguments)
    alike = groupby(others, key=lambda each: each.subject)  # the fewest permits are enough
    doubts = (doubt_from(group, verdict, new_case()) for _, group in alike)
    choices = [doubt.text for doubt in doubts if doubt]
    if not choices:
        return None
    return (
        f"the history is not {specified.consistency} under the model {model.name}, but it does not "
        f"say what its system promises: {'; '.join(choices)}; for the model {model.name}, "
        f"run `{_command(specified, {})}`"
    )


def _command(specified: Specification, flags: Mapping[str, str]) -> str:
    """Return the command that names the inferred model, with these options replaced or added."""
    assert specified.inference is not None
    consistency = None if specified.is_guarantee_default else specified.consistency
    own = {"--model": specified.model_name, "--initial": specified.initial}
    given = {**own, "--consistency": consistency, **flags}
    return shlex.join((*specified.inference.command, *as_arguments(given)))


def assumed_promise(verdict: NotLinearizable, specified: Specification) -> list[str]:
    """Return a note if the violation rests on a guarantee that nobody has named."""
    inference = specified.inference
    if inference is None or inference.is_recorded or inference.test.checkers:
        return []
    if not (specified.is_guarantee_default and verdict.also.get("sequential")):
        return []
    command = _command(specified, {"--consistency": "sequential"})
    note = (
        "gong assumed that the system promises linearizability. If it promises only sequential "
        f"consistency, run `{command}`."
    )
    return [note]


def doubt_about_pass(specified: Specification) -> str | None:
    """Return why a history that passed its inferred model must be undecided, or None."""
    inference = specified.inference
    if inference is None or inference.is_recorded or not specified.is_guarantee_default:
        return None
    return doubts.doubt_about_pass(specified.model_name, specified.consistency, inference.test)


def _review_initial(
    early: EarlyValue, before: str, specified: Specification, check_from: Callable[[object], object]
) -> Review:
    try:
        text = msgspec.json.encode(early.value).decode()
        is_expressible = token(msgspec.json.decode(text)) == token(early.value)
        other = check_from(early.value)
    except TypeError, ValueError, CheckerError:  # the model cannot begin with this value
        return Review()
    flag, guarantee = f"--initial {shlex.quote(text)}", specified.consistency
    operation = early.operation
    verb = "found" if operation.outcome is Outcome.OK else "expected"
    seen = f"{operation.f} ({place_of(operation)}) {verb} {name_text(text)} before {before}"
    if isinstance(other, Linearizable | Valid):
        remark = f"{seen}, and with that initial value the history is {guarantee}"
    elif isinstance(other, Undecided):
        remark = f"{seen}, and gong could not quickly check the history with that initial value"
    else:
        return Review(
            f"The {seen}. That may be the initial value, but the history is not {guarantee} with "
            f"{flag} either."
        )
    if is_expressible:
        remark += f". If the test begins with it, pass {flag}"
    else:  # JSON has no map whose keys are numbers, for example
        remark += ". If the test begins with it, record it as a first write"
    initial = text if is_expressible and isinstance(other, Linearizable | Valid) else None
    inference = specified.inference
    if inference is None or specified.initial is not None:
        return Review(f"Probable initial value: the {remark}.", initial)
    # A test that has passed a check of linearizability cannot have begun as the model does.
    is_confirmed = inference.test.is_valid and "linearizable" in inference.test.checkers
    if is_confirmed and initial and isinstance(other, Linearizable) and not specified.others:
        remark = (
            f"gong took the initial value {name_text(text)} ({flag}), because the {seen}, and the "
            "test's own checker accepted that (see results.edn)."
        )
        return Review(remark, initial, corrected=other)
    return Review(initial=initial, doubt=f"the {remark}")
