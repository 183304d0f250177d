"""Searches whose runs are only planned. No server starts, and each run passes."""

from collections import Counter
from math import inf
from typing import NamedTuple

from msgspec.structs import replace

import gong
from gong.harness.faults.coverage.handover import Handover
from gong.harness.loading.from_options import load_system
from gong.harness.loading.jobs import prepare, prepare_job
from gong.harness.planning import variation
from gong.harness.planning.costs import Costs
from gong.harness.planning.essentials import essential_of, subject_of
from gong.harness.planning.memory import NAMED, RECIPE, by_subject, recipe_of, with_injected
from gong.harness.run.job import Job
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import RunResult, VirtualTime
from gong.harness.run.rows import Due, Row
from gong.harness.search.rounds.owed import obligations_of
from gong.harness.search.rounds.schedule import Rounds
from gong.harness.search.tally import Tally

USUAL = Costs()
ESSENTIALS = [
    Row.done(Due.ESSENTIAL, subject_of(name))
    for name in ("partition-leader", "kill-leader", "kill-all")
]


class Planned(NamedTuple):
    runs: list[PreparedRun]
    tally: Tally


def usual_cpu_s(run, operation_s=USUAL.operation_s):
    """Return what the run would cost with a small server. A drill ends after its trials."""
    options = run.options
    seconds = _length_s(options)
    idle_s = options.nodes * (USUAL.start_s + seconds * USUAL.node_second_s)
    disk_factor = 1.7 if options.watches_files else 1
    return disk_factor * (idle_s + _operations(options) * operation_s)


def _length_s(options):
    return min(options.time_limit_s, 10 * (options.trials or options.time_limit_s))


def _operations(options):
    return round((options.rate or 100) * _length_s(options))


def planned_search(
    test,
    count,
    *,
    first_seed=0,
    jobs=1,
    cpu_s=usual_cpu_s,
    faults_max=None,
    rounds=None,
    start_s=0,
    **given,
):
    """Plan `count` runs, of which `jobs` overlap. Each gets through the first faults of its plan.

    `start_s` is the CPU time that each node takes to start, in addition to `cpu_s`.
    """
    test = test if isinstance(test, gong.Test) else gong.Test(test)
    given = {"vary": True, "virtual_time": True} | given
    system, options = load_system(given, test)
    rounds = Rounds(obligations_of(options, system), wanted=rounds)
    tally, runs, running = (
        Tally(first_seed=first_seed, limit_s=inf if start_s else 1, rounds=rounds),
        [],
        [],
    )
    for seed in range(first_seed, first_seed + count):
        if rounds.is_finished:
            break
        options = {"already_tried": tuple(tally.tried)} | given | {"seed": seed}
        job = Job(options=options, experience=tally.start_new_run(seed))
        runs.append(run := prepare_job(job, test))
        running.append(run)
        while running and (len(running) == jobs or not rounds.needs_run):
            run = running.pop(0)
            result = result_of(run, cpu_s(run), faults_max)
            if starting_s := start_s * run.options.nodes:
                result = replace(
                    result,
                    start_s=starting_s,
                    start_cpu_s=starting_s,
                    cpu_s=result.cpu_s + starting_s,
                    virtual_time=VirtualTime(digest=""),
                )
            tally.add_cost(result)
            tally.add(result, seed=run.options.seed)
    return Planned(runs, tally)


def result_of(run, cpu_s, faults_max=None):
    options = run.options
    faults = dict(Counter(kinds_in_time(run)[:faults_max]))
    named = by_subject(dict(options.choices)).get(NAMED, {})
    return RunResult(
        outcome="passed",
        rows=[
            *(Row.done(Due.ESSENTIAL, subject_of(name)) for name in faults if essential_of(name)),
            *(Row.done(Due.NAMED_FAULT, name) for name, is_taken in named.items() if is_taken),
        ],
        faults=faults,
        choices=with_injected(dict(options.choices), faults),
        operations=_operations(options),
        ok=_operations(options),
        effects={"kill-after-bulk": options.drill_writes or 0, "upgrade": faults.get("upgrade", 0)},
        maintained=[*options.maintenance],
        seconds=_length_s(options),
        cluster_size=options.nodes,
        cpu_s=cpu_s,
        handover=Handover(amounts={"seed": options.seed}, hits={"crash": 3})
        if options.trials
        else None,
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
