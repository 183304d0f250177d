"""Strategies propose steps, which the executor performs, records and replays."""

import msgspec
import pytest
import trio
from msgspec.structs import replace

import gong
from gong.harness.faults import KINDS, Choice, Moment, Need, Step, Strategy
from gong.harness.faults.kinds import action_of
from gong.harness.faults.plan import Plan
from gong.harness.faults.selection import with_needs_of
from gong.harness.planning.episodes.plans import Settings
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.run.stored.changes import Changes
from gong.harness.shrink.candidates import Candidate, smaller
from gong.harness.shrink.removals import Parts
from tests.support.harness.electing_cluster import Electing
from tests.support.harness.fault_schedule import Cluster, Run, fault
from tests.support.harness.talking_cluster import Talking, perform


class Mine(Strategy):
    def propose(self, cluster, random):
        yield Step(kind="pause", target=random.choice(cluster.nodes), length_s=0.5)
        at = Moment("sent", recovery="after", skip=1)
        yield Choice(at, lambda _: Step(kind="kill", length_s=1))


def stored(run):
    return msgspec.json.decode(msgspec.json.encode(run.stored), type=Plan)


def sends(*kinds):
    return [(0.3 + 0.5 * number, "send", 3, 1, kind) for number, kind in enumerate(kinds)]


async def test_a_users_strategy_is_replayed_from_its_steps(autojump_clock, tmp_path):
    run = await perform(Talking(tmp_path), [fault("mine", 0, 0)], sends(*"abc"), Mine)
    assert [each[:2] for each in run.events] == [
        (0, "pause"),
        (0.5, "resume"),
        (1.3, "kill"),
        (2.3, "restart"),
    ]
    (entry,) = stored(run)
    autojump_clock.jump(10 - trio.current_time())
    replay = await perform(Talking(tmp_path), [replace(entry, seed=1)], sends(*"ccac"), Mine)
    assert replay.events[::2] == [(10, "pause", run.events[0][2]), (11.8, "kill", "n3")]
    assert stored(replay)[0].steps == entry.steps


async def test_any_entry_of_a_plan_can_wait_for_an_event(autojump_clock, tmp_path):
    plan = [fault("pause", 0.5, 1, at=Moment("sent", "a"))]
    run = await perform(Talking(tmp_path), plan, sends(*"abaa"))
    assert run.events == [(1.3, "pause", "n3"), (2.3, "resume", "n3")]


async def test_the_action_of_a_step_heals_only_its_own_nodes(autojump_clock):
    healed = []

    class Touch(gong.Fault):
        async def inject(self, cluster, random):
            pass

        async def heal(self, cluster):
            healed.append((cluster.targets, cluster.affected))

    class Twice(Strategy):
        actions = property(lambda _: {"touch": Touch})

        def propose(self, _cluster, _random):
            yield Step(kind="touch", target=1, stays=True)
            yield Step(kind="lag", length_s=0.5)
            yield Step(kind="touch", target=3, start_s=1)

    cluster = Cluster()
    await Run(cluster, fault("twice", 0, 0), kinds={"twice": Twice}).schedule.run(9)
    assert (healed, cluster.network.slowed) == ([([1], (1,)), ([3], (3,))], {})


async def isolations(directory, plan):
    run = Run(cluster := Electing(directory), *plan)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cluster.elect)
        await run.schedule.run(trio.current_time() + 120)
        nursery.cancel_scope.cancel()
    return stored(run), sum(f.startswith("partition") for _, f, _ in run.events)


@pytest.mark.slow
async def test_both_shrinkers_can_remove_one_election(autojump_clock, tmp_path):
    plan, count = await isolations(tmp_path, [fault("partition-new-leaders", 1, 0.1)])
    fewer = (replace(plan[0], steps=plan[0].steps[:1] + plan[0].steps[2:]),)
    parts = Parts(changes=Changes(), faults=plan, requests=(), load_s=9)
    assert fewer in [parts.without(removal).faults for removal in parts.removals()]
    assert fewer in [
        each.faults for each in smaller(Candidate(faults=plan, clients=1, time_limit_s=9))
    ]
    assert await isolations(tmp_path, fewer) == (fewer, count - 1)


@pytest.mark.parametrize(
    ("step", "problem"),
    [
        (Step(kind="isolat"), "'isolat' is not one of"),
        (Step(kind="isolate", options={"write": 1}), "unexpected keyword argument 'write'"),
        (Step(kind="isolate", options={"writes": "1"}), "Expected `int`"),
        (Step(kind="pause", target=4), "there are 3 nodes"),
        (Step(kind="pause", at=Moment("log", pattern="(")), "not a regular expression"),
    ],
)
def test_an_invalid_step_is_refused_before_the_run(step, problem):
    with pytest.raises(gong.InputError, match=f"fault 1 of the plan.*{problem}"):
        with_needs_of([fault("partition-new-leaders", 0, 0, steps=(step,))], KINDS, 3)


type Count = int

UNSET = sentinel("UNSET")


async def shake(
    cluster: Undefined,  # noqa: F821 - only a type checker would know it
    step,
    *,
    times: Count = 1,
    pause_s: "float" = 1,  # noqa: UP037 - as under `from __future__ import annotations`
    nodes: list[Undefined] = (),  # noqa: F821
    limit: int | UNSET = UNSET,
):
    pass


class Shaking(Mine):
    actions = frozendict(shake=shake)


def test_an_option_is_checked_only_if_its_annotation_can_be_evaluated():
    options = {"times": 2, "pause_s": 0.5, "nodes": [1], "limit": 3}
    assert action_of(Shaking(), Step(kind="shake", options=options)) is shake
    for name in ("times", "pause_s"):
        with pytest.raises(gong.InputError, match="Expected"):
            action_of(Shaking(), Step(kind="shake", options={name: "2"}))


def test_a_run_provides_what_an_edited_step_needs():
    plan = [fault("kill-at-event", 0, 0, steps=(Step(kind="pause", at=Moment("file")),))]
    assert {*with_needs_of(plan, KINDS, 3)["kill-at-event"].needs} == {
        Need.KILL,
        Need.PAUSE,
        Need.DISK,
    }


async def test_a_paced_plan_follows_the_system_and_stores_the_actual_times(autojump_clock):
    def writes():  # the system also needs a second to recover from the healing
        return 0 if 2.4 < trio.current_time() < 3.5 else int(100 * trio.current_time())

    first = fault("partition-leader", 1, 4, "leader", ends_early=True)
    run = Run(Cluster(), first, fault("pause", 9, 1, 1, awaits_recovery=True), writes=writes)
    await run.schedule.run(60)
    assert [time for time, _, _ in run.events] == [1, 2.5, 3.5, 4.5]
    assert [round(t, 1) for each in run.stored for t in (each.start_s, each.end_s)] == [
        1,
        2.5,
        3.5,
        4.5,
    ]


def test_a_paced_plan_keeps_some_long_faults():
    settings = Settings(
        seed=1, nodes=3, time_limit_s=60, timeout_s=5, is_paced=True, may_end_early=True
    )
    first, *rest = make_plan(["kill-leader"], settings, KINDS)
    assert not first.awaits_recovery
    assert all(each.awaits_recovery for each in rest)
    assert 0 < sum(bool(each.ends_early) for each in rest) < len(rest)
