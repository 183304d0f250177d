"""The contents of a value differ exactly if the value has changed, with or without the shortcut."""

from collections import OrderedDict, deque
from dataclasses import dataclass
from random import Random

import pytest

from gong.node.replicated.watch.contents import Contents, Viewer

VIEWER = Viewer(lambda _module: True)


@dataclass
class Plain:
    item: object


@dataclass(slots=True)
class Slotted:
    item: object


class Rows(list):
    pass


def tree(random, mutable, depth=3):
    if not depth or random.random() < 0.2:
        return random.choice([0, 1, True, 1.0, "a", b"a", None])
    items = [tree(random, mutable, depth - 1) for _ in range(random.randrange(3))]
    kind = random.choice([list, Rows, deque, tuple, dict, OrderedDict, Plain, Slotted])
    value = kind(zip("abc", items, strict=False) if issubclass(kind, dict) else items)
    if kind is not tuple:
        mutable.append(value)
    return value


def mutate(random, mutable):
    value = random.choice(mutable)
    if isinstance(value, Plain | Slotted):
        value.item = random.choice([[], 0, 1])
    elif isinstance(value, dict) and value and random.random() < 0.5:
        value[random.choice("abc")] = value.pop(next(iter(value)))
    elif isinstance(value, dict):
        value[random.choice("abc")] = random.choice([0, 1, True])
    elif value and type(value[-1]) in (int, str):
        others = [other for other in mutable if isinstance(other, list | deque)]
        random.choice(others).insert(0, value.pop())
    else:
        value.append(0)


@pytest.mark.medium
def test_a_change_is_seen_exactly_if_the_text_of_the_value_differs():
    changes = 0
    for seed in range(500):
        random, mutable = Random(seed), []
        mutable.append(value := [tree(random, mutable) for _ in range(2)])
        first, text = Contents(value, VIEWER), repr(value)
        assert first.again(value, VIEWER) is not None
        mutate(random, mutable)
        changes += repr(value) != text
        assert (first.again(value, VIEWER) is None) == (repr(value) != text), seed
    assert 300 < changes < 500


def test_a_long_chain_and_a_cycle_are_followed_to_their_end():
    last = chain = []
    for _ in range(2000):
        chain = [chain]
    last.append(chain)
    first = Contents(chain, VIEWER)
    last.append(1)
    assert first.again(chain, VIEWER) is None
