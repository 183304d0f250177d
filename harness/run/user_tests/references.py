"""Load the object that `FILE.py:NAME` refers to, and find that reference for an object."""

import sys
from pathlib import Path
from traceback import walk_stack
from typing import Final

from gong.checker import Model, find_model
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.checker.models.classes.model import class_model
from gong.checker.support.user_code import module_from_file
from gong.harness.adapters.catalogue import adapters_in
from gong.harness.errors import InputError
from gong.harness.user_code import with_place

UNNAMED: Final = "<unnamed>"
"""Stands for a test or a model that is not a global variable of a file, so it cannot be loaded."""
PYTEST: Final = "<pytest>"
"""Stands for a test function that uses the fixture `system`."""


def is_reference(text: str) -> bool:
    """Return whether the text has the form `FILE.py` or `FILE.py:NAME`."""
    return (text.endswith(".py") or ".py:" in text) and "@log:" not in text


def is_compose_file(text: str) -> bool:
    """Return whether the name of a test is that of a Compose file with test templates."""
    return text.endswith((".yaml", ".yml"))


def load_reference[T](reference: str, kind: type[T]) -> T:
    """Run the file and return its object. NAME defaults to the name of `kind` in lower case.

    The object is an instance or a subclass of `kind`. Raises InputError.
    """
    if reference.endswith(".py"):
        file, name = reference, ""
    else:
        file, _, name = reference.rpartition(":")
    name = name or kind.__name__.lower()
    if not file.endswith(".py"):
        raise InputError(f"{reference}: expected FILE.py or FILE.py:NAME")
    if not Path(file).is_file():
        raise InputError(f"{file}: there is no such file")
    try:
        module = module_from_file(Path(file))
    except (Exception, SystemExit) as error:
        raise InputError(f"cannot load {file}: {with_place(error)}") from error
    defined = {
        each: value
        for each, value in vars(module).items()
        if issubclass(class_of(value), kind) and value is not kind
    }
    if not defined and kind.__name__ == "Test" and (adapters := adapters_in(module)):
        if name in adapters or len(adapters) == 1:
            meant = name if name in adapters else next(iter(adapters))
            raise InputError(
                f"{file} defines an adapter, but no gong.Test; run it with --system {file}:{meant}"
            )
        raise InputError(
            f"{file} defines adapters, but no gong.Test; run one with --system {file}:NAME, where "
            f"NAME is one of {', '.join(adapters)}"
        )
    if kind.__name__ == "Test" and name in adapters_in(module):
        raise InputError(
            f"{name} is an adapter; run it with --system {file}:{name}, or run the test "
            f"{file}:{next(iter(defined))}"
        )
    if name not in defined:
        raise InputError(
            f"{file} has no gong.{kind.__name__} called {name}; it defines "
            f"{', '.join(defined) or 'none'}"
        )
    found: T = defined[name]
    return found


def class_of(value: object) -> type:
    """Return the value if it is a class, and else its class. Users may pass either."""
    return value if isinstance(value, type) else type(value)


def is_loading_a_file() -> bool:
    """Return whether the caller is the top-level code of a file that gong is loading."""
    return any(frame.f_code is module_from_file.__code__ for frame, _ in walk_stack(None))


def reference_to(value: object) -> str | None:
    """Return `FILE.py:NAME` for a global variable that holds `value`, or None if there is none."""
    # A module moves to the end when its import completes, so definitions come before imports.
    modules = sorted(sys.modules.items(), key=lambda item: item[0] == "__main__")
    for _, module in modules:
        members = dict(getattr(module, "__dict__", {}))
        file = str(members.get("__file__"))
        for name, member in members.items():
            if member is value and file.endswith(".py"):
                return f"{file}:{name}"
    return None


def model_name(model: Model | str | None) -> str | None:
    """Return the name under which `gong check --model` finds the model, if there is one."""
    if model is None or isinstance(model, str):
        return model
    if model.name in BUILT_IN_NAMES and model is find_model(model.name):
        return model.name
    if (own := class_model(model)) is not None and not any(own.arguments):
        return reference_to(own.kind)
    has_state = bool(vars(model))  # otherwise a new instance of its class is just as good
    return reference_to(model if has_state else type(model))
