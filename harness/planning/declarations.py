"""What an adapter allows a search to vary."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from gong.harness.adapters.embedded import Embedded
from gong.harness.adapters.settings import Configurable
from gong.harness.cluster.interface import System
from gong.harness.errors import InputError
from gong.harness.workloads.catalogue import WORKLOADS

_REDEFINING: Final = frozenset({"client", "command", "connect", "recommended"})
"""A subclass that overrides one of these may not support what its base class has declared."""


@dataclass(frozen=True, slots=True)
class Declared:
    """What an adapter allows a search to vary."""

    workloads: Sequence[str] = ()
    settings: Mapping[str, Sequence[object]] = field(default_factory=dict)
    maintenance: Sequence[str] = ()
    is_embedded: bool = False
    """Whether the store is a library, so that its only connections are gong's own."""


def declared_by(adapter: System) -> Declared:
    """Return the adapter's declarations, without the settings that it fixes. Raises InputError."""

    def applies(name: str) -> bool:
        spaces = map(vars, type(adapter).__mro__)
        return name in next(each for each in spaces if each.keys() & {name, *_REDEFINING})

    workloads = adapter.varied_workloads if applies("varied_workloads") else ()
    settings = adapter.varied_settings if applies("varied_settings") else {}
    maintenance = adapter.varied_maintenance if applies("varied_maintenance") else ()
    fixed = adapter.settings if isinstance(adapter, Configurable) else None
    if not all(name in WORKLOADS for name in workloads):
        problem = f"`varied_workloads` is {workloads!r}; expected a list of gong's workloads"
    elif not all(callable(getattr(adapter, str(name), None)) for name in maintenance):
        problem = f"`varied_maintenance` is {maintenance!r}; expected a list of its methods' names"
    elif not all(isinstance(each, tuple | list) and each for each in settings.values()):
        problem = f"`varied_settings` is {settings!r}; expected a list of values for each name"
    elif settings and fixed is None:
        problem = "`varied_settings` cannot be used, because the adapter takes no settings; "
        problem += "derive it from `Configurable`, and give it `settings = {}`"
    else:
        free = {name: each for name, each in settings.items() if name not in (fixed or ())}
        return Declared(workloads, free, maintenance, isinstance(adapter, Embedded))
    raise InputError(f"--system: the adapter's {problem}")
