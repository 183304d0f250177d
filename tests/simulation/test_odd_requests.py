"""Scenarios with rejected and misdirected requests, expired sessions and large responses."""

import pytest
from msgspec import structs

from gong.harness.simulation.programs.rates import MS, SECOND, Rates
from gong.harness.store.simulation.replicas import draw_world, run
from gong.harness.store.simulation.worlds.world import Fault, Kind, Size, World

pytestmark = pytest.mark.slow

QUIET = World(
    seed=1,
    replicas=1,
    clients=4,
    operations=60,
    keys=2,
    think_mean=20 * MS,
    horizon=5 * SECOND,
    rates=Rates(delay_min=MS, delay_mean=MS, sync_mean=5 * MS),
)
SHARDED = structs.replace(QUIET, protocol="mdl", shards=2, keys=4, coordination="fast", window=4)
CRASHES = tuple(
    Fault(
        number=n,
        kind=Kind.CRASH_AT_FAILPOINT,
        where="before-execute",
        target=1,
        at=at,
        until=at + MS,
    )
    for n, at in enumerate(range(400 * MS, 5 * SECOND, 400 * MS))
)
"""Each crash leaves durable commands without a response."""

CASES = {
    "place-rejected": (structs.replace(SHARDED, value_max=6), "none is rejected"),
    "take-any-key": (structs.replace(SHARDED, misdirected=1), "not mdl"),
    "repeat-in-new-session": (
        structs.replace(
            QUIET, clients=6, operations=200, restless=3, sessions_max=3, faults=CRASHES
        ),
        "not linearizable",
    ),
    "answer-all-at-once": (structs.replace(QUIET, large_reads=40), "room for responses"),
}


@pytest.mark.parametrize("mutant", CASES)
def test_a_scenario_fails_with_its_injected_bug_and_passes_without_it(mutant):
    world, rule = CASES[mutant]
    outcomes = (run(structs.replace(world, seed=seed, mutant=mutant)) for seed in range(1, 9))
    failed = next(outcome for outcome in outcomes if outcome.failure is not None)
    assert failed.failure.rule == rule
    assert run(structs.replace(failed.world, mutant="")).failure is None


@pytest.mark.parametrize(
    ("protocol", "fields"),
    [
        ("multipaxos", ["value_max", "sessions_max", "large_reads", "discovers"]),
        ("mdl", ["value_max", "sessions_max", "misdirected", "discovers"]),
    ],
)
def test_seeds_have_each_kind_of_request(protocol, fields):
    worlds = [draw_world(seed, Size(protocol=protocol)) for seed in range(100)]
    for field in fields:
        assert 3 <= sum(bool(getattr(world, field)) for world in worlds) <= 50, field
