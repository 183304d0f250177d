"""A verdict does not rest on a class's shared state, its copies, its representations or its hidden changes."""

import itertools
import types
from collections import defaultdict
from decimal import Decimal

import pytest
from msgspec.structs import replace

import gong
from gong.checker import ModelError
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from tests.support.checker.classes import Seats
from tests.support.strategies import operation


def in_turn(*rows):
    return [
        operation(n, f, value, output, call=2 * n, return_=2 * n + 1)
        for n, (f, value, output) in enumerate(rows)
    ]


def vouchers(*, is_shared):
    class Vouchers:
        used = set()  # noqa: RUF012 - the mistake

        def __init__(self):
            if not is_shared:
                self.used = set()

        def redeem(self, code):
            is_new = code not in self.used
            self.used.add(code)
            return is_new

    return gong.model_of(Vouchers)


@pytest.mark.parametrize("again", [True, False])
def test_each_check_and_the_verifier_name_a_class_attribute(again):
    history = in_turn(("redeem", "A", True), ("redeem", "A", again))
    right, wrong = vouchers(is_shared=False), vouchers(is_shared=True)
    certificate = certify(history, gong.check(history, right), model="Vouchers")
    assert verify(history, certificate, right) is None
    for _ in range(2):  # the second check begins with what the first has left
        with pytest.raises(ModelError, match=r"changes the class attribute \S*Vouchers\.used"):
            gong.check(history, wrong)
    with pytest.raises(ModelError, match=r"changes the class attribute \S*Vouchers\.used"):
        verify(history, certificate, vouchers(is_shared=True))


def test_a_copy_that_differs_only_late_convicts_nobody():
    class Forgetful:
        count = 0

        def __getstate__(self):
            return {"count": self.count % 250}

        def add(self):
            self.count += 1
            return self.count

    history = in_turn(*(("add", None, n) for n in range(1, 300)))
    with pytest.raises(ModelError, match="valid for one Forgetful, but not for the copies"):
        gong.check(history, gong.model_of(Forgetful), shrink=False, engine="reference")
    assert gong.check(history, gong.model_of(Forgetful))  # the live search needs no copy here


class Box:
    value = None

    def put(self, value):
        self.value = value

    def get(self):
        return self.value


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("a", b"a"), (b"b", "b"), (5, b"5"), (1.5, b"1.5"), (1.1, Decimal("1.1")),
        (["a", "b"], [b"a", b"b"]), ({"k": "v"}, {b"k": b"v"}), ([2, 10], frozenset({2, 10})),
    ],
)  # fmt: skip
def test_another_representation_is_named(written, read):
    history = in_turn(("put", written, None), ("get", None, read))
    with pytest.raises(ModelError, match="only the representation differs"):
        gong.check(history, gong.model_of(Box))


def test_other_data_in_another_representation_is_a_violation():
    assert not gong.check(in_turn(("put", "a", None), ("get", None, b"b")), gong.model_of(Box))


@pytest.mark.parametrize("kind", [set, lambda items: items[::-1]])
def test_a_recording_knows_whether_an_order_is_that_of_a_set(kind):
    class Client(Box):
        def get(self):
            return kind(self.value)

    recording = gong.record(Client(), Box)
    recording.object.put([2, 10])
    recording.object.get()
    if kind is set:
        with pytest.raises(ModelError, match="returned a set with the same elements"):
            gong.check(recording, gong.model_of(Box))
    else:
        assert gong.check(recording, gong.model_of(Box)).caveat.startswith("This assumes that")


def test_a_list_in_a_file_may_stand_for_a_set():
    history = in_turn(("put", [2, 10], None), ("get", None, [10, 2]))
    assert "same elements in another order" in gong.check(history, gong.model_of(Box)).caveat


class Stock:
    def __init__(self):
        self.units = defaultdict(int)

    def add(self, item):
        self.units[item] += 1

    def take(self, item):
        is_there = self.units[item] > 0
        self.units[item] -= is_there
        return is_there

    @gong.read_only
    def count(self, item):
        return self.units.get(item, 0)


@pytest.mark.parametrize(("item", "is_valid"), [("rice", True), ("tea", False)])
def test_only_a_change_that_a_result_shows_needs_a_stamp_of_its_own(item, is_valid):
    rows = in_turn(("add", "tea", None), ("count", "tea", 1), ("take", item, not is_valid))
    history = [replace(o, stamp=(0, number)) for o, number in zip(rows, (1, 2, 2), strict=True)]
    model = gong.model_of(Stock)
    verdict = gong.check(history, model, trust_stamps=True)
    assert bool(verdict) == is_valid
    assert verify(history, certify(history, verdict, model="Stock"), model) is None


def test_a_result_that_no_write_explains_is_shown_with_the_expected_one():
    history = in_turn(("put", 1, None), ("get", None, 7))
    assert (
        "the model expects 1" in gong.check(history, gong.model_of(Box)).counterexample.explanation
    )


def test_a_stamped_stale_read_is_listed_with_the_write_and_the_expected_result():
    rows = [
        ("book", ["1A", "Ann"], True, 0, 10, 1), ("book", ["2B", "Bob"], True, 20, 90, 2),
        ("holder", "1A", "Ann", 30, 40, 2), ("holder", "2B", None, 35, 60, 2),
    ]  # fmt: skip
    history = [
        replace(operation(n, f, value, output, call=call, return_=end), stamp=(0, number))
        for n, (f, value, output, call, end, number) in enumerate(rows)
    ]
    found = gong.check(history, gong.model_of(Seats), trust_stamps=True).counterexample
    assert (found.operation, found.operations) == (3, (1, 3))
    assert found.anomaly == "stale read"
    assert 'the model expects "Bob"' in found.explanation


class Slot:
    __slots__ = ("value",)

    def __init__(self):
        self.value = None


def test_outside_state_on_which_no_result_depends_is_allowed_and_restored():
    log, squares, numbers = [], {}, itertools.count()

    class Squares:
        calls = 0
        count = 0

        def add(self):
            type(self).calls += 1
            log.append(next(numbers))
            self.count += 1
            return squares.setdefault(self.count, self.count**2)

    model = gong.model_of(Squares)
    for last in (4, 9):
        history = in_turn(("add", None, 1), ("add", None, last))
        verdict = gong.check(history, model)
        assert bool(verdict) == (last == 4)
        assert verify(history, certify(history, verdict, model="Squares"), model) is None
    assert (Squares.calls, log, squares) == (0, [], {})


@pytest.mark.parametrize("make", [Slot, Box, types.SimpleNamespace])
def test_outside_state_is_named_even_if_only_another_order_shows_it(make):
    shared = make()
    shared.value = None

    class Shared(Box):
        calls = 0

        def put(self, value):
            Shared.calls += 1
            shared.value = value

        def get(self):
            return shared.value

    history = in_turn(("put", 1, None), ("put", None, None), ("get", None, None))
    with pytest.raises(ModelError, match="the variable shared"):
        gong.check(history, gong.model_of(Shared))
