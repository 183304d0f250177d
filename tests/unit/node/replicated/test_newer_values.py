"""The values that Python 3.12 to 3.15 have added survive calls and snapshots."""

from dataclasses import dataclass, field

import pytest

import gong
from gong.node.replicated.classes import Classes
from gong.node.replicated.values import decode, encode
from tests.support.node.object_log import Log

MISSING = sentinel("MISSING")

type Count = int


@dataclass(frozen=True)
class Box[T]:
    item: T
    owner: Undefined = None  # noqa: F821 - only a type checker would know it
    labels: frozendict = field(default_factory=frozendict)


class Labels(frozendict):
    pass


class Node:
    """Its own hash makes the reader build one object at a time."""

    def __init__(self):
        self.links = frozendict({"name": "a", "self": self, "keys": frozendict({(1,): [2]})})

    def __hash__(self):
        return 1


class Shelf[T]:
    def __init__(self):
        self.items = [MISSING]

    def add(self, item: T | Undefined = MISSING) -> Undefined:  # noqa: F821
        self.items.append(item)
        return item

    def last(self):
        return self.items[0] is MISSING, self.items[-1]


def copied(value):
    classes = Classes(Shelf)
    return decode(classes, encode(classes, [value], ["it"]))[0]


@pytest.mark.medium
@pytest.mark.parametrize(
    "value",
    [
        MISSING,
        frozendict(),
        frozendict(b=[1], a=frozendict({(1, 2): True})),
        [frozendict(a=1), frozendict(a=2), {"a": 3}],
        {frozendict(a=1): {frozendict(b=2)}},
        Labels(a=1),
        Box[Count](1),
        Box(1, labels=frozendict(a=MISSING)),
    ],
    ids=repr,
)
async def test_a_value_is_the_same_after_a_snapshot(value):
    log = Log(Shelf)
    assert log.call(1, "add", value) == value
    log.save(2)
    log.start(2, Shelf)
    assert repr(log.call(2, "last")) == repr((True, value))
    assert len(log.digests()) == 1


def test_a_frozendict_keeps_shared_references_and_cycles():
    items = []
    items.append(frozendict(a=items, b=items))
    [copy] = found = copied(items)
    assert copy["a"] is copy["b"] is found
    [node] = copied({Node(): 1})
    assert node.links == {"name": "a", "self": node, "keys": {(1,): [2]}}


def test_the_copies_of_a_shared_frozendict_are_bounded():
    value = frozendict()
    for _ in range(40):
        value = frozendict(a=value, b=value)
    with pytest.raises(gong.NotEncodable, match="too large"):
        copied(value)


def test_a_refusal_names_the_item_of_a_frozendict():
    with pytest.raises(gong.NotEncodable, match=r"it\['a'\] cannot be .*Template"):
        copied(frozendict(a=t"{1}"))
