"""Swarms, their faults of several steps, and the limit on downtime."""

import pytest
import trio

from gong.harness.errors import InputError
from gong.harness.faults.plan import Crash
from gong.harness.loading.jobs import prepare
from gong.harness.planning import faults
from tests.support.harness.fault_schedule import Cluster, Run, fault


@pytest.fixture(autouse=True)
def _plain_machine(monkeypatch):
    monkeypatch.setattr(faults, "why_no_disks", lambda _: "no FUSE")
    monkeypatch.setattr(faults, "why_not", lambda: "no namespaces")


def test_a_swarm_has_a_few_kinds_from_its_seed_and_lists_the_others_as_untested():
    runs = [prepare({"faults": "swarm,-pause", "seed": s, "time_limit_s": 60}) for s in (1, 1, 2)]
    assert runs[0].plan == runs[1].plan
    assert runs[0].kinds != runs[2].kinds
    for run in runs:
        kinds = {each.kind for each in run.plan}
        assert {"reelect-leader"} < kinds == set(run.kinds) - {"pause"}
        assert len(kinds) <= 5
        assert any("did not draw" in why for why in run.faults_skipped.values())


def test_all_and_swarm_exclude_each_other():
    with pytest.raises(InputError, match="either all or swarm"):
        prepare({"faults": "all,swarm"})


@pytest.mark.parametrize("seed", range(3))
def test_a_run_of_a_search_names_the_faults_that_the_machine_rules_out(seed):
    run = prepare({"vary": True, "seed": seed})
    assert run.faults_skipped["power-cut"] == "no FUSE"
    assert "pause" not in run.faults_skipped  # another run may draw it


def test_all_says_why_it_has_no_crash_points():
    assert prepare({"faults": "all"}).faults_skipped["crash-points"] == "no FUSE"


@pytest.mark.parametrize("name", ["all", "crash-points"])
def test_leaving_out_power_cuts_also_removes_them_from_crash_points(name, monkeypatch):
    monkeypatch.setattr(faults, "why_no_disks", lambda _: "")
    assert prepare({"faults": name}).kinds["crash-points"].cuts_power
    assert not prepare({"faults": f"{name},-power-cut"}).kinds["crash-points"].cuts_power


@pytest.mark.slow
@pytest.mark.parametrize("restart_s", [0.5, 3, 8, 13, 20])
async def test_a_system_serves_for_half_of_the_run_however_slowly_it_starts(
    restart_s, autojump_clock
):
    cluster, served = Cluster(restart_s=restart_s), 0
    run = Run(
        cluster, *(fault("kill", at, 1, 1) for at in range(2, 60, 2)), successes=lambda: served
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run.schedule.run, 60)
        for _ in range(600):
            served += not cluster.down
            await trio.sleep(0.1)
    assert 300 <= served < 380


@pytest.mark.slow
async def test_a_restart_that_takes_most_of_the_run_comes_in_its_second_half(autojump_clock):
    plan = fault("pause", 1, 3, 2), *(fault("kill", at, 1, 1) for at in (2, 10, 35))
    run = Run(Cluster(restart_s=40), *plan, successes=trio.current_time)
    await run.schedule.run(60, startup_s=40)
    assert [time for time, f, _ in run.events if f == "kill"] == [35]


async def test_cheap_faults_go_on_when_the_run_cannot_afford_another_restart(autojump_clock):
    cluster = Cluster(restart_s=14)
    plan = fault("kill", 1, 1, 1), fault("kill", 3, 1, 1), fault("pause", 5, 1, "follower")
    run = Run(cluster, *plan, successes=lambda: 0 if cluster.down else trio.current_time())
    await run.schedule.run(60)
    assert run.stats.faults == {"kill": 1, "pause": 1}
    assert run.events[-1][2] in {"n1", "n3"}


async def test_a_replay_warns_of_a_crash_for_which_it_had_no_time(autojump_clock):
    late = fault("crash-points", 3, 0.1, crashes=(Crash(point="after `a`", how="kill"),))
    run = Run(Cluster(restart_s=9), fault("kill", 1, 1, 1), late)
    await run.schedule.run(5)
    assert "did not reach the crash point after `a` in time" in "".join(run.stats.missed.values())
    assert "did not reach the crash point" in run.stats.not_injected["crash-points"]


async def test_a_node_is_killed_again_before_it_is_healthy(autojump_clock):
    class Recovering(Cluster):
        async def start(self, *nodes, grace_s=0):
            self.down -= set(nodes)
            await trio.sleep(2)

    run = Run(Recovering(), fault("kill", 1, 1, 1), fault("kill-recovering", 5, 0.1, 1, seed=1))
    await run.schedule.run(20)
    assert [f for _, f, _ in run.events] == ["kill", "restart", "kill", "kill", "restart"]


async def test_only_the_old_leader_can_win_the_second_election(autojump_clock):
    class Electing(Cluster):
        nodes, leader = (1, 2, 3, 4, 5), 2

        async def leaders(self):
            able = [n for n in self.nodes if sum(n == s for s, _ in self.network.cuts) < 3]
            self.leader = self.leader if self.leader in able else able[-1]
            return [self.leader]

    cluster = Electing()
    run = Run(cluster, fault("reelect-leader", 1, 3, "leader"))
    await run.schedule.run(20)
    assert [node for _, f, node in run.events if f == "partition-one"] == ["n2", "n5"]
    assert (cluster.leader, cluster.network.cuts) == (2, set())
    assert run.stats.effects == {"reelect-leader": 1}
