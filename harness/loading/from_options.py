"""Load the test, the workload and the faults that options name, and create the system's factory."""

import sys
from dataclasses import replace
from typing import Any

from gong.checker import Model
from gong.harness.adapters.catalogue import MAELSTROM, MAELSTROM_TEST
from gong.harness.errors import InputError
from gong.harness.faults.fault import Fault
from gong.harness.loading.kinds import (
    factory_for,
    is_maelstrom_workload,
    test_of_compose_file,
)
from gong.harness.planning.options import PartialOptions
from gong.harness.planning.situation import is_transactional
from gong.harness.run.factories.configuration import fault_names
from gong.harness.run.factories.images import images_chosen_by
from gong.harness.run.job import Job
from gong.harness.run.stored import secret_settings
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.pickling import unpickled_test
from gong.harness.run.user_tests.references import (
    PYTEST,
    UNNAMED,
    is_compose_file,
    is_reference,
    load_reference,
)
from gong.harness.workloads import Workload


def load_test(job: Job) -> Test:
    """Load the test of a job, without what the job has cleared. Raises InputError."""
    sys.path += [entry for entry in job.import_path if entry not in sys.path]
    if job.pickled_test is not None:
        return unpickled_test(job.pickled_test)
    test = named_test(job.options)
    changes: dict[str, Any] = dict.fromkeys(job.cleared)
    if job.removed_faults and "faults" not in changes:
        changes["faults"] = [f for f in test.own_faults if f.name not in job.removed_faults]
    return replace(test, **changes) if changes else test


def load_system(
    given: PartialOptions, test: Test | None, factory: type[SystemFactory] | None = None
) -> tuple[SystemFactory, PartialOptions]:
    """Create the system that the options name, or else that of the test. Raises InputError.

    The second result has the options of the test and `given`, with the names that a run stores.
    """
    test = test or named_test(given)
    if given.get("settings"):
        known = test.options.get("settings", ())
        given = given | {"settings": secret_settings.restored(given["settings"], known)}
    with images_chosen_by(given):
        options = test.options | given
        test, options = _with_named_parts(test, options)
        system = factory(test) if factory else factory_for(options["system"], test)
    return system, options


def named_test(given: PartialOptions) -> Test:
    """Load the test that the option `test` names. Raises InputError."""
    reference = given.get("test")
    if reference == PYTEST:
        raise InputError("pytest made this run; use the command under `replay` in its result.json")
    if reference == UNNAMED:
        raise InputError(
            "the test was not a global variable of a file, so gong cannot load it; name it with "
            "--test FILE.py:NAME, or call gong.run(test, replay=RUN)"
        )
    with images_chosen_by(given):
        if reference is not None and is_compose_file(reference):
            return test_of_compose_file(reference)
        return Test() if reference is None else load_reference(reference, Test)


def _with_named_parts(test: Test, given: PartialOptions) -> tuple[Test, PartialOptions]:
    """Return the test with the parts that `given` names, and `given` with their stored names.

    A stored run names the objects of its test, which are kept. FILE.py:NAME is loaded.
    """
    workload, workload_names = _load_workload(test, given)
    faults, fault_files = _load_faults(test, given)
    options = given | workload_names | fault_files
    options["system"] = _variant(options)
    system = test.system if options["system"] == test.options["system"] else options["system"]
    return replace(test, system=system, workload=workload, faults=faults), options


def _load_workload(
    test: Test, given: PartialOptions
) -> tuple[Workload | str | None, PartialOptions]:
    """Return the workload of the run, and the options that name it differently from `given`."""
    name = str(given.get("workload"))
    file = name if is_reference(name) else given.get("workload_file")
    if file:
        loaded = load_reference(file, Workload)
        return loaded, {"workload": loaded.name, "workload_file": file}
    workload = test.workload if given.get("workload") == test.options.get("workload") else name
    if workload == "lin-kv":  # Maelstrom's name
        return "kv", {"workload": "kv"}
    return workload, {}


def _load_faults(
    test: Test, given: PartialOptions
) -> tuple[list[Fault | type[Fault]], PartialOptions]:
    """Return the user's own faults, and the options that name them differently from `given`."""
    names = fault_names(given.get("faults", ()))
    files = dict.fromkeys((*given.get("fault_files", ()), *filter(is_reference, names)))
    loaded = {file: load_reference(file, Fault) for file in files}
    if not loaded:
        return test.own_faults, {}
    replaced = {fault.name for fault in loaded.values()}
    kept = [fault for fault in test.own_faults if fault.name not in replaced]
    nemesis = tuple(loaded[name].name if name in loaded else name for name in names)
    return [*kept, *loaded.values()], {"faults": nemesis, "fault_files": tuple(files)}


def _variant(given: PartialOptions) -> str:
    """Return the name of the system's variant that runs what the options ask for."""
    system = str(given["system"])
    if system.startswith(f"{MAELSTROM}:") and is_maelstrom_workload(given.get("workload")):
        return MAELSTROM_TEST + system.removeprefix(MAELSTROM)
    if system == "postgres" and _asks_for_transactions(given):
        return "postgres:transactions"
    return system


def _asks_for_transactions(given: PartialOptions) -> bool:
    if (workload := given.get("workload")) is not None:
        return is_transactional(str(workload))
    checks_isolation = given.get("consistency") not in (None, *Model.guarantees)
    return checks_isolation or given.get("isolation") is not None
