"""Models and values that use the features of Python 3.12 to 3.15 get the right verdicts."""

from dataclasses import dataclass, field
from importlib import import_module

import pytest

import gong
from gong.checker.models.classes.snapshots import restored, snapshot
from gong.checker.values import scalars, token
from gong.history.recording.unseen import UnseenChanges, digests
from tests.support.strategies import operation
from tests.support.user_package import user_package as user_package  # noqa: PLC0414 - a fixture

MISSING = sentinel("MISSING")


class Plain:
    def __init__(self):
        self.items = {}

    def put(self, key, value):
        self.items[key] = value

    def read(self):
        return dict(self.items)


class Frozen(Plain):
    def put(self, key, value):
        self.items = frozendict(self.items) | {key: value}

    def read(self):
        return self.items


class Unpacking(Plain):
    def put(self, key, value):
        self.items = {**part for part in (self.items, {key: value})}


class Marking(Plain):
    def __init__(self):
        missing = MISSING
        self.items = dict.fromkeys("abc", missing)
        self.is_set = lambda value: value is not missing

    def read(self):
        return {key: value for key, value in self.items.items() if self.is_set(value)}


@dataclass
class Typed[K]:
    items: dict[K, Undefined] = field(default_factory=dict)  # noqa: F821 - for type checkers

    def put[V](self, key: K, value: V) -> Undefined:  # noqa: F821
        self.items[key] = t"{value}"

    def read(self):
        return {key: text.values[0] for key, text in self.items.items()}


class Stepping(gong.Model):
    name, initial = "stepping", frozendict()

    def step(self, state, action):
        if action.f == "put":
            return state | dict([action.value])
        return state if action.output in (state, gong.UNKNOWN) else gong.ILLEGAL


def is_linearizable(history, model):
    kind = gong.check(history, model).kind
    assert kind != "undecided"
    return kind == "linearizable"


@pytest.mark.medium
@pytest.mark.parametrize("mapping", [dict, frozendict])
@pytest.mark.parametrize("kind", [Plain, Frozen, Unpacking, Marking, Typed, Stepping])
def test_only_the_lost_write_is_a_violation(kind, mapping):
    model = kind() if kind is Stepping else gong.model_of(kind)
    writes = [
        operation(0, "put", ["a", 1], None, call=0, return_=2),
        operation(1, "put", ["b", 2], None, call=1, return_=3),
    ]
    for output, is_right in ((mapping(b=2, a=1), True), (mapping(b=2), False)):
        read = operation(2, "read", None, output, call=4, return_=5)
        assert is_linearizable([*writes, read], model) is is_right


def test_a_frozendict_is_the_same_value_as_a_dict():
    assert token(frozendict(a=[1])) == token({"a": [1]}) != token(frozendict(a=[True]))
    assert scalars(frozendict(a=[1])) == [1]


def test_a_snapshot_keeps_the_items_of_a_frozendict_but_not_its_identity():
    one = frozendict(b=1, a=2)
    assert snapshot([one, one]) == snapshot([one, frozendict(b=1, a=2)])
    others = frozendict(a=2, b=1), frozendict(b=True, a=2), dict(one)
    assert snapshot(one) not in map(snapshot, others)
    items = []
    items.append(frozendict(a=items))
    copy = restored(snapshot(items))
    assert copy[0]["a"] is copy is not items


class Register:
    def __init__(self):
        self.value = None

    def write(self, value):
        self.value = value

    def read(self):
        return self.value

    def kind(self):
        return type(self.value).__name__


@pytest.mark.medium
@pytest.mark.parametrize(
    ("value", "suffix"),
    [
        (frozendict(a=1), "jsonl"),
        (frozendict(a=[1], b=frozendict(c=(2,))), "jsonl"),
        (frozendict({1: {frozendict(a=2): b"3"}}), "cbor"),
    ],
)
def test_a_recorded_frozendict_is_saved_with_its_type(tmp_path, value, suffix):
    recording = gong.record(Register(), Register)
    recording.object.write(value)
    recording.object.read()
    recording.object.kind()
    recording.save(path := tmp_path / f"history.{suffix}")
    for history in (recording, gong.load(path)):
        assert is_linearizable(history, gong.model_of(Register))


MODEL = """
lazy from parts.errors import Full
lazy from parts.items import Item

class Shelf:
    def put(self, item):
        return type(item) is Item

    def add(self):
        if self is None:
            raise Full
"""

ITEMS = """
from dataclasses import dataclass

@dataclass
class Item:
    name: str
"""


def test_a_file_can_name_a_class_that_the_model_imports_lazily(user_package):
    user_package(model=MODEL, items=ITEMS, errors="class Full(Exception): pass")
    model = gong.model_of(import_module("parts.model").Shelf)
    item = model.binder.decoder.decoded({"record": ["elsewhere:Item", [["name", "a"]]]})
    assert type(item) is import_module("parts.items").Item
    assert model.problem(gong.Action("add", None, "Full")) is None


def test_a_recording_sees_a_change_inside_a_frozendict():
    register = Register()
    register.write(frozendict(a=(items := [])))
    before = digests(register)
    unseen = UnseenChanges(Register, register)
    unseen.before_call("first")
    unseen.at_end("first", 1)
    items.append(1)
    unseen.before_call("second")
    assert list(unseen.found) == ["value"]
    assert digests(register) != before
