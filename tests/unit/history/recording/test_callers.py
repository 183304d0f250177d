"""Each thread and each task is one process."""

import asyncio  # noqa: TID251 - its tasks are recorded

import pytest
import trio

import gong


async def _in_asyncio(jobs):
    await asyncio.gather(*(job(asyncio.sleep) for job in jobs))


async def _in_trio(jobs):
    async with trio.open_nursery() as tasks:
        for job in jobs:
            tasks.start_soon(job, trio.sleep)


@pytest.fixture(params=["asyncio", "trio"])
def run_tasks(request):
    if request.param == "asyncio":
        return lambda *jobs: asyncio.run(_in_asyncio(jobs))
    return lambda *jobs: trio.run(_in_trio, jobs)


class Cell:
    value = None

    def write(self, value):
        self.value = value

    def read(self):
        return self.value

    def around(self, value):
        self.inner()


METHODS = {"write": "write", "read": "read", "around": "write"}


def test_the_calls_of_a_task_share_a_process_that_nothing_else_has(run_tasks):
    recording = gong.record(Cell(), METHODS)

    def writer(name):
        async def write(sleep):
            for _ in range(3):
                recording.object.write(name)
                await sleep(0)

        return write

    recording.object.write("thread")
    for turn in range(5):  # later tasks get the addresses of earlier ones
        run_tasks(writer(f"a{turn}"), writer(f"b{turn}"))
    recording.object.write("thread")
    pairs = {(o.value, o.process) for o in recording.operations}
    assert len(pairs) == len({process for _, process in pairs}) == 11


def test_a_task_may_lag_behind_another_but_not_behind_itself(run_tasks):
    recording = gong.record(Cell(), METHODS)
    lagging = recording.wrap(Cell())

    async def write(_):
        recording.object.write(1)

    async def read(_):
        lagging.read()

    async def both(sleep):
        await write(sleep)
        await read(sleep)

    run_tasks(write)
    run_tasks(read)
    options = {"consistency": "sequential", "known_failure": "lost data"}
    assert gong.check(recording, "register", **options)
    run_tasks(both)
    assert not gong.check(recording, "register", **options)


def test_a_caller_returns_to_its_first_process_after_calls_that_overlap():
    recording = gong.record(cell := Cell(), METHODS)
    cell.inner = recording.object.read
    recording.object.around(1)
    recording.object.read()
    assert [o.process for o in recording.operations] == [0, 1, 0]


def test_no_other_task_can_change_a_result_before_it_is_copied(run_tasks):
    class Bag:
        def __init__(self):
            self.items = []

        def add(self, item):
            self.items.append(item)
            return self.items

    class Leaking(Bag):
        def add(self, item):
            return self.items

    recording = gong.record(Leaking(), Bag)

    async def add(_):
        recording.object.add(1)

    run_tasks(add, add)
    assert not gong.check(recording, gong.model_of(Bag))
