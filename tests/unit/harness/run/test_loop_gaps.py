"""gong notices when its own loop does not run."""

import time

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from gong.harness.run.phases.loop_gaps import LoopGaps


@pytest.mark.parametrize(("clock", "found"), [(None, [(10**7, 401 * 10**7)]), (MockClock(), [])])
def test_only_a_long_time_between_two_real_ticks_is_a_gap(monkeypatch, clock, found):
    """The history's clock jumps by 4 s, and the load ends before the next tick."""
    now, gaps = 0, LoopGaps()
    monkeypatch.setattr(time, "monotonic_ns", lambda: now)

    async def load():
        nonlocal now
        async with trio.open_nursery() as watching:
            watching.start_soon(gaps.watch)
            await wait_all_tasks_blocked()
            now += 10**7
            assert gaps.until_now() == []
            now += 4 * 10**9
            watching.cancel_scope.cancel()

    trio.run(load, clock=clock)
    assert gaps.until_now() == found
