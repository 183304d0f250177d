"""Find a model by name: built in, or a user's own as `FILE.py:NAME` or `package.module:NAME`."""

import importlib
import sys
from pathlib import Path
from types import ModuleType
from typing import Any, Final

from gong.checker.models.built_in import BUILT_IN, is_built_in
lazy from gong.checker.errors import ModelError
lazy from gong.checker.model import Model, as_written
lazy from gong.checker.models.classes.model import model_of
lazy from gong.checker.models.instances import instance_of
lazy from gong.checker.support.spelling import closest
lazy from gong.checker.support.user_code import described, module_from_file, place_in_user_code
lazy from gong.methods import operations_of, public_methods

BUILT_IN_NAMES: Final = tuple(BUILT_IN)

MODEL_NAMES: Final = tuple(name for name, record in BUILT_IN.items() if record.is_basic)
"""The names of the basic sequential specifications."""

ALIASES: Final = {alias: name for name, record in BUILT_IN.items() for alias in record.aliases}
"""The names that other tools use for built-in models."""


def find_model(name: str) -> Model:
    """The model called `name`, or the one that `FILE.py:NAME` or `package.module:NAME` points at.

    `FILE.py` alone means the only model that the file defines.

    Raises:
        ModelError: nothing has that name, it is not a model, or its code raised an exception.
    """
    # A program may register its own models in `MODELS`. If it has, the catalogue is imported.
    catalogue = sys.modules.get("gong.checker.models.catalogue")
    models: dict[str, Model] = getattr(catalogue, "MODELS", {})
    if name in models:
        return models[name]
    name = ALIASES.get(name, name)
    if name in BUILT_IN_NAMES:
        return instance_of(name)
    is_file_alone = name.removesuffix(":").endswith(".py")
    place, _, attribute = (
        (name.removesuffix(":"), "", "") if is_file_alone else name.rpartition(":")
    )
    if not place or not (attribute or is_file_alone):
        names = dict.fromkeys((*models, *BUILT_IN_NAMES))
        if meant := closest(name, names):
            raise ModelError(f"there is no model {name!r}; did you mean {meant}?")
        known = ", ".join(names)
        raise ModelError(
            f"there is no model {name!r}; expected one of {known}, FILE.py:NAME, or "
            "package.module:NAME"
        )
    try:
        return _instance(_member(_module(place), place, attribute))
    except ModelError as why:
        raise ModelError(f"model {name!r}: {why}") from why
    except (Exception, SystemExit) as why:
        where = place_in_user_code(why)
        doing = f"cannot import {place}" if isinstance(why, ImportError | SyntaxError) else None
        said = ": ".join(filter(None, (doing, where, described(why))))
        raise ModelError(f"model {name!r}: {said}") from why


def _module(place: str) -> ModuleType:
    if not place.endswith(".py"):
        return importlib.import_module(place)
    if not Path(place).is_file():
        raise ModelError(f"there is no file {place}")
    return module_from_file(Path(place))


def _member(module: ModuleType, place: str, attribute: str) -> Any:  # noqa: ANN401 - whatever is there
    """Return the member with this name in any spelling; without a name, the module's only model."""
    if attribute and hasattr(module, attribute):
        return getattr(module, attribute)
    members = vars(module).items()
    instances = {n: m for n, m in members if isinstance(m, Model) and not is_built_in(m)}
    classes = {
        n: m
        for n, m in members
        if isinstance(m, type) and issubclass(m, Model) and m.__module__ == module.__name__
    }
    if not (classes or instances):
        classes = _ordinary_classes(module)
    defined = {**classes, **instances}
    meant = [m for n, m in defined.items() if _plain(n) == _plain(attribute)]
    if not attribute:
        # A class without an instance counts too: the instance may be a part of that model.
        unused = [
            kind
            for kind in classes.values()
            if not (instances and kind.__abstractmethods__)
            and not any(isinstance(as_written(m), kind) for m in instances.values())
        ]
        meant = [*instances.values(), *unused]
    if len(meant) == 1:
        return meant[0]
    problem = f"{place} has no {attribute}" if attribute else f"name a model as {place}:NAME"
    raise ModelError(f"{problem}; the models that it defines are: {', '.join(defined) or 'none'}")


def _ordinary_classes(module: ModuleType) -> dict[str, type]:
    """A class that has only special methods counts only if no class has a public one."""
    own = {
        name: member
        for name, member in vars(module).items()
        if isinstance(member, type) and member.__module__ == module.__name__
    }
    public = {name: kind for name, kind in own.items() if public_methods(kind)}
    return public or {name: kind for name, kind in own.items() if operations_of(kind)}


def _instance(found: Any) -> Model:  # noqa: ANN401 - whatever the user named
    if isinstance(found, type) and issubclass(found, Model):
        if found.__abstractmethods__:
            missing = ", ".join(sorted(found.__abstractmethods__))
            raise ModelError(f"{found.__name__} lacks the method {missing}")
        found = found()
    elif isinstance(found, type):
        found = model_of(found)
    if not isinstance(found, Model):
        raise ModelError(f"expected a gong.Model, found {found!r}; name a class or a model")
    if not hasattr(found, "name"):
        raise ModelError(f'{type(found).__name__} lacks a name, such as name = "bank"')
    return found


def _plain(name: str) -> str:
    return name.replace("-", "").replace("_", "").lower()
