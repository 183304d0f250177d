"""Turn a job into a run that can start: load its test and its system, and then `decide` and `bind`."""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from msgspec import structs

from gong.checker import GuaranteeModel
from gong.checker.models.built_in import is_built_in
from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.plan import ACTIONS, Plan
from gong.harness.loading.from_options import load_system, load_test
from gong.harness.planning.faults import registry_for
from gong.harness.planning.options import RunOptions, partial_options
from gong.harness.run.checks.invariants import name_of
from gong.harness.run.declarations import Vocabulary
from gong.harness.run.factories.configuration import fault_names
from gong.harness.run.job import Job
from gong.harness.run.preparation import PreparedRun, bind, decide
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.changes import CHANGES, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import replayed_options, replayed_plan
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.user_code import blaming_methods
from gong.harness.workloads.custom import model_of


def prepare_job(
    job: Job, test: Test | None = None, factory: type[SystemFactory] | None = None
) -> PreparedRun:
    """Load, decide and bind a job. Raises InputError.

    `test` is the job's test, if this process already has it. By default, its system determines the
    `factory`.
    """
    if job.replay is not None:
        return _prepare_replay(job, job.replay, test)
    test = test or load_test(job)
    with _naming_the_place_of(test), blaming_methods(System, "adapter", InputError):
        system, given = load_system(job.options, test, factory)
        run = bind(decide(job, system, given), system)
        if job.plan is None:  # a stored run must replay, whatever an earlier version has accepted
            _refuse_misspelt_failures(run)
    return replace(run, changes=job.changes, allowance=job.allowance)


def prepare(
    given: Mapping[str, object],
    *,
    plan: Plan | None = None,
    test: Test | None = None,
    factory: type[SystemFactory] | None = None,
) -> PreparedRun:
    """Prepare a job that has only options, and perhaps a plan. Raises InputError."""
    return prepare_job(Job(options=partial_options(given), plan=plan), test, factory)


def prepare_replay(
    run: Path, given: Mapping[str, object], *, plan: Plan | None = None, test: Test | None = None
) -> PreparedRun:
    """Prepare to repeat a stored run, next to it. The other arguments replace what it stored.

    A run that has no stored plan gets a new one from its options. Raises InputError.
    """
    return prepare_job(Job(replay=run, options=partial_options(given), plan=plan), test)


def _prepare_replay(job: Job, run: Path, test: Test | None) -> PreparedRun:
    options = replayed_options(run, job.options)
    plan = replayed_plan(run, options, job.plan)
    with as_input_error(InputError, where=f"cannot replay {run}"):
        as_new_run = replace(job, replay=None, options=options, plan=plan, changes=None)
        prepared = prepare_job(as_new_run, test)
    if "known_failure" in job.options:
        _refuse_misspelt_failures(prepared)
    if job.plan is not None:
        return prepared
    prepared = as_replay(prepared, run, job.options)
    if job.changes is not None and prepared.is_repetition:
        prepared = replace(prepared, changes=job.changes, original=None)
    return replace(prepared, has_own_environment=job.has_own_environment)


@contextmanager
def _naming_the_place_of(test: Test) -> Iterator[None]:
    try:
        yield
    except InputError as why:
        if not test.place:
            raise
        problem = f"{why.problem} (the test is defined in {test.place})"
        raise InputError(problem, where=why.where) from why


def as_replay(prepared: PreparedRun, run: Path, given: Mapping[str, Any]) -> PreparedRun:
    """Mark a run as the replay of a stored one. In virtual time, it may be an exact repetition."""
    prepared = replace(prepared, original=run.resolve())
    if not prepared.options.virtual_time:
        return prepared
    directory = RunDirectory(run.resolve())  # `latest` is about to name the new run
    stored = directory.read_options()
    settings = secret_settings.restored(stored.settings, prepared.options.settings)
    stored = replace(stored, settings=settings)
    prepared = replace(prepared, replayed=directory.path, is_repetition=False, changes=None)
    if not (directory.virtual_inputs.exists() and _keeps_options(stored, prepared.options, given)):
        return prepared
    changes = read_changes(directory.path) if (directory.path / CHANGES).exists() else None
    if directory.has_edited_plan():  # the edited plan replaces the faults that shrinking has kept
        return replace(prepared, changes=changes and structs.replace(changes, faults=None))
    options = replace(stored, out=prepared.options.out)
    return replace(prepared, options=options, is_repetition=True, changes=changes)


def _keeps_options(stored: RunOptions, options: RunOptions, given: Mapping[str, Any]) -> bool:
    """Return whether the options that a replay was given leave those of its run as they were."""
    compared = given.keys() - {"out", "test", "faults", "images"}
    return (
        all(getattr(options, name) == getattr(stored, name) for name in compared)
        and fault_names(given.get("faults", stored.faults)) == fault_names(stored.faults)
        and options.test == stored.test
        and options.image_ids == stored.image_ids
    )


def _refuse_misspelt_failures(run: PreparedRun) -> None:
    options, workload = run.options, run.test.own_workload
    if not options.known_failures:
        return
    model = model_of(workload) if workload else None
    layout = run.system.topology.layout(options.nodes)
    kinds = [*KINDS, *registry_for(options, run.test.own_faults, run.system.topology)]
    vocabulary = Vocabulary(
        faults=[*kinds, *(re.split("[:@]", each)[0] for each in kinds), *ACTIONS],
        places=[*layout.roles, *layout.names, *run.system.node_names(options), CLIENTS_ROLE],
        invariants=[*map(name_of, workload.invariants)] if workload else (),
        has_own_anomalies=isinstance(model, GuaranteeModel) and not is_built_in(model),
        is_open=options.test == PYTEST,
    )
    vocabulary.refuse_misspelt(options.known_failures)
