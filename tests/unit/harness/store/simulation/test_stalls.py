"""Claim: a stalled fsync is over before a healed quorum is blamed for standing still."""

from msgspec import structs

from gong.harness.simulation.programs.draws import MILLION, Draws
from gong.harness.simulation.programs.rates import MS, SECOND, STALL_MAX, sync_time
from gong.harness.store.simulation.cores import draw_world
from gong.harness.store.simulation.cores.liveness import BOUND
from gong.harness.store.simulation.replicas.simulated_clients import BOUND_S
from gong.harness.store.simulation.worlds.world import Size

RATES = structs.replace(draw_world(1, Size()).rates, sync_mean=30 * MS)


def test_a_stalled_sync_takes_a_hundred_times_as_long_up_to_a_limit() -> None:
    healthy, ill = (structs.replace(RATES, sync_stall=rate) for rate in (0, MILLION))
    for seed in range(20):
        time, stalls = sync_time(Draws(seed).stream("a disk"), healthy)
        assert not stalls
        assert sync_time(Draws(seed).stream("a disk"), ill) == (min(100 * time, STALL_MAX), True)


def test_the_longest_stall_is_at_most_half_the_liveness_bound() -> None:
    """Seed 50526 of 5,000 had one of 25.6 s, which began 3 s before."""
    draws, rates = Draws(1).stream("a disk"), structs.replace(RATES, sync_stall=MILLION)
    assert max(sync_time(draws, rates)[0] for _ in range(1_000)) == STALL_MAX
    assert 2 * STALL_MAX <= BOUND
    assert 2 * STALL_MAX <= BOUND_S * SECOND
