"""The steps of `storm`, in a fake cluster that serves whenever its leader has a majority."""

from itertools import pairwise
from pathlib import Path
from random import Random
from tempfile import mkdtemp
from types import SimpleNamespace

import pytest
import trio

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.sizes import Sizes
from gong.harness.cluster.shards import ReplicaSets
from gong.harness.faults.drills.ledger import Ledger
from gong.harness.faults.drills.storm_aims import Aims
from gong.harness.faults.interface import FaultStats, ProgressLimits
from gong.harness.faults.plan import Moment, Step
from gong.harness.faults.record import HOLD, HOLD_ENDS
from gong.harness.faults.selection import registry_with
from gong.harness.timeline.faults import separate_faults
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.load import Answered
from gong.harness.workloads.steering import DrillKeys
from gong.history import Fail, History, Ok
from tests.support.harness.fault_schedule import Cluster, Links, Run, fault

pytestmark = pytest.mark.slow


class Breakable(Links):
    abilities, hits = frozenset(Ability), 0

    def break_connections(self, *_):
        pass


class Replicas(Cluster):
    system = SimpleNamespace(operation_timeout_s=5.0)

    def __init__(self, directory, size, failover_s):
        super().__init__(failover_s=failover_s)
        self._directory, self.nodes, self.network = directory, range(1, size + 1), Breakable()
        self.leader, self.paused, self.is_stuck = 1, set(), False
        self.up_to_date, self.served, self.needs_all = self.nodes, [], False
        self.claimant, self.health_s = None, 0
        self.pause, self.resume = self.paused.add, self.paused.discard

    def log_of(self, node):
        return self._directory / f"n{node}.log"

    def leads(self, node):
        return node == (self.claimant or self.leader)

    async def leaders(self):
        await trio.lowlevel.checkpoint()
        return [self.leader]

    def peers_of(self, node):
        running = {*self.nodes} - self.down - self.paused
        linked = [n for n in running if {(n, node), (node, n)}.isdisjoint(self.network.cuts)]
        return linked if node in running else []

    def has_majority(self, node):
        return 2 * len(self.peers_of(node)) > len(self.nodes) and not self.is_stuck

    def may_win(self, node):
        return self.has_majority(node) and node in self.up_to_date

    def serve(self, node, request):
        if node != self.leader or not self.has_majority(node):
            return False
        if self.needs_all and len(self.peers_of(node)) < len(self.nodes):
            return False
        if request.f != "get":
            self.up_to_date = self.peers_of(node)
        self.served.append((node, request))
        return True

    async def start(self, *nodes, grace_s=0):
        self.down -= {*nodes}
        await trio.sleep(self.health_s if nodes else 0)
        with trio.fail_after(100):
            while nodes and self.health_s and self.down:  # noqa: ASYNC110 - it needs all peers
                await trio.sleep(1)

    async def talk(self):
        """Exchange heartbeats, and log when a node is sent the many writes that it has missed."""
        missed = dict.fromkeys(self.nodes, 0)
        while True:
            served = len(self.served)
            await trio.sleep(self._failover_s / 10)
            writes = sum(request.f != "get" for _, request in self.served[served:])
            for node in self.nodes:
                if node not in self.peers_of(self.leader):
                    missed[node] += writes
                elif node != self.leader:
                    for tap in [*self.network.taps]:
                        tap(self.leader, node, "")
                        tap(node, self.leader, "")
                    for note in self.network.sizes.count, self.network.sizes.announce:
                        note(self.leader, node, 50 + 500 * missed[node])
                    if missed[node] >= 5:
                        with self.log_of(node).open("a") as log:
                            log.write(f"receiving a snapshot of {missed[node]} entries\n")
                    missed[node] = 0

    async def elect(self):
        while True:
            await trio.sleep(self._failover_s / 20)
            if not self.has_majority(self.leader):
                await trio.sleep(self._failover_s)
                self.leader = next(filter(self.may_win, self.nodes), self.leader)


@pytest.fixture
def storm(tmp_path, monkeypatch):
    # The order of Trio's tasks changes a walk, and some tests need a rare step to come up.
    monkeypatch.setattr("trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING", True)
    monkeypatch.setattr("trio._core._run._r", Random(1))

    async def perform(
        *left_out, size=3, failover_s=1.0, plan=None, shards=None, talks=False, cas=False, **flaws
    ):
        cluster = Replicas(Path(mkdtemp(dir=tmp_path)), size, failover_s)
        vars(cluster).update(flaws)
        if talks:
            cluster.network.taps, cluster.network.sizes = [], Sizes()

        async def send(_ledger, node, request=None, *, is_read=False):
            await trio.sleep(0.01)
            request = request or Request("get" if is_read else "put", "load")
            if cluster.serve(node, request):
                return Answered(request, Ok(process=0, f=request.f, value="seen"))
            return Answered(request, Fail(process=0, f=request.f))

        monkeypatch.setattr(Ledger, "send", send)
        trials = plan or [fault("storm", seed, 0.1, seed=seed) for seed in range(6)]
        limits = ProgressLimits(spare_nodes=(size - 1) // 2, margin_s=7, recovery_s=30)
        run = Run(cluster, *trials, kinds=registry_with((), left_out), progress_limits=limits)
        run.cluster, run.stats.replica_sets = cluster, ReplicaSets(shards or {})
        steering, keys = run.gate.steering, [f"k{number}" for number in range(1000)]
        operations = ("get", "put", "cas") if cas else ("get", "put")
        steering.workload = Workload(Request("get"), model="kv", operations=operations)
        steering.is_playing, steering.keys = True, DrillKeys(unused=keys, value_bytes_max=10_000)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(cluster.elect)
            if talks:
                nursery.start_soon(cluster.talk)
            await run.schedule.run(trio.current_time() + 100_000)
            nursery.cancel_scope.cancel()
        assert (cluster.network.cuts, cluster.network.slowed) == (set(), {})
        assert cluster.down == cluster.paused == set()
        assert not (talks and cluster.network.taps)
        return run

    return perform


def parts_of(run):
    return separate_faults(
        History(operations=(), annotations=run.annotations, header={"nemesis": "storm"})
    )


@pytest.mark.parametrize("size", [1, 2, 3, 4, 7])
async def test_each_fault_is_recorded_under_its_own_name_and_is_healed(autojump_clock, storm, size):
    parts = parts_of(await storm(size=size))
    assert {"kill", "pause"} <= {part.name for part in parts}
    assert all(part.end < float("inf") for part in parts)


async def test_a_kill_overlaps_a_partition_that_outlasts_it(autojump_clock, storm):
    parts = parts_of(await storm())
    kills = [part for part in parts if part.name == "kill"]
    cuts = [part for part in parts if part.cut]
    assert any(cut.start < kill.start and kill.end < cut.end for cut in cuts for kill in kills)


async def test_exclusions_leave_only_the_other_kinds(autojump_clock, storm):
    run = await storm("-partition", "-kill", "-kill-all", "-slow", "-break", talks=True)
    kinds = {step.kind for trial in run.stored for step in trial.steps}
    assert kinds == {"kill-leader", "pause", "serve", "heal", "values", "read"}
    assert not any(part.cut for part in parts_of(run))


@pytest.mark.parametrize("failover_s", [1, 20])
async def test_the_waits_scale_to_the_failover(autojump_clock, storm, failover_s):
    run = await storm(failover_s=failover_s)
    last = [step for step in run.stored[-1].steps if step.kind == "serve"][-1]
    assert failover_s < last.options["within_s"] / 3 < 2 * failover_s


def holds_of(run):
    """Return the majority, the grace and the length of each hold."""
    events = [each for each in run.annotations if each.f in {HOLD, HOLD_ENDS}]
    return [
        (begin.value["nodes"], begin.value["grace_s"], round((end.time - begin.time) / 1e9, 2))
        for begin, end in zip(events[::2], events[1::2], strict=True)
    ]


def trial_of(*steps):
    steps = (Step(kind=kind, options=options, seed=1, stays=True) for kind, options in steps)
    return [fault("storm", 0, 0.1, steps=tuple(steps))]


async def test_a_cluster_that_is_stuck_is_held_once_and_gets_no_fault(autojump_clock, storm):
    run = await storm(is_stuck=True)
    assert run.stats.faults == {}
    [(nodes, grace_s, length_s)] = holds_of(run)
    assert (nodes, length_s) == (["n1", "n2", "n3"], pytest.approx(grace_s + 17, abs=0.01))


@pytest.mark.parametrize(("size", "leader"), [(3, 2), (3, 3), (6, 2), (6, 6)])
async def test_a_stale_claim_does_not_keep_writes_from_the_leader(
    autojump_clock, storm, size, leader
):
    run = await storm(size=size, plan=trial_of(), leader=leader, claimant=1)
    assert holds_of(run) == []


FOLLOWER = {"aim": "follower"}
SERVE, SERVE_APART = (("serve", {"within_s": 1, "may_cut": each}) for each in (False, True))


@pytest.mark.parametrize(
    ("steps", "shards", "graces_s"),
    [
        ([("pause", FOLLOWER), SERVE], None, [pytest.approx(2.5, abs=0.5)]),
        ([("kill", FOLLOWER), ("heal", {}), ("pause", FOLLOWER), SERVE], None, [30]),
        ([("partition-one-way", FOLLOWER), SERVE_APART], None, [pytest.approx(2.5, abs=0.5)]),
        ([("partition-one-way", FOLLOWER), SERVE], None, []),
        ([("kill", {"may_forget": True}), ("heal", {}), ("pause", FOLLOWER), SERVE], None, []),
        ([("kill", {}), ("pause", FOLLOWER), SERVE], None, []),
        ([("pause", FOLLOWER), SERVE], {1: ("a",), 2: ("b",), 3: ("c",)}, []),
    ],
    ids=["plain", "restart", "cut off", "no cuts", "no disk", "no majority", "shards"],
)
async def test_only_a_majority_that_should_serve_is_held(
    autojump_clock, storm, steps, shards, graces_s
):
    run = await storm(plan=trial_of(*steps), shards=shards, needs_all=True)
    assert [grace_s for nodes, grace_s, _ in holds_of(run) if len(nodes) == 2] == graces_s


@pytest.mark.parametrize("size", [3, 5])
async def test_each_node_leads_and_is_read_before_the_healing(autojump_clock, storm, size):
    for seed in range(8):
        run = await storm(size=size, plan=[fault("storm", 0, 0.1, seed=seed)])
        first = next(request.key for _, request in run.cluster.served if request.key != "load")
        readers = {n for n, each in run.cluster.served if (each.f, each.key) == ("get", first)}
        assert readers == {*run.cluster.nodes}, seed
        assert holds_of(run) == [], seed


async def test_the_trials_vary_their_values_their_floods_and_their_writers(autojump_clock, storm):
    run = await storm(plan=[fault("storm", seed, 0.1, seed=seed) for seed in range(20)])
    floods = [s.options for trial in run.stored for s in trial.steps if "writers" in s.options]
    assert len({each["writes"] for each in floods}) >= 3
    assert len({each["writers"] for each in floods}) == 3
    assert {each["awaited"] < each["writes"] for each in floods} == {False, True}
    sizes = {len(request.value) for _, request in run.cluster.served if request.value}
    assert {8, 1000, 10_000} <= sizes
    assert max(sizes) == 10_000


async def test_any_step_works_without_the_others(autojump_clock, storm):
    trial = (await storm()).stored[0]
    for step in trial.steps:
        run = await storm(plan=[fault("storm", 0, 0.1, steps=(step,))])
        assert run.stored[0].steps == (step,)


def steps_of(run):
    return [step for trial in run.stored for step in trial.steps]


def moments_of(run):
    return [(part.name, part.nodes, part.event) for part in parts_of(run) if part.event]


async def test_faults_spread_over_the_numbered_messages_and_a_replay_hits_the_same(
    autojump_clock, storm
):
    run = await storm(talks=True)
    met = [cell for cell in run.stats.events.met.elements() if cell[1].startswith("message:")]
    assert len({*met}) > 6
    assert {name for name, _ in met} == {
        "kill",
        "break",
        "kill of the peer",
        "partition of the peer",
    }
    replay = await storm(talks=True, plan=run.stored)
    at_messages = [each for each in moments_of(run) if each[2].startswith("at message")]
    assert at_messages[:3] == [each for each in moments_of(replay) if each in at_messages][:3]


async def test_a_later_trial_repeats_the_cause_of_a_rare_log_line(autojump_clock, storm):
    plan = [fault("storm", seed, 0.1, seed=seed) for seed in range(12)]
    run = await storm(talks=True, plan=plan)
    assert run.stats.events.tried["log:receiving snapshot of entries"] > 0
    caused = [event for cause in run.stats.causes.distinct() for event in cause.events]
    assert [each for each in caused if each.startswith("log:")] == [
        "log:receiving snapshot of entries"
    ]


async def test_the_stored_steps_name_the_events_that_they_have_had(autojump_clock, storm):
    run = await storm(talks=True)
    chosen = [step.at for step in steps_of(run) if step.at and step.at.among]
    later = [at for at in chosen if f"{at.source}:{at.point}" in at.among[1:]]
    assert later
    assert {at.place for at in later} <= run.stats.reached


async def test_a_cause_from_a_run_with_disks_is_not_repeated_without_them():
    cluster = SimpleNamespace(stats=FaultStats(), has_disks=False, event=None)
    crash = Step(kind="kill", at=Moment("file", "after `write log` and before `fsync log`"))
    cluster.stats.causes.add([crash], 1, ["log:damaged record"])
    aims = Aims(cluster)
    aims.allow(["kill"], ["serve"])
    assert [*aims.after_cause(Random(1), slack_s=1, longest_s=5)] == []


async def test_a_storm_counts_large_messages_and_aims_at_them(autojump_clock, storm):
    plan = [fault("storm", seed, 0.1, seed=seed) for seed in range(12)]
    events = (await storm(talks=True, plan=plan)).stats.events
    small, large = (f"message:{size} or more from the leader" for size in ("256 B", "2 KiB"))
    assert events.seen[small] > events.seen[large] > 0
    assert events.seen[small] > 5 * events.seen["message:256 B or more to the leader"]
    assert events.tried["message:256 B or more to a returning node"] > 0


async def test_later_trials_inject_a_fault_into_most_catch_ups_after_a_flood(autojump_clock, storm):
    run = await storm(talks=True, plan=[fault("storm", seed, 0.1, seed=seed) for seed in range(12)])
    large = {pair for pair in run.stats.events.met if "or more to a returning node" in pair[1]}
    assert len(large) >= 7
    assert {fault for fault, _ in large} >= {"kill", "break", "kill of the peer"}


def at_message(kind, point, **options):
    at = Moment("message", point=point, within_s=3, is_optional=True)
    return Step(kind=kind, at=at, options=options, seed=1, stays=True)


RESTART = Step(
    kind="kill", target=3, options={"aim": "target", "restarts": True, "waits": False}, stays=True
)


@pytest.mark.parametrize(("aim", "victim"), [("event", "n3"), ("peer", "n1")])
async def test_a_crash_hits_the_catch_up_of_a_node_that_is_not_yet_healthy(
    autojump_clock, storm, aim, victim
):
    steps = (RESTART, at_message("kill", "2 to a returning node", aim=aim))
    run = await storm(talks=True, health_s=5, plan=[fault("storm", 0, 0.1, steps=steps)])
    assert moments_of(run) == [("kill", (victim,), "at message 2 to n3 after its return")]
    assert all(part.end < float("inf") for part in parts_of(run))


@pytest.mark.parametrize(
    ("point", "moment"),
    [
        ("2 KiB or more from the leader", "2 KiB or more from the leader"),
        ("256 B or more to a returning node", "256 B or more to n3 after its return"),
        ("16 KiB or more from the leader", None),
        ("2 KiB or more to the leader", None),
    ],
)
async def test_a_step_waits_for_a_message_of_its_size_and_direction(
    autojump_clock, storm, point, moment
):
    steps = (
        Step(kind="kill", target=3, options={"aim": "target"}, stays=True),
        Step(kind="serve", options={"within_s": 3, "writes": 10}, stays=True),
        Step(kind="heal", start_s=0.5, options={"waits": False}, stays=True),
        at_message("break", point, aim="event"),
    )
    run = await storm(talks=True, plan=[fault("storm", 0, 0.1, steps=steps)])
    assert moments_of(run) == ([("break", ("n3",), f"at a message of {moment}")] if moment else [])


SNAPSHOT = "log:receiving snapshot of entries"


@pytest.mark.parametrize(
    ("other", "first"),
    [
        ("message:16 KiB or more to a returning node", SNAPSHOT),
        ("message:1 to a returning node", "message:1 to a returning node"),
    ],
)
async def test_a_step_takes_the_first_of_its_events_and_is_stored_with_that(
    autojump_clock, storm, other, first
):
    at = Moment("log", "never", within_s=3, is_optional=True, among=("log:never", other, SNAPSHOT))
    steps = (
        Step(kind="kill", target=3, options={"aim": "target"}, stays=True),
        Step(kind="serve", options={"within_s": 3, "writes": 10}, stays=True),
        Step(kind="heal", start_s=0.5, options={"waits": False}, stays=True),
        Step(kind="break", at=at, options={"aim": "event"}, stays=True),
    )
    run = await storm(talks=True, plan=[fault("storm", 0, 0.1, steps=steps)])
    assert run.stats.events.met == {("break", first): 1}
    assert run.stats.reached == {f'the event "{first}"'}


def test_a_moment_refuses_an_event_without_a_source():
    with pytest.raises(ValueError, match="expected SOURCE:POINT"):
        Moment("log", among=("installed snapshot",))


async def test_a_system_that_may_forget_never_loses_a_second_node(autojump_clock, storm):
    steps = (RESTART, at_message("kill", "2 to a returning node", aim="peer", may_forget=True))
    run = await storm(talks=True, health_s=5, plan=[fault("storm", 0, 0.1, steps=steps)])
    assert [part.nodes for part in parts_of(run)] == [("n3",)]
    assert not run.stats.events.tried


async def test_a_step_whose_event_does_not_occur_injects_no_fault(autojump_clock, storm):
    steps = (at_message("break", "2 to a returning node", aim="event"),)
    run = await storm(talks=True, plan=[fault("storm", 0, 0.1, steps=steps)])
    assert "break" not in [part.name for part in parts_of(run)]
    assert not run.stats.events.tried
    assert not run.stats.missed


async def test_the_walk_exposes_damage_unless_the_system_may_forget(autojump_clock, storm):
    def exposures(run):
        return {
            (first.kind.partition("-")[0], second.kind)
            for first, second in pairwise(steps_of(run))
            if second.options.get("spares")
            or (second.kind == "partition-one" and second.options.get("restarts"))
        }

    plan = [fault("storm", seed, 0.1, seed=seed) for seed in range(10)]
    found = exposures(await storm(talks=True, plan=plan))
    assert {
        ("kill", "partition-one"),
        ("break", "partition-one"),
        ("partition", "kill-all"),
    } <= found
    assert not exposures(await storm("-kill-all", talks=True))


async def test_the_crashed_node_returns_only_when_the_leader_has_been_cut_off(
    autojump_clock, storm
):
    run = await storm(plan=trial_of(("kill", FOLLOWER), ("partition-one", {"restarts": True})))
    kill, cut = parts_of(run)
    assert cut.nodes == ("n1",)
    assert [each.f for each in run.annotations][:3] == ["kill", "partition-one", "restart"]
    assert kill.end < cut.end


async def test_a_tour_confirms_a_value_with_cas_at_each_node(autojump_clock, storm):
    run = await storm(cas=True, plan=[fault("storm", 0, 0.1, seed=0)])
    served = run.cluster.served
    swaps = [at for at, (_, each) in enumerate(served) if each.f == "cas" and "seen" in each.value]
    assert {served[at][0] for at in swaps} == {1, 2, 3}
    for at in swaps:
        node, swap = served[at]
        assert swap.value[0] == "seen" != swap.value[1]
        assert (node, Request("get", swap.key)) in served[at + 1 : at + 4]
