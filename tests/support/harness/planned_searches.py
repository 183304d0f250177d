"""Searches whose runs are only planned. No server starts, and each run passes."""

from collections import Counter
from dataclasses import replace
from typing import NamedTuple

import gong
from gong.harness.faults.coverage.handover import Handover
from gong.harness.planning import variation
from gong.harness.planning.costs import Costs
from gong.harness.planning.memory import RECIPE, recipe_of, with_injected
from gong.harness.run.job import Job
from gong.harness.run.preparation import PreparedRun, prepare, prepare_job
from gong.harness.run.result import RunResult
from gong.harness.search.tally import Tally

USUAL = Costs()


class Planned(NamedTuple):
    runs: list[PreparedRun]
    tally: Tally


def usual_cpu_s(run, operation_s=USUAL.operation_s):
    """Return what the run would cost with a small server. A drill ends after its trials."""
    options = run.options
    seconds = _length_s(options)
    idle_s = options.replicas * (USUAL.start_s + seconds * USUAL.node_second_s)
    return idle_s + _operations(options) * operation_s


def _length_s(options):
    return min(options.time_limit_s, 10 * (options.trials or options.time_limit_s))


def _operations(options):
    return round((options.rate or 100) * _length_s(options))


def planned_search(
    test, count, *, first_seed=0, jobs=1, cpu_s=usual_cpu_s, faults_max=None, **given
):
    """Plan `count` runs, of which `jobs` overlap. Each gets through the first faults of its plan."""
    test = test if isinstance(test, gong.Test) else gong.Test(test)
    tally, runs, results = Tally(first_seed=first_seed, limit_s=1), [], []
    for seed in range(first_seed, first_seed + count):
        options = {"vary": True, "virtual_time": True, "already_tried": tuple(tally.tried)}
        running = [recipe_of(each.choices) for each in results]
        known = replace(tally.start_new_run(), in_progress=running)
        job = Job(options=options | given | {"seed": seed}, experience=known)
        runs.append(run := prepare_job(job, test))
        results.append(_result_of(run, cpu_s(run), faults_max))
        if len(results) == jobs:
            tally.add_cost(results[0])
            tally.add(results.pop(0))
    return Planned(runs, tally)


def _result_of(run, cpu_s, faults_max):
    options = run.options
    faults = dict(Counter(kinds_in_time(run)[:faults_max]))
    return RunResult(
        outcome="passed",
        faults=faults,
        choices=with_injected(dict(options.choices), faults),
        operations=_operations(options),
        seconds=_length_s(options),
        cluster_size=options.replicas,
        cpu_s=cpu_s,
        handover=Handover(amounts={"seed": options.seed}) if options.trials else None,
    )


def kinds_in_time(run):
    """Return the kind of each fault that is due within the time limit. A plan has some in reserve."""
    return [fault.kind for fault in run.plan if fault.start_s <= run.options.time_limit_s]


def run_of(name, monkeypatch, test, **given):
    """Prepare a run of one recipe, or return None if that does not suit."""

    def choose(repertoire, situation):
        chosen = next(each for each in repertoire.table if each.name == name)
        if not chosen.suits(situation):
            raise LookupError
        situation.choices.note(RECIPE, [chosen.name], chosen.name)
        return chosen

    monkeypatch.setattr(variation, "choose", choose)
    try:
        return prepare({"vary": True, "virtual_time": True, **given}, test=test)
    except LookupError:
        return None


def recipe(run):
    return recipe_of(dict(run.options.choices))
