"""A mapped call is bound to the parameters of its operation, and no option or default convicts an object."""

import asyncio  # noqa: TID251 - its queue is recorded
import collections
import contextlib
import enum
import inspect
import itertools
import queue
import re
from typing import ClassVar

import pytest

import gong
from gong.checker import OperationError
from gong.harness.testing.recording import SharedRecording
from gong.history.recording.mapping import Method, OperationCall


class Cache:
    def __init__(self):
        self.entries = {}

    def set(self, key, value, expire=None, *, only_new=False):
        if not (only_new and key in self.entries):
            self.entries[key] = value

    def get(self, key, default=None):
        return self.entries.get(key, default)

    def delete(self, key):
        del self.entries[key]


class Stale(Cache):
    def set(self, key, value, expire=None):
        self.entries.setdefault(key, value)


class Wrapper:
    def __init__(self, cache):
        self.cache = cache

    def set(self, *args, **kwargs):
        return self.cache.set(*args, **kwargs)

    def get(self, *args, **kwargs):
        return self.cache.get(*args, **kwargs)

    def delete(self, *args, **kwargs):
        return self.cache.delete(*args, **kwargs)


class Retrying(Wrapper):
    def set(self, *args, retries=0, **kwargs):
        return super().set(*args, **kwargs)

    def get(self, *args, retries=0, **kwargs):
        return super().get(*args, **kwargs)

    def delete(self, *args, retries=0, **kwargs):
        return super().delete(*args, **kwargs)


OPERATIONS = {"set": "put", "get": "get", "delete": "delete"}


def by_parameter(cache):
    recording = gong.record(cache, {n: gong.Call(f, key="key") for n, f in OPERATIONS.items()})
    return recording, recording.object


def by_function(cache):
    methods = {n: gong.Call(f, key=lambda key, *_, **__: key) for n, f in OPERATIONS.items()}
    recording = gong.record(cache, methods)
    return recording, recording.object


def by_fixture(cache):
    recording = SharedRecording()
    return recording, recording(cache, model="kv")


def without_names(cache):
    return by_fixture(Wrapper(cache))


def with_only_options_named(cache):
    return by_fixture(Retrying(cache))


@pytest.fixture(
    params=[by_parameter, by_function, by_fixture, without_names, with_only_options_named]
)
def record(request):
    return request.param


def saved(recording, tmp_path):
    recording.save(tmp_path / "history.jsonl")
    return gong.load(tmp_path / "history.jsonl")


def test_options_are_not_the_value_and_a_default_was_not_found(record):
    recording, cache = record(Cache())
    cache.set("x", "blue", expire=600)
    cache.set("y", "green", 600)
    found = [cache.get("x", 0), cache.get("z", 0), cache.get("z", default=[])]
    assert found == ["blue", 0, []]
    assert [(o.key, o.value, o.output) for o in recording.operations] == [
        ("x", "blue", None), ("y", "green", None), ("x", None, "blue"), ("z", None, None),
        ("z", None, None),
    ]  # fmt: skip
    assert gong.check(recording, "kv")


def test_a_default_hides_no_lost_write(record):
    recording, cache = record(target := Cache())
    cache.set("x", 1)
    target.entries.clear()
    cache.get("x", 0)
    assert not gong.check(recording, "kv")


def test_a_default_may_also_be_stored(record):
    recording, cache = record(Cache())
    for change in (lambda: None, lambda: cache.set("x", 0), lambda: cache.delete("x")):
        change()
        cache.get("x", 0)
    assert [o.output for o in recording.operations if o.f == "get"] == [None, 0, None]
    assert gong.check(recording, "kv")


@pytest.mark.parametrize(
    "missing", [object(), enum.Enum("Missing", "IT").IT, Wrapper(None), -1], ids=range(4)
)
def test_a_sentinel_convicts_nothing(missing):
    class Own(Cache):
        def get(self, key):
            return missing

        def __getattr__(self, name):
            raise AssertionError(name)

    recording, cache = by_fixture(Own())
    cache.get("x")
    with pytest.raises(OperationError, match=r"gong\.Call an `output`"):
        gong.check(recording, "kv")


def test_a_default_that_is_the_initial_value_convicts_nothing():
    recording, cache = by_parameter(target := Cache())
    target.set("x", 0)
    cache.get("x", 0)
    with pytest.raises(OperationError, match="returned its default, which may also have been"):
        gong.check(recording, "kv", initial=0)


def test_an_option_that_may_explain_a_violation_is_refused(record, tmp_path):
    recording, cache = record(Cache())
    cache.set("x", 1)
    cache.set("x", 2, only_new=True)
    cache.get("x")
    for history in (recording, saved(recording, tmp_path)):
        with pytest.raises(OperationError, match=r"(?s)argument \(only_new\).*Stale read"):
            gong.check(history, "kv")


def test_the_mapping_that_a_refusal_prints_gives_a_verdict(record):
    def use(cache):
        cache.set("x", 1, expire=600)
        cache.set("x", 2, 600)
        cache.get("x")

    recording, cache = record(Stale())
    use(cache)
    with pytest.raises(OperationError) as refusal:
        gong.check(recording, "kv")
    (entry,) = re.findall(r'"set": .*', str(refusal.value))
    methods = eval(f"{{{entry}}}") | {"get": gong.Call("get", key="key")}
    recording = gong.record(Stale(), methods)
    use(recording.object)
    assert gong.check(recording, "kv").counterexample.anomaly == "stale read"


def test_an_option_on_another_key_or_after_the_violation_hides_nothing(record):
    recording, cache = record(Stale())
    cache.set("y", 1, expire=600)
    cache.set("x", 1)
    cache.set("x", 2)
    cache.get("x")
    cache.set("x", 3, expire=600)
    assert not gong.check(recording, "kv")


class Lasting(Cache):
    def set(self, key, value, ttl):
        super().set(key, value)


class Pairs(Cache):
    def set(self, key, x, y):
        self.entries.setdefault(key, (x, y))


@pytest.mark.parametrize("key", ["y", b"y", 7, ("y", 7)], ids=repr)
@pytest.mark.parametrize("is_named", [False, True])
def test_a_further_argument_may_be_another_key(key, is_named, tmp_path):
    class Store(Cache):
        def delete(self, *keys, also=()):
            for one in (*keys, *also):
                del self.entries[one]

    recording, store = by_fixture(Store())
    store.set("x", 1)
    store.set(key, 2)
    if is_named:
        store.delete("x", also=[key])
    else:
        store.delete("x", key)
    store.get(key)
    recording.save(tmp_path / "history.cbor")
    for history in (recording, gong.load(tmp_path / "history.cbor")):
        with pytest.raises(OperationError, match="for which delete has no place"):
            gong.check(history, "kv")


def test_a_list_may_be_several_keys_but_a_tuple_is_one():
    class Batching(Cache):
        def delete(self, key):
            for one in key:
                del self.entries[one]

    recording, cache = by_fixture(Batching())
    cache.set("x", 1)
    cache.delete(["x"])
    cache.get("x")
    with pytest.raises(OperationError, match="several keys"):
        gong.check(recording, "kv")
    recording, cache = by_fixture(Stale())
    cache.set(("x", 1), 1)
    cache.delete(("x", 1))
    cache.set("x", 1)
    cache.set("x", 2)
    cache.get("x")
    assert not gong.check(recording, "kv")


def test_required_arguments_are_one_value_only_if_a_read_shows_that():
    recordings = []
    for kind in (Lasting, Pairs):
        recording, cache = by_parameter(kind())
        cache.set("x", 1, 60)
        cache.set("x", 2, 60)
        cache.get("x")
        recordings.append(recording)
    with pytest.raises(OperationError, match=r"argument \(ttl\)"):
        gong.check(recordings[0], "kv")
    assert not gong.check(recordings[1], "kv")


def test_a_model_of_the_user_s_gets_the_calls_as_they_were_made(record, tmp_path):
    class Expiring(gong.Model):
        name, operations = "expiring", ("put", "get")
        expected: ClassVar = {"put": ([1, 600], None), "get": (5, 5)}

        def step(self, state, action):
            return (
                state if (action.value, action.output) == self.expected[action.f] else gong.ILLEGAL
            )

    if record is by_function:  # the key stays among the arguments
        Expiring.expected = {"put": (["x", 1, 600], None), "get": (["y", 5], 5)}
    recording, cache = record(Cache())
    cache.set("x", 1, expire=600)
    cache.get("y", 5)
    assert gong.check(recording, Expiring())
    assert gong.check(saved(recording, tmp_path), Expiring())


@pytest.mark.parametrize("key", [None, "a", "b", lambda *args: args[:1]], ids=range(4))
@pytest.mark.parametrize("kind", [gong.Call, OperationCall])
def test_the_shortcut_for_usual_calls_agrees_with_binding(kind, key):
    functions = [
        lambda a, b: 0, lambda a, b=1: 0, lambda a, b, c=2, timeout=3: 0, lambda a, b, *c: 0,
        lambda a, b, default=0: 0, lambda a=1, b=2, *, c=3: 0,
    ]  # fmt: skip
    for function, f in itertools.product(functions, ("get", "put", "cas")):
        method = Method("method", function, kind(f, key=key))
        for args in [(), (5,), (5, 6), (5, [6]), (5, 6, 7)]:
            try:
                inspect.signature(function).bind(*args)
            except TypeError:
                continue
            assert method.invocation(args, {}) == method._bound(args, {}), (f, args)


def test_an_optional_argument_is_the_value_if_there_is_no_other():
    class Counter:
        total = 0

        def add(self, amount=1, log=False):
            self.total += amount

        def read(self, fresh=False):
            return self.total

    counter = (recording := SharedRecording())(Counter(), model="counter")
    counter.add()
    counter.add(2, True)
    counter.read(fresh=True)
    assert [(o.key, o.value) for o in recording.operations] == [(None, 1), (None, 2), (None, None)]
    assert gong.check(recording, "counter")


@pytest.mark.parametrize("kind", [dict, collections.UserDict, collections.OrderedDict])
def test_the_operators_of_a_dictionary_are_those_of_kv(kind):
    recording, entries = by_fixture(kind())
    entries["x"] = 1
    assert entries["x"] == entries.get("x") == 1
    del entries["x"]
    for missing in (lambda: entries["x"], lambda: entries.__delitem__("x")):
        with pytest.raises(KeyError):
            missing()
    assert gong.check(recording, "kv").statistics.ok == 6


@pytest.mark.parametrize("model", ["fifo-queue", "stack"])
@pytest.mark.parametrize(
    "kind", [queue.Queue, queue.LifoQueue, asyncio.Queue, asyncio.LifoQueue], ids=repr
)
def test_a_queue_needs_no_mapping(kind, model):
    jobs = (recording := SharedRecording())(kind(2), model=model)
    for item in (1, 2, 3):
        with contextlib.suppress(queue.Full, asyncio.QueueFull):
            jobs.put_nowait(item)
    for _ in range(3):
        with contextlib.suppress(queue.Empty, asyncio.QueueEmpty):
            jobs.get_nowait()
    verdict = gong.check(recording, model)
    assert bool(verdict) == ((model == "stack") == ("Lifo" in kind.__name__))
    assert (verdict.statistics.ok, verdict.statistics.failed) == (5, 1)


def test_a_token_that_only_release_takes_is_no_key():
    class Lock:
        def acquire(self):
            return True

        def release(self, token): ...

    lock = (recording := SharedRecording())(Lock(), model="mutex")
    for token in (1, 2):
        lock.acquire()
        lock.release(token)
    assert gong.check(recording, "mutex")
