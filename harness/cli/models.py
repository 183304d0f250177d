"""What a history is checked against: the model, its initial state and the consistency condition."""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import click
import msgspec

lazy from gong.checker import CheckerError, Model, ModelError, UnsupportedError, find_model
lazy from gong.checker.input.guarantee_lists import guarantees
lazy from gong.checker.model import as_written
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.by_name import ALIASES, BUILT_IN_NAMES
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.support.user_code import described, place_in_user_code
lazy from gong.harness.cli import InputError
lazy from gong.harness.errors import as_input_error
lazy from gong.history.formats.jepsen_store import RecordedTest
lazy from gong.history.nesting import TOO_DEEP, is_too_deep
lazy from gong.node.protocols import PROTOCOLS

type _RecordedTest = RecordedTest  # a field of that type would import it

_SHOWN_MAX: Final = 60


class Inference(NamedTuple):
    """The model that gong has chosen for a history that names none."""

    model_name: str
    basis: str
    """Why, as a clause."""
    level: str | None
    """The isolation level that the run records."""
    is_recorded: bool
    """Whether the run records a workload that has this model."""
    test: _RecordedTest
    command: tuple[str, ...]
    """The command that checks the history, without the model, initial value and guarantee."""

    def __str__(self) -> str:
        level = f" The run records the level {self.level}." if self.level else ""
        return f"gong chose the model {self.model_name}, because {self.basis}.{level}"


class Specification(NamedTuple):
    """The model and the condition, with the arguments that would name them on a command line."""

    model: Model
    model_name: str
    initial: str | None
    consistency: str
    others: tuple[str, ...] = ()
    """Further guarantees that were asked for, and that need checks of their own."""
    warnings: tuple[str, ...] = ()
    """What the header says, and `--model` has discarded."""
    inference: Inference | None = None
    is_guarantee_default: bool = False
    """For an inferred model, whether neither the user nor the run has named the guarantee."""


def specification(
    header: Mapping[str, Any],
    source: str,
    *,
    model: Model | None,
    model_name: str | None,
    initial: str | None,
    consistency: str | None,
) -> Specification:
    """Complete the arguments of a command from the header of a history; arguments take precedence.

    `model` is `named_model(model_name, initial)`, where the model was named. Otherwise the header must
    name one.

    Raises:
        InputError: the header names something that cannot be used.
    """
    recorded = header.get("model")
    is_from_header = model_name is None
    if model_name is None:
        model_name = _recorded_model(recorded, source)
    warnings = []
    if initial is None and "initial" in header:
        stated = msgspec.json.encode(header["initial"], enc_hook=repr).decode()
        if recorded is None or _canonical(recorded) == _canonical(model_name):
            initial, model = stated, None
        else:
            warnings.append(
                f"--model discards the header's initial state {_shortened(stated)}, which is for "
                f"the model {_shortened(str(recorded))!r}; to keep it, pass --initial"
            )
    try:
        model = model or named_model(model_name, initial)
    except click.UsageError as why:
        raise InputError(f"{source}: {why.format_message()}") from why
    if is_from_header and consistency is None:
        consistency = _recorded_consistency(header, model, source)
    with as_input_error(CheckerError, where="--consistency"):
        first, *others = guarantees(model, consistency)
    if consistency is None and (promised := _discarded_guarantee(header, model, first)):
        warnings.append(
            f"--model discards the header's guarantee {_shortened(promised)!r}, so gong checks "
            f"{first!r}; to choose the guarantee, pass --consistency"
        )
    return Specification(model, model_name, initial, first, tuple(others), tuple(warnings))


def names_built_in_model(header: Mapping[str, Any]) -> bool:
    """Return whether this header names a model that gong has."""
    return _canonical(header.get("model")) in BUILT_IN_NAMES


def _canonical(name: object) -> str | None:
    return ALIASES.get(name, name) if isinstance(name, str) else None


def _recorded_model(name: object, source: str) -> str:
    if isinstance(name, str) and (name in BUILT_IN_NAMES or name in ALIASES):
        return name
    if name == "<unnamed>":
        raise InputError(
            f"{source}: the run was checked with the invariants or the model of its test, which a "
            "history does not contain; see its result.json, repeat it with gong replay, or "
            "pass --model"
        )
    # A history is data, so reading one must not run the code that its header names.
    raise InputError(
        f"{source}: the history names the model {name!r}, which is not built in; pass --model with "
        f"one of {', '.join(BUILT_IN_NAMES)}, or FILE.py:NAME"
    )


def _promised(header: Mapping[str, Any]) -> str | None:
    """Return the guarantees that a header names, or that the protocol of gong's store has."""
    name, protocol = header.get("consistency"), header.get("protocol")
    if name is None and header.get("system") == "gong" and isinstance(protocol, str):
        return PROTOCOLS[protocol].consistency if protocol in PROTOCOLS else None
    return None if name is None else str(name)


def _recorded_consistency(header: Mapping[str, Any], model: Model, source: str) -> str | None:
    name = _promised(header)
    try:
        guarantees(model, name)
    except UnsupportedError as why:
        raise InputError(
            f"{source}: the history names the consistency {name!r}; pass --consistency with one "
            f"of {', '.join(model.guarantees)}"
        ) from why
    return name


def _discarded_guarantee(header: Mapping[str, Any], model: Model, checked: str) -> str | None:
    """Return the guarantee of the header, unless it is the one that is checked."""
    name = _promised(header)
    try:
        return None if guarantees(model, name) == [checked] else name
    except UnsupportedError:
        return name


@contextmanager
def reporting_errors_of(model: Model) -> Iterator[None]:
    """Report an exception in the code of a user's model as the user's error, with file and line.

    Raises:
        InputError: the model raised an exception.
    """
    try:
        yield
    except (Exception, SystemExit) as why:
        if is_built_in(model):
            raise
        written = own.kind if (own := class_model(model)) else type(as_written(model))
        modules = {kind.__module__ for kind in written.__mro__[:-1]}
        modules = {
            module for module in modules if module != "abc" and not module.startswith("gong.")
        }
        cause = why.__cause__ if isinstance(why, ModelError) and why.__cause__ else why
        place = place_in_user_code(cause, modules)
        if place is None:
            raise
        is_worded = isinstance(why, CheckerError)
        said = str(why) if is_worded else f"the model {model.name} raised {described(why)}"
        raise InputError(f"{place}: {said}") from why


def named_model(name: str, initial: str | None = None) -> Model:
    """Return the model that `--model` and `--initial` specify.

    Raises:
        click.UsageError: the model does not exist, or it rejects the initial state.
    """
    if ":" in name and str(Path.cwd()) not in sys.path:
        # A console script does not import from the current directory, where the user's model is.
        sys.path.insert(0, str(Path.cwd()))
    try:
        model = find_model(name)
    except CheckerError as why:
        raise click.UsageError(str(why)) from why
    if initial is None:
        return model
    try:
        value = initial_value(initial)
        with reporting_errors_of(model):
            return model.with_initial(value)
    except (CheckerError, ValueError) as why:
        raise click.UsageError(f"--initial: {why}") from why


def initial_value(text: str) -> Any:  # noqa: ANN401 - JSON
    """Parse `--initial`, with the same restrictions as for values in a history."""
    data = text.encode(errors="replace")
    if is_too_deep(data):
        raise click.UsageError(_refusal(text, TOO_DEEP))
    try:
        return msgspec.json.decode(data)
    except ValueError as why:
        raise click.UsageError(_refusal(text, why)) from why


def _refusal(text: str, why: object) -> str:
    return f"--initial takes a JSON value, not {_shortened(text)!r}: {why}"


def _shortened(text: str) -> str:
    return text if len(text) <= _SHOWN_MAX else text[:_SHOWN_MAX] + "…"
