"""Carrying out a plan of faults, against a fake cluster and on a fake clock."""

from math import inf

import pytest
import trio

from gong.harness.errors import StartError
from gong.node.runtime.nursery import bare_errors
from tests.support.harness.fault_schedule import Cluster, Run, fault


async def test_faults_overlap_as_planned(autojump_clock):
    run = Run(Cluster(), fault("partition-leader", 1, 3, "leader"), fault("kill", 3, 2, "others"))
    await run.schedule.run(60)
    assert run.events == [
        (1, "partition-leader", "n2"),
        (3, "kill", "n1"),
        (3, "kill", "n3"),
        (4, "heal-partition-leader", "n2"),
        (5, "restart", "n1"),
        (5, "restart", "n3"),
    ]
    assert [value.get("starts") or -value["ends"] for value in run.values] == [1, 2, 2, -1, -2, -2]


async def test_the_end_of_one_network_fault_leaves_the_other_in_place(autojump_clock):
    cluster = Cluster()
    run = Run(cluster, fault("slow", 0, 2), fault("partition-one", 1, 3, 3))
    with trio.move_on_after(3):
        await run.schedule.run(60)
    assert cluster.network.slowed == {}
    assert cluster.network.cuts == {(1, 3), (2, 3), (3, 1), (3, 2)}
    await run.schedule.heal()
    assert cluster.network.cuts == set()


@pytest.mark.parametrize("seed", range(4))
async def test_a_lag_grows_on_the_links_to_one_follower(autojump_clock, seed):
    cluster = Cluster()
    run = Run(cluster, fault("lag", 0, 5, seed=seed))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run.schedule.run, 60)
        for time, delay_s in (0.5, 0.5), (2, 2), (4.5, 3):
            await trio.sleep(time - trio.current_time())
            follower = {"n1": 1, "n3": 3}[run.values[0]["node"]]
            links = [(node, follower) for node in cluster.nodes if node != follower]
            assert cluster.network.slowed == pytest.approx(dict.fromkeys(links, delay_s), abs=0.05)
    assert cluster.network.slowed == {}


async def test_a_fault_lasts_until_one_that_overlaps_it_is_in_place(autojump_clock):
    cluster = Cluster()

    async def elect_slowly():
        await trio.sleep(3)
        return 2

    cluster.wait_leader = elect_slowly
    run = Run(cluster, fault("slow", 0, 2), fault("pause-leader", 1, 2, "leader"))
    await run.schedule.run(60)
    assert run.events[1:] == [(4, "pause", "n2"), (4, "heal-slow", None), (6, "resume", "n2")]


async def test_a_kill_does_not_restart_the_node_of_another(autojump_clock):
    run = Run(Cluster(), fault("kill", 0, 5, 1), fault("kill", 1, 1, 3))
    await run.schedule.run(60)
    assert run.events[2:] == [(2, "restart", "n3"), (5, "restart", "n1")]


async def test_the_seed_of_a_fault_fixes_its_links(autojump_clock):
    cuts = []
    for seed in (1, 1, 2, 3, 4):
        run = Run(Cluster(), fault("partition", 0, 1, seed=seed))
        await run.schedule.run(inf)
        cuts.append(run.values[0]["cut"])
    assert cuts[0] == cuts[1]
    assert any(other != cuts[0] for other in cuts[2:])


async def test_a_slow_restart_delays_the_next_fault_without_shortening_it(autojump_clock):
    run = Run(Cluster(restart_s=4), fault("kill", 0, 1, 1), fault("pause", 2, 3, 3))
    await run.schedule.run(60)
    assert run.events[1:] == [(5, "restart", "n1"), (5.5, "pause", "n3"), (8.5, "resume", "n3")]


async def test_no_fault_starts_after_the_time_limit(autojump_clock):
    plan = fault("kill", 0, 1, 1), fault("kill", 1, 1, 2), fault("pause", 2, 1, 3)
    run = Run(Cluster(restart_s=20), *plan, required=("pause",))
    await run.schedule.run(4)
    assert run.events == [(0, "kill", "n1"), (21, "restart", "n1")]


async def test_the_time_limit_ends_a_fault_and_drops_those_that_overlap_it(autojump_clock):
    run = Run(Cluster(), fault("pause", 1, 30, 1), fault("kill", 9, 1, 3))
    await run.schedule.run(4)
    assert run.events == [(1, "pause", "n1"), (4, "resume", "n1")]


async def test_the_time_limit_ends_the_wait_for_a_leader(autojump_clock):
    cluster = Cluster()
    cluster.wait_leader = trio.sleep_forever
    run = Run(cluster, fault("kill-leader", 1, 1, "leader"))
    await run.schedule.run(4)
    assert (run.events, trio.current_time()) == ([], 4)


async def test_no_voter_is_killed_after_the_time_limit(autojump_clock):
    run = Run(Electing(failover_s=2), KILL_VOTERS)
    await run.schedule.run(1)
    assert run.events == [(0.1, "kill", "n2"), (1, "restart", "n2")]


@pytest.mark.parametrize("required", [(), ("slow",)])
async def test_a_late_schedule_makes_room_for_a_required_kind(autojump_clock, required):
    plan = fault("kill", 0, 1, 1), fault("pause", 2, 4, 2), fault("slow", 7, 3)
    run = Run(Cluster(restart_s=6), *plan, required=required)
    await run.schedule.run(10)
    assert list(run.stats.faults) == ["kill", "pause", *required]


@pytest.mark.parametrize(
    ("failover_s", "times"),
    [
        (0.2, [(0, 4), (5, 1)]),
        (2.9, [(0, 4), (5, 1)]),
        (10, [(0, 16), (20, 4)]),
        (14, [(0, 16), (20, 4)]),  # too late for another doubling, but within the fault
        (inf, [(0, 16), (17, 1)]),
    ],
)
async def test_a_plan_is_doubled_until_it_outlasts_the_failover(autojump_clock, failover_s, times):
    first = fault("partition-leader", 0, 4, "leader", awaits_failover=True)
    run = Run(Cluster(failover_s=failover_s), first, fault("pause", 5, 1, 1))
    await run.schedule.run(60)
    assert [(each.start_s, each.length_s) for each in run.stored] == times
    assert [time for time, _, _ in run.events] == [t for at, s in times for t in (at, at + s)]


async def test_a_fault_that_overlaps_a_missing_failover_keeps_its_stored_length(autojump_clock):
    first = fault("partition-leader", 0, 4, "leader", awaits_failover=True)
    run = Run(Cluster(failover_s=inf), first, fault("pause", 3.75, 1.25, 1))
    await run.schedule.run(60)
    assert [(each.start_s, each.length_s) for each in run.stored] == [(0, 16), (15, 2)]
    assert [time for time, _, _ in run.events] == [0, 15, 16, 17]


async def test_writes_show_the_failover_if_the_target_is_not_known_to_lead(autojump_clock):
    first = fault("partition-one", 0, 4, 1, awaits_failover=True)
    run = Run(Cluster(), first, writes=lambda: trio.current_time() > 5)
    await run.schedule.run(60)
    assert run.stored[0].length_s == 8


class Electing(Cluster):
    """Node 2 leads. Node 3 takes over after `failover_s`, and node 2 again 1 s after a restart."""

    poll_s = 0
    uses_links = True

    def __init__(self, **times):
        super().__init__(**times)
        self._leads_from = {2: 0}

    def kill(self, node):
        super().kill(node)
        if self._leads_from.pop(node, None) is not None:
            self._leads_from[3] = trio.current_time() + self._failover_s

    async def start(self, *nodes, grace_s=0):
        if 2 in nodes:
            self._leads_from[2] = trio.current_time() + 1
        self.down -= set(nodes)
        await super().start(*nodes, grace_s=grace_s)

    async def leaders(self):
        await trio.sleep(self.poll_s)
        self.network.hits += self.uses_links and bool(self.network.slowed)
        return [node for node, time in self._leads_from.items() if time <= trio.current_time()]


KILL_VOTERS = fault("kill-voters", 0, 5, "leader")


async def test_the_voters_die_at_once_and_restart_after_the_old_leader(autojump_clock):
    run = Run(Electing(failover_s=2), KILL_VOTERS)
    await run.schedule.run(60)
    assert run.events == [
        (0.1, "kill", "n2"),
        (2.1, "kill", "n1"),
        (2.1, "partition-one", "n3"),
        (2.1, "restart", "n2"),
        (3.1, "restart", "n1"),
        (4.1, "heal-partition-one", "n3"),
        (4.1, "partition-bridge", "n3"),
        (5.1, "heal-partition-bridge", "n3"),
    ]
    assert run.stats.effects == {"kill-voters": 1}


@pytest.mark.medium
@pytest.mark.parametrize(
    ("time", "down", "slowed", "cuts"),
    [
        (1, {2}, 6, set()),
        (2.5, {1}, 0, {(1, 3), (2, 3), (3, 1), (3, 2)}),
        (4.5, set(), 0, {(2, 3), (3, 2)}),
    ],
)
async def test_every_step_of_kill_voters_can_be_healed(autojump_clock, time, down, slowed, cuts):
    cluster = Electing(failover_s=2)
    links, run = cluster.network, Run(cluster, KILL_VOTERS)
    with trio.move_on_after(time):
        await run.schedule.run(60)
    assert (cluster.down, len(links.slowed), links.cuts) == (down, slowed, cuts)
    await run.schedule.heal()
    assert (cluster.down, links.slowed, links.cuts) == (set(), {}, set())


@pytest.mark.medium
@pytest.mark.parametrize(("failover_s", "released_s"), [(1, 1.6), (inf, 2.5)])
async def test_clients_wait_for_the_disturbed_election(autojump_clock, failover_s, released_s):
    run = Run(Electing(failover_s=failover_s), KILL_VOTERS)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run.schedule.run, 60)
        await trio.sleep(0.1)
        await run.gate.wait()
        assert round(trio.current_time(), 1) == released_s


@pytest.mark.parametrize(
    ("poll_s", "failover_s", "delay_ms"), [(0.001, 1, 20), (0.056, 1, 90), (0.096, 0.45, 60)]
)
async def test_links_are_delayed_by_the_time_to_notice_a_leader_unless_elections_are_faster(
    autojump_clock, poll_s, failover_s, delay_ms
):
    cluster = Electing(failover_s=failover_s)
    cluster.poll_s = poll_s
    run = Run(cluster, KILL_VOTERS)
    await run.schedule.run(60)
    assert run.values[1]["delay_ms"] == delay_ms


@pytest.mark.medium
async def test_kill_voters_counts_no_election_if_there_was_none(autojump_clock):
    run = Run(Electing(failover_s=inf), KILL_VOTERS, fault("kill-voters", 20, 5, "leader"))
    await run.schedule.run(60)
    assert run.events[:2] == [(0.1, "kill", "n2"), (10.1, "restart", "n2")]
    assert run.events[2:] == [(20.1, "kill", "n2"), (25.1, "restart", "n2")]  # a shorter wait
    assert run.stats.effects == {"kill-voters": 0}


async def test_kill_voters_counts_no_election_that_bypasses_the_links(autojump_clock):
    cluster = Electing(failover_s=2)
    cluster.uses_links = False
    run = Run(cluster, KILL_VOTERS)
    await run.schedule.run(60)
    assert run.stats.effects == {"kill-voters": 0}


async def test_kill_voters_heals_its_partition_although_a_restart_takes_long(autojump_clock):
    """A node may become healthy only when it can reach all others."""
    cluster = Electing(failover_s=2, restart_s=20)
    run = Run(cluster, KILL_VOTERS)
    await run.schedule.run(60)
    assert cluster.graces_s == [pytest.approx(1 + 10 + 2, abs=0.1)] * 2
    assert [f for _, f, _ in run.events[-3:]] == ["heal-partition-bridge", "restart", "restart"]


async def test_an_early_end_does_not_wait_for_a_restart_that_has_failed(autojump_clock):
    async def refuse(*_, **__):
        raise StartError("n1 did not start")

    cluster = Cluster()
    cluster.start = refuse
    run = Run(cluster, fault("kill", 0, 1, 1))
    with pytest.raises(StartError), bare_errors(StartError):
        await run.schedule.run(60)
    with trio.fail_after(1):
        await run.schedule.end_early()
