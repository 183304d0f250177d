"""Calls, cancellation and failures cross the bridge between Trio and asyncio or blocking code."""

# ruff: noqa: PT012, TID251 - these tests are about blocks outside Trio

import _thread
import asyncio
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager

import pytest
import trio
import trio.testing

from gong.node.bridge import Blocking, bridged
from gong.node.bridge.callers import BlockingCaller, BlockingSignal, finish
from tests.support.node.loops import TIMEOUT_S, nothing_left, on_asyncio


class Closed(Exception):
    pass


class CutShort(Exception):
    pass


class Failure(Exception):
    pass


class Toy:
    def __init__(self):
        self.scope, self.inner = trio.CancelScope(), trio.CancelScope()
        self.hangs, self.has_counted = threading.Event(), threading.Event()
        self.hanging = self.count = 0

    async def divide(self, a, *, by):
        await trio.lowlevel.checkpoint()
        return a / by

    async def hang(self):
        self.hanging += 1
        self.hangs.set()
        try:
            await trio.sleep_forever()
        finally:
            self.hanging -= 1

    async def settle(self):
        await trio.testing.wait_all_tasks_blocked()

    def fail(self):
        self.scope.cancel()

    def cancel_inner(self):
        self.inner.cancel()

    @asynccontextmanager
    async def block(self):
        with self.inner:
            yield "inside"

    async def numbers(self):
        for self.count in range(3):
            self.has_counted.set()
            yield self.count


@bridged("toy", Blocking, closed=Closed, cut_short=CutShort)
@asynccontextmanager
async def open_toy(toy=None, *, before=trio.lowlevel.checkpoint, after=trio.lowlevel.checkpoint):
    toy = toy or Toy()
    await before()
    with toy.scope:
        yield toy
    if toy.scope.cancel_called:
        raise Failure
    await after()


async def until(event):
    while not event.is_set():  # noqa: ASYNC110 - another thread sets it
        await asyncio.sleep(0.001)


async def test_trio_gets_the_object_itself():
    toy = Toy()
    async with open_toy(toy) as opened:
        assert opened is toy


@on_asyncio
async def test_results_and_errors_reach_the_right_tasks():
    async with open_toy() as toy:
        calls = [toy.divide(1, by=number) for number in range(200)]
        error, *results = await asyncio.gather(*calls, return_exceptions=True)
        assert isinstance(error, ZeroDivisionError)
        assert results == [1 / number for number in range(1, 200)]
        with pytest.raises(TypeError, match="by"):
            await toy.divide(1)


@nothing_left()
def test_results_and_errors_reach_the_right_threads():
    with open_toy() as toy, ThreadPoolExecutor(8) as pool:
        assert list(pool.map(lambda a: toy.divide(a, by=1), range(200))) == [*range(200)]
        assert list(toy.numbers()) == [0, 1, 2]
        with pytest.raises(ZeroDivisionError):
            toy.divide(1, by=0)
    with pytest.raises(Closed):
        toy.divide(1, by=1)


@on_asyncio
async def test_cancelling_a_task_cancels_its_call():
    async with open_toy() as toy:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(toy.hang(), 0.001)
        await toy.settle()
        assert toy.hanging == 0


@on_asyncio
async def test_a_late_cancellation_loses_no_item():
    async with open_toy() as toy:
        numbers = toy.numbers()
        first = asyncio.create_task(anext(numbers))
        await asyncio.sleep(0)  # the task submits its call
        await asyncio.sleep(0)  # the loop passes it on
        assert toy.has_counted.wait(TIMEOUT_S)
        assert first.cancel()
        await asyncio.wait([first])
        assert [number async for number in numbers] == [0, 1, 2]


@pytest.mark.parametrize("moment", ["before", "inside", "after"])
@on_asyncio
async def test_an_owner_that_is_cancelled_again_and_again_still_closes(moment):
    toy = Toy()

    async def own():
        async with open_toy(toy, **{} if moment == "inside" else {moment: toy.hang}) as opened:
            if moment == "inside":
                await opened.hang()

    owner = asyncio.create_task(own())
    await until(toy.hangs)
    while owner.cancel():  # noqa: ASYNC110 - AnyIO cancels like this
        await asyncio.sleep(0)
    assert owner.cancelled()
    assert toy.hanging == 0


@on_asyncio
async def test_closing_ends_the_calls_and_blocks_of_other_tasks():
    entered = asyncio.Event()

    async def stay():
        async with toy.block():
            entered.set()
            await asyncio.Future()

    async with open_toy() as toy:
        others = [asyncio.create_task(toy.hang()), asyncio.create_task(stay())]
        await entered.wait()
    errors = await asyncio.gather(*others, toy.hang(), return_exceptions=True)
    assert [*map(type, errors)] == [CutShort, CutShort, Closed]


@on_asyncio
async def test_a_failure_interrupts_the_owning_task():
    with pytest.raises(Failure):
        async with open_toy() as toy, toy.block():
            toy.fail()
            await asyncio.Future()
    with pytest.raises(Failure):
        await toy.hang()


@nothing_left()
def test_a_failure_reaches_each_call_and_the_owning_thread():
    with pytest.raises(Failure), open_toy() as toy, ThreadPoolExecutor() as pool:
        toy.fail()
        error = pool.submit(toy.sleep, TIMEOUT_S).exception()
    assert isinstance(error, Failure)


@nothing_left()
def test_an_error_while_opening_is_raised():
    with pytest.raises(TypeError, match="not callable"), open_toy(before=None):
        pytest.fail("the block ran")


@on_asyncio
async def test_a_cancelled_block_ends_and_its_task_goes_on():
    async with open_toy() as toy:
        async with toy.block() as value:
            toy.cancel_inner()
            await asyncio.Future()
        assert (value, await toy.divide(4, by=2)) == ("inside", 2)


@on_asyncio
async def test_a_cancelled_block_does_not_swallow_another_cancellation():
    async def work():
        async with toy.block():
            toy.cancel_inner()
            try:
                await asyncio.Future()
            finally:
                worker.cancel()

    async with open_toy() as toy:
        await asyncio.wait([worker := asyncio.create_task(work())])
        assert worker.cancelled()


@nothing_left()
def test_a_cancelled_block_ends_the_calls_of_its_thread_on_any_object():
    with open_toy() as toy, open_toy() as other:
        with toy.block():
            with other.timeout(TIMEOUT_S):
                toy.cancel_inner()
                other.hang()
            pytest.fail("the inner block caught the cancellation")
        with pytest.raises(TimeoutError), toy.timeout(0.001):
            other.hang()
        other.settle()
        assert other.hanging == 0


@nothing_left()
def test_a_block_that_was_never_left_does_not_cancel_later_objects():
    with open_toy() as toy:
        toy.block().__enter__()
    with open_toy() as toy:
        assert toy.divide(4, by=2) == 2


@nothing_left()
def test_a_forked_process_gets_an_error_instead_of_hanging(monkeypatch):
    with open_toy() as toy, monkeypatch.context() as patch:
        patch.setattr(os, "getpid", lambda: 0)
        with pytest.raises(RuntimeError, match="before a fork"):
            toy.hang()


@on_asyncio
async def test_another_event_loop_gets_an_error_instead_of_hanging():
    async with open_toy() as toy:
        with ThreadPoolExecutor() as pool, pytest.raises(RuntimeError, match="another event loop"):
            pool.submit(asyncio.run, toy.hang()).result()


@nothing_left()
def test_ctrl_c_just_before_the_block_closes_the_object(monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(Blocking, "__init__", interrupt)
    with pytest.raises(KeyboardInterrupt), open_toy():
        pytest.fail("the block ran")


@pytest.mark.slow
@pytest.mark.parametrize("wait", [BlockingSignal.block, lambda signal: finish(signal.wait())])
def test_ctrl_c_ends_a_wait_even_if_it_does_not_interrupt_the_system_call(wait):
    signal = BlockingSignal(BlockingCaller())
    timers = threading.Timer(0.1, _thread.interrupt_main), threading.Timer(10, signal.set)
    with pytest.raises(KeyboardInterrupt):
        for timer in timers:
            timer.start()
        wait(signal)
    for timer in timers:
        timer.cancel()
        timer.join()
    assert not signal.is_set
