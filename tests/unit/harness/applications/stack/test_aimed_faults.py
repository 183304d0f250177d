"""Faults are aimed at the roles and links of a stack, and planned without a leader."""

import re
from dataclasses import replace

import pytest

import gong
from gong.harness.applications.run.application import Application
from gong.harness.faults.aimed import aimed, confined_needs
from gong.harness.faults.fault import Need
from gong.harness.loading.jobs import prepare
from gong.harness.planning.faults import registry_for
from tests.support.pages import blocks, read

STACK = gong.Stack(
    db=gong.Service("db {port}"),
    api=gong.Service("api {port} {db.url}", count=2),
    worker=gong.Service("work {db.url}", count=2),
)
WORKER = (4, 5)


def prepared(*faults, **given):
    return prepare({"seed": 1, **given}, test=gong.Test(STACK, faults=faults or None))


def test_all_is_the_default_and_has_every_role_and_link():
    run = prepared(time_limit_s=300)
    links = ("api-db", "worker-db", "clients-api")
    expected = {f"{kind}:{role}" for kind in ("kill", "pause") for role in ("db", "api", "worker")}
    expected |= {f"{kind}:{link}" for kind in ("partition", "break", "slow") for link in links}
    assert expected | {"kill-all"} <= {fault.kind for fault in run.plan}
    assert not any(name.startswith(("power", "disk", "crash")) for name in run.kinds)
    assert not any(fault.awaits_failover or isinstance(fault.target, str) for fault in run.plan)
    assert (run.options.network, run.faults_skipped) == ("proxies", {})


def test_a_single_service_gets_the_faults_of_its_clients_link():
    stack = gong.Stack(api=gong.Service("python api.py {port}"))
    run = prepare({"seed": 1}, test=gong.Test(stack))
    assert {"partition:clients-api", "slow:clients-api"} <= {fault.kind for fault in run.plan}


@pytest.mark.slow
@pytest.mark.parametrize("given", [{"faults": ("swarm",)}, {"vary": True}])
def test_swarms_and_varied_runs_reach_every_role(given):
    kinds = {f.kind for seed in range(50) for f in prepared(**given, seed=seed).plan}
    assert {"kill:worker", "partition:api-db"} <= kinds
    assert not {"kill", "kill-recovering", "reelect-leader"} & kinds


def test_a_fault_of_a_role_hits_each_of_its_nodes_and_no_other():
    run = prepared("kill:worker", "pause:api-2")
    targets = {(fault.kind, fault.target) for fault in run.plan}
    assert targets == {("kill:worker", 4), ("kill:worker", 5), ("pause:api-2", 3)}


@pytest.mark.parametrize(
    ("name", "links"),
    [
        ("partition:api-db", {(2, 1), (3, 1)}),
        ("slow:db-api", {(2, 1), (3, 1)}),
        ("break:worker-2-db", {(5, 1)}),
        ("partition:api-1", {(2, 1), (0, 2)}),
    ],
)
def test_a_link_is_named_by_two_roles_or_nodes(name, links):
    assert set(prepared(name).kinds[name].links) == links


def test_a_kind_or_one_of_its_targets_can_be_left_out():
    kinds = prepared("all", "-kill:db", "-pause").kinds
    assert "kill:api" in kinds
    assert not any(name == "kill:db" or name.startswith("pause") for name in kinds)


def test_some_pauses_outlast_a_lease():
    lengths = [fault.length_s for fault in prepared("pause:worker", time_limit_s=300).plan]
    assert min(lengths) < 6
    assert max(lengths) > 30


@pytest.mark.medium
def test_a_mix_of_faults_does_not_cut_the_clients_off_for_long():
    plan = prepared(time_limit_s=10_000).plan
    assert max(fault.length_s for fault in plan if fault.kind == "partition:api-db") > 30
    assert max(fault.length_s for fault in plan if fault.kind == "partition:clients-api") <= 6


def test_an_event_counts_only_in_the_role():
    when = prepared(gong.When("kill:worker", log="x")).kinds["kill:worker@log:x"]
    assert when.fault.among == WORKER


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("kill:wroker", "there is no role 'wroker'; the roles are db, api, worker"),
        ("kill:wroker@log:x", "there is no role 'wroker'"),
        ("kill:api-db", "kill needs a role, not a link"),
        ("partition:api-worker", "the links are api-db, worker-db, clients-api"),
        ("kil:api", "no fault 'kil'; did you mean kill"),
        ("kill-leader", "a stack has no leader"),
        ("partition-half:api", "splits the replicas of one server"),
    ],
)
def test_a_wrong_target_is_refused(name, message):
    with pytest.raises(gong.InputError, match=re.escape(message)):
        prepared(name)


def test_only_a_stack_has_roles_and_its_size_is_fixed():
    with pytest.raises(gong.InputError, match="has no roles"):
        prepare({"faults": ("kill:db",)})
    with pytest.raises(gong.InputError, match="`count` of each service"):
        prepared(nodes=3)


def test_only_the_targets_of_a_disk_fault_get_gongs_disk():
    kinds = registry_for(prepared("kill:api").options, (), Application(STACK))
    power_cut = aimed("power-cut:db", STACK.layout, kinds)
    assert confined_needs([power_cut, kinds["kill:api"]])[Need.DISK] == [1]
    assert Need.DISK not in confined_needs([power_cut, kinds["disk-slow"]])


def test_the_manuals_shop_has_each_fault_that_the_manual_aims():
    page, names = read("applications/stacks.md"), {"__name__": "shop_test"}
    exec(blocks(read("applications/tutorial.md"), "python")[1], names)
    examples = re.findall(r"`([a-z-]+:(?:worker|api|db|clients)[^`]*)`", page)
    kinds = registry_for(
        replace(prepared().options, faults=tuple(examples)), (), Application(names["shop"])
    )
    assert len(examples) > 10
    assert set(examples) <= kinds.keys()
