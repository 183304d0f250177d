"""Refuse a class whose methods change state outside the instance.

A check goes back to earlier copies of the object, and no copy includes such state.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final
from weakref import WeakKeyDictionary

from gong.checker.errors import CheckerError, ModelError
from gong.checker.model import Model
from gong.checker.models.classes.model import ClassModel, class_model
from gong.outside_state import OutsideState

_CHANGED: Final[WeakKeyDictionary[type, str]] = WeakKeyDictionary()
"""What each refused class has changed. A second check would begin with that change, and not see it again."""


@contextmanager
def guarding(model: Model) -> Iterator[Callable[[str], None]]:
    """Watch the state outside a class's instances until the end of the block. Other models are ignored.

    The block may call the function that this yields with the name of each method that it has called. That
    also notices a change which a later call undoes.

    Raises:
        ModelError: the state has changed.
    """
    own = class_model(model)
    if own is None:
        yield lambda _: None
        return
    _reject(own, _CHANGED.get(own.kind), "__init__")
    outside = OutsideState(own.kind)
    try:
        yield lambda f: _reject(own, outside.after_call(f), f)
    except CheckerError:
        if own.kind not in _CHANGED:  # the change may be the cause of this error
            _reject(own, outside.changed(), "__init__")
        raise
    _reject(own, outside.changed(), "__init__")


def _reject(model: ClassModel, changed: str | None, f: str) -> None:
    if changed is not None:
        _CHANGED[model.kind] = changed
        who = f"the model {model.name}" if f == "__init__" else f"{model.name}.{f}"
        raise outside_error(f"{who} changes {changed} ({model.place(f)})")


def outside_error(what: str) -> ModelError:
    """Return the error for a change of state outside the instance."""
    return ModelError(
        f"{what}. All copies of the object share that, so gong cannot try other orders of the "
        "calls. Keep all state in attributes that __init__ creates"
    )
