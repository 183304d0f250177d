"""What a search does with named faults, and what it says about the kinds of run that it omits."""

import json
import pickle  # noqa: TID251 - Dask returns results in this form
import sys
from pathlib import Path

import pytest
import trio

from gong import Test as Definition
from gong.harness.adapters.catalogue import MAELSTROM_TEST
from gong.harness.faults.selection import NO_TIME
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning.memory import with_injected
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.search.planning import try_out
from tests.support.harness import varied_systems
from tests.support.harness.planned_searches import planned_search, recipe, result_of
from tests.support.harness.varied_systems import capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.slow

SEARCH = ("search", "--system", f"{varied_systems.__file__}:Cluster", "--seed=1", "--jobs=1")
NAMED = "kill,pause,kill-all,kill-leader,pause-leader,lag,slow,break"


@pytest.fixture
def prepared(runs, monkeypatch):
    """Each run takes a second, and passes unless it has the fault `break`."""
    prepared = []

    async def perform(job, out):
        await trio.sleep(1)
        prepared.append(run := prepare_job(job))
        faults = {} if "break" in run.options.named_faults else dict.fromkeys(run.kinds, 1)
        outcome = "undecided" if "break" in run.options.named_faults else "passed"
        choices = with_injected(dict(run.options.choices), faults)
        rows = result_of(run, 1).rows
        return RunResult(outcome=outcome, ok=9, faults=faults, choices=choices, rows=rows, cpu_s=1)

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    return prepared


def test_even_a_short_search_has_a_run_for_each_named_fault(prepared, gong):
    names = NAMED.removesuffix(",break")
    assert gong(*SEARCH, "--time=0.1", f"--faults={names}").code == 0
    assert len(prepared) == 3
    assert {name for run in prepared for name in run.options.faults} == {*names.split(",")}


def test_a_search_is_undecided_if_no_run_with_a_named_fault_has_passed(prepared, gong):
    done = gong(*SEARCH, "--time=6.5", "--faults=all,break", "--json")
    result = json.loads(done.out)
    assert (done.code, result["search"]["undecided"], result["runs"]) == (2, 2, 6)
    assert "--faults names break, which no run with a verdict has tested" in result["reason"]


def test_the_summary_the_json_and_the_page_name_what_an_option_has_ruled_out(prepared, gong):
    words = *SEARCH, "--time=0.1", "--time-limit=20", "--rate=9", "--virtual-time"
    expected = {"contention": "--rate", "midnight": "--time-limit", "racing writes": "--rate"}
    assert "ruled out    racing writes, contention (by --rate); midnight (by" in gong(*words).out
    search = json.loads(gong(*words, "--json").out)["search"]
    assert search["ruled_out"] == expected
    assert "<b>--rate:</b> racing writes, contention" in Path(search["page"]).read_text()


def test_a_time_limit_that_ends_a_survey_rules_out_the_storage_drills(prepared, gong):
    done = gong(*SEARCH, "--time=0.1", "--time-limit=5", "--virtual-time", "--json")
    assert json.loads(done.out)["search"]["ruled_out"]["sole witness"] == "--time-limit"


def test_a_pass_names_its_most_important_gaps_first(prepared, gong):
    text = " ".join(gong(*SEARCH, "--time=2.5", "--virtual-time").out.split())
    assert "ruled out" not in text
    assert "not tested pause-leader, " in text
    assert "remaining elections with partition-new-leaders, kills after leads, " in text


def test_options_that_are_valid_only_together_do_not_keep_a_search_from_starting(prepared, gong):
    done = gong(*SEARCH, "--time=0.1", "--no-virtual-time", "--network=namespaces", "--json")
    assert json.loads(done.out)["search"]["ruled_out"]["lock races"] == "--no-virtual-time"


def test_a_named_kill_allows_the_other_kills_of_maelstrom_nodes_in_every_run():
    options = {"system": f"{MAELSTROM_TEST}:{sys.executable}", "workload": "lin-kv"}
    options |= {"faults": ("all", "kill")}
    runs, _ = planned_search(Definition(), 8, **options)
    assert any("kill" not in run.options.named_faults for run in runs)
    assert not [run for run in runs if "-kill-all" in run.options.exclusions]
    assert "kill-all" in {name for run in runs for name in run.kinds}
    assert try_out(Job(options=options | {"vary": True, "time_limit_s": 5.0}), {}).ruled_out == {
        "staggered outages": "--time-limit"
    }


def test_concurrent_runs_neither_repeat_nor_skip_a_recipe(prepared, gong):
    gong(*SEARCH, "--jobs=4", "--time=4.5", "--virtual-time")
    names = [*map(recipe, prepared)]
    assert len(names) == 16
    assert {"kills and partitions", "elections", "sole witness", "catching up"} <= {*names}
    assert len({*names}) >= 10


def test_runs_differ_even_if_the_search_cannot_load_the_system(prepared, gong, monkeypatch):
    def on_a_worker(job, stored):
        return pickle.loads(pickle.dumps(try_out(job, stored)))

    monkeypatch.setattr("gong.harness.cli.search.try_out", on_a_worker)
    gong(*SEARCH, "--jobs=4", "--time=4.5", "--virtual-time")
    names = {*map(recipe, prepared)}
    assert {"kills and partitions", "elections", "sole witness", "catching up"} <= names


def test_a_follower_catches_up_and_crashes_in_it_even_if_the_adapter_declares_nothing():
    runs, _ = planned_search(varied_systems.Server, 99, rounds=1)
    assert [name for name in map(recipe, runs) if "catching up" in name] == [
        "catching up",
        "crashes while catching up",
    ]


@pytest.mark.parametrize(
    ("option", "is_told"),
    [("--workload=set", True), ("--faults=all,-catching-up", False), ("--workload=kv", False)],
)
def test_a_search_says_if_its_workload_has_no_keys_for_snapshots(prepared, gong, option, is_told):
    system = f"--system={varied_systems.__file__}:Server"
    words = "search", system, option, "--time=0.1", "--seed=1", "--jobs=1"
    assert ("catching-up" in gong(*words).out) == is_told
    page = Path(json.loads(gong(*words, "--json").out)["search"]["page"]).read_text()
    assert ("to test snapshots" in page) == is_told


@pytest.mark.parametrize("faults", ["all,stall-locks,-pause", "stall-locks"])
def test_a_named_fault_keeps_the_recipe_that_is_made_for_it(prepared, gong, faults):
    done = gong(*SEARCH, "--time=20", f"--faults={faults}", "--json")
    assert {"lock races", "starvation"} & {*json.loads(done.out)["search"]["ruled_out"]} == {
        "starvation"
    }
    run = next(run for run in prepared if recipe(run) == "lock races")
    assert run.options.named_faults == (*run.kinds,) == ("stall-locks",)


def test_a_fault_that_has_only_missed_a_run_is_untried_and_gets_no_advice(runs, gong):
    skipped = {"lag": f"{NO_TIME}; raise --time-limit"}
    runs.fields = lambda _: {
        "faults_skipped": skipped,
        "faults_postponed": ["lag"],
        "choices": {"fault: lag": False},
    }
    out = gong(*SEARCH, "--time=0.05", "--json").out
    assert "raise --time-limit" not in out + Path(json.loads(out)["search"]["page"]).read_text()
    assert "fault: lag" in "".join(json.loads(out)["notes"])


@pytest.mark.parametrize(
    ("recommended", "given", "lost", "cause"),
    [
        ({"rate": 400}, {}, "contention", "recommended"),
        ({"max_unavailable_s": 9}, {}, "thin quorums", "recommended"),
        ({"faults": ("all",), "time_limit_s": 10}, {}, "bulk data", "recommended"),
        ({}, {"keys": 5}, "the workload set", "--keys"),
        ({}, {"consistency": "sequential"}, "the workload set", "--consistency"),
    ],
)
def test_recommendations_and_options_for_one_workload_name_what_they_rule_out(
    recommended, given, lost, cause
):
    fields = {"recommended": recommended, "varied_workloads": ("kv", "set")}
    test = Definition(type("Advised", (varied_systems.Server,), fields))
    assert cause in try_out(Job(options={"vary": True, **given}), {}, test).ruled_out[lost]
