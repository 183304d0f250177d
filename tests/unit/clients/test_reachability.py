"""Whom a client does not reach: told from a replica that starts again."""

import trio
from trio.testing import MockClock

from gong.clients.reachability import LATELY_S, TRIED_S, Reachability
from gong.node.types import Address

LEADER = Address("leader", 1)


async def try_in_vain(reach: Reachability, seconds: float) -> None:
    began = trio.current_time()
    await trio.sleep(seconds)
    reach.note(LEADER, since=began, is_reached=False)


async def test_one_unanswered_attempt_marks_a_replica_unreachable(
    autojump_clock: MockClock,
) -> None:
    reach = Reachability()
    assert not reach.is_unreachable(LEADER)
    await try_in_vain(reach, 1)
    assert reach.is_unreachable(LEADER)


async def test_a_replica_that_refuses_briefly_is_not_marked_unreachable(
    autojump_clock: MockClock,
) -> None:
    reach = Reachability()
    while trio.current_time() < TRIED_S / 2:
        await try_in_vain(reach, 0.01)
        assert not reach.is_unreachable(LEADER)
    reach.note(LEADER, since=trio.current_time(), is_reached=True)
    await trio.sleep(TRIED_S)
    await try_in_vain(reach, 0.01)
    assert not reach.is_unreachable(LEADER)


async def test_an_unreachable_replica_is_retried_after_a_while(autojump_clock: MockClock) -> None:
    reach = Reachability()
    await try_in_vain(reach, 1)
    await trio.sleep(LATELY_S)
    assert not reach.is_unreachable(LEADER)
    await try_in_vain(reach, 0.01)
    assert not reach.is_unreachable(LEADER)
