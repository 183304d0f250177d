"""Special methods are calls like any other, and a verdict names the calls that were not recorded."""

import contextlib
import itertools
import pickle  # noqa: TID251 - as multiprocessing does
import threading  # noqa: TID251 - its locks are recorded

import pytest

import gong
from gong.checker.verdict import formal_verdict
from gong.harness.testing.recording import SharedRecording


@pytest.fixture(params=["memory", "jsonl", "cbor"])
def check(request, tmp_path):
    def check(recording, kind):
        history = recording
        if request.param != "memory":
            recording.save(path := tmp_path / f"history.{request.param}")
            history = gong.load(path)
        return gong.check(history, gong.model_of(kind))

    return check


class Map:
    def __init__(self):
        self.items = {}

    def __getitem__(self, key):
        return self.items[key]

    def __setitem__(self, key, value):
        self.items[key] = value

    def __delitem__(self, key):
        del self.items[key]

    @gong.read_only
    def __contains__(self, key):
        return key in self.items

    def __len__(self):
        return len(self.items)


def use_as_map(entries):
    entries["a"] = 1
    entries[1, 2] = [3]
    seen = [entries["a"], entries[1, 2], len(entries)]
    with contextlib.suppress(KeyError):
        del entries["a"]
        seen.append("a" in entries)
        entries["a"]
    return seen


@pytest.mark.medium
@pytest.mark.parametrize(("target", "kind"), [(dict, Map), (Map, Map), (Map, dict), (dict, dict)])
def test_a_mapping_is_recorded_through_its_operators(check, target, kind):
    recording = gong.record(target(), kind)
    assert use_as_map(recording.object) == [1, [3], 2, False]
    verdict = check(recording, kind)
    assert verdict
    assert (verdict.statistics.ok, verdict.caveat) == (8, None)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "result"),
    [("__getitem__", 7), ("__delitem__", None), ("__contains__", True), ("__len__", 7)],
)
def test_a_faulty_operator_is_found(check, name, result):
    faulty = type("Faulty", (dict,), {name: lambda *_: result})
    recording = SharedRecording()
    use_as_map(recording(faulty(), model=Map))
    assert not check(recording, Map)


def test_a_list_takes_slices():
    recording = gong.record([], list)
    recording.object[:] = [1, 2, 3]
    del recording.object[:1]
    assert recording.object[::-1] == [3, 2]
    assert gong.check(recording, gong.model_of(list))


class Tickets:
    def __init__(self):
        self.last = 0

    def __next__(self):
        self.last += 1
        return self.last


@pytest.mark.parametrize("step", [1, 0])
def test_next_is_a_call(check, step):
    recording = gong.record(itertools.count(1, step), Tickets)
    next(recording.object)
    next(recording.object)
    assert bool(check(recording, Tickets)) == (step == 1)


class Mutex:
    def __init__(self):
        self.is_held = False

    def __enter__(self):
        if self.is_held:
            raise BlockingIOError
        self.is_held = True
        return self

    def __exit__(self, *_):
        self.is_held = False
        return False


def test_a_lock_passes_also_if_its_block_raises(check):
    recording = gong.record(threading.Lock(), Mutex)
    with pytest.raises(KeyError), recording.object:
        raise KeyError
    with recording.object:
        pass
    assert check(recording, Mutex)


def test_a_lock_that_admits_two_holders_fails(check):
    recording = gong.record(threading.Semaphore(2), Mutex)
    with recording.object, recording.object:
        pass
    assert not check(recording, Mutex)


async def test_async_with_is_recorded_as_with():
    recording = gong.record(contextlib.AsyncExitStack(), Mutex)
    async with recording.object as entered:
        assert entered is recording.object
    assert [one.f for one in recording.operations] == ["__enter__", "__exit__"]
    assert gong.check(recording, gong.model_of(Mutex))


class RefusalError(LookupError):
    def __init__(self, reason):
        super().__init__(reason)


class Breaker:
    def __init__(self):
        self.failures = 0

    def __enter__(self):
        return self

    def __exit__(self, kind, error, traceback):
        self.failures += isinstance(error, LookupError)
        return kind is RefusalError

    def count(self):
        return self.failures


def test_the_model_sees_the_class_of_the_exception_and_the_calls_in_the_block(check):
    recording = gong.record(Breaker(), Breaker)
    for error in (RefusalError("no"), OSError(), ExceptionGroup("", [OSError()])):
        with contextlib.suppress(OSError, ExceptionGroup), recording.object as breaker:
            breaker.count()
            raise error
    verdict = check(recording, Breaker)
    assert verdict
    assert (verdict.statistics.ok, verdict.caveat) == (9, None)
    assert "unseen_changes" not in recording.header["instance"]


class Client(dict):
    port = 80

    @property
    def size(self):
        return len(self)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass


def test_a_pass_names_the_operations_that_were_only_forwarded(check):
    recording = gong.record(Client(), Map)
    with recording.object as client:
        client["a"] = 1
        assert (client.get("a"), client.size, client.port, list(client)) == (1, 1, 80, ["a"])
    verdict = formal_verdict(check(recording, Map))
    assert verdict.caveat.endswith("recorded: __enter__, __exit__, __iter__, get, size")


def test_a_violation_names_them_too(check):
    recording = gong.record({}, Map)
    recording.object.update(a=1)
    len(recording.object)
    verdict = check(recording, Map)
    assert [(doubt.kind, doubt.subject) for doubt in verdict.doubts] == [
        ("unrecorded call", "update")
    ]
    assert verdict.formal.caveat.endswith("must not change the object: update.")


def test_they_are_named_for_a_built_in_model_and_from_a_worker():
    recording = gong.record(set(), {"add": "add"})
    in_worker = pickle.loads(pickle.dumps(recording.object))
    recording.object.add(1)
    assert 2 not in in_worker
    verdict = gong.check(recording, "set", known_failure="no result")
    assert verdict.caveat.endswith("not recorded: __contains__")


def test_a_file_may_have_a_model_with_only_special_methods(tmp_path):
    (path := tmp_path / "sized.py").write_text("class Sized:\n def __len__(self): return 0\n")
    assert gong.find_model(str(path)).operations == ("__len__",)
