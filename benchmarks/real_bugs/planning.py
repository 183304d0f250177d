"""Plan the runs of a search without performing them. Each is taken to pass, at a stored cost."""

import platform
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from math import inf
from random import Random
from typing import Final, NamedTuple
from unittest.mock import MagicMock, patch

from benchmarks.real_bugs.catalogue import TESTS
from benchmarks.real_bugs.opportunities import faults_due, kills
from gong.harness.cli.run_options import given_by
from gong.harness.faults.coverage.handover import Handover
from gong.harness.loading.from_options import load_system, load_test
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning import faults
from gong.harness.planning.costs import Costs
from gong.harness.planning.essentials import essential_of, subject_of
from gong.harness.planning.memory import with_injected
from gong.harness.run import preparation
from gong.harness.run.factories.adapter import Adapted
from gong.harness.run.job import Job
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due, Row
from gong.harness.search.rounds.owed import obligations_of
from gong.harness.search.rounds.schedule import Rounds
from gong.harness.search.tally import Tally

SEARCH_CPU_S: Final = 180.0
"""The budget of the searches in docs/measurements.md."""
SEEDS_APART: Final = 10_000
COST_FACTORS: Final = {
    "etcd": 1.75,
    "nats": 1.3,
    "pysyncobj": 1.6,
    "postgres": 5.5,
    "sqlite": 1.7,
    "pgstore": 4.0,
    "rocksdb": 1.0,
    "leveldb": 1.3,
}
"""How much more each test costs than `_COSTS`. With these factors, the planner of gong 0.7.0
has about as many runs as the searches of the fixed versions in docs/measurements.md had."""
_COSTS: Final = Costs(operation_s=0.003, start_s=0.3, node_second_s=0.03, restarts_per_s=0.5)
"""They are stated here so that a change of the planner's defaults does not change the measurement."""
_RUN_S: Final = 1.0
"""The CPU time of a run apart from its servers and its load."""
_NOISE: Final = 0.25
_TRIAL_S, _TRIAL_OPERATIONS = 5.0, 100
"""A drill ends with its last trial, long before its time limit."""
_TARGETS: Final = 4
_LIBRARIES: Final = ("pysyncobj", "rocksdict")
"""The files of the tests import these, but only their servers use them."""


class PlannedRun(NamedTuple):
    """A run with the job that would perform it, and what it is taken to cost."""

    job: Job
    run: PreparedRun
    cpu_s: float


def planned_search(test: str, *, seed: int, cpu_s: float) -> Iterator[PlannedRun]:
    """Yield the runs that a search of one of the `TESTS` would finish in this CPU time."""
    given = given_by(TESTS[test]) | {"vary": True, "virtual_time": True}
    loaded = load_test(Job(options=given))
    system, options = load_system(given, loaded)
    rounds = Rounds(obligations_of(options, system))
    tally = Tally(first_seed=seed, limit_s=inf, rounds=rounds)
    noise, spent_s = Random(seed), 0.0
    for next_seed in count(seed):
        # The planner learns about the earlier runs just as in a real search.
        job = Job(options=given, experience=tally.start_new_run(next_seed), report="never")
        job = job.with_options(seed=next_seed, already_tried=tuple(tally.tried))
        run = prepare_job(job, loaded)
        result = _passed(run, COST_FACTORS[test] * noise.uniform(1 - _NOISE, 1 + _NOISE))
        spent_s += result.cpu_s
        if spent_s > cpu_s:
            return
        yield PlannedRun(job, run, result.cpu_s)
        tally.add_cost(result)
        tally.add(result, seed=next_seed)


def _passed(run: PreparedRun, cost_factor: float) -> RunResult:
    """Return the result of a run that has injected all faults that were due."""
    options = run.options
    seconds = options.time_limit_s
    operations = round((options.rate or 0) * seconds)
    if options.trials:
        trials = options.trials * len(run.kinds)  # the essentials are one trial of three faults
        seconds = _TRIAL_S * trials
        operations = _TRIAL_OPERATIONS * trials + round(1.5 * (options.drill_writes or 0))
    # A fault that chooses its own moments has far more entries in the plan than it can use.
    restarts = min(kills(run), round(_COSTS.restarts_per_s * seconds))
    work_s = _COSTS.of(
        operations=operations,
        starts=options.nodes + restarts,
        node_seconds=options.nodes * seconds,
    )
    injected = Counter(fault.kind for fault in faults_due(run))
    return RunResult(
        outcome="passed",
        faults=dict(injected),
        rows=[Row.done(Due.ESSENTIAL, subject_of(n)) for n in injected if essential_of(n)],
        choices=with_injected(dict(options.choices), injected),
        operations=operations,
        ok=operations,
        effects={"kill-after-bulk": options.drill_writes or 0},
        maintained=[*options.maintenance],
        restarts=restarts,
        seconds=seconds,
        cluster_size=options.nodes,
        cpu_s=_RUN_S + cost_factor * work_s,
        handover=Handover(hits=_hits(options.trials)) if options.trials else None,
    )


def _hits(trials: int) -> dict[str, int]:
    """Spread the trials of a drill over as many targets as a typical focus has."""
    return {str(target): max(1, trials // _TARGETS) for target in range(_TARGETS)}


@contextmanager
def without_libraries() -> Iterator[None]:
    """Let this process load a test whose library only the release's environment has."""
    absent = [name for name in _LIBRARIES if name not in sys.modules]
    sys.modules.update({name: MagicMock() for name in absent})
    try:
        yield
    finally:
        for name in absent:
            del sys.modules[name]


@contextmanager
def as_if_installed(test: str) -> Iterator[None]:
    """Plan for a machine that has the test's release and supports all faults, whatever this one has."""
    with without_libraries(), ExitStack() as patches:
        for module, name in (
            *((faults, each) for each in ("why_no_disks", "why_no_clocks", "why_not")),
            (preparation, "why_no_virtual_time"),
        ):
            patches.enter_context(patch.object(module, name, lambda *_: None))
        patches.enter_context(patch.object(platform, "machine", lambda: "x86_64"))
        system, _ = load_system(given_by(TESTS[test]), None)
        assert isinstance(system, Adapted)
        patches.enter_context(patch.object(type(system.adapter), "missing", lambda _: ""))
        yield
