"""State outside the instances of a class is noticed and named."""

import copy
import sys
import types
from dataclasses import dataclass, field
from functools import partial
from itertools import count

import pytest

from gong.outside_state import OutsideState

PRELUDE = """
import dataclasses, itertools, logging, random, re
lazy import json
log = logging.getLogger("outside")
FROZEN = frozendict(a=[])
TABLE = {"a": [1]}
seen, total, ids, rng = {"a": []}, 0, itertools.count(), random.Random(1)
@dataclasses.dataclass(slots=True)
class Settings:
    level: int = 0
settings = Settings()
class Node:
    made = 0
    def __init__(self): Node.made += 1
def helper():
    global total
    total += 1
def counter():
    n = 0
    def count():
        nonlocal n
        n += 1
    return count
count = counter()
class Base:
    used = set()
class Thing(Base):
    limit = 3
    def work(self, memo=[]):
"""


@pytest.fixture
def class_with(monkeypatch):
    def make(body):
        module = types.ModuleType("shop")
        monkeypatch.setitem(sys.modules, "shop", module)
        exec(f"{PRELUDE}        {body}", vars(module))
        return module.Thing

    return make


@pytest.mark.parametrize(
    ("body", "name"),
    [
        ("self.used.add(1)", "the class attribute Base.used"),
        ("type(self).limit += 1", "the class attribute Thing.limit"),
        ("Thing.fresh = 1", "the class attribute Thing.fresh"),
        ("Node()", "the class attribute Node.made"),
        ("seen['a'].append(1)", "the variable shop.seen"),
        ("[seen.pop(k) for k in 'a']", "the variable shop.seen"),
        ("TABLE['a'][0] = True", "the variable shop.TABLE"),
        ("FROZEN['a'].append(1)", "the variable shop.FROZEN"),
        ("helper()", "the variable shop.total"),
        ("next(ids)", "the variable shop.ids"),
        ("rng.random()", "the variable shop.rng"),
        ("settings.level += 1", "the variable shop.settings"),
        ("count()", "the variable n that counter.<locals>.count captures"),
        ("memo.append(1)", "a default argument of Thing.work"),
    ],
)
def test_a_change_is_named_after_the_first_call(class_with, body, name):
    kind = class_with(body)
    outside = OutsideState(kind)
    assert outside.changed() is None
    kind().work()
    assert outside.after_call("work") == name


@pytest.mark.parametrize(
    "body",
    [
        "self.limit += TABLE['a'][0] + settings.level",
        "self.used = self.used | {1}",
        "log.debug('x'); re.compile('outside+')",
        "self.seen = self.total = 1",
        "json.dumps(1)",
    ],
)
def test_constants_the_instance_and_libraries_are_no_change(class_with, body):
    kind = class_with(body)
    outside = OutsideState(kind)
    copy.deepcopy(kind()).work()
    sys.modules["shop"].total += 1  # no method names this variable
    assert outside.changed() is None


def test_a_late_change_is_noticed_too(class_with):
    kind = class_with("self.used.add(1)")
    outside = OutsideState(kind)
    assert not any(outside.after_call("work") for _ in range(100))
    kind().work()
    assert any(outside.after_call("work") for _ in range(100))


@pytest.mark.parametrize(
    "bind", [lambda ids: ids.__next__, lambda ids: partial(next, ids)], ids=["next", "partial"]
)
def test_a_counter_behind_a_default_factory_is_noticed(bind):
    @dataclass
    class Job:
        id: int = field(default_factory=bind(count()))

    outside = OutsideState(Job)
    assert outside.changed() is None
    Job()
    assert outside.changed()
