"""An ordinary class is a model, and its mistakes get clear errors."""

import enum
import itertools
import pickle  # noqa: TID251 - process pools use it
import threading  # noqa: TID251 - for a lock
import uuid
from collections import Counter, defaultdict, deque, namedtuple
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

import pytest

import gong
from gong.checker import ModelError, OperationError, formal, lint
from gong.history.rich_values import Instance
from tests.support.checker.classes import Bank, Cache, Groups, Seats, Stock
from tests.support.strategies import operation


def in_turn(*rows):
    return [
        operation(n, f, value, output, call=2 * n, return_=2 * n + 1)
        for n, (f, value, output) in enumerate(rows)
    ]


def check(kind, *rows, **options):
    return formal.check(in_turn(*rows), gong.model_of(kind), **options)


def test_methods_change_the_object_and_return_the_response():
    booked = ("book", ["1A", "Ann"], True)
    assert check(Seats, booked, ("book", ["1A", "Bob"], False), ("holder", "1A", "Ann"))
    assert not check(Seats, booked, ("book", ["1A", "Bob"], True))


class Echo:
    def none(self):
        return "none"

    def one(self, a):
        return [a]

    def optional(self, a=5):
        return [a]

    def two(self, a, b=6):
        return [a, b]

    def named(self, a, *, b):
        return [a, b]

    def any(self, *all_of):
        return all_of


@pytest.mark.medium
@pytest.mark.parametrize(
    "row",
    [
        ("none", None, "none"), ("none", [], "none"), ("none", "none", "none"),
        ("one", None, [None]), ("one", [1, 2], [[1, 2]]), ("one", {"a": 1}, [{"a": 1}]),
        ("optional", None, [5]), ("optional", [1], [[1]]),
        ("two", [1, 2], [1, 2]), ("two", 1, [1, 6]), ("two", {"b": 2, "a": 1}, [1, 2]),
        ("named", [1, 2], [1, 2]), ("any", [1, 2], [1, 2]), ("any", None, []),
    ],
)  # fmt: skip
def test_the_value_becomes_the_arguments(row):
    assert check(Echo, row)


@pytest.mark.parametrize(
    ("row", "words"),
    [
        (("bok", None, 1), "no operation 'bok'; expected book, cancel, holder"),
        (("_request", [1, 2], 1), "no operation '_request'"),
        (("book", "1A", True), r"book\(seat, name\); expected the list \[seat, name\].*line \d+"),
        (("book", [1, 2, 3], True), r"the value \[1, 2, 3\] does not fit"),
    ],
)
def test_an_unknown_method_and_wrong_arguments_are_refused(row, words):
    with pytest.raises(OperationError, match=words):
        check(Seats, row)


Pair = namedtuple("Pair", "a b")  # noqa: PYI024 - as users write it


class Colour(enum.Enum):
    RED = "red"


@dataclass
class Row:
    name: str
    tags: set


@pytest.mark.parametrize(
    ("result", "right", "wrong"),
    [
        ((1, (2,)), [[1, [2]]], [[2, [1]]]),
        (deque([1, 2]), [[1, 2]], [[2, 1], [1]]),
        ({2, 10}, [[2, 10], [10, 2], {2, 10}], [[2], [2, 10, 10]]),
        ({"a", Decimal(1)}, [["a", Decimal(1)], [Decimal(1), "a"], ["1", "a"]], [["a", "2"]]),
        ({1: {"a"}}, [{"1": ["a"]}, {1: ["a"]}], [{"2": ["a"]}, {}]),
        (Pair(1, 2), [[1, 2], {"a": 1, "b": 2}], [{"a": 2, "b": 1}]),
        (Colour.RED, ["red", "RED", Colour.RED, Instance("Colour.RED", {})], ["blue"]),
        (Decimal("1.50"), ["1.5", 1.5, Decimal("1.5")], ["1.6", "x"]),
        (
            Row("r", {1}),
            [{"name": "r", "tags": [1]}, Instance("Row", {"name": "r", "tags": frozenset({1})})],
            [{"name": "r"}, Instance("Other", {"name": "r", "tags": [1]})],
        ),
        (True, [True], [1, False]),
        (1.0, [1], [2]),
    ],
)
def test_a_result_is_compared_as_the_history_stores_it(result, right, wrong):
    model = gong.model_of(type("Constant", (), {"get": lambda _: result}))
    allowed = [
        model.step(model.initial, gong.Action("get", None, output)) is not gong.ILLEGAL
        for output in (*right, *wrong)
    ]
    assert allowed == [True] * len(right) + [False] * len(wrong)


class Shelf:
    def __init__(self, items=()):
        self.items = list(items)

    def store(self, items):
        self.items = items

    def add(self, item):
        self.items.append(item)
        return self.items

    def drain(self):
        while self.items:
            yield self.items.pop()

    def remove(self, item):
        self.items.remove(item)

    def take(self):
        return self.items.pop()

    def push(self, item):
        return self.items.append(item)

    def typo(self):
        return self.itmes

    def opaque(self):
        return threading.Lock()

    async def later(self):
        return 1


def test_neither_arguments_nor_results_alias_the_state():
    history = in_turn(("store", [1], None), ("add", 2, [1, 2]), ("drain", None, [2, 1]))
    assert formal.check(history, gong.model_of(Shelf))
    assert history[0].value == [1]


@pytest.mark.parametrize("output", [None, True, "OK", [1]])
def test_a_method_without_a_result_accepts_an_acknowledgement(output):
    assert check(Shelf, ("store", [1], output), ("take", None, 1))


def test_a_result_that_the_method_cannot_return_is_not_ignored():
    with pytest.raises(OperationError, match=r"store returned 7, but Shelf\.store never returns"):
        check(Shelf, ("store", [1], 7))


def test_a_method_that_raises_refuses_the_call():
    assert not check(Shelf, ("remove", 1, None))
    assert not check(Shelf, ("store", [1], None), ("take", None, 1), ("take", None, 1))
    assert check(Shelf, ("remove", 1, "ValueError"), ("take", None, "IndexError"))
    concurrent = [
        operation(0, "take", None, 1, call=0, return_=2),
        operation(1, "store", [1], None, call=1, return_=3),
    ]
    assert formal.check(concurrent, gong.model_of(Shelf))


def test_a_call_with_unknown_outcome_keeps_what_it_changed_before_it_raised():
    class Half:
        count = 0

        def fail(self):
            self.count += 1
            raise ValueError

        def read(self):
            return self.count

    failed = operation(0, "fail", call=0, return_=None)
    for count, is_valid in ((0, True), (1, True), (2, False)):
        read = operation(1, "read", None, count, call=1, return_=2)
        assert bool(formal.check([failed, read], gong.model_of(Half))) == is_valid


@pytest.mark.parametrize(
    ("row", "words"),
    [
        (("typo", None, 1), r"failed on typo: AttributeError.*test_model\.py, line \d+"),
        (("opaque", None, 1), "has an object of the type lock"),
        (("push", 5, 5), "returns None where push returned 5"),
        (("later", None, 1), "is async"),
        (("take", None, None), "raises IndexError where take returned null"),
    ],
)
def test_a_mistake_in_a_method_is_not_blamed_on_the_system(row, words):
    with pytest.raises(gong.CheckerError, match=words):
        check(Shelf, row)


def test_the_initial_value_and_further_arguments_go_to_the_constructor():
    assert check(Shelf, ("take", None, 2), initial=[1, 2])
    model = pickle.loads(pickle.dumps(gong.model_of(Shelf, items=[3])))
    assert formal.check(in_turn(("take", None, 3)), model)
    with pytest.raises(ModelError, match="passed to the constructor"):
        check(Seats, initial=5)


def test_a_state_that_cannot_be_copied_is_named():
    class Locked(Seats):
        def __init__(self):
            self.lock = threading.Lock()
            self.lock.acquire()

    class Late(Seats):
        def open(self):
            self.numbers = [(n for n in range(3))]

    with pytest.raises(ModelError, match=r"after __init__, because self\.lock holds .* lock"):
        gong.model_of(Locked)
    with pytest.raises(ModelError, match=r"after open, because self\.numbers holds .* generator"):
        check(Late, ("open", None, None))


@pytest.mark.parametrize("output", [0, 99])
def test_a_read_only_method_that_writes_is_named_whatever_it_returns(output):
    class Counts:
        def __init__(self):
            self.counts = defaultdict(int)

        @gong.read_only
        def count(self, name):
            return self.counts[name]

    with pytest.raises(ModelError, match=r"Counts\.count is marked .* self\.counts .* use `get`"):
        check(Counts, ("count", "a", output))


def test_the_mark_needs_a_method():
    with pytest.raises(TypeError, match="directly above a method"):
        gong.read_only(property(len))


def test_data_outside_the_object_is_refused():
    numbers = itertools.count()

    class Shared:
        items = {}  # noqa: RUF012 - the mistake

        def put(self, value):
            self.items["x"] = value

        def get(self):
            return self.items.get("x")

    class Global:
        def next(self):
            return next(numbers)

    with pytest.raises(ModelError, match=r"Shared changes the class attribute \S*Shared.items"):
        check(Shared, ("get", None, None), ("put", 1, None), ("get", None, 1))
    with pytest.raises(ModelError, match="changes the variable numbers"):
        check(Global, ("next", None, 0))
    with pytest.raises(ModelError, match="must not use the time, random numbers"):
        check(type("Dice", (), {"roll": lambda _: uuid.uuid4().hex}), ("roll", None, 0))


@pytest.mark.parametrize(
    "choose", [lambda s: s.pop(), list, lambda s: (s - {"z"}).pop()], ids="abc"
)
def test_a_method_that_depends_on_the_order_of_a_set_is_refused(choose):
    class Pool:
        def __init__(self):
            self.free = set("abc")

        def take(self):
            return choose(self.free)

    with pytest.raises(ModelError, match="depends on the order of a set"):
        check(Pool, ("take", None, "a"))


def states_after_all_orders(kind, rows):
    model = gong.model_of(kind).reading(history := in_turn(*rows))
    states = set()
    for order in itertools.permutations(history):
        state = model.initial
        for one in order:
            state = model.step(state, gong.Action(one.f, one.value, gong.UNKNOWN))
        states.add(state)
    return len(states)


def test_the_order_of_a_dictionary_counts_only_if_a_method_iterates_over_it():
    assert states_after_all_orders(Seats, [("book", [seat, "Ann"], True) for seat in "abc"]) == 1
    assert states_after_all_orders(Stock, [("add", [item, 1], None) for item in "abc"]) == 1
    assert states_after_all_orders(Groups, [("join", [n, "Ann"], None) for n in range(3)]) == 1
    assert states_after_all_orders(Cache, [("put", [key, 1], None) for key in "abc"]) == 6


@pytest.mark.medium
@pytest.mark.parametrize("make", [dict, Counter, lambda: defaultdict(int)])
@pytest.mark.parametrize(
    "first",
    [
        "next(iter(d))", "[*d.keys()][0]", "[*d.items()][0][0]", "[*dict(d)][0]", "[*{**d}][0]",
        "[*d.copy()][0]", "[*({} | d)][0]", "[*(d | {})][0]", "[*reversed(d)][-1]",
        "'ab'[[*d.values()][0] - 1]", "'ba'[d.popitem()[1] - 1]",
    ],
)  # fmt: skip
def test_each_way_to_see_the_order_of_a_dictionary_is_noticed(first, make):
    class Ordered:
        def __init__(self):
            self.d = make()

        def put(self, key):
            self.d[key] = " ab".index(key)

        def first(self):
            return eval(first, {"d": self.d})

    for a, b in ("ab", "ba"):
        assert check(Ordered, ("put", a, None), ("put", b, None), ("first", None, a))
        assert not check(Ordered, ("put", a, None), ("put", b, None), ("first", None, b))


@pytest.mark.slow
def test_keys_are_checked_in_worker_processes():
    rows = [("book", ["1A", "Ann"], True), ("holder", "1A", "Ann"), ("holder", "1A", None)]
    history = [
        operation(3 * key + n, *row, call=6 * key + 2 * n, return_=6 * key + 2 * n + 1, key=key)
        for key in range(4)
        for n, row in enumerate(rows if key == 3 else rows[:2])
    ]
    with ProcessPoolExecutor(1) as executor:
        assert formal.check(history[:-1], gong.model_of(Seats), executor=executor)
        found = formal.check(history, gong.model_of(Seats), executor=executor).counterexample
    assert found.key == 3


def test_the_page_shows_what_its_example_finds(tmp_path):
    page = (Path(__file__).parents[5] / "docs/histories/writing-a-model.md").read_text()
    section = page.partition("## An ordinary class")[2]
    for name, language in (("seats.py", "python"), ("history.jsonl", "jsonl")):
        (tmp_path / name).write_text(section.partition(f"```{language}\n")[2].partition("```")[0])
    model = gong.find_model(str(tmp_path / "seats.py"))
    found = formal.check(gong.load(tmp_path / "history.jsonl"), model).counterexample
    assert f"is a *{found.anomaly}*" in section


def test_an_undecided_check_says_how_the_class_could_be_faster():
    class Points(Seats):
        def seats(self):
            return sorted(self.taken)

    history = in_turn(("book", ["1A", "Ann"], True), ("seats", None, ["1A"]))
    undecided = gong.Undecided("the time limit was reached")
    mark, order = lint(history, gong.model_of(Points), undecided)
    assert mark.startswith("Points.seats has no code that changes the object")
    assert "iterates over self.taken" in order
    assert lint(history[:1], gong.model_of(Seats), undecided) == []


def test_an_update_whose_calls_happen_to_change_nothing_is_not_called_read_only():
    class Store(Seats):
        def delete(self, seat):
            return self.taken.pop(seat, None)

    history = in_turn(("book", ["1A", "Ann"], True), ("delete", "2B", None))
    assert lint(history, gong.model_of(Store), gong.Undecided("the time limit was reached")) == []


def test_a_state_is_shown_by_its_attributes():
    model = gong.model_of(Bank)
    assert model.describe_state(model.initial) == 'Bank(balances={"a": 50, "b": 50, "c": 50})'


def test_a_recording_takes_its_methods_from_the_class_and_orders_named_arguments():
    recording = gong.record(Seats(), Seats)
    recording.object.book(name="Ann", seat="1A")
    recording.object.holder("1A")
    assert [one.value for one in recording.operations] == [["1A", "Ann"], "1A"]
    assert formal.check(recording, gong.model_of(Seats))


def test_a_skipped_parameter_is_recorded_with_its_default():
    class Client:
        def put(self, a, b=2, timeout=1, c=3, d=4): ...

    recording = gong.record(Client(), {"put": "store"})
    recording.object.put(1, c=9, timeout=5)
    assert recording.operations[0].value == [1, 2, 9]
