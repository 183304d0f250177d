"""Decide, before the first run, how a search runs and which stored failures apply to its test."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from gong.findings import Finding, Kind
from gong.harness.adapters.catalogue import CLIENTS_PER_NODE, MAELSTROM
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.exclusions import effects_of
from gong.harness.faults.selection import needs_virtual_time, requested
from gong.harness.formatting.terminal import echo
from gong.harness.loading.from_options import load_system, load_test
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning.constraints import omitted_faults, ruled_out, situations_of
from gong.harness.planning.faults import registry_for
from gong.harness.planning.options import (
    OPTIONS,
    PartialOptions,
    RunOptions,
    as_stored,
    flags_of,
    partial_options,
    without,
)
from gong.harness.run.factories.configuration import fault_names, settings_of
from gong.harness.run.job import Job
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.secret_settings import VARIABLE_PREFIX
from gong.harness.run.supervised.inputs import read_shell
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.references import UNNAMED, is_reference
from gong.harness.search.exact_run import exact_replay
from gong.harness.search.gaps import gap
from gong.harness.search.machine import MachineLimits, limits_of
from gong.harness.search.replacements import Replacements, calls_in
from gong.harness.search.retries import Retry
from gong.harness.search.rounds.obligation import Obligation
from gong.harness.search.rounds.owed import obligations_of
from gong.harness.search.rounds.schedule import Rounds
from gong.harness.search.scenario import Attempt, Scenario, scenario_of
from gong.harness.search.stored import Origin, StoredFailure, without_settings
from gong.harness.virtual.shell import unlike_the_run, unnamed_additions
from gong.harness.virtual.supervisor import environment

_OF_THE_STEPS: Final = ("seed", "time_limit_s", "faults")
"""A stored failure keeps these options even if the search was given others."""
_NO_TERMS: Final = ("seed", "out", "test")
"""These options may differ between the searches of a round. The record itself knows its test."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial:
    """What preparing one run has shown."""

    seed: int
    is_virtual: bool
    shares_servers: bool
    why_real_time: str | None
    may_use_real_time: bool = False
    """Whether gong has chosen virtual time, and the test can do without it."""
    has_time_limit: bool = True
    """Whether the length of the runs is fixed. Otherwise the search draws it."""
    origin: Origin
    image_ids: tuple[tuple[str, str], ...] = ()
    ruled_out: dict[str, str] = field(default_factory=dict)
    """The recipes that no run can have, each with the flags that are the cause."""
    faults_skipped: dict[str, str] = field(default_factory=dict)
    """The faults that no recipe injects into this system unasked, each with the remedy."""
    machine: MachineLimits = field(default_factory=MachineLimits)
    obligations: list[Obligation] = field(default_factory=list)
    """What a round owes. There are no rounds if the runs do not vary."""
    terms: str = ""
    """The options as text. What was done under other options does not count towards a round."""
    retries: list[Retry] = field(default_factory=list)
    known_failures: Sequence[str] = ()
    known_doubts: Sequence[str] = ()
    """What the user and what the adapter have declared."""
    gaps: list[Finding] = field(default_factory=list)
    """The test's own stored failures that the search cannot try."""
    notes: list[str] = field(default_factory=list)

    def announce(self) -> None:
        """Say at once what the search will lack, so that the user need not wait for its end."""
        if self.why_real_time:
            echo(f"note: this search runs in real time: {self.why_real_time}", err=True)
        for what, why in self.machine.reasons.items():
            if why not in (self.why_real_time or ""):
                echo(f"note: this machine cannot test {what}: {why}", err=True)

    def leave_out(self, stored: Path, why: str, *, is_own: bool) -> None:
        """Note that a stored failure cannot be tried. That of another test was only a guess."""
        text = f"the stored failure {stored} was not tried: {why}"
        if is_own:
            advice = "If the file no longer applies, delete it"
            self.gaps.append(gap(Kind.UNTRIED_FAILURE, f"{text}. {advice}", stored.name))
        else:
            self.notes.append(text)

    def rounds(self, wanted: int | None) -> Rounds | None:
        """Return the rounds of a search that ends after `wanted` of them. Raises InputError."""
        if self.obligations:
            return Rounds(self.obligations, wanted=wanted)
        if wanted:
            raise InputError("--rounds: only varied runs make a round, so leave out --no-vary")
        return None


def try_out(job: Job, stored: Mapping[Path, StoredFailure], test: Test | None = None) -> Trial:
    """Refuse what `gong run` would refuse, and choose virtual time unless it cannot work."""
    test = test or load_test(job)
    chosen = test.options | job.options
    faults = fault_names(chosen.get("faults", ()))
    if (needs_virtual_time(faults) or chosen.get("start_time")) and "virtual_time" not in chosen:
        job, chosen = job.with_options(virtual_time=True), chosen | {"virtual_time": True}
    run, why = prepare_job(job, test), None
    is_open = "virtual_time" not in chosen
    if is_open and not run.options.virtual_time and "virtual_time" in run.system.recommended:
        why = "the adapter recommends that; pass --virtual-time to overrule it"
    elif is_open:
        try:
            run = prepare_job(job.with_options(virtual_time=True, seed=run.options.seed), test)
        except InputError as refusal:
            why = refusal.problem if refusal.where == "--virtual-time" else str(refusal)
    system, given = load_system(job.options, test)
    search = given | {"virtual_time": run.options.virtual_time}
    machine = MachineLimits()
    if chosen.get("vary"):
        largest = max(situations_of(search, system), key=lambda each: each.options.nodes)
        machine = limits_of(largest, why)
    trial = Trial(
        machine=machine,
        seed=run.options.seed,
        is_virtual=run.options.virtual_time,
        shares_servers=run.shares_servers,
        why_real_time=why,
        may_use_real_time=is_open,
        has_time_limit="time_limit_s" in chosen or not chosen.get("vary"),
        terms=repr(sorted(as_stored(without(given, _NO_TERMS)).items())),
        origin=(origin := origin_of(run, chosen)),
        known_doubts=run.system.known_doubts,
        known_failures=run.options.known_failures,
    )
    if chosen.get("vary"):
        trial.ruled_out.update(ruled_out(given, system, is_virtual=trial.is_virtual))
        trial.faults_skipped.update(omitted_faults(search, system))
        trial.obligations.extend(obligations_of(search, system))
    # A test that has no failures under its name may have been renamed, so it tries all that suit it.
    own = {path: failure for path, failure in stored.items() if failure.test == origin.test}
    for path, failure in (own or stored).items():
        try:
            _require_suitable(failure, run, origin, given)
            scenario = _fitted(failure, chosen, origin)
            usual = job.with_options(seed=trial.seed, virtual_time=trial.is_virtual)
            today = prepare_job(Attempt(scenario, 0).job(usual), test).options
        except InputError as refusal:
            trial.leave_out(path, str(refusal), is_own=bool(own))
        else:
            first = _exact_replay_of(path, failure, today, origin) if own else None
            rate = failure.recurrence or Recurrence()
            trial.retries.append(
                Retry(path, scenario, first=first, is_required=bool(own), recurrence=rate)
            )
    return trial


def _exact_replay_of(
    file: Path, failure: StoredFailure, today: RunOptions, origin: Origin
) -> Job | None:
    if failure.run is None or not (job := exact_replay(run := file.parent / failure.run, today)):
        return None
    # The run also has the steps after its failure, which the search may have ruled out.
    kinds = {each.kind for each in RunDirectory(run).read_plan() or ()}
    is_allowed = origin.faults in {None, failure.faults} or kinds <= {s.kind for s in failure.steps}
    return job if is_allowed else None


def try_check(job: Job, retry: Retry) -> Trial:
    """Like `try_out`, for a search that only repeats the steps of one run."""
    given = PartialOptions(seed=OPTIONS["seed"].default()) | job.options
    with as_input_error(InputError, where=f"cannot replay {retry.source}"):
        run = prepare_job(Attempt(retry.scenario, 0).job(job.with_options(**given)))
    return Trial(
        seed=given["seed"],
        image_ids=run.options.image_ids,
        is_virtual=run.options.virtual_time,
        shares_servers=run.shares_servers,
        why_real_time=None,
        origin=origin_of(run, given),
        known_doubts=run.system.known_doubts,
        known_failures=run.options.known_failures,
        notes=[
            f"the runs keep the stored {flags_of(name)[0]}, which differs from the test's; if that "
            "is the fix, pass the option"
            for name, value in run.test.options.items()
            if name not in {"system", "workload", *_OF_THE_STEPS}
            and not _values(value) <= _stored_values(run.options, name)
        ],
    )


def _stored_values(options: RunOptions, name: str) -> set[object]:
    if name == "keys":  # the write-once keys may have been taken from the test's number
        return {options.keys, options.keys + (options.write_once_keys or 0)}
    return _values(getattr(options, name))


def _values(option: object) -> set[object]:
    return set(option) if isinstance(option, tuple | list) else {option}


def check_of(
    run: Path, given: Mapping[str, Any], *, has_own_environment: bool
) -> tuple[Retry, Job]:
    """Return the check of the fix of a run's failure, and what its runs have in common.

    `given` replaces options of the run, but its seed is that of the first new run. Raises InputError.
    """
    scenario = scenario_of(run, {name: each for name, each in given.items() if name != "seed"})
    named = {name: scenario.options.pop(name) for name in ("system", "test")}
    result = RunDirectory(run).read_result()
    load_s = min(result.seconds, scenario.load_s)
    retry = Retry(
        run,
        scenario,
        replaced=Replacements(calls_in(result)),
        named=named,
        recurrence=result.recurrence or Recurrence(),
        has_own_environment=has_own_environment,
        stored_cpu_s=cpu_s_within(result, load_s),
        real_s=0 if result.virtual_time else result.start_s + load_s + result.healing_s,
    )
    if shell := read_shell(run):
        # These give a replay the secrets that the run had in its settings, so they change nothing.
        own = {n: text for n, text in environment().items() if not n.startswith(VARIABLE_PREFIX)}
        names = [n for n in unlike_the_run(shell, own) if not n.startswith(VARIABLE_PREFIX)]
        # A run in real time does not know its sources, which may name a new variable.
        if shell.files and not has_own_environment:
            retry.left_out_variables = [n for n in unnamed_additions(shell, own) if n in names]
        retry.changed_variables = [n for n in names if n not in retry.left_out_variables]
    if scenario.options["virtual_time"] and given.keys() <= {"seed"}:
        hidden = tuple(retry.left_out_variables)
        retry.first = Job(replay=run, has_own_environment=True, left_out_variables=hidden)
    chosen = named | {"seed": given.get("seed")}
    options = partial_options({name: each for name, each in chosen.items() if each is not None})
    return retry, Job(options=options, left_out_variables=tuple(retry.left_out_variables))


def cpu_s_within(result: RunResult, load_s: float) -> float:
    """Estimate the CPU time that a run would have taken if its load had ended at this time."""
    share = load_s / result.seconds if load_s < result.seconds else 1
    return result.start_cpu_s + share * (result.cpu_s - result.start_cpu_s)


def origin_of(run: PreparedRun, chosen: PartialOptions) -> Origin:
    """Describe a test for its stored failures. `chosen` has the options that no run has drawn."""
    options = run.options
    if options.test not in {None, UNNAMED}:
        name = Path(str(options.test)).name.removesuffix(":test")
    elif options.system.startswith(MAELSTROM):  # the command may have paths and secrets
        name = f"{MAELSTROM} {options.workload}"
    else:
        name = Path(options.system).name
    faults = [Path(n).name if is_reference(n) else n for n in fault_names(chosen.get("faults", ()))]
    fixed = run.system.recommended | chosen
    return Origin(
        test=name,
        faults=tuple(faults) if "faults" in chosen else None,
        settings=settings_of(RunOptions(settings=fixed.get("settings", ()))),
        has_isolation="isolation" in fixed,
        secrets=run.secrets.values,
    )


def _require_suitable(
    failure: StoredFailure, run: PreparedRun, origin: Origin, given: PartialOptions
) -> None:
    """Raise InputError if the steps could raise a false alarm, because the test rules them out."""
    is_own, options, system = failure.test == origin.test, run.options, run.system
    workload = failure.options.get("workload", options.workload)
    if workload != options.workload and ("workload" in given or not is_own):
        raise InputError(f"it is for the workload {workload} of {failure.test}")
    if is_own and origin.faults in {None, failure.faults}:
        return
    # The run may have drawn only some of the faults, or none.
    usual = system.recommended.get("faults", system.varied_faults)
    if "faults" not in given and options.mixes_faults:
        usual = options.faults
    options = system.configure(given | {"faults": given.get("faults", usual)})
    registry = registry_for(options, run.test.own_faults, system.topology)
    allowed = {*requested(options.faults, registry), *run.kinds}
    left_out = [e[1:] for e in options.exclusions if e not in failure.options.get("faults", ())]
    for step in failure.steps:
        if step.kind not in allowed:
            raise InputError(f"it needs {step.kind}, which this search does not inject")
        if needed := [name for name in left_out if name in effects_of(step)]:
            raise InputError(f"it needs {needed[0]}, which this search leaves out")


def _fitted(failure: StoredFailure, chosen: PartialOptions, origin: Origin) -> Scenario:
    """Let the options that the user has chosen replace the stored ones."""
    options = {n: v for n, v in failure.options.items() if n not in chosen or n in _OF_THE_STEPS}
    drawn = failure.options.get("settings", ()) if failure.test == origin.test else ()
    options["settings"] = (
        *without_settings(drawn, origin.settings),
        *(f"{name}={text}" for name, text in origin.settings.items() if name != CLIENTS_PER_NODE),
    )
    if failure.test != origin.test:
        options.pop("isolation", None)
    files = tuple(filter(is_reference, fault_names(chosen.get("faults", ()))))
    return replace(failure, options={"drawn_faults": (), "fault_files": files, **options})
