"""Define a test: a system, a workload, faults and options, as one value."""

import sys
from collections.abc import Mapping, Sequence
from copy import copy
from dataclasses import KW_ONLY, dataclass, field
from functools import wraps
from inspect import Parameter, currentframe, signature
from operator import attrgetter
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any

from gong.harness.adapters.catalogue import OWN, find_system
from gong.harness.adapters.settings import Configurable
from gong.harness.cluster.interface import System
from gong.harness.faults.fault import Fault
from gong.harness.planning.options import (
    ALIASES,
    Options,
    PartialOptions,
    partial_options,
    validate,
)
from gong.harness.run.user_tests.references import class_of
from gong.harness.user_code import user_code
from gong.harness.workloads import Workload


@dataclass(frozen=True)
class Test(Options):
    """A complete test for `gong.run`, `gong run FILE.py` or `gong suite FILE.py`.

    The other fields are the options of `gong run`, such as `time_limit_s`, and the command line
    overrides them. A field that is not given is None, and takes the adapter's recommendation, or
    else the option's default. `replicas` and `nemesis_interval_s` are other names for `nodes` and
    `fault_interval_s`.

    Args:
        system: an adapter class or instance, or a name as for `--system`.
        workload: a `gong.Workload`, or a name as for `--workload`.
        faults: instances of `gong.Fault`, and names as for `--faults`.
        settings: settings for the servers, as for `--setting`.
    """

    __test__ = False  # pytest must not collect this class

    system: type[System] | System | str = OWN
    workload: Workload | str | None = None
    faults: Sequence[Fault | type[Fault] | str] | None = None
    _: KW_ONLY
    settings: Mapping[str, object] | None = None
    place: str = field(default="", init=False, repr=False, compare=False)
    """The file and line that define the test, for error messages."""
    if TYPE_CHECKING:
        replicas: int | None = None
        nemesis_interval_s: float | None = None

    def __post_init__(self) -> None:
        _require(self.system, System, "system=")
        if not isinstance(self.workload, Workload | str | None):
            raise TypeError("workload= must be a name, or a gong.Workload(load, model=…)")
        if not isinstance(self.faults, Sequence | None):
            raise TypeError(f"faults= must be a list, not {self.faults!r}")
        for fault in self.faults or ():
            _require(fault, Fault, "each fault")
        object.__setattr__(self, "place", _place_of_caller())
        validate(self.options)

    @property
    def objects(self) -> list[Any]:
        """The system, the workload and the faults, as far as they are objects and not names."""
        parts = (self.system, self.workload, *(self.faults or ()))
        return [part for part in parts if not isinstance(part, str | None)]

    @property
    def own_workload(self) -> Workload | None:
        """The workload, unless it is a built-in one."""
        return self.workload if isinstance(self.workload, Workload) else None

    @property
    def own_faults(self) -> list[Fault | type[Fault]]:
        """The faults that are objects and not names."""
        return [fault for fault in self.faults or () if not isinstance(fault, str)]

    @property
    def options(self) -> PartialOptions:
        """The fields of `RunOptions` that the test sets. Its objects appear by their names."""
        options = {name: value for name, value in vars(self).items() if value is not None}
        options.pop("place", None)
        options["system"] = system_name(self.system)
        if isinstance(self.workload, Workload):
            options["workload"] = self.workload.name
        if (faults := options.pop("faults", None)) is not None:
            faults = faults.split(",") if isinstance(faults, str) else faults
            options["faults"] = tuple(getattr(fault, "name", fault) for fault in faults)
        if isinstance(self.settings, Mapping):
            options["settings"] = tuple(f"{name}={value}" for name, value in self.settings.items())
        return partial_options(options)


def _place_of_caller() -> str:
    """Return the file and line that are creating a test, or "" if gong or `replace` creates it."""
    caller = currentframe()
    while caller is not None and _is_constructor(caller):
        caller = caller.f_back
    if caller is None or str(caller.f_globals.get("__name__")).startswith(("gong.", "dataclasses")):
        return ""
    return f"{Path(caller.f_code.co_filename).name}, line {caller.f_lineno}"


def _is_constructor(frame: FrameType) -> bool:
    """The `__init__` that `dataclass` generates for a subclass has the globals of the user's module."""
    code = frame.f_code
    is_generated = (code.co_filename, code.co_name) == ("<string>", "__init__")
    return is_generated or frame.f_globals is globals()


def _add_aliases() -> None:
    """Let `Test` accept and offer the other names of its fields, such as `replicas`.

    An alias is not a field itself, so that `dataclasses.replace` works with either name.
    """
    initialize = Test.__init__

    @wraps(initialize)
    def accept_aliases(self: Test, *arguments: Any, **named: Any) -> None:  # noqa: ANN401
        renamed = {name: named.pop(alias) for alias, name in ALIASES.items() if alias in named}
        initialize(self, *arguments, **named | renamed)

    shown = signature(initialize)
    others = [Parameter(alias, Parameter.KEYWORD_ONLY, default=None) for alias in ALIASES]
    vars(accept_aliases)["__signature__"] = shown.replace(
        parameters=[*shown.parameters.values(), *others]
    )
    Test.__init__ = accept_aliases  # type: ignore[method-assign]
    for alias, name in ALIASES.items():
        setattr(Test, alias, property(attrgetter(name)))


_add_aliases()


def adapter_of(system: type[System] | System | str) -> System:
    """Return an adapter for one run. Raises UnknownSystem or UserCodeError."""
    if isinstance(system, str):
        return find_system(system)
    if isinstance(system, System):  # the options of one run must not carry over to the next
        return copy(system) if isinstance(system, Configurable) else system
    with user_code(f"{system.__name__}()"):
        return system()


def system_name(system: type[System] | System | str) -> str:
    """Return a name such as `bank_test.Store`, however the adapter's file was imported."""
    if isinstance(system, str):
        return system
    kind = class_of(system)
    module = vars(kind).get("_gong_module", kind.__module__).rpartition(".")[2]
    if module == "__main__":
        module = Path(getattr(sys.modules[module], "__file__", module)).stem
    return f"{module}.{kind.__name__}"


def _require(value: object, kind: type, what: str) -> None:
    if not issubclass(class_of(value), (kind, str)):
        raise TypeError(f"{what} must be a name or a gong.{kind.__name__}, not {value!r}")
