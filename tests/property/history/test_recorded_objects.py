"""A locked object always passes, and a planted lost update never does, however the calls are made and recorded.

A seed chooses the calls. Threads are scheduled by the system, but the truth does not depend on the schedule: in
the planted race, two updates wait for each other between their read and their write.
"""

import asyncio  # noqa: TID251 - its tasks are recorded
import copy
import functools
import inspect
import itertools
import queue
import threading  # noqa: TID251 - its threads are recorded
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from random import Random

import pytest
import trio

import gong
from gong.harness.testing.recording import SharedRecording
from gong.methods import public_methods


class Cache:
    def __init__(self):
        self.state = {}

    def set(self, key, value, expire=None):
        self.state[key] = value

    def get(self, key, default=None):
        return self.state.get(key, default)


class Jobs:
    def __init__(self):
        self.state = []

    def put(self, item, block=True):
        self.state.append(item)

    def get(self, block=True):
        if not self.state:
            raise queue.Empty
        return self.state.pop(0)


class Counter:
    def __init__(self):
        self.state = 0

    def add(self, amount=1):
        self.state += amount

    def read(self):
        return self.state


class Registry:
    def __init__(self):
        self.state = {}

    def lock_for(self, name):
        return self.state.setdefault(name, threading.Lock())


def call(name, *args, **kwargs):
    return lambda target: getattr(target, name)(*args, **kwargs)


def script(kind, random, values):
    """Return some ordinary calls, the two updates of the race, and the reads that show their effects."""
    key, value = random.choice("abc"), next(values)
    if kind is Cache:
        options = random.choice([{}, {"expire": 600}])
        usual = [call("set", key, value, **options), call("get", key), call("get", key, -5)]
        return usual, [call("set", "x", 1), call("set", "y", 2)], [call("get", k, 0) for k in "xy"]
    if kind is Jobs:
        usual = [call("put", value), call("get", block=False)]
        return usual, [call("put", -1), call("put", -2)], [call("get", False)] * (value + 2)
    if kind is Counter:
        return [call("add"), call("add", 2), call("read")], [call("add")] * 2, [call("read")]
    return [call("lock_for", key)], [call("lock_for", "x")] * 2, []


MAPPINGS = {
    Cache: ("kv", {"set": gong.Call("put", key="key"), "get": gong.Call("get", key="key")}),
    Jobs: (
        "fifo-queue",
        {"put": "enqueue", "get": gong.Call("dequeue", answers={queue.Empty: None})},
    ),
    Counter: ("counter", {"add": "add", "read": "read"}),
}


def finish(coroutine):
    """Run a coroutine that never suspends."""
    with pytest.raises(StopIteration) as end:
        coroutine.send(None)
    return end.value.value


class Threads:
    def __init__(self):
        self.lock = threading.Lock()

    async def pause(self):
        time.sleep(0)  # noqa: ASYNC251 - no event loop runs here

    async def locked(self, work):
        with self.lock:
            return await work()

    def method(self, work):
        return lambda *args, **kwargs: finish(work(*args, **kwargs))

    def run(self, jobs):
        with ThreadPoolExecutor(len(jobs)) as pool:
            list(pool.map(lambda job: finish(job()), jobs))


class Asyncio:
    async def pause(self):
        await asyncio.sleep(0)

    async def locked(self, work):
        async with self.lock:
            return await work()

    def method(self, work):
        return work

    def run(self, jobs):
        async def main():
            self.lock = asyncio.Lock()
            await asyncio.gather(*(job() for job in jobs))

        asyncio.run(main())


class Trio(Asyncio):
    async def pause(self):
        await trio.lowlevel.checkpoint()

    def run(self, jobs):
        async def main():
            self.lock = trio.Lock()
            async with trio.open_nursery() as tasks:
                for job in jobs:
                    tasks.start_soon(job)

        trio.run(main)


def subject_of(kind, runtime):
    """Return an object whose methods copy the state, pause, and store the changed copy."""
    shared = kind()

    def method(function):
        async def update(subject, *args, **kwargs):
            own = kind()
            own.state = copy.copy(shared.state)
            subject.readers.append(own)
            await runtime.pause()
            while subject.is_racing and len(subject.readers) < 2:
                await runtime.pause()
            result = function(own, *args, **kwargs)
            shared.state = own.state
            return result

        async def guarded(subject, *args, **kwargs):
            work = functools.partial(update, subject, *args, **kwargs)
            return await (work() if subject.is_racing else runtime.locked(work))

        return functools.wraps(function)(runtime.method(guarded))

    members = {name: method(getattr(kind, name)) for name in public_methods(kind)}
    return type("Subject", (), {**members, "is_racing": False, "readers": []})()


def recorded(subject, kind, way):
    """Return the recording, its proxy and the model."""
    name, methods = MAPPINGS.get(kind, (None, None))
    if way == "class":
        return (recording := gong.record(subject, kind)), recording.object, gong.model_of(kind)
    if way == "mapping":
        return (recording := gong.record(subject, methods)), recording.object, name
    proxy = (recording := SharedRecording())(subject, model=name if way == "names" else kind)
    return recording, proxy, recording.model


def verdict_on(kind, runtime, way, seed, *, is_planted):
    random, values, subject = Random(seed), itertools.count(1), subject_of(kind, runtime)
    recording, proxy, model = recorded(subject, kind, way)

    def job(calls):
        async def work():
            for one in calls:
                with suppress(queue.Empty):
                    if inspect.isawaitable(result := one(proxy)):
                        await result

        return work

    def usual():
        return random.choice(script(kind, random, values)[0])

    runtime.run([job([usual() for _ in range(4)]) for _ in range(random.randint(2, 4))])
    _, updates, reads = script(kind, random, values)
    subject.is_racing, subject.readers = is_planted, []
    runtime.run([job([update]) for update in updates])
    subject.is_racing = False
    runtime.run([job(reads)])
    return gong.check(recording, model)


CASES = [
    (kind, way)
    for kind in (Cache, Jobs, Counter, Registry)
    for way in ("class", "fixture with class", "mapping", "names")
    if kind in MAPPINGS or "class" in way
]


@pytest.mark.slow
@pytest.mark.parametrize("runtime", [Threads, Asyncio, Trio])
@pytest.mark.parametrize(("kind", "way"), CASES)
def test_the_verdict_is_the_truth(kind, way, runtime):
    for seed in range(3):
        for is_planted, outcome in ((False, "passed"), (True, "failed")):
            verdict = verdict_on(kind, runtime(), way, seed, is_planted=is_planted)
            assert verdict.outcome == outcome, (seed, verdict)
