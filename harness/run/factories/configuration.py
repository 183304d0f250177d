"""The steps with which every kind of system completes the options that the user gave."""

from collections.abc import Collection, Sequence
from copy import copy
from dataclasses import replace

from gong.checker import CheckerError, Model
from gong.checker.input.guarantee_lists import guarantees
from gong.harness.adapters.database import Database
from gong.harness.adapters.settings import Configurable
from gong.harness.cluster.interface import System
from gong.harness.errors import InputError, as_input_error
from gong.harness.planning.options import BUSY_KEYS, TYPES, PartialOptions, RunOptions, validate
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.references import UNNAMED, model_name
from gong.harness.workloads import Workload, WorkloadError, find_workload
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.write_once import WRITE_ONCE_WORKLOADS, count_for


def complete_options(
    test: Test, given: PartialOptions, recommended: PartialOptions, adapter: System | None
) -> RunOptions:
    """Return the options of a run with one of gong's workloads or the user's. Raises InputError.

    The result names the isolation level and the level to check, so that a stored run says which ones
    it used. The adapter is not changed.
    """
    # A stored run has the values that its adapter or its hosts chose, which need not be in range.
    exempt = [name for name, value in given.items() if (name, value) in recommended.items()]
    options = with_defaults(given, recommended, without_range=exempt)
    if options.faults and not options.vary:
        # A timing that the adapter only recommends gives way to the failovers.
        if "time_limit_s" not in given:
            options = replace(options, extends_load=True)
        if "fault_interval_s" not in given:
            options = replace(options, awaits_failovers=True)
    with as_input_error(WorkloadError, CheckerError, where="--workload"):
        model = model_of(test.own_workload or find_workload(options.workload))
    # Only the adapter knows which settings are valid, and how it spells an isolation level.
    configured = copy(adapter) if isinstance(adapter, Configurable) else adapter
    configure_adapter(configured, options)
    if isinstance(configured, Database):
        options = _with_isolation(options, configured, model)
    else:
        refuse_isolation(options)
    if test.own_workload or not options.keys or options.workload not in WRITE_ONCE_WORKLOADS:
        options = replace(options, write_once_keys=None)
    elif options.write_once_keys is None:
        options = _with_write_once_keys(
            options, is_bounded="keys" in given or "keys" in recommended
        )
    return with_guarantee(options, model)


def configure_adapter(adapter: System | None, options: RunOptions) -> None:
    """Give an adapter the settings and the isolation level of a run. Raises InputError."""
    if options.settings:
        _use_settings(options, adapter)
    if isinstance(adapter, Database):
        with as_input_error(ValueError, where="--isolation"):
            adapter.use_isolation(options.isolation or adapter.isolation)


def with_defaults(
    given: PartialOptions, recommended: PartialOptions, *, without_range: Collection[str]
) -> RunOptions:
    """Validate `given`, and add the recommendations and then the defaults. Raises InputError."""
    validate(given, without_range=without_range)
    if unknown := set(recommended) - set(TYPES):
        raise InputError(
            "--system: the adapter's `recommended` has unknown options: "
            f"{', '.join(sorted(unknown))}; expected any of {', '.join(TYPES)}"
        )
    chosen = recommended | given
    options = RunOptions.of(chosen | {"faults": fault_names(chosen.get("faults", ()))})
    if "fault_interval_s" in given:
        return options
    if options.mixes_faults and "faults" in given:
        return replace(options, fault_interval_s=None)  # it was recommended for other faults
    return _with_room_for_each_fault(options)


def _with_room_for_each_fault(options: RunOptions) -> RunOptions:
    """Shorten the interval so that every fault is injected. The first comes after half an interval."""
    interval_s = options.fault_interval_s
    faults = len(options.faults)
    if interval_s is None or (faults - 0.5) * interval_s < options.time_limit_s:
        return options
    return replace(options, fault_interval_s=options.time_limit_s / faults)


def fault_names(nemesis: str | Sequence[str]) -> tuple[str, ...]:
    """Return the names in a value of `--faults`."""
    parts = nemesis.split(",") if isinstance(nemesis, str) else nemesis
    return tuple(name.strip() for name in parts if name.strip() not in {"", "none"})


def settings_of(options: RunOptions) -> dict[str, str]:
    """Return the value of each `--setting` by its name. Raises InputError."""
    for setting in options.settings:
        if "=" not in setting:
            raise InputError(f"--setting: expected NAME=VALUE, but got {setting!r}")
    return dict(setting.split("=", 1) for setting in options.settings)


def with_guarantee(options: RunOptions, model: Model | None) -> RunOptions:
    """Return the options with the model's own name for `--consistency`. Raises InputError."""
    if options.consistency is None:
        return options
    if model is None:
        raise InputError("--consistency: the workload has no model, only invariants")
    with as_input_error(CheckerError, where="--consistency"):
        return replace(options, consistency=",".join(guarantees(model, options.consistency)))


def refuse_isolation(options: RunOptions) -> None:
    """Raise InputError if the options have an isolation level."""
    if options.isolation is not None:
        raise InputError(
            f"--isolation is for transactions on a SQL database, which {options.system} does not "
            f"run with the workload {options.workload}; --consistency names the level to check"
        )


def checked_as(workload: Workload | str) -> str:
    """Return the name of the model that checks a workload, for the header of its history."""
    if isinstance(workload, Workload):
        return model_name(workload.model) or UNNAMED
    model: str = find_workload(workload).model
    # The guarantee is the same whether the client's method is called read or get.
    return "kv" if model in {"register", "cas-register"} else model


def _use_settings(options: RunOptions, adapter: System | None) -> None:
    if not isinstance(adapter, Configurable):
        raise InputError(f"--setting: {options.system} takes no settings")
    settings = settings_of(options)
    with as_input_error(ValueError, where="--setting"):
        adapter.use_settings(settings)


def _with_isolation(options: RunOptions, database: Database, model: Model | None) -> RunOptions:
    if database.nodes_max is not None and options.nodes > database.nodes_max:
        raise InputError(
            f"--nodes: the maximum for {options.system} is {database.nodes_max}, because the "
            "adapter does not set up replication"
        )
    if options.consistency is None and model is not None and model.name.startswith("txn-"):
        options = replace(options, consistency=database.guarantee)
    return replace(options, isolation=database.isolation)


def _with_write_once_keys(options: RunOptions, *, is_bounded: bool) -> RunOptions:
    """Add write-once keys, or take them from the number that the user or the adapter gave."""
    count = count_for(options.time_limit_s, options.rate)
    if not is_bounded:
        return replace(options, write_once_keys=count)
    count = max(0, min(count, options.keys // 2, options.keys - BUSY_KEYS))
    return replace(options, keys=options.keys - count, write_once_keys=count or None)
