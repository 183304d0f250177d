"""`gong check` without `--model`: choose the model, and question its verdict before it is reported."""

import shlex
from collections.abc import Callable
from typing import Any, Final, NamedTuple

import msgspec

from gong.checker import (
    Budget,
    CheckerError,
    Invalid,
    Linearizable,
    NotLinearizable,
    Undecided,
    UnsupportedError,
    check,
    find_model,
)
from gong.checker.budget import WORK_PER_S, Meter
from gong.checker.inference.initial import EarlyValue, early_value, first_values
from gong.checker.input.beginning import place_of
from gong.checker.input.interpretation import interpreted
from gong.checker.models.built_in import traits_of
from gong.checker.values import token
from gong.harness.cli import InputError
from gong.harness.cli.models import Inference, Specification
from gong.harness.formatting.text import name_text
from gong.history import History, Outcome
from gong.history.formats.jepsen_store import recorded_test

_RECHECK_WORK: Final = 10 * WORK_PER_S
"""The work for the check with another initial value. A valid order is usually found with far less."""
_FIRST_VALUES_MAX: Final = 16
"""Each costs a check. Jepsen's tests of registers usually have five or ten values."""
_NAMES_MAX: Final = 8


class SeveralModelsFit(InputError):
    """The models that fit a history promise different things."""


def infer(history: History, source: str) -> Inference:
    """Return the model that fits a history.

    Raises:
        InputError: no model fits, or those that fit promise different things.
    """
    from gong.checker.inference.models import fitting_models  # noqa: PLC0415 - it imports all models

    test = recorded_test(history.source)
    fit = fitting_models(history, test)
    names = ", ".join(map(name_text, sorted(fit.operations)[:_NAMES_MAX]))
    if not fit.models:
        raise InputError(
            f"{source}: the history does not name a model, and no built-in model fits its "
            f"operations ({names}) and their values; pass --model FILE.py:NAME, or a name from "
            "`gong list models`"
        )
    if fit.models[1:]:
        files = source.split(" + ")
        command = ["gong", "check", *files, *(["--together"] if files[1:] else []), "--model"]
        choices = (
            f"for {find_model(name).guarantee(None)}, run `{shlex.join([*command, name])}`"
            for name in fit.models
        )
        raise SeveralModelsFit(
            f"{source}: the history does not name a model, and those that fit promise different "
            f"things: {'; '.join(choices)}"
        )
    (name,) = fit.models
    basis = f"it fits the operations ({names})" if names else "the history has no operations"
    if fit.workload:
        basis = f"the run's workload is {fit.workload}"
    elif fit.is_from_results:
        basis = "it stands for the checker in results.edn"
    return Inference(name, basis, _level(name, test.levels), fit.workload is not None, test)


def _level(model_name: str, levels: tuple[str, ...]) -> str | None:
    """Return the recorded isolation levels. Maelstrom records them for its other workloads too."""
    model = find_model(model_name)
    if not levels or not traits_of(model).is_transactional:
        return None
    try:
        return model.guarantee(",".join(levels))
    except UnsupportedError:  # Elle has more levels than gong, so the level stays unknown
        return None


class Review(NamedTuple):
    """What speaks against a violation."""

    remark: str | None = None
    """A sentence about a probable initial value."""
    initial: str | None = None
    """The argument of `--initial` with which the history is valid."""
    doubt: str | None = None
    """Why the verdict must be undecided."""
    corrected: Linearizable | None = None
    """The verdict with `initial`, if the run shows that its test did not begin as the model does."""


def review(
    verdict: NotLinearizable | Invalid,
    history: History,
    specified: Specification,
    meter: Meter,
    **options: Any,  # noqa: ANN401 - the arguments of `check`
) -> Review:
    """Look for another initial value and, if the model was inferred, for other doubts."""

    def check_from(value: object) -> object:
        budget: Budget = meter.allowing(_RECHECK_WORK, is_excerpt=False).as_budget()
        return check(
            history, specified.model, initial=value, budget=budget, shrink=False,
            consistency=specified.consistency, **options,
        )  # fmt: skip

    inference, culprit = specified.inference, verdict.counterexample.operation
    found = Review()
    if early := early_value(history, specified.model, culprit):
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
    from gong.checker.inference import doubts  # noqa: PLC0415 - it imports the transactions

    doubt = found.doubt
    if not inference.is_recorded and specified.initial is None:
        judged = interpreted(history, specified.model)
        doubt = doubt or doubts.doubt_about_workload(judged, specified.model, inference.test)
    if specified.is_guarantee_default:
        doubt = doubt or doubts.doubt_about_level(verdict, inference.test)
    if not inference.is_recorded and inference.level is None:
        names = specified.model_name, specified.consistency
        doubt = doubt or doubts.doubt_about_model(*names, inference.test)
    return found._replace(doubt=doubt)


def doubt_about_pass(specified: Specification) -> str | None:
    """Return why a history that passed its inferred model must be undecided, or None."""
    inference = specified.inference
    if inference is None or inference.is_recorded or not specified.is_guarantee_default:
        return None
    from gong.checker.inference import doubts  # noqa: PLC0415 - it imports the transactions

    return doubts.doubt_about_pass(specified.model_name, specified.consistency, inference.test)


def _review_initial(
    early: EarlyValue, before: str, specified: Specification, check_from: Callable[[object], object]
) -> Review:
    try:
        text = msgspec.json.encode(early.value).decode()
        is_expressible = token(msgspec.json.decode(text)) == token(early.value)
        other = check_from(early.value)
    except (TypeError, ValueError, CheckerError):  # the model cannot begin with this value
        return Review()
    flag, guarantee = f"--initial {shlex.quote(text)}", specified.consistency
    operation = early.operation
    verb = "found" if operation.outcome is Outcome.OK else "expected"
    seen = f"{operation.f} ({place_of(operation)}) {verb} {name_text(text)} before {before}"
    if isinstance(other, Linearizable):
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
    initial = text if is_expressible and isinstance(other, Linearizable) else None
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
