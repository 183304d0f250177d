"""What a round owes, when it ends, and what it carries to the next search. No server starts."""

import dataclasses
import json
from collections import defaultdict
from pathlib import Path
from random import Random

import pytest
import trio
from msgspec.structs import replace

from gong import Test as Definition, search
from gong.harness.errors import InputError
from gong.harness.faults.coverage.handover import Focus, Handover
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning.memory import Assignment
from gong.harness.run.result import RunResult, VirtualTime
from gong.harness.search.rounds.obligation import Measure, Obligation, Shape
from gong.harness.search.rounds.schedule import Rounds
from gong.harness.search.tally import Tally
from tests.support.harness import varied_systems
from tests.support.harness.planned_searches import planned_search, recipe, result_of
from tests.support.harness.varied_systems import STACK, Declaring, Single, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

SEARCH = ("search", f"--system={varied_systems.__file__}:Cluster", "--seed=1", "--virtual-time")


def obligation(name, amount, measure=Measure.FAULTS, **assigned):
    return Obligation(
        name=name,
        measure=measure,
        amount=amount,
        assignment=Assignment(recipe=name, **assigned),
        shapes=(Shape(3, "kv"),),
        kinds=("kill",),
    )


def perform(rounds, outcome="passed", costs=None, **fields):
    assignment = rounds.start(0)
    cpu_s = (costs or {}).get(assignment.recipe, 10)
    rounds.finish(0, RunResult(outcome=outcome, cpu_s=cpu_s, **fields))
    return assignment


def recipes(rounds, count, **costs):
    return [perform(rounds, costs=costs, faults={"kill": 1}).recipe for _ in range(count)]


def test_the_obligation_with_the_least_cpu_time_gets_the_next_run_and_the_rest_has_a_cost():
    rounds = Rounds([obligation("costly", 2), obligation("cheap", 6)], wanted=1)
    assert recipes(rounds, 5, cheap=4) == ["costly", "cheap", "cheap", "cheap", "costly"]
    assert [(each.name, each.done, each.cpu_s) for each in rounds.owed()] == [("cheap", 3, 12)]


@pytest.mark.parametrize(("measure", "count"), [(Measure.FAULTS, 5), (Measure.RUNS, 9)])
def test_an_amount_of_faults_is_met_when_it_has_had_enough_cpu_time(measure, count):
    rounds = Rounds([obligation("kills", 9, measure)], wanted=1)
    recipes(rounds, count - 1)
    assert not rounds.is_finished
    recipes(rounds, 1)
    (kills,) = rounds.described(rounds.current.accounts)
    assert (rounds.is_finished, kills.is_met, kills.done) == (True, True, count)


def test_a_long_run_waits_until_the_others_have_had_their_time():
    long = dataclasses.replace(obligation("long", 1), is_long=True)
    assert recipes(Rounds([long, obligation("other", 9)]), 3, other=60) == [
        "other",
        "other",
        "long",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("system", [varied_systems.Cluster, varied_systems.Leaderless])
def test_storms_get_most_of_a_third_of_a_search_and_no_item_gets_more(system):
    _, tally = planned_search(system, 25)
    used = {each.obligation.name: each.cpu_s for each in tally.rounds.current.accounts}
    assert max(used, key=used.get) == "storm"
    assert 1 / 5 < used["storm"] / sum(used.values()) < 1 / 3


@pytest.mark.parametrize(
    ("changes", "done"),
    [
        ({}, 3),
        ({"effects": {"kill": 1}}, 1),
        ({"faults_without_effect": ["kill"]}, 0),
        ({"maintained": ["another"]}, 0),
        ({"outcome": "undecided"}, 0),
        ({"outcome": "failed"}, 0),
        ({"choices": {"focus: another": True}}, 0),
    ],
)
def test_only_what_was_observed_in_a_passing_run_counts(changes, done):
    rounds = Rounds([obligation("kills", 9, maintenance=("compact",))])
    perform(rounds, **{"faults": {"kill": 3}, "maintained": ["compact"]} | changes)
    assert rounds.described(rounds.current.accounts)[0].done == done


def test_a_further_run_is_as_large_as_the_rest_of_its_obligation():
    rounds = Rounds([obligation("requests", 400, Measure.REQUESTS), obligation("trials", 9)])
    runs = [perform(rounds, ok=100, faults={"kill": 3}) for _ in range(4)]
    assert [(run.stretch, run.trials_max) for run in runs] == [
        (1, None),
        (1, None),
        (3, None),
        (1, 8),
    ]


@pytest.mark.parametrize(
    ("points", "maintained", "applies"),
    [
        ({}, ["transfer"], False),
        ({"after `cache eviction` and before `read log`": 1}, ["transfer"], False),
        ({"after `fsync log` and before `write log`": 1}, ["transfer"], True),
        ({}, [], True),
    ],
)
def test_maintenance_that_changes_no_file_needs_no_disk_faults(points, maintained, applies):
    errors = obligation("errors", 5, Measure.POINTS, focus=Focus(method="transfer"))
    rounds = Rounds([obligation("another drill", 1), errors], wanted=1)
    survey = Handover(amounts={"transfer": 2}, points={"transfer": points})
    perform(rounds, faults={"kill": 1}, handover=survey, maintained=maintained)
    assert rounds.is_finished != applies


def test_a_drill_owes_the_targets_that_it_has_observed():
    rounds = Rounds([obligation("crashes", 1, Measure.POINTS, focus=Focus())], wanted=1)
    perform(rounds, handover=Handover(hits={"write log": 4, "fsync log": 0}))
    assert [each.missing for each in rounds.owed()] == [["fsync log"]]
    second = perform(rounds, handover=Handover(hits={"write log": 0, "fsync log": 1}))
    assert second.focus.met == ("write log",)
    assert rounds.is_finished


def test_the_runs_of_a_named_drill_do_not_each_begin_at_its_first_point():
    points = obligation("crashes", 1, Measure.POINTS, focus=Focus())
    rounds = Rounds([obligation("crashes", 9), points], wanted=1)
    fields = {"faults": {"kill": 1}, "choices": {"focus: crashes": True}}
    for number, point in enumerate("abc"):
        assignment = perform(rounds, handover=Handover(hits={point: 1, "rest": 0}), **fields)
        assert assignment.focus.met == tuple("abc"[:number])


def test_a_target_that_later_surveys_do_not_see_is_reported():
    rounds = Rounds([obligation("crashes", 1, Measure.POINTS, focus=Focus())], wanted=1)
    perform(rounds, handover=Handover(hits={"write log": 1, "rename table": 0}))
    while not rounds.is_finished:
        perform(rounds, handover=Handover(hits={"write log": 1}))
    (crashes,) = rounds.described(rounds.current.accounts)
    assert (crashes.is_met, crashes.missing) == (False, ["rename table"])


@pytest.mark.parametrize(("names", "is_undecided"), [("ab", False), ("abc", True)])
def test_an_obligation_whose_runs_are_undecided_counts_only_once(names, is_undecided):
    rounds = Rounds([obligation(name, 1) for name in names], wanted=1)
    tally = Tally(first_seed=0, limit_s=1, rounds=rounds)
    for outcome in "passed", "undecided", "undecided":
        tally.start_new_run(0)
        tally.add(RunResult(outcome=outcome, ok=9, faults={"kill": 1}))
    assert (tally.deciding_run() is not None) == is_undecided


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(20))
def test_any_round_ends_and_calls_met_exactly_what_its_runs_have_done(seed):
    random = Random(seed)
    amounts = {name: random.choice([1, 5, 100]) for name in "abcdef"}
    rounds = Rounds([obligation(*each) for each in amounts.items()], wanted=1)
    truth, running, jobs = dict.fromkeys(amounts, 0), {}, random.choice([1, 2, 9])
    for number in range(1000):
        if rounds.needs_run and len(running) < jobs:
            running[number] = rounds.start(number).recipe
        elif running:
            ended, kills = random.choice([*running]), random.choice([0, 1, 1, 3])
            outcome = random.choice(["passed"] * 4 + ["failed", "undecided"])
            truth[running.pop(ended)] += kills if outcome == "passed" else 0
            rounds.finish(ended, RunResult(outcome=outcome, faults={"kill": kills}))
    assert rounds.is_finished
    for each in rounds.described(rounds.current.accounts):
        assert each.is_met == (each.reason is None) == (truth[each.name] >= amounts[each.name])


@pytest.mark.slow
def test_twelve_runs_have_each_workload_each_method_and_the_single_node():
    class Versatile(Declaring):
        varied_workloads = ("register", "register", "swap-register", "watch")
        varied_maintenance = ("leads", "command")

    options = [run.options for run in planned_search(Versatile, 12).runs]
    assert options[0].workload == "watch"
    assert {each.workload for each in options} == {*Versatile.varied_workloads}
    assert {each.nodes for each in options} == {1, 3}
    kills = [each for each in options if each.drawn_faults == ("kill-after-maintenance",)]
    assert [each.maintenance for each in kills] == [("leads",), ("command",)]


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [1, 8])
@pytest.mark.parametrize("faults", ["all", "kill", "sole-witness", "partition,stall-locks"])
def test_a_round_has_each_declared_size_workload_and_setting_with_any_faults(faults, jobs):
    class Versatile(Declaring):
        cluster_sizes = (3, 5, 7)
        varied_settings = {"mode": tuple("abcdefghij")}  # noqa: RUF012

    runs, _ = planned_search(Versatile, 500, rounds=1, jobs=jobs, faults=faults)
    assert {run.options.nodes for run in runs} == {3, 5, 7}
    assert {run.options.workload for run in runs} == {*Versatile.varied_workloads}
    assert len({each for run in runs for each in run.options.settings}) == 10


@pytest.mark.slow
def test_the_concurrent_runs_of_a_stack_try_all_that_a_single_job_would():
    def tried(jobs):
        runs, _ = planned_search(STACK, 500, rounds=1, jobs=jobs, workload="kv")
        return {(recipe(run), run.options.drawn_faults, run.options.faults) for run in runs}

    assert tried(30) == tried(1)


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, 3, 5])
@pytest.mark.parametrize(("missing", "is_met"), [(0, True), (2, False), (3, False)])
def test_an_early_run_must_upgrade_all_nodes(size, missing, is_met):
    class Versioned(varied_systems.Server):
        nodes, versions = size, ("1", "2")

    # Two other faults follow each upgrade.
    runs, tally = planned_search(Versioned, 6, faults_max=3 * size - missing)
    assert "rolling upgrade" in map(recipe, runs)
    assert ("rolling upgrade" not in [each.name for each in tally.rounds.owed()]) == is_met


@pytest.mark.slow
@pytest.mark.parametrize("faults", ["all", "all,upgrade", "upgrade,kill", "kill-leader,upgrade"])
def test_a_rolling_upgrade_ends_with_its_last_failover_even_if_restarts_are_slow(faults):
    class Versioned(varied_systems.Server):
        versions = ("1", "2")

    runs, _ = planned_search(Versioned, 8, faults=tuple(faults.split(",")))
    run = next(run for run in runs if recipe(run) == "rolling upgrade")
    kinds = [fault.kind for fault in run.plan]
    turn = kinds[: len(kinds) // 3]
    assert kinds == 3 * turn
    assert turn[:2] in (["upgrade", "kill"], ["upgrade", "kill-leader"])
    assert run.options.trials
    assert run.options.time_limit_s > len(kinds) * Versioned.start_timeout_s


def test_each_secret_value_of_a_setting_is_tried_and_none_is_named():
    class Guarded(Single, Declaring):
        varied_workloads = ()
        varied_settings = {"password": ("opensesame1", "opensesame2")}  # noqa: RUF012

    runs, tally = planned_search(Guarded, 50, rounds=1, faults="kill")
    assert len({each for run in runs for each in run.options.settings}) == 2
    assert "opensesame" not in f"{tally.result(None)} {tally.rounds.current}"


class Server:
    """Each run takes ten seconds. `changes` replaces fields in the results of a recipe."""

    def __init__(self):
        self.recipes, self.changes = [], defaultdict(dict)

    async def __call__(self, job, out):
        await trio.sleep(10)
        run = prepare_job(job)
        self.recipes.append(recipe(run))
        (folder := out / f"run-{run.options.seed}").mkdir()
        return replace(result_of(run, 10), run=str(folder), **self.changes[recipe(run)])


@pytest.fixture
def server(runs, monkeypatch):
    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", server := Server())
    return server


def searched(gong, *words):
    return json.loads(gong(*SEARCH, "--jobs=1", "--json", *words).out)


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [1, 50])
def test_a_search_ends_with_its_last_round_however_long_that_takes(server, gong, jobs):
    result = searched(gong, "--rounds=2", f"--jobs={jobs}")
    assert (result["outcome"], result["owed"]) == ("passed", [])
    assert (result["search"]["rounds"], result["search"]["unfinished"]) == (2, 0)
    assert server.recipes.count("kills and partitions") == 2


@pytest.mark.slow
def test_a_search_that_runs_out_of_time_says_what_it_owes(server, gong):
    result = searched(gong, "--rounds=1", "--time=25")
    assert result["outcome"] == "undecided"
    assert "ran out of time before it had completed 1 round" in result["reason"]
    accepted = searched(gong, "--rounds=1", "--time=25", "--known-failure=incomplete rounds")
    assert accepted["outcome"] == "passed"
    assert "kills after leads" in [each["name"] for each in result["owed"]]
    assert "which will take about" in Path(result["search"]["page"]).read_text()
    assert "% of a round; the rest takes about" in gong(*SEARCH, "--time=25").out


@pytest.mark.slow
def test_an_obligation_that_cannot_be_met_is_reported(server, gong):
    server.changes["catching up"] = {"outcome": "undecided", "reason": "no <b>follower"}
    done = gong(*SEARCH, "--rounds=1", "--jobs=1", "--record=record", "--verbose")
    assert (done.code, server.recipes.count("catching up")) == (0, 2)
    assert "catching up: 0 of 10 faults; its last run was undecided (no <b>" in done.out
    assert "undecided (no &lt;b&gt;follower)" in Path("record/search.html").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("faults", ["all", "all,stall-locks"])
def test_a_server_with_one_thread_gets_no_races_between_threads_unasked(server, gong, faults):
    first = VirtualTime(digest="", has_threads=False)
    server.changes = defaultdict(lambda: {"virtual_time": first})
    result = searched(gong, "--rounds=1", f"--faults={faults}")
    stalls = {"stall-threads", "stall-locks", "starve-thread"}
    assert stalls & {*result["faults"]} == stalls & {*faults.split(",")}
    assert result["search"]["ruled_out"]["starvation"] == "the server's single thread"
    assert (result["outcome"], result["search"]["unmet"]) == ("passed", [])


@pytest.mark.slow
def test_a_round_of_an_earlier_version_is_continued(server, gong):
    searched(gong, "--time=105", "--record=record")
    record = json.loads((file := Path("record/search.json")).read_text())
    stored = record["round"]
    stored["terms"] = stored.pop("options")[::-1]
    stored["accounts"] = [each for each in stored["accounts"] if each["owed"]["name"] != "storm"]
    file.write_text(json.dumps(record))
    result = searched(gong, "--time=25", "--record=record")
    assert result["search"]["earlier_share"] > 0
    assert server.recipes.count("racing writes") == 1


@pytest.mark.slow
def test_bulk_data_is_not_met_if_the_server_has_refused_most_writes(server, gong):
    server.changes["bulk data"] = {"effects": {"kill-after-bulk": 841}}
    assert [each["name"] for each in searched(gong, "--rounds=1")["search"]["unmet"]] == [
        "bulk data"
    ]


@pytest.mark.slow
def test_the_next_search_tries_again_what_was_given_up(server, gong):
    server.changes["racing writes"] = {"choices": {"focus: another": True}}
    assert searched(gong, "--time=45", "--record=record")["search"]["unmet"]
    server.changes.clear()
    assert searched(gong, "--rounds=1", "--record=record")["search"]["unmet"] == []


@pytest.mark.slow
def test_a_record_carries_the_remainder_and_then_begins_a_whole_round(server, gong):
    first = searched(gong, "--time=105", "--record=record")["search"]
    second = searched(gong, "--rounds=1", "--record=record")["search"]
    # Each search has the essentials again.
    assert first["round_share"] > second["earlier_share"] > 0.9 * first["round_share"]
    assert server.recipes.count("racing writes") == 1
    third = searched(gong, "--rounds=1", "--record=record")["search"]
    assert (third["earlier_share"], server.recipes.count("racing writes")) == (0, 2)


@pytest.mark.slow
def test_the_next_search_still_owes_the_obligation_whose_run_has_failed(server, gong):
    server.changes["racing writes"] = {"outcome": "failed"}
    for _ in range(4):
        assert searched(gong, "--rounds=1", "--record=record")["outcome"] == "failed"


@pytest.mark.slow
def test_what_was_done_under_other_options_is_not_carried(server, gong):
    searched(gong, "--time=25", "--record=record", "--clients=2")
    result = searched(gong, "--time=25", "--record=record")
    assert result["search"]["earlier_share"] == 0
    assert "has begun a new round" in str(result["notes"])


@pytest.mark.slow
def test_python_needs_no_time_limit_for_a_round(server):
    assert search(Definition(Single), rounds=1, virtual_time=True).result["search"]["rounds"] == 1
    assert search(Definition(Single), 15, rounds=1, virtual_time=True).outcome == "undecided"
    with pytest.raises(InputError, match="rounds is 0"):
        search(Definition(Single), rounds=0)


@pytest.mark.parametrize("words", [["--no-vary"], ["--replay=."], ["--rounds=0"]])
def test_rounds_are_refused_where_there_are_none(runs, gong, words):
    done = gong(*SEARCH, "--rounds=1", *words)
    assert done.code == 254
    assert "--rounds" in done.err
