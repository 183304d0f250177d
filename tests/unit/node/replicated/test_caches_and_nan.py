"""A cache or a NaN gives the results of the plain object on every member, or is refused by name."""

import math
from dataclasses import dataclass
from functools import cache, cached_property, lru_cache

import pytest

import gong
from gong.node.replicated.calls import Calls
from gong.node.replicated.values import encode
from tests.support.node.object_log import Log


class Cart:
    def __init__(self):
        self.prices = [1]

    def add(self, price):
        self.prices.append(price)

    @cached_property
    def total(self):
        return sum(self.prices)

    def fix(self):
        return self.total

    @gong.read_only
    def show(self):
        return self.total

    @gong.read_only
    def of_another(self, *, has_cycle):
        other = Cart()
        other.cycle = other if has_cycle else None
        return other.total


async def test_a_read_never_fills_a_cached_property_even_if_it_is_not_sampled():
    log = Log(Cart, size=2)
    log[1].state._audit_bytes = 0
    with pytest.raises(RuntimeError, match=r"Cart.show .* cached_property total"):
        log.call(1, "show")
    assert log.call(1, "of_another", has_cycle=False) == 1
    assert log.call(1, "of_another", has_cycle=True) == 1
    log.call(1, "add", 2)
    assert log.call(1, "fix") == 3
    log.call(1, "add", 4)
    log.save(2)
    log.start(2, Cart)
    assert log.call(1, "show") == log.call(2, "show") == 3
    assert len(log.digests()) == 1


def total(self):
    return sum(self.prices)


def captured(self):
    return sum(self.prices[index] for index in (0,))


@pytest.mark.parametrize(
    "member", [cache(total), lru_cache(8)(captured), property(cache(total))], ids=range(3)
)
def test_a_method_whose_cache_lies_outside_the_instance_is_refused(member):
    kind = type("Cached", (Cart,), {"_sum": member})
    for calls in (Calls(kind), Calls(Cart, [kind])):
        with pytest.raises(gong.NotEncodable, match="Cached, whose method _sum keeps a cache"):
            encode(calls.classes, [kind()], ["it"])


def test_a_cache_that_cannot_see_a_change_is_allowed():
    @dataclass(frozen=True)
    class Frozen:
        prices: tuple
        total = cache(total)

    class Pure(Cart):
        square = cache(lambda _self, number: number * number)
        static = staticmethod(cache(total))

    assert encode(Calls(Pure, [Frozen]).classes, [Pure(), Frozen((1,))], ["a", "b"])


class Readings:
    def __init__(self):
        self.values, self.counts = [], {}

    def add(self, value):
        self.values.append(value)
        self.counts[value] = self.counts.get(value, 0) + 1

    def compute(self):
        self.add(math.inf - math.inf)

    def look(self, value):
        places = [self.values.index(each) for each in self.values]
        return places, [self.counts.get(each) for each in self.values], value in self.values


async def test_a_nan_is_found_by_its_identity_also_after_a_snapshot():
    log, plain = Log(Readings, size=2), Readings()
    steps = [("add", math.nan), ("compute",), ("add", 1.5), ("add", float("nan")), ("compute",)]
    for method, *arguments in (*steps, ("add", math.nan), ("add", (math.nan,))):
        getattr(plain, method)(*arguments)
        log.call(1, method, *arguments)
        log.save(2)
        log.start(2, Readings)
        for me in log.ids:
            for value in (math.nan, float("nan")):
                assert log.call(me, "look", value) == plain.look(value)
        assert len(log.digests()) == 1
