"""What a run with `--vary` draws from its seed."""

import platform
import sys
from collections import Counter
from dataclasses import asdict

import pytest

import gong
from gong.harness.cli import maelstrom
from gong.harness.errors import InputError
from gong.harness.faults.fault import Need
from gong.harness.faults.injected import Injected
from gong.harness.faults.interface import FaultStats
from gong.harness.faults.kinds import KINDS
from gong.harness.loading.jobs import prepare
from gong.harness.planning.memory import with_injected
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.coverage import do_nodes_talk
from gong.harness.run.stored.replay import restated
from tests.support.harness.planned_searches import planned_search, run_of
from tests.support.harness.varied_systems import (
    Declaring,
    Server,
    capable_machine,
    is_aimed_at_elections,
    needs,
)

__all__ = ["capable_machine"]  # an automatic fixture

SEEDS = range(20)


def runs(system=Server, **given):
    test = gong.Test(system)
    return [prepare({"vary": True, "seed": seed, **given}, test=test) for seed in SEEDS]


def maelstrom_runs(monkeypatch, *words):
    prepared = []

    def keep(run, **_):
        prepared.append(run)
        return maelstrom.FinishedRun

    monkeypatch.setattr(maelstrom.FinishedRun, "code", maelstrom.ExitCode.VALID)
    monkeypatch.setattr(maelstrom, "perform_and_announce", keep)
    words = ["--bin", sys.executable, "--vary", "--seed", "0", "--test-count", "20", *words]
    maelstrom.test.main(words, standalone_mode=False)
    return prepared


def values(prepared, name):
    return {getattr(run.options, name) for run in prepared}


@pytest.mark.medium
def test_seeds_differ_in_their_load_and_their_faults():
    prepared = runs()
    for name in ("rate", "time_limit_s", "clients", "keys", "drawn_faults"):
        assert len(values(prepared, name)) > 2, name
    assert None not in values(prepared, "rate")
    assert [run.options for run in runs()] == [run.options for run in prepared]


def test_what_was_given_is_kept():
    prepared = runs(rate=7.0, time_limit_s=9.0, clients=3, faults="pause")
    assert {(o.rate, o.time_limit_s, o.clients) for o in (r.options for r in prepared)} == {
        (7, 9, 3)
    }
    assert {kind for run in prepared for kind in run.kinds} == {"pause"}


@pytest.mark.medium
def test_only_the_sizes_that_an_adapter_declares_are_drawn():
    class Scalable(Server):
        cluster_sizes = (3, 5)

    assert values(runs(), "nodes") == {3}
    assert values(runs(Scalable), "nodes") == {3, 5}


def test_only_some_runs_pay_for_the_file_system_or_the_network():
    prepared = runs()
    assert {Need.DISK in needs(run) for run in prepared} == {True, False}
    assert "direct" in values(prepared, "network")


def test_a_kind_that_is_left_out_is_never_drawn():
    kinds = {kind for run in runs(faults="all,-partition") for kind in run.kinds}
    assert kinds
    assert not [kind for kind in kinds if "partition" in kind or "new-leaders" in kind]


def test_a_named_partition_is_also_aimed_but_a_named_kill_spares_the_majority():
    assert values(runs(faults="partition,kill"), "drawn_faults") == {("partition-new-leaders",)}


@pytest.mark.medium
def test_a_promise_of_progress_gets_runs_that_leave_a_majority_alone(monkeypatch):
    test = gong.Test(Server)
    for seed in range(5):
        assert run_of("progress", monkeypatch, test, seed=seed, nodes=3) is None
        run = run_of("progress", monkeypatch, test, seed=seed, nodes=3, progress_within_s=10.0)
        assert run.kinds
        assert all(kind.is_confined for kind in run.kinds.values())
        assert Need.DISK not in needs(run)


def test_the_recommended_faults_get_some_runs_and_the_recommended_keys_all():
    class Advised(Server):
        recommended = {"faults": ("slow",), "keys": 3}  # noqa: RUF012

    prepared = runs(Advised)
    assert values(prepared, "faults") - {()} == {("slow",), ("swarm",)}
    assert values(prepared, "keys") == {3}


@pytest.mark.medium
def test_a_replay_draws_nothing_again():
    for run in runs():
        again = prepare(restated(run.options, {"seed": 99}), test=gong.Test(Server))
        assert asdict(again.options) == asdict(run.options) | {"seed": 99}


@pytest.mark.slow
def test_maelstrom_nodes_are_not_killed_and_get_no_duplicates(monkeypatch):
    prepared = maelstrom_runs(monkeypatch)
    assert values(prepared, "nodes") == {3, 5}
    assert len(values(prepared, "settings")) > 1
    for run in prepared:
        assert run.plan
        assert not needs(run) & {Need.KILL, Need.DISK, Need.CLOCK}
        assert "duplicate" not in run.kinds


@pytest.mark.slow
def test_maelstrom_options_that_equal_their_defaults_count_as_given(monkeypatch):
    words = ["--latency", "0", "--rate", "5", "--concurrency", "2n", "--time-limit", "60"]
    for run in maelstrom_runs(monkeypatch, *words):
        settings = run.system.settings
        assert (settings.latency_ms, settings.rate, settings.time_limit_s) == (0, 5, 60)
        assert settings.clients == 2 * len(settings.nodes)


def searched(system, count, *, faults_max=16, **given):
    """Return the runs and the result of a search."""
    prepared, tally = planned_search(system, count, faults_max=faults_max, **given)
    return prepared, tally.result(None)


def kinds_of(prepared):
    return {fault.kind for run in prepared for fault in run.plan[:16]}


@pytest.mark.medium
def test_a_search_tries_what_an_adapter_declares_and_names_the_rest():
    assert "\n    workload: " in searched(Declaring, 2)[1].notes[0]
    assert "\n    workload: " not in searched(Declaring, 5)[1].notes[0]
    prepared = runs(Declaring)
    assert values(prepared, "settings") == {(), ("limit=1",), ("limit=2",)}
    assert values(prepared, "maintenance") == {(), ("leads",)}
    assert values(prepared, "nodes") == {1, 3}


@pytest.mark.slow
def test_a_search_takes_the_faults_of_elections_in_turn():
    prepared, _ = searched(Server, 40, time_limit_s=20.0)
    drawn = Counter(run.options.drawn_faults for run in prepared if is_aimed_at_elections(run))
    assert {("kill-new-leaders",), ("partition-new-leaders",)} <= drawn.keys()
    assert max(drawn.values()) - min(drawn.values()) <= 2


@pytest.mark.medium
def test_a_search_that_knows_no_leader_still_aims_at_elections_and_at_storage():
    class Leaderless(Server):
        leads = gong.System.leads

    prepared, _ = searched(Leaderless, 24, time_limit_s=20.0)
    assert any(map(is_aimed_at_elections, prepared))
    assert any(Need.DISK in needs(run) for run in prepared)


@pytest.mark.medium
@pytest.mark.parametrize("first_seed", [0, 100, 200])
def test_the_first_run_with_faults_of_disks_crashes_nodes_at_file_operations(first_seed):
    prepared, _ = searched(Server, 16, first_seed=first_seed, time_limit_s=20.0)
    first = next(run for run in prepared if Need.DISK in needs(run) and "storm" not in run.kinds)
    assert first.kinds.keys() & {"crash-points", "sole-witness"}


@pytest.mark.medium
def test_a_search_soon_performs_both_storage_drills():
    prepared, _ = searched(Declaring, 18, nodes=1, virtual_time=True)
    assert {("sole-witness",), ("housekeeping",)} <= values(prepared, "drawn_faults")


@pytest.mark.slow
def test_a_search_kills_all_nodes_during_stalls_and_after_maintenance():
    prepared, _ = searched(Declaring, 25, nodes=3)
    by_kinds = {run.options.drawn_faults: run for run in prepared}
    stalled = by_kinds["stall-threads", "kill-all"]
    for stall, kill in zip(stalled.plan[::2], stalled.plan[1::2], strict=True):
        assert stall.start_s < kill.start_s < stall.end_s < kill.end_s
    assert stalled.options.workload == "kv"
    assert by_kinds["kill-after-maintenance",].options.settings

    spared, _ = searched(Declaring, 25, nodes=3, faults="all,-kill-all")
    assert not {"kill-all", "kill-after-maintenance"} & kinds_of(spared)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("traffic", "virtual_time", "goes_on"),
    [((0, 0), True, False), ((0,), True, True), ((0, 5, 0), True, True), ((0, 0), False, True)],
)
def test_a_search_stops_partitioning_nodes_that_never_talk(traffic, virtual_time, goes_on):
    options, tried = RunOptions(seed=1, network="proxies", virtual_time=virtual_time), []
    for count in traffic:
        stats = FaultStats(effects={"partition-one": count}, traits=KINDS)
        tried += with_injected(
            {"nodes: 3": True}, [], nodes_talk=do_nodes_talk(options, Injected.of(stats))
        )
    kinds = kinds_of(planned_search(Server, 4, already_tried=tuple(tried)).runs)
    assert bool(kinds & {"partition-one", "partition-new-leaders"}) == goes_on


def test_some_runs_keep_all_defaults_however_many_settings_there_are():
    many = {"varied_settings": {f"s{number}": (1,) for number in range(20)}}
    assert () in values(runs(type("Many", (Declaring,), many)), "settings")


def test_trying_out_options_changes_no_adapter():
    adapter = Declaring()
    system = prepare({"settings": ("limit=1",)}, test=gong.Test(adapter)).system
    assert system.configure({"settings": ("limit=2",)}).settings == ("limit=2",)
    assert system.adapter.settings == {"fixed": "1", "limit": "1"}
    assert adapter.settings == {"fixed": "1"}


def test_declarations_give_way_to_the_test():
    prepared = runs(Declaring, workload="kv", settings=("limit=9",), faults="partition")
    assert {(o.workload, o.settings, o.nodes) for o in (r.options for r in prepared)} == {
        ("kv", ("limit=9",), 3)
    }


def test_a_subclass_with_another_client_inherits_no_declarations():
    class Other(Declaring):
        client = Server.client

    assert values(runs(Other), "workload") == {"kv"}


@pytest.mark.parametrize(
    ("name", "value"),
    [("varied_workloads", "kv"), ("varied_maintenance", ["x"]), ("varied_settings", {"a": "1"})],
)
def test_a_wrong_declaration_is_refused(name, value):
    with pytest.raises(InputError, match=name):
        runs(type("Wrong", (Declaring,), {name: value}))


@pytest.mark.slow
def test_a_search_injects_rare_faults_but_only_if_the_test_allows_them():
    rare = {"stall-threads", "starve-thread", "kill-for-minutes"}
    if platform.machine() == "x86_64":
        rare.add("stall-locks")
    prepared, _ = searched(Server, 80)
    assert rare <= kinds_of(prepared)
    assert not all(rare & {*run.kinds} for run in prepared)
    for given in (
        {"faults": "all,-kill,-pause"},
        {"max_unavailable_s": 9.0},
        {"virtual_time": False},
    ):
        assert not rare & kinds_of(searched(Server, 80, **given)[0])


def test_the_first_run_of_a_stack_soon_kills_each_role_and_cuts_each_link():
    services = {
        "api": gong.Service("api {port} {cache.url}"),
        "cache": gong.Service("cache {port}"),
    }
    stack = gong.Stack(client=type("Client", (gong.StackClient,), {}), **services)
    (first,), _ = searched(stack, 1, workload="kv")
    assert {fault.kind for fault in first.plan[: len(first.plan) // 4]} >= {
        "kill:api",
        "kill:cache",
        "partition:api-cache",
        "partition:clients-api",
    }


@pytest.mark.slow
def test_an_adapters_clock_fault_is_added_only_to_varied_runs_in_virtual_time():
    class Timeless(Server):
        varied_faults = ("clock-jump",)

    def has_jumps(**given):
        return any("clock-jump" in run.kinds for run in runs(Timeless, **given))

    assert has_jumps(virtual_time=True)
    assert not has_jumps(virtual_time=False)
    assert not has_jumps(virtual_time=True, vary=False)
    assert not has_jumps(virtual_time=True, faults="swarm")
