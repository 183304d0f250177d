"""Read the options and the plan with which a stored run is repeated."""

import os
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from gong.harness.adapters.catalogue import MAELSTROM, MAELSTROM_TEST, OWN, SYSTEMS
from gong.harness.errors import InputError
from gong.harness.faults.plan import Plan
from gong.harness.formatting.text import visible
from gong.harness.planning.options import OPTIONS, OWN_OPTIONS, PartialOptions, RunOptions, without
from gong.harness.run.result import RunResult
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.user_tests.references import is_compose_file, is_reference

_PLAN_OPTIONS: Final = ("seed", "nodes", "faults", "fault_interval_s", "overlap")
"""A replay that changes one of these options gets a new plan."""
_LENGTH_MAX_S: Final = 600.0
"""A stored fault may last this long even in a shorter run, because a slow failover lengthens it."""


def replayed_options(run: Path, given: PartialOptions) -> PartialOptions:
    """Return the stored options, with those in `given` replaced. Raises InputError."""
    stored = replace(RunDirectory(run).read_options(), out=run.resolve().parent)
    return restated(stored, given)


def project_of(run: Path, given: PartialOptions) -> Path | None:
    """Return the directory of a run's test, or None if its replay stays in the current one.

    A replay stays if `given` names files, because their paths may be relative.
    """
    project = RunDirectory(run).relocation().new
    names_files = "system" in given or any(is_reference(str(each)) for each in given.values())
    return None if project == Path.cwd() or names_files else project


def restated(options: RunOptions, given: PartialOptions) -> PartialOptions:
    """Turn the complete options of a run into what a user would give, and then apply `given`."""
    stored = options.as_partial()
    if stored["network"] == "direct":  # this is a result of the other options, and not a choice
        del stored["network"]
    stored["write_once_keys"] = stored["write_once_keys"] or 0  # None would leave it open
    if "time_limit_s" in given:
        stored["extends_load"] = False
    if "fault_interval_s" in given:
        stored["awaits_failovers"] = False
    if "keys" in given:
        del stored["write_once_keys"]
    if given.keys() & {"faults", "nodes"}:
        stored["drawn_faults"], stored["fault_order"], stored["trials"] = (), None, None
    if given.keys() & {"faults", "nodes", "workload", "settings", "system"}:
        stored["handover"] = None
    if "workload" in given:
        del stored["workload_file"]
    is_own = given.get("system", options.system) == OWN
    unwanted = [  # other systems refuse these
        name for name in OWN_OPTIONS if not is_own or stored.get(name) == OPTIONS[name].default
    ]
    return without(stored, unwanted) | given


def replayed_plan(run: Path, options: PartialOptions, plan: Plan | None) -> Plan | None:
    """Return `plan` or else the stored one, or None if a new one is needed. Raises InputError."""
    directory = RunDirectory(run)
    stored = directory.read_options()
    if plan is None and all(options.get(name) == getattr(stored, name) for name in _PLAN_OPTIONS):
        plan = directory.read_plan()
    if plan is None:
        return None
    limit_s = options["time_limit_s"]
    longest_s = max(_LENGTH_MAX_S, limit_s, stored.time_limit_s, stored.fault_interval_s or 0)
    for number, fault in enumerate(plan, start=1):
        if not fault.length_s <= longest_s:
            raise InputError(
                f"{run / 'plan.json'}: fault {number} lasts {fault.length_s:g} s; expected at most "
                f"{longest_s:g} s"
            )
    # A fault that the run did not get to would choose new crash points or calls.
    aimed = {fault.kind for fault in plan if fault.points}
    plan = tuple(fault for fault in plan if fault.points or fault.steps or fault.kind not in aimed)
    return tuple(
        fault.fixed()
        for fault in plan
        if limit_s >= stored.time_limit_s or fault.start_s <= limit_s
    )


def has_failed(run: Path) -> bool:
    """Return whether a stored run is known to have failed."""
    with suppress(InputError):  # a replay needs no result
        return RunDirectory(run).read_result().outcome == "failed"
    return False


def why_no_fix(result: RunResult) -> str | None:
    """Say why a replay that has passed shows no fix of the run that has failed."""
    is_identical = result.virtual_time and result.virtual_time.replay == "identical"
    if result.outcome != "passed" or is_identical:
        return None
    return (
        "This pass shows no fix, because the replay took another course than the run that failed. "
        "The next command tries its steps under many schedules."
    )


def replay_notices(run: Path, given: PartialOptions) -> list[str]:
    """Say which files and commands a replay will run, without loading any. Raises InputError."""
    options = replayed_options(run, given)
    stored = without(
        options, [name for name, value in options.items() if name in given or not value]
    )
    actions = code_named_by(stored)
    if "hosts" in stored:
        actions.append(f"run commands on {', '.join(stored['hosts'])}")
    if "transport" in stored:
        actions.append(f"run the command {stored['transport']}")
    if "settings" in stored:  # some settings of a database are commands
        shown = ", ".join(map(secret_settings.masked, stored["settings"]))
        actions.append(f"start servers with the settings {shown}")
    notices = [f"Replaying {run} will {action}" for action in actions]
    notices += (
        f"The run has not stored the secret in {each}. Unless the test has that setting, pass its "
        f"value in the variable {variable}, or the servers get the asterisks"
        for each in filter(secret_settings.is_masked, stored.get("settings", ()))
        if (variable := secret_settings.variable_for(each)) not in os.environ
    )
    if stored.get("faults") and RunDirectory(run).read_plan() is None:
        notices.append(
            f"{run} has no stored plan, so the faults have the same kinds and interval, but may "
            "hit other nodes"
        )
    return [visible(notice) for notice in notices]


def code_named_by(options: PartialOptions) -> list[str]:
    """Say what code is run to resolve the names in these options."""
    names = (
        options.get("test"),
        options.get("system"),
        options.get("workload_file"),
        options.get("protocol"),
        *filter(is_reference, options.get("faults", ())),
        *options.get("fault_files", ()),
    )
    return [*dict.fromkeys(filter(None, (_code_of(name) for name in names if name)))]


def _code_of(name: str) -> str | None:
    """Say what code is run to resolve a name, or return None if gong has the name built in."""
    if name.startswith((f"{MAELSTROM}:", f"{MAELSTROM_TEST}:")):
        return f"run the program {name.partition(':')[2]}"
    if is_compose_file(name):
        return f"run the containers of {Path(name).absolute()}"
    place = name if name.endswith(".py") else name.rpartition(":")[0]
    if place.endswith(".py"):
        return f"run the Python file {Path(place).absolute()}"
    return f"import the Python module {place}" if place and place not in SYSTEMS else None
