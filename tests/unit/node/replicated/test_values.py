"""A decoded value behaves like the original, and equal values have equal bytes."""

import io
import re
from collections import Counter, OrderedDict, defaultdict, deque
from copy import deepcopy
from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from functools import reduce
from itertools import count
from random import Random
from subprocess import Popen
from types import SimpleNamespace
from typing import Any, TypeVar

import cbor2
import pydantic
import pytest
import sortedcontainers

from gong import ClassMismatch, NotEncodable
from gong.node.replicated.classes import Classes
from gong.node.replicated.values import decode, encode
from tests.compatibility.project import replicated_object as sample

T = TypeVar("T")


class Cell[T]:
    pass


class Page[T](pydantic.BaseModel, extra="allow"):
    items: list[T] = []
    _seen: int = 0


class Node:
    pass


@dataclass(unsafe_hash=True)
class User:
    name: str


class Doubling(OrderedDict):
    def __setitem__(self, key, value):
        super().__setitem__(key, 2 * value)


class Forgetful:
    def __setstate__(self, state):
        pass


class Name(str):
    __slots__ = ()


@dataclass(unsafe_hash=True)
class Step:
    needs: object = field(default=None, compare=False)
    name: object = ""


@dataclass(frozen=True)
class Badge:
    owner: Node

    def __hash__(self):
        return hash(self.owner.name)


class Index:
    def __init__(self, items):
        self.items = dict.fromkeys(items)

    def __iter__(self):
        return iter(self.items)

    def __getstate__(self):
        return [list(self.items)]

    def __setstate__(self, state):
        self.__init__(*state)


CLASSES = Classes(
    sample.Shelf, [Node, User, Doubling, Forgetful, Name, Step, Badge, Index, Cell, Page]
)


def encoded(value):
    return encode(CLASSES, [value], ["it"])


def copied(value):
    [copy] = decode(CLASSES, encoded(value))
    assert encoded(copy) == encoded(value)
    return copy


def with_attributes(value, **attributes):
    vars(value).update(attributes)
    return value


def test_types_and_order_are_kept():
    moved = OrderedDict(a=1, b=2)
    moved.move_to_end("a")
    values = [*sample.values(), moved, Doubling(a=1), SimpleNamespace(a=1), {User("a"): 1}]
    user = User("shared")
    for value in (values, [user, user, values], *values):
        assert repr(copied(value)) == repr(value)


def test_any_string_and_patterns_are_kept():
    for value in ("\ud83d", {"\ud83d": ["ä", "\ude00\ud83d"]}, {User("\ud83d"), User("")}):
        assert copied(value) == value
    for pattern in (re.compile("a+", re.IGNORECASE), re.compile(b"a")):
        assert copied(pattern) == pattern


def test_an_instance_keeps_its_type_arguments_as_far_as_they_have_names():
    for alias in (Counter[str], Cell[dict[str, tuple[User, ...]]], Cell[int | None]):
        assert copied(alias()).__orig_class__ == alias
    assert copied(Cell[T | Popen]()).__orig_class__ == Cell[Any]


def test_a_pydantic_model_keeps_its_class_and_all_of_its_state():
    page = Page[list[int]](more=1)
    page._seen = 2
    copy = copied(page)
    assert type(copy) is type(page)
    assert (copy, copy.model_fields_set, copy.more, copy._seen) == (page, {"more"}, 1, 2)


def test_a_seeded_generator_continues():
    random = Random(1)
    random.random()
    assert copied(random).random() == random.random()


@pytest.mark.medium
def test_a_long_ring_of_objects_does_not_exhaust_the_stack():
    ring = [Node() for _ in range(1200)]
    for index, node in enumerate(ring):
        node.before = ring[index - 1]
    first = copied(ring[0])
    assert reduce(lambda node, _: node.before, ring, first) is first is not first.before


def test_the_order_of_a_set_and_the_identity_of_immutable_values_do_not_matter():
    for make in (int, str, float, lambda n: (n, None), sample.Seat, lambda n: frozenset({n})):
        items = [make(number) for number in range(0, 800, 8)]
        assert encoded(set(items)) == encoded(set(items[50:] + items[:50]))
        assert encoded([make(999)] * 2) == encoded([make(999), make(999)])


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"a": [1, io.BytesIO()]}, "it['a'][1] cannot be encoded, because it is a value of"),
        (with_attributes(Node(), d=defaultdict(lambda: 0)), "it.d.default_factory cannot"),
        ({Node()}, "compared by identity"),
        (int.__new__(sample.Size, 9), "a Size that cannot be looked up"),
        (count(), "the type itertools.count"),
        (Name("a"), "the type Name"),
        (sample.Snapshots(), "the type Snapshots"),
        (type("Local", (), {})(), f"list {__name__}.Local in `types`"),
        (type("Node", (), {})(), "another class has that name"),
        (reduce(lambda inner, _: (inner,), range(200), ()), "more than 100 levels"),
        (with_attributes(Forgetful(), a=1), "a decoded copy differs"),
    ],
)
def test_a_value_that_cannot_be_encoded_is_named(value, message):
    with pytest.raises(NotEncodable, match=re.escape(message)):
        encoded(value)


def test_data_cannot_name_a_class_of_the_standard_library_that_the_module_imports():
    with pytest.raises(ClassMismatch, match="does not know the class Popen"):
        decode(Classes(Node), cbor2.dumps([Popen.__name__, 1, 1, 0]))


def random_graph(random):
    nodes = [random.choice([list, dict, Node])() for _ in range(random.randint(1, 120))]
    for index, node in enumerate(nodes):
        parts = [
            *nodes[index + 1 : index + 2],
            1,
            True,
            "a",
            (random.choice(nodes[: index + 3]), 1.0),
        ]
        parts = [parts[0], *random.sample(parts, random.randrange(3))]
        if type(node) is list:
            node += parts  # noqa: PLW2901
        else:
            getattr(node, "__dict__", node).update(
                zip(random.sample("abc", 3), parts, strict=False)
            )
    return nodes[:: random.choice([1, 7, 200])]


def walked(value):
    """Describe a graph by visiting one value at a time."""
    queue, numbers = [value], {}
    for each in queue:
        if type(each) not in (list, dict, Node, tuple):
            yield repr(each)
        elif type(each) is not tuple and id(each) in numbers:
            yield numbers[id(each)]
        else:
            if type(each) is not tuple:
                numbers[id(each)] = len(numbers)
            parts = getattr(each, "__dict__", each)
            yield type(each), len(parts)
            queue += parts.items() if type(parts) is dict else parts


@pytest.mark.slow
def test_random_graphs_keep_their_shared_references_and_cycles():
    for seed in range(200):
        graph = random_graph(Random(seed))
        assert list(walked(copied(graph))) == list(walked(graph)), seed


HOLDERS = (set, frozenset, dict.fromkeys, OrderedDict.fromkeys, Index)


def random_steps(random):
    steps = []
    for number in range(random.randint(1, 25)):
        owner = with_attributes(Node(), name=number)
        name = random.choice(
            [number, (number,), User(number), frozenset({User(number)}), Badge(owner)]
        )
        needs = random.sample(steps, min(len(steps), random.randrange(4)))
        owner.holds = random.choice(HOLDERS)(needs)
        steps.append(Step(random.choice(HOLDERS)(random.choice([n, (n,)]) for n in needs), name))
    random.shuffle(steps)
    return steps


def lookups(steps):
    holders = [step.needs.items if type(step.needs) is Index else step.needs for step in steps]
    return [(type(h), len(h), [(step in h, (step,) in h) for step in steps]) for h in holders]


@pytest.mark.slow
def test_hashed_instances_are_found_wherever_a_deep_copy_has_them():
    for seed in range(100):
        steps = random_steps(Random(seed))
        assert lookups(copied(steps)) == lookups(deepcopy(steps)), seed
        assert encoded(steps) == encoded(deepcopy(steps)), seed


@pytest.mark.medium
@pytest.mark.parametrize("holder", HOLDERS, ids=lambda holder: holder.__qualname__)
def test_hashed_instances_can_form_long_cycles(holder):
    steps = [Step(name=number) for number in range(60)]
    for number, step in enumerate(steps):
        step.needs = holder([steps[number - 1], steps[number - 2]])
    assert lookups(copied(steps)) == lookups(steps)
    assert set(copied(steps[0]).needs) == set(steps[-2:])


def test_a_hash_that_cannot_be_restored_is_refused():
    step = Step(name=(1,))
    step.needs = {step}
    with pytest.raises(NotEncodable, match="a Step is in a cycle"):
        encoded(step)


def test_a_changed_dataclass_keeps_the_stored_values_or_refuses_them():
    def moved(value, *fields):
        data = encode(Classes(Node, [type(value)]), [value], ["it"])
        return vars(decode(Classes(Node, [make_dataclass("Job", fields)]), data)[0])

    job = make_dataclass("Job", ["id", ("cost", float, 0.0)])
    for cost in (0.0, -0.0, 0, False):
        assert repr(moved(job(1, cost), "id", ("cost", float, 5.0))["cost"]) == repr(cost)
    assert moved(with_attributes(job(1), extra=2), "id") == {"id": 1, "extra": 2}
    with pytest.raises(ClassMismatch, match="Job lacks the field cost"):
        moved(job(1, 2.0), "id")
    with pytest.raises(ClassMismatch, match=r"Job\.tags lacks a constant default"):
        moved(job(1), "id", ("tags", list, field(default_factory=lambda: [1])))


@pytest.mark.medium
@pytest.mark.parametrize("kind", [tuple, make_dataclass("Pair", ["a", "b"], frozen=True)])
def test_exponential_sharing_is_refused_at_once(kind):
    def shared(levels):
        double = (lambda it: (it, it)) if kind is tuple else (lambda it: kind(it, it))
        return reduce(lambda inner, _: double(inner), range(levels), 0)

    classes = Classes(Node, [kind])
    assert decode(classes, encode(classes, [shared(10)], ["it"])) == [shared(10)]
    with pytest.raises(NotEncodable, match="a copy of each tuple"):
        encode(classes, [shared(60)], ["it"])


def test_wide_sharing_is_refused_before_it_is_copied():
    with pytest.raises(NotEncodable, match="a copy of each tuple"):
        encoded([(0,) * 10_000] * 10_000)


def test_an_empty_default_is_shared_exactly_where_it_was():
    job = make_dataclass("Job", [("tags", list, field(default_factory=list))])
    classes, tags = Classes(Node, [job]), []
    for jobs, others in (([job(), job()], []), ([job(tags)], [tags]), ([job(tags), job(tags)], [])):
        for order in (1, -1):
            data = encode(classes, [jobs, {"others": others}][::order], ["it"])
            copies, holder = decode(classes, data)[::order]
            lists = [*(each.tags for each in copies), *holder["others"]]
            assert lists == [[], []]
            assert (lists[0] is lists[1]) == (jobs[0].tags is tags)


@pytest.mark.parametrize(
    ("default", "other"),
    [
        (field(default=(1,)), (True,)),
        (field(default=Decimal(0)), Decimal("0.00")),
        (field(default_factory=deque), deque(maxlen=1)),
        (field(default_factory=dict), OrderedDict()),
    ],
)
def test_a_value_that_only_equals_the_default_is_kept(default, other):
    job = make_dataclass("Job", [("value", object, default)])
    classes = Classes(Node, [job])
    for value in (job(), job(other)):
        assert repr(decode(classes, encode(classes, [value], ["it"]))) == repr([value])


@pytest.mark.parametrize("kind", [sortedcontainers.SortedDict, sortedcontainers.SortedSet])
def test_types_is_not_advised_for_a_part_of_a_container_that_cannot_be_encoded(kind):
    with pytest.raises(NotEncodable, match=rf"convert it\[0\], a {kind.__name__}, to built-in"):
        encode(Classes(dict, [kind]), [[kind({1: 2})]], ["it"])


def test_types_is_advised_for_all_parts_of_an_instance_at_once():
    value, first, second = (type(name, (), {})() for name in ("Holder", "First", "Second"))
    value.parts = [first, second]
    with pytest.raises(NotEncodable, match=f"list {__name__}.First, {__name__}.Second in `types`"):
        encode(Classes(dict, [type(value)]), [value], ["it"])


def test_types_is_advised_only_if_that_works():
    inner, outer = type("Inner", (), {})(), type("Outer", (), {})()
    outer.part = inner
    with pytest.raises(NotEncodable, match=f"list {__name__}.Outer, {__name__}.Inner in `types`"):
        encode(Classes(dict), [outer], ["it"])
    assert encode(Classes(dict, [type(outer), type(inner)]), [outer], ["it"])
    inner.part = type("Float64", (float,), {})()  # like NumPy's, its contents cannot be seen
    for value in (outer, inner.part):
        with pytest.raises(NotEncodable, match="convert it to built-in types"):
            encode(Classes(dict), [value], ["it"])


def test_the_advice_says_where_a_librarys_classes_are():
    board = type("Board", (), {"__module__": "games"})()
    board.last = type("_Move", (), {"__module__": "games.moves"})()
    with pytest.raises(NotEncodable, match=r"list games\.Board, games\.moves\._Move in `types`"):
        encode(Classes(type("Club", (), {})), [board], ["board"])
