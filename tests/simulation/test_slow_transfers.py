"""A replica catches up over a link on which a snapshot takes dozens of election timeouts."""

import pytest

from gong.harness.simulation.programs.rates import MS, SECOND, Rates
from gong.harness.store.simulation.cores.run import run
from gong.harness.store.simulation.worlds.swarm import draw_world
from gong.harness.store.simulation.worlds.world import Fault, Kind, Size, World

pytestmark = pytest.mark.slow


def world(seed: int, *, protocol: str = "multipaxos", mutant: str = "") -> World:
    """Replica 3 is down while the others write and truncate their logs."""
    return World(
        seed=seed,
        protocol=protocol,
        replicas=3,
        clients=3,
        operations=200,
        keys=4,
        padding=600,
        think_mean=20 * MS,
        horizon=4 * SECOND,
        snapshot_slots=8,
        chunk_bytes=100,
        chunk_time=30 * MS,
        rates=Rates(delay_min=1 * MS, delay_mean=1 * MS),
        faults=(Fault(number=1, kind=Kind.CRASH, at=100 * MS, until=4 * SECOND, target=3),),
        mutant=mutant,
    )


@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos", "spaxos"])
def test_a_slow_transfer_finishes(protocol: str) -> None:
    outcomes = [run(world(seed, protocol=protocol)) for seed in range(3)]
    assert [outcome.failure for outcome in outcomes] == [None] * 3
    assert max(outcome.effects.get("slow-chunk", 0) for outcome in outcomes) > 100


def test_a_deadline_on_transfers_is_found() -> None:
    failures = [run(world(seed, mutant="gives-up-on-slow-transfers")).failure for seed in range(3)]
    assert "never catches up" in [failure.rule for failure in failures if failure is not None]


def test_some_seeds_draw_slow_transfers() -> None:
    assert 5 <= sum(draw_world(seed, Size()).chunk_time > 0 for seed in range(100)) <= 25
