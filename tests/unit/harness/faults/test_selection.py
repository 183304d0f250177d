"""Which faults a run injects, which it leaves out, and which it is credited with."""

from itertools import count
from types import SimpleNamespace

import pytest

import gong
from gong.harness.cluster.calls.names import Namer
from gong.harness.cluster.calls.tracking import Call
from gong.harness.cluster.hosts import network
from gong.harness.cluster.network.interface import Ability
from gong.harness.errors import InputError
from gong.harness.faults import KINDS, FaultStats, Need, Role
from gong.harness.faults.injected import Injected
from gong.harness.faults.selection import never_injected, registry_with, requested, unavailable
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.coverage import (
    gaps_in_effects,
    gaps_in_faults,
    why_faults_proved_nothing,
)
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load


def custom(**members):
    return type("Mine", (gong.Fault,), {"inject": print, **members})


def test_a_kind_is_left_out_with_its_variants():
    kept = requested(["all", "-power-cut", "-pause"], KINDS)
    assert {*requested(["all"], KINDS)} - {*kept} == {"power-cut", "power-cut-all", "pause"}
    kept = requested(["all", "-partition", "partition-one"], KINDS)
    assert [name for name in kept if "partition" in name] == ["partition-one"]


@pytest.mark.parametrize(
    ("names", "said"),
    [
        ("all,-kil", "no fault 'kil'; did you mean kill"),
        ("-kill", "write all,-kill"),
        ("all,kill,-kill", "both named and left out"),
        ("all,power-cut", "power-cut: install fuse3"),
        ("mine", "mine: no leader"),
    ],
)
def test_an_impossible_choice_is_refused(names, said):
    lacks = {Need.DISK: "install fuse3", Need.LEADER: "no leader"}
    with pytest.raises(InputError, match=said):
        unavailable(names.split(","), registry_with([custom(role=Role.LEADER)]), lacks, 3)


@pytest.mark.parametrize("base", ["kill", "pause", "partition"])
def test_without_a_leader_the_same_fault_at_any_node_is_suggested(base):
    with pytest.raises(InputError, match=f"no leader; use {base}, which needs no leader"):
        unavailable([f"{base}-leader"], KINDS, {Need.LEADER: "no leader"}, 3)
    with pytest.raises(InputError, match=r"impossible$"):
        unavailable([f"{base}-leader"], KINDS, dict.fromkeys([*Need, *Ability], "impossible"), 3)


def test_each_skipped_kind_has_a_remedy_unless_the_user_left_it_out():
    assert unavailable(["all", "-power-cut"], KINDS, {Need.DISK: "install fuse3"}, 3) == {
        "crash-points": "install fuse3",
        **dict.fromkeys(("disk-full", "disk-error", "disk-slow"), "install fuse3"),
        "partition-half": "at least 4 nodes are needed; raise --nodes",
        "partition-ring": "at least 4 nodes are needed; raise --nodes",
    }
    assert list(never_injected(["kill", "lag"], FaultStats({"kill": 1}))) == ["lag"]


@pytest.mark.parametrize(
    ("members", "said"),
    [
        ({"name": "kill"}, "is taken"),
        ({"name": "a,b"}, "has no comma"),
        ({"role": "leader"}, "expected a Role"),
        ({"needs": Need.DISK}, "a tuple of Need"),
        ({"placement": "alone"}, "a tuple of Placement"),
        ({"family": "dsik"}, "expected one of crash, pause"),
        ({"async_library": "curio"}, "expected one of asyncio, trio"),
        ({"inject": gong.Fault.inject}, "does not implement inject"),
    ],
)
def test_a_malformed_fault_is_refused(members, said):
    with pytest.raises(InputError, match=said):
        registry_with([custom(**members)])


@pytest.mark.parametrize(
    ("place", "said"),
    [
        ({"network": "proxies"}, "bypasses gong's proxies"),
        ({"hosts": ("a", "b")}, "behind NAT"),
        (
            {"network": "proxies", "virtual_time": True, "system": "maelstrom-test:node"},
            "too quiet: no partition affected any traffic: no node sent a message",
        ),
        ({"network": "namespaces"}, None),
        ({"network": "proxies", "virtual_time": True}, None),
    ],
)
def test_a_partition_that_cut_nothing_is_not_credited(place, said):
    options = RunOptions(seed=1, faults=("all",), **place)
    effects = {"partition-one": 0, "partition-clients": 9}
    stats = FaultStats(dict.fromkeys(effects, 1), effects=effects, traits=KINDS)
    reason = why_faults_proved_nothing(options, Injected.of(stats))
    assert said in reason if said else reason is None
    (warning,) = gaps_in_effects(options, Injected.of(stats), "wait")
    assert warning.why.startswith("partition-one affected no traffic")


@pytest.mark.parametrize(("caller", "is_decided"), [("worker", True), ("clients", False)])
def test_a_partition_of_an_idle_link_does_not_void_the_other_faults(caller, is_decided):
    options = RunOptions(seed=1, faults=("all",), network="proxies")
    effects = {"partition-one": 0, "calls": 9}
    stats = FaultStats(dict.fromkeys(effects, 1), effects=effects, traits=KINDS)
    stats.calls.calls[Call(caller, "api", Namer().name(b"GET /"))] += 1
    assert (why_faults_proved_nothing(options, Injected.of(stats)) is None) == is_decided


def test_a_fault_must_succeed_at_least_once():
    options = RunOptions(seed=1, faults=("mine",))
    stats = FaultStats({"mine": 1}, errors={"mine": ["refused"]})
    assert "failed in every attempt: refused" in why_faults_proved_nothing(
        options, Injected.of(stats)
    )
    stats.count("mine")
    assert why_faults_proved_nothing(options, Injected.of(stats)) is None
    (warning,) = gaps_in_effects(options, Injected.of(stats), "wait")
    assert warning.text == "mine failed in 1 of 2 attempts: refused"


@pytest.mark.parametrize("down_for", [0, 10])
@pytest.mark.parametrize("at_point", [{}, {"crash_point": "kill before write"}])
def test_a_killed_node_that_never_stops_answering_gets_a_warning(tmp_path, down_for, at_point):
    with Recorder(tmp_path / "history.jsonl", count().__next__) as recorder:
        recorder.annotate("nemesis", "kill", {"node": "n1", "starts": 1, **at_point})
        for number in range(20):
            node = "n2" if number < down_for else "n1"
            recorder.ok(recorder.invoke(0, "get", key="k", node=node), None)
        recorder.annotate("nemesis", "restart", {"node": "n1", "ends": 1})
    history = load(tmp_path / "history.jsonl")
    assert ("kept answering" in str(gaps_in_faults(Timeline(history)))) == (
        not down_for and not at_point
    )
    assert "should set" not in str(gaps_in_faults(Timeline(history), has_served_by=True))


async def test_a_partition_drops_every_address_that_only_the_source_host_has(monkeypatch):
    monkeypatch.setattr(network, "_is_local", lambda _: False)
    sent = []
    shell = SimpleNamespace(token="t", submit=lambda _, rules, **__: sent.append(rules))
    hosts = [
        SimpleNamespace(shell=shell, ssh_port=None, address=own[0], addresses={*own, "192.0.2.99"})
        for own in (["192.0.2.11", "192.0.2.1"], ["192.0.2.2"])
    ]
    links = network.HostNetwork(hosts, None)
    links.why_no_cuts = ""
    links.cut(1, 2)
    links.renew()
    dropped = [line.split()[6] for line in sent[0].splitlines() if line.startswith("add element")]
    assert dropped == ["192.0.2.1", "192.0.2.11"]


def test_more_nodes_are_advised_only_if_the_system_has_that_option():
    assert "--nodes" in unavailable(["all"], KINDS, {}, 1)["kill-all"]
    assert "--nodes" not in str(unavailable(["all"], KINDS, {}, 1, is_resizable=False))
