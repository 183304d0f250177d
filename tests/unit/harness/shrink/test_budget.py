"""A budget ends a block at either of its limits."""

import pytest
import trio

from gong.harness.workers.budget import Budget


@pytest.mark.parametrize(("reserve", "seconds"), [(0.0, 8), (0.25, 6)])
async def test_a_block_ends_when_only_the_reserve_is_left(autojump_clock, reserve, seconds):
    budget = Budget(8, clock=trio.current_time)
    async with budget.until_spent(lambda: reserve) as spending:
        await trio.sleep_forever()
    assert (spending.cancelled_caught, trio.current_time()) == (
        True,
        pytest.approx(seconds, abs=0.01),
    )


async def test_the_runs_spend_the_cpu_time(autojump_clock):
    budget, runs = Budget(cpu_s=2500, clock=trio.current_time), 0
    async with budget.until_spent():
        while True:
            await trio.sleep(1000)
            budget.meter.add_run(1000)
            runs += 1
    assert (runs, budget.is_bound_by_cpu, str(budget)) == (3, True, "2500 CPU s")
