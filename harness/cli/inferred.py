"""`gong check` without `--model`: choose the model, and question its verdict before it is reported."""

import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import click
import msgspec

from gong.checker import (
    Budget,
    CheckerError,
    Invalid,
    Linearizable,
    Model,
    NotLinearizable,
    Undecided,
    UnsupportedError,
    Verdict,
    check,
    find_model,
)
from gong.checker.budget import WORK_PER_S, Meter
from gong.checker.inference.initial import EarlyValue, early_value, first_values, is_about_beginning
from gong.checker.input.beginning import place_of
from gong.checker.input.guarantee_lists import guarantees
from gong.checker.input.interpretation import interpreted
from gong.checker.models.built_in import traits_of
from gong.checker.values import token
from gong.harness.cli import InputError
from gong.harness.cli.models import Inference, Specification, initial_value, named_model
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


def infer(
    history: History,
    source: str,
    flags: Sequence[str],
    initial: str | None,
    consistency: str | None,
) -> Inference:
    """Return the model that fits a history and the guarantee that the user has asked for, if any.

    The commands that gong advises repeat `initial`, `consistency` and the user's other `flags`.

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
    files = source.split(" + ")
    command = ("gong", "check", *files, *(["--together"] if files[1:] else []), *flags)
    models = [name for name in fit.models if _offers(name, consistency)] or fit.models
    if models[1:]:
        choices = (_choice(name, command, initial, consistency) for name in models)
        raise SeveralModelsFit(
            f"{source}: the history does not name a model, and those that fit promise different "
            f"things: {'; '.join(choices)}"
        )
    (name,) = models
    basis = f"it fits the operations ({names})" if names else "the history has no operations"
    if fit.workload:
        basis = f"the run's workload is {fit.workload}"
    elif fit.is_from_results:
        basis = "it stands for the checker in results.edn"
    level = _level(name, test.levels)
    return Inference(name, basis, level, fit.workload is not None, test, command)


def _choice(name: str, command: Sequence[str], initial: str | None, consistency: str | None) -> str:
    """Return the advice for one of the models that fit. A command that would be refused is none."""
    guarantee = find_model(name).guarantee(None)
    try:
        named_model(name, initial)
    except click.UsageError as why:
        return f"for {guarantee}, gong refuses {why.message}"
    given = _words({"--model": name, "--initial": initial, "--consistency": consistency})
    return f"for {guarantee}, run `{shlex.join([*command, *given])}`"


def _offers(model_name: str, consistency: str | None) -> bool:
    try:
        guarantees(find_model(model_name), consistency)
    except CheckerError:
        return False
    return True


def _words(options: Mapping[str, str | None]) -> list[str]:
    return [word for flag, value in options.items() if value is not None for word in (flag, value)]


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
    """The argument of `--initial` that gives the `corrected` verdict, or else a valid one."""
    doubt: str | None = None
    """Why the verdict must be undecided."""
    corrected: Linearizable | NotLinearizable | None = None
    """The verdict with `initial`, if that replaces the one with the model's own initial value."""


def review(
    verdict: NotLinearizable | Invalid,
    history: History,
    specified: Specification,
    meter: Meter,
    **options: Any,  # noqa: ANN401 - the arguments of `check`
) -> Review:
    """Look for another initial value and, if the model was inferred, for other doubts."""

    def recheck(judged: History, model: Model, **changes: Any) -> Verdict:  # noqa: ANN401 - as above
        budget: Budget = meter.allowing(_RECHECK_WORK, is_excerpt=False).as_budget()
        arguments = {"shrink": False, "consistency": specified.consistency, **options, **changes}
        return check(judged, model, budget=budget, **arguments)

    def check_from(value: object) -> object:
        return recheck(history, specified.model, initial=value)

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

    doubt, judged = found.doubt, interpreted(history, specified.model)
    if not inference.is_recorded and specified.initial is None:
        doubt = doubt or doubts.doubt_about_workload(judged, specified.model, inference.test)
    if early and doubt is None and specified.initial is None and not specified.others:
        found = _from_beginning(early, judged, culprit, specified, recheck) or found
    if found.corrected is not None:
        model = specified.model.with_initial(initial_value(str(found.initial)))
        specified = specified._replace(model=model, initial=found.initial)
    if not inference.is_recorded and found.doubt is None:
        reasons = doubt, _doubt_about_reading(judged, specified, recheck)
        doubt = ". Besides, ".join(filter(None, reasons)) or None
    if specified.is_guarantee_default:
        doubt = doubt or doubts.doubt_about_level(verdict, inference.test)
    if not inference.is_recorded and inference.level is None:
        names = specified.model_name, specified.consistency
        doubt = doubt or doubts.doubt_about_model(*names, inference.test)
    return found._replace(doubt=doubt)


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
    except (TypeError, ValueError, CheckerError):  # the model cannot begin with this value
        return None
    if not isinstance(other, NotLinearizable):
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
    history: History, specified: Specification, recheck: Callable[..., Verdict]
) -> str | None:
    """Return the commands for the other readings that fit the whole history, or None."""
    from gong.checker.inference import readings  # noqa: PLC0415 - it imports more models

    assert specified.inference is not None
    model, test = specified.model, specified.inference.test
    others = [*readings.other_readings(history, model, test)] if specified.initial is None else []
    if specified.is_guarantee_default:
        others += readings.weaker_readings(history, model, test)
    choices: dict[str, str] = {}
    for noun, judged, other, flags in others:
        if (name := flags.get("--model", "")) in choices:  # the fewest permits are enough
            continue
        consistency = flags.get("--consistency", specified.consistency)
        try:
            found = recheck(judged, other, consistency=consistency)
        except CheckerError:  # a heap cannot hold these items, for example
            continue
        if isinstance(found, Linearizable | Undecided):
            which = "fits" if isinstance(found, Linearizable) else "gong could not quickly rule out"
            choices[name] = f"for {noun}, which {which}, run `{_command(specified, flags)}`"
    if not choices:
        return None
    return (
        f"the history is not {specified.consistency} under the model {model.name}, but it does not "
        f"say what its system promises: {'; '.join(choices.values())}; for the model {model.name}, "
        f"run `{_command(specified, {})}`"
    )


def _command(specified: Specification, flags: Mapping[str, str]) -> str:
    """Return the command that names the inferred model, with these options replaced or added."""
    assert specified.inference is not None
    consistency = None if specified.is_guarantee_default else specified.consistency
    own = {"--model": specified.model_name, "--initial": specified.initial}
    given = {**own, "--consistency": consistency, **flags}
    return shlex.join((*specified.inference.command, *_words(given)))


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
