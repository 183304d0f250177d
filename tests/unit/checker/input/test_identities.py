"""Two objects are not one value because their attributes are equal, and a copy convicts nothing."""

import asyncio  # noqa: TID251 - its lock is a result
import copy
import threading  # noqa: TID251 - its lock is a result

import pytest

import gong
from gong.checker import OperationError
from gong.checker.doubting.dependence import OPERATIONS_MIN
from gong.checker.follow_up.weaker_orders import with_weaker_orders


class Session:
    def __init__(self):
        self.lock, self.uses = threading.Lock(), 0


class Plain:
    def __init__(self):
        self.uses = 0


class Empty:
    pass


MISSING = object()


def registry_of(make):
    class Registry:
        def __init__(self):
            self.items = {}

        def get(self, name):
            if name not in self.items:
                meanwhile()
                self.items[name] = make()
            return self.items[name]

        def find(self, name):
            return self.items.get(name, MISSING)

        def drop(self, name):
            self.items.pop(name, None)

    return Registry


def meanwhile():
    """A test lets another call run here."""


def race(recording, monkeypatch, name):
    def other():
        monkeypatch.undo()
        recording.object.get(name)

    monkeypatch.setitem(globals(), "meanwhile", other)
    recording.object.get(name)


def use(registry):
    for name in "abab":
        registry.get(name)
    registry.drop("a")
    registry.find("a")
    registry.get("a")


@pytest.mark.medium
@pytest.mark.parametrize("make", [threading.Lock, threading.RLock, object, Empty, Session, Plain])
@pytest.mark.parametrize("is_own_class", [True, False])
def test_a_registry_must_hand_out_one_object_for_a_name(make, is_own_class, monkeypatch):
    kind = registry_of(make)
    recording = gong.record(kind() if is_own_class else registry_of(make)(), kind)
    use(recording.object)
    assert gong.check(recording, gong.model_of(kind))
    race(recording, monkeypatch, "c")
    explanation = gong.check(recording, gong.model_of(kind)).counterexample.explanation
    assert "object #4" in explanation
    assert "object #5" in explanation


@pytest.mark.medium
def test_an_object_that_is_returned_again_shows_that_it_was_stored():
    kind = registry_of(Plain)
    recording = gong.record(kind(), kind)
    for name in "ab" * OPERATIONS_MIN:
        recording.object.get(name)
    assert gong.check(recording, gong.model_of(kind))


def test_a_saved_recording_keeps_the_identities(monkeypatch, tmp_path):
    kind = registry_of(threading.Lock)
    recording = gong.record(kind(), kind)
    race(recording, monkeypatch, "a")
    recording.save(tmp_path / "history.cbor")
    history, model = gong.load(tmp_path / "history.cbor"), gong.model_of(kind)
    verdict = gong.check(history, model)
    assert (verdict.outcome, verdict.statistics.ok) == ("failed", 2)
    assert not with_weaker_orders(history.operations, verdict, model).also["sequential"]


def test_a_plain_object_stands_for_any_lock_even_while_that_is_held():
    kind = registry_of(object)
    recording = gong.record(registry_of(asyncio.Lock)(), kind)
    asyncio.run(recording.object.get("a").acquire())
    use(recording.object)
    assert gong.check(recording, gong.model_of(kind))


class Linked:
    def __init__(self):
        self.left = self.right = self


@pytest.mark.parametrize("make", [Session, Linked])
def test_a_plain_object_stands_for_one_with_attributes_or_cycles(make, monkeypatch):
    kind = registry_of(object)
    recording = gong.record(registry_of(make)(), kind)
    use(recording.object)
    assert gong.check(recording, gong.model_of(kind))
    race(recording, monkeypatch, "c")
    assert not gong.check(recording, gong.model_of(kind))


def test_a_sentinel_stands_only_for_itself():
    kind = registry_of(object)

    class Eager(kind):
        def find(self, name):
            return object()

    recording = gong.record(Eager(), kind)
    recording.object.find("a")
    assert not gong.check(recording, gong.model_of(kind))


@pytest.mark.parametrize("drops_first", [True, False])
def test_only_the_identities_show_the_order_of_two_calls(drops_first):
    kind = registry_of(object)

    class Slow(kind):
        def drop(self, name):
            if drops_first:
                super().drop(name)
            recording.object.get(name)
            super().drop(name)

    recording = gong.record(Slow(), kind)
    recording.object.get("a")
    recording.object.drop("a")
    assert gong.check(recording, gong.model_of(kind))


def test_copies_of_its_own_objects_leave_the_verdict_undecided():
    kind = registry_of(Plain)

    class Copying(kind):
        def get(self, name):
            return copy.copy(super().get(name))

    recording = gong.record(Copying(), kind)
    use(recording.object)
    (doubt,) = gong.check(recording, gong.model_of(kind)).doubts
    assert doubt.kind == "unchecked result"
    assert "unless one is a copy" in doubt.text
    assert gong.check(recording, gong.model_of(kind), known_failure="unchecked result")


class Pickling(dict):
    def get(self, key):
        return copy.copy(super().get(key))


def test_copies_of_the_caller_s_objects_pass():
    recording = gong.record(Pickling(), dict)
    recording.object["a"] = Plain()
    recording.object.get("a")
    recording.object.get("a")
    assert gong.check(recording, gong.model_of(dict))


def test_a_built_in_model_does_not_convict_a_copy(recording):
    store = recording(Pickling(), {"__setitem__": "put", "get": "get"})
    store["a"] = Plain()
    store.get("a")
    with pytest.raises(OperationError, match="may be a copy of one that was written"):
        gong.check(recording, "kv")
