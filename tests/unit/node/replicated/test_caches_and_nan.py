"""A cache or a NaN gives the same results on every member, or is refused by name."""

import math
from dataclasses import dataclass
from functools import cache, cached_property, lru_cache

import attrs
import pytest

import gong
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
    return sum(price for _ in (0,) for price in self.prices)


@pytest.mark.medium
@pytest.mark.parametrize(
    "member", [cache(total), lru_cache(8)(captured), property(cache(total))], ids=range(3)
)
@pytest.mark.parametrize("is_nested", [False, True])
async def test_no_result_depends_on_what_a_member_has_in_an_lru_cache(member, is_nested):
    class Cached(Cart):
        _sum = member

        @gong.read_only
        def show(self):
            return self._sum() if callable(self._sum) else self._sum

        def grow(self):
            before = self.show()
            self.add(before)
            return before

    class Shop:
        def __init__(self):
            self.carts = []

        def grow(self):
            self.carts = self.carts or [Cached()]
            return self.carts[0].grow()

        @gong.read_only
        def show(self):
            return self.carts[0].show()

    kind = Shop if is_nested else Cached
    log = Log(kind, [Cached], size=2)
    for expected in (1, 2, 4):
        assert log.call(2, "grow") == expected
        assert log.call(1, "show") == 2 * expected
        log.save(2)
        log.start(2, kind, [Cached])
        assert len(log.digests()) == 1
    assert list(log[1].state.emptied_caches) == ["Cached._sum"]


async def test_a_cache_that_cannot_see_a_change_of_the_object_is_kept():
    @dataclass(frozen=True)
    class Frozen:
        prices: tuple
        total = cache(total)

    class Pure(Cart):
        square = cache(lambda _self, number: number * number)

        def use(self, frozen):
            return self.square(frozen.total())

    class Unrelated(Cart):
        _sum = cache(total)

    Unrelated()._sum()
    log = Log(Pure, [Frozen, Unrelated], size=1)
    assert log.call(1, "use", Frozen((3,))) == 9
    assert all(it.cache_info().currsize for it in (Frozen.total, Pure.square, Unrelated._sum))
    assert not log[1].state.emptied_caches


@pytest.mark.parametrize("define", [attrs.define, attrs.frozen])
async def test_no_result_depends_on_what_attrs_has_cached_in_a_slot(define):
    @define
    class Base:
        prices: list = attrs.Factory(lambda: [1])
        total = cached_property(total)

    @define
    class Slotted(Base):
        other = cached_property(captured)

        def grow(self):
            self.prices.append(self.total)
            return self.prices[-1]

        @gong.read_only
        def show(self):
            return self.total

    log = Log(Slotted, size=2)
    for expected in (1, 2, 4):
        assert log.call(2, "grow") == expected
        assert log.call(1, "show") == 2 * expected
        log.save(2)
        log.start(2, Slotted)
        assert len(log.digests()) == 1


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
