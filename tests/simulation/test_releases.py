"""Claim: deployments survive the simulator, which finds each mutant of the rules for releases."""

import pytest
from msgspec import structs

from gong.harness.simulation.programs.rates import MS, SECOND
from gong.harness.simulation.programs.trace import Trace
from gong.harness.store.mutants.releases import RELEASES
from gong.harness.store.simulation.protocols import OBJECT
from gong.harness.store.simulation.replicas import draw_world, run
from gong.harness.store.simulation.replicas.releases.ledger import (
    AT_MOST_ONCE,
    NOT_DROPPED,
    RIGHT_RELEASE,
)
from gong.harness.store.simulation.replicas.releases.run import BOUNDED, ENDS, FORWARDS
from gong.harness.store.simulation.worlds.world import Fault, Kind, Size

pytestmark = pytest.mark.slow

FOUND_BY = {
    "execute-old-calls": (1, RIGHT_RELEASE),
    "drop-by-majority": (57, NOT_DROPPED),
    "excuse-late-absence": (57, NOT_DROPPED),
    "ignore-back": (53, NOT_DROPPED),
    "forward-in-flight-again": (3, AT_MOST_ONCE),
    "never-ready": (5, ENDS),
    "outdated-keeps-log": (3, BOUNDED),
    "use-stale-object": (41, RIGHT_RELEASE),
    "advise-plain-rollback": (3, ENDS),
    "full-disk-rejects": (3, FORWARDS),
}


def world_of(seed):
    return draw_world(seed, Size(protocol=OBJECT))


@pytest.mark.parametrize("name", [mutant.name for mutant in RELEASES])
def test_a_seed_fails_with_each_mutant(name):
    seed, rule = FOUND_BY[name]
    assert run(structs.replace(world_of(seed), mutant=name)).failure.rule == rule


@pytest.mark.parametrize("seed", sorted({seed for seed, _ in FOUND_BY.values()}))
def test_those_seeds_pass_without_a_mutant(seed):
    outcome = run(world_of(seed))
    assert (outcome.failure, outcome.undecided) == (None, "")


def test_a_seed_with_a_canary_reports_what_took_effect():
    outcome = run(world_of(3))
    assert {"advice-followed", "crash", "fill-disk", "lose-disk"} <= outcome.effects.keys()
    assert outcome.marks["an outdated member replaces its log with a snapshot"]


def test_a_run_repeats():
    assert run(world_of(13)) == run(world_of(13))


def test_a_member_that_has_returned_to_its_old_release_rejoins_after_an_upgrade():
    outcome = run(world_of(19))
    assert outcome.failure is None
    assert "older-release-needed" in outcome.effects


def test_a_peers_snapshot_does_not_make_an_upgrade_of_all_members_need_the_operator():
    assert "older-release-needed" not in run(world_of(17)).effects


@pytest.mark.parametrize("seed", [1565, 9033])
def test_a_member_that_learns_late_that_it_is_absent_or_outdated_gets_time(seed):
    assert run(world_of(seed)).failure is None


def with_faults(seed, *faults):
    numbered = tuple(Fault(number=number, **fault) for number, fault in enumerate(faults))
    return structs.replace(world_of(seed), replicas=3, faults=numbered)


def test_a_stale_object_is_found_in_a_member_that_has_missed_the_canary():
    world = with_faults(
        1,
        {"kind": Kind.TRANSFER, "at": 400 * MS, "target": 1},
        {"kind": Kind.ISOLATE, "at": 500 * MS, "target": 3, "until": 1300 * MS},
        {"kind": Kind.CANARY, "at": 900 * MS, "target": 1},
        {"kind": Kind.TRANSFER, "at": 1900 * MS, "target": 1},
    )
    assert run(world).failure is None
    assert run(structs.replace(world, mutant="use-stale-object")).failure.rule == NOT_DROPPED


def results(*faults):
    """Return the time and the text of each outcome that a member gets in the first four seconds."""
    world = structs.replace(with_faults(1, *faults), horizon=4 * SECOND)
    trace = Trace(is_kept=True)
    assert run(world, trace=trace).failure is None
    done = (each for each in trace.events if each.kind == "done" and each.host != "client 101")
    return [(each.at, each.text) for each in done if each.at < world.horizon]


def test_a_dead_member_does_not_stall_an_upgrade():
    outcomes = results(
        {"kind": Kind.TRANSFER, "at": 600 * MS, "target": 1},
        {"kind": Kind.CRASH, "at": 800 * MS, "target": 3, "until": 9 * SECOND},
        {"kind": Kind.STOP, "at": 1500 * MS, "target": 2, "until": 1800 * MS},
        {"kind": Kind.DEPLOY_TOGETHER, "at": 1580 * MS, "target": 0},
    )
    assert any(at > 1800 * MS and text.endswith("ok") for at, text in outcomes)


def test_no_call_of_a_running_member_fails_in_a_rolling_deployment():
    outcomes = results({"kind": Kind.DEPLOY, "at": SECOND, "target": 0})
    assert sum(at > SECOND for at, _ in outcomes) > 10
    assert [text for _, text in outcomes if not text.endswith("ok")] == []
