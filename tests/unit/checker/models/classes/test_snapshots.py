"""A snapshot keeps all that a method can observe, and nothing else."""

import copy
import enum
import itertools
import os
import pickle  # noqa: TID251 - process pools use it
import random
import subprocess
import sys
import threading  # noqa: TID251 - for a lock
from collections import Counter, OrderedDict, defaultdict, deque, namedtuple
from dataclasses import dataclass
from datetime import date
from decimal import Decimal

import pytest
from hypothesis import given, strategies as st

from gong.checker.models.classes.snapshots import UncopyableError, restored, snapshot

Point = namedtuple("Point", "x y")  # noqa: PYI024 - as users write it
MISSING = object()


class Colour(enum.Enum):
    RED = 1


@dataclass(frozen=True, slots=True)
class Frozen:
    name: object


class Node:
    def __init__(self, following=None):
        self.following = following


class Bounded(OrderedDict):
    def __setitem__(self, key, value):
        super().__setitem__(key, value + 1)


DISTINCT = [
    None, 0, 0.0, -0.0, False, "", b"", bytearray(), (), [], {}, set(), frozenset(), deque(),
    deque(maxlen=2), deque([1]), [1], [True], [1.0], (1,), {1}, {True}, {1: 2}, {True: 2},
    {"a": 1, "b": 2}, {"b": 2, "a": 1}, OrderedDict(a=1, b=2), OrderedDict(b=2, a=1),
    defaultdict(int), defaultdict(list), Counter("a"), Point(1, 2), (1, 2), Frozen(1), Frozen(1.0),
    {Frozen(1), Frozen("a")}, {(1, "a"), (2, "b")}, {frozenset({1})}, Colour.RED, Decimal("1.0"),
    Decimal("1.00"), date(2020, 1, 1), range(3), MISSING,
    enum.IntEnum("A", "X").X, enum.IntEnum("B", "X").X,
    {Frozen(2): [deque([{3}])]},
]  # fmt: skip


def test_values_that_a_method_can_tell_apart_have_different_snapshots():
    assert len({snapshot([value]) for value in DISTINCT}) == len(DISTINCT)


@pytest.mark.medium
@pytest.mark.parametrize("value", DISTINCT, ids=range(len(DISTINCT)))
def test_a_restored_value_is_an_equal_one_of_the_same_type(value):
    (again,) = restored(snapshot([value]))
    assert (again, type(again)) == (value, type(value))
    assert snapshot(again) == snapshot(value)


def test_identity_of_strings_and_the_history_of_a_set_do_not_matter():
    text = "ab" * 3
    assert snapshot([text, text, Frozen(text)]) == snapshot([text, "".join(text), Frozen(text)])
    for items in ([0, 8, 16], [(0, "a"), (8, "b"), 1.5], [Frozen(n) for n in range(4)]):
        assert len({snapshot(set(order)) for order in itertools.permutations(items)}) == 1


@pytest.mark.slow
def test_a_snapshot_does_not_depend_on_the_hash_seed():
    code = (
        "from gong.checker.models.classes.snapshots import snapshot;"
        "print(snapshot([set('abcdef'), {frozenset('abc'), ('d', 'e'), ('f', ('g',))}]).data)"
    )
    outputs = {
        subprocess.check_output(
            [sys.executable, "-c", code], env=os.environ | {"PYTHONHASHSEED": n}
        )
        for n in "123"
    }
    assert len(outputs) == 1


def graph(rng):
    """Return containers that refer to each other, and an independent description of their shape."""
    nodes = [rng.choice([list, dict, deque, Node])() for _ in range(rng.randrange(1, 5))]
    for node, n in itertools.product(nodes, range(2)):
        child = rng.choice([0, 1, rng.choice(nodes), (rng.choice(nodes),)])
        if isinstance(node, list | deque):
            node.append(child)
        else:
            (node if isinstance(node, dict) else vars(node))[f"k{n}"] = child
    return nodes[0]


def shape(value, seen):
    if isinstance(value, int | None):
        return value
    if isinstance(value, tuple):
        return ("tuple", shape(value[0], seen))
    if id(value) in seen:
        return ("seen", seen.index(id(value)))
    seen.append(id(value))
    parts = vars(value) if isinstance(value, Node) else value
    parts = parts.values() if isinstance(parts, dict) else parts
    return (type(value), *(shape(part, seen) for part in parts))


@given(st.integers())
def test_shared_references_and_cycles_are_kept(seed):
    value = graph(random.Random(seed))
    assert shape(restored(snapshot(value)), []) == shape(value, [])
    assert snapshot(copy.deepcopy(value)) == snapshot(value)


def test_a_set_may_hold_objects_that_refer_back_to_it():
    members = set()
    members |= {Node(members), Node(members)}
    again = restored(snapshot(members))
    assert [one.following is again for one in again] == [True, True]


def test_a_long_linked_list_is_copied():
    head = None
    for _ in range(3000):
        head = Node(head)
    head, length = restored(snapshot(head)), 0
    while head is not None:
        head, length = head.following, length + 1
    assert length == 3000


def test_sentinels_and_functions_stay_the_same_objects():
    nested = defaultdict(lambda: defaultdict(lambda: 5))
    missing, again = restored(snapshot([MISSING, nested]))
    assert missing is MISSING
    assert again["a"]["b"] == 5


def test_the_methods_of_a_subclass_are_not_applied_again():
    assert restored(snapshot(Bounded(a=1))) == {"a": 2}


def test_a_snapshot_can_be_sent_to_another_process():
    state = snapshot([Node(), {Frozen(1)}, deque([Colour.RED])])
    assert pickle.loads(pickle.dumps(state)) == state


def closure():
    items = []
    return lambda: items.append(1)


@pytest.mark.parametrize("value", [threading.local(), (n for n in ()), closure()])
def test_what_cannot_be_copied_is_refused(value):
    with pytest.raises(UncopyableError):
        snapshot({"part": [value]})


@pytest.mark.parametrize("arguments", [(), (-5,), (3, -2), (10**30, 7)])
def test_the_copy_of_a_counter_goes_on_like_the_original(arguments):
    counter = itertools.count(*arguments)
    next(counter)
    other = restored(snapshot(counter))
    assert [next(other), next(other)] == [next(counter), next(counter)]


class Attributes(dict):
    def __init__(self):
        super().__init__(count=0)
        self.__dict__ = self


class Mirrored:
    def __init__(self):
        self.fields = {0: vars(self)}


def test_a_dictionary_that_holds_its_own_attributes_still_does_in_a_copy():
    copied = restored(snapshot(Attributes()))
    copied.count += 1
    assert copied == {"count": 1}


def test_another_reference_to_the_attributes_is_refused():
    with pytest.raises(UncopyableError, match="`__dict__`"):
        snapshot(Mirrored())
