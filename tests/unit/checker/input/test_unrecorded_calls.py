"""A call that was not recorded cannot convict the object."""

import asyncio  # noqa: TID251 - its lock is recorded
import contextlib
import inspect
import pickle  # noqa: TID251 - as multiprocessing does
import threading  # noqa: TID251 - its locks are recorded

import pytest
import trio

import gong
from gong.harness import cli
from gong.harness.testing.recording import SharedRecording
from gong.history.formats.merge import merge_histories


class Store:
    def __init__(self):
        self.entries = {}

    def put(self, key, value):
        self.entries[key] = value

    def get(self, key):
        return self.entries.get(key)


class Client(Store):
    def evict(self, key):
        self.entries.pop(key, None)

    def evict_all(self, prefix):
        self.entries.clear()

    def rename(self, key, new):
        self.entries[new] = self.entries.pop(key, None)

    @property
    def raw(self):
        return self.entries

    @property
    def size(self):
        return len(self.entries)

    @gong.read_only
    def names(self):
        return list(self.entries)

    async def wait(self, seconds): ...


METHODS = {name: gong.Call(name, key="key") for name in ("put", "get")}


def losing_x(before=lambda _: None, after=lambda _: None):
    recording = gong.record(target := Client(), METHODS)
    recording.object.put("x", 1)
    before(recording.object)
    target.entries.clear()
    recording.object.get("x")
    after(recording.object)
    return recording


def doubts(verdict):
    assert verdict.outcome == "undecided"
    return [(doubt.kind, doubt.subject) for doubt in verdict.doubts]


@pytest.mark.parametrize(
    ("name", "call"),
    [
        ("evict", lambda client: client.evict("x")),
        ("evict", lambda client: client.evict(key=b"x")),
        ("evict_all", lambda client: client.evict_all("y")),
        ("rename", lambda client: client.rename("y", "x")),
        ("raw", lambda client: client.raw.clear()),
        ("evict", lambda client: pickle.loads(pickle.dumps(client.evict))("x")),
    ],
    ids=range(6),
)
def test_a_call_that_could_have_changed_the_key_leaves_a_violation_undecided(name, call, tmp_path):
    (recording := losing_x(call)).save(tmp_path / "history.jsonl")
    for history in (recording, gong.load(tmp_path / "history.jsonl")):
        assert doubts(gong.check(history, "kv")) == [("unrecorded call", name)]
    assert gong.check(recording, "kv", known_failure="unrecorded call").outcome == "failed"


@pytest.mark.parametrize(
    "call",
    [
        lambda client: client.evict("y"),
        lambda client: client.evict,
        lambda client: client.size,
        lambda client: client.names(),
    ],
    ids=range(4),
)
def test_what_cannot_have_changed_the_key_hides_no_violation(call):
    assert gong.check(losing_x(call), "kv").outcome == "failed"


@pytest.mark.medium
def test_the_command_does_not_announce_such_a_violation(tmp_path, capsys):
    losing_x(lambda client: client.evict("x")).save(path := tmp_path / "history.jsonl")
    with pytest.raises(SystemExit, match="2"):
        cli.main(["check", str(path), "--model", "kv"])
    assert capsys.readouterr().out.lower().startswith("undecided")


def test_a_later_call_hides_no_violation():
    assert gong.check(losing_x(after=lambda client: client.evict("x")), "kv").outcome == "failed"


def test_sequential_consistency_is_not_a_matter_of_one_key():
    verdict = gong.check(losing_x(lambda client: client.evict("y")), "kv", consistency="sequential")
    assert doubts(verdict) == [("unrecorded call", "evict")]


def test_the_call_of_another_program_counts(tmp_path):
    other = gong.record(Client(), METHODS)
    other.object.get("y")
    for name, recording in (("a", losing_x(lambda _: other.object.evict("x"))), ("b", other)):
        recording.save(tmp_path / f"{name}.jsonl")
    merged = merge_histories([gong.load(path) for path in tmp_path.iterdir()])
    assert doubts(gong.check(merged, "kv")) == [("unrecorded call", "evict")]


def test_a_class_gets_the_same_doubt():
    recording = gong.record(Client(), Store)
    recording.object.put("x", 1)
    recording.object.evict("x")
    recording.object.get("x")
    assert doubts(gong.check(recording, gong.model_of(Store))) == [("unrecorded call", "evict")]


def test_a_method_that_is_watched_looks_like_itself():
    client = gong.record(Client(), METHODS).object
    assert inspect.iscoroutinefunction(client.wait)
    assert (client.wait.__name__, str(inspect.signature(client.wait))) == ("wait", "(seconds)")


def by_mapping(lock):
    recording = gong.record(lock, {"acquire": "acquire", "release": "release"})
    return recording, recording.object


def by_fixture(lock):
    recording = SharedRecording()
    return recording, recording(lock, model="mutex")


@pytest.mark.parametrize("record", [by_mapping, by_fixture])
@pytest.mark.parametrize("permits", [1, 2])
def test_with_acquires_and_releases_a_lock(record, permits):
    recording, lock = record(threading.Semaphore(permits))
    with pytest.raises(KeyError), lock:
        raise KeyError
    with lock:
        lock.acquire(blocking=False)
    assert [o.f for o in recording.operations][:3] == ["acquire", "release", "acquire"]
    assert bool(gong.check(recording, "mutex")) == (permits == 1)


def test_async_with_acquires_and_releases_a_lock():
    recording, lock = by_fixture(asyncio.Lock())

    async def hold():
        async with lock:
            await asyncio.sleep(0)

    async def main():
        await asyncio.gather(hold(), hold())

    asyncio.run(main())
    assert gong.check(recording, "mutex").statistics.ok == 4


async def test_a_block_does_not_make_the_null_of_acquire_ambiguous():
    recording, lock = by_fixture(trio.Lock())
    async with lock:
        pass
    lock.acquire_nowait()
    assert gong.check(recording, "mutex").statistics.ok == 3


def test_with_on_the_client_of_many_locks_is_no_acquire():
    class Locks(contextlib.nullcontext):
        def acquire(self, name): ...

        def release(self, name): ...

    recording, locks = by_fixture(Locks())
    with locks:
        locks.acquire("a")
    assert [(o.f, o.key) for o in recording.operations] == [("acquire", "a")]


class Guarded:
    def acquire(self):
        return contextlib.nullcontext()

    def release(self): ...


def test_the_guard_that_acquire_returns_releases_the_lock():
    recording, lock = by_fixture(Guarded())
    for _ in range(2):
        with lock.acquire():
            pass
    assert gong.check(recording, "mutex").statistics.ok == 4
    first, second = lock.acquire(), lock.acquire()  # perhaps only `with` takes the lock
    with first:
        pass
    with second:
        pass
    assert doubts(gong.check(recording, "mutex")) == [("unrecorded call", "acquire().__enter__")]
