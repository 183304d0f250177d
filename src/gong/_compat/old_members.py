"""Keep the old names of attributes, methods and constructor arguments working.

`gong._compat.old_names` does the same for modules and the names in them.
"""

from typing import Any, Final, TypeVar

_T = TypeVar("_T")

_RENAMED: Final = {
    "FaultStats": {"bites": "effects", "bite": "count_effect"},
    "Host": {"bites": "count_effect"},
    "Simulated": {"bites": "effects"},
    "SimulatedDisk": {"bites": "effects"},
    "Simulation": {"bites": "effects"},
    "Target": {"crowd": "barrier", "toll": "fault_stats"},
}
"""For each class, its old names and their replacements."""


def with_old_members(cls: type[_T]) -> type[_T]:
    """Give a class the old names that are listed for it. Apply this after `dataclass`."""
    renamed = _RENAMED[cls.__name__]
    for old, new in renamed.items():
        setattr(cls, old, _forward_to(new))
    if set(renamed.values()) & set(getattr(cls, "__dataclass_fields__", ())):
        initialize: Any = cls.__init__

        def accept_old_names(self: _T, *args: object, **named: object) -> None:
            initialize(self, *args, **{renamed.get(name, name): named[name] for name in named})

        cls.__init__ = accept_old_names  # type: ignore[assignment, method-assign]
    return cls


def _forward_to(name: str) -> property:
    forward = property(
        lambda self: getattr(self, name), lambda self, value: setattr(self, name, value)
    )
    forward.__doc__ = f"The former name of `{name}`."
    return forward
