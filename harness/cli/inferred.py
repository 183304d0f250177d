"""`gong check` without `--model`: choose the model, or name the commands for those that fit."""

import shlex
from collections.abc import Mapping, Sequence
from typing import Final

import click

lazy from gong.checker import (
    CheckerError,
    OperationError,
    UnsupportedError,
    find_model,
)
lazy from gong.checker.inference.models import fitting_models
lazy from gong.checker.input.guarantee_lists import guarantees
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.maelstrom import PROMISES
lazy from gong.harness.cli import InputError
lazy from gong.harness.cli.models import Inference, named_model
lazy from gong.harness.formatting.text import name_text
lazy from gong.history import History
lazy from gong.history.formats.jepsen_store import recorded_test

_NAMES_MAX: Final = 8


def infer(
    history: History,
    source: str,
    files: Sequence[str],
    flags: Sequence[str],
    *,
    initial: str | None,
    consistency: str | None,
) -> Inference:
    """Return the model that fits a history and the guarantee that the user has asked for, if any.

    The commands that gong advises repeat `initial`, `consistency` and the user's other `flags`.

    Raises:
        InputError: no model fits, or those that fit promise different things.
    """
    test = recorded_test(history.source)
    fit = fitting_models(history, test)
    names = ", ".join(map(name_text, sorted(fit.operations)[:_NAMES_MAX]))
    if not fit.models:
        misfit = OperationError(
            "the history does not name a model, and no built-in model fits its "
            f"operations ({names}) and their values; pass --model FILE.py:NAME, or a name from "
            "`gong list models`, or translate the operations with --reader"
        )
        raise InputError(str(misfit), where=source) from misfit
    command = ("gong", "check", *files, *(["--together"] if files[1:] else []), *flags)
    models = [name for name in fit.models if _offers(name, consistency)] or fit.models
    if models[1:]:
        choices = (_choice(name, command, initial, consistency) for name in models)
        raise InputError(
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
    if level and fit.workload:
        level = find_model(name).guarantee(level + PROMISES[fit.workload].assumption)
    return Inference(name, basis, level, fit.workload is not None, test, command)


def _choice(name: str, command: Sequence[str], initial: str | None, consistency: str | None) -> str:
    """Return the advice for one of the models that fit. A command that would be refused is none."""
    guarantee = find_model(name).guarantee(None)
    try:
        named_model(name, initial)
    except click.UsageError as why:
        return f"for {guarantee}, gong refuses {why.message}"
    given = as_arguments({"--model": name, "--initial": initial, "--consistency": consistency})
    return f"for {guarantee}, run `{shlex.join([*command, *given])}`"


def _offers(model_name: str, consistency: str | None) -> bool:
    try:
        guarantees(find_model(model_name), consistency)
    except CheckerError:
        return False
    return True


def as_arguments(options: Mapping[str, str | None]) -> list[str]:
    """Return the words of a command line for the options that have a value."""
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
