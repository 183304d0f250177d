"""Bursts: the shapes in which sessions can be caught out of order."""

from collections import Counter
from random import Random

from gong.harness.store.bursts import BURST, MEAN, Bursts
from gong.harness.workloads.load import Answered, Context, Request
from gong.harness.workloads.per_client import seeded
from gong.history import Ok
from gong.node.wire.kv import Cas, Get, Operation, Put


def shape(burst: list[Operation]) -> str:
    return "".join(type(operation).__name__[0] for operation in burst)


def bursts(keys: int, count: int = 400) -> list[list[Operation]]:
    load = seeded(Bursts(tuple(f"k{n}" for n in range(keys))), seed=1, clients=2)
    return [burst for _, burst in drawn(load, [0, 1] * (count // 2))]


def drawn(load, clients):
    for client in clients:
        request, load = load.next(Context(0, Random(1), (client,), (0, 1)))
        yield client, request.value


def test_every_shape_comes_in_both_orders_of_its_keys() -> None:
    found = bursts(keys=2)
    shapes = Counter(map(shape, found))
    assert {"PP", "GG", "PGG", "CC"} <= set(shapes)
    for kind in ("PP", "GG"):
        pairs = {tuple(each.key for each in burst) for burst in found if shape(burst) == kind}
        assert {("k0", "k1"), ("k1", "k0")} <= pairs
    locks = [burst for burst in found if shape(burst) == "CC" and burst[0].key != burst[1].key]
    assert sum(burst[0].key < burst[1].key for burst in locks) > 0.9 * len(locks)  # a few are mixed


def test_every_written_value_is_unique() -> None:
    written = [
        operation.value if isinstance(operation, Put) else operation.new
        for burst in bursts(keys=5)
        for operation in burst
        if isinstance(operation, Put | Cas)
    ]
    assert len(written) == len(set(written))


def test_one_key_is_enough_for_bursts_and_the_mean_is_about_what_it_says() -> None:
    assert {type(each) for burst in bursts(keys=1) for each in burst} == {Get, Put, Cas}
    lengths = [len(burst) for burst in bursts(keys=5)]
    assert MEAN - 1 < sum(lengths) / len(lengths) < MEAN + 1


def test_the_bursts_of_a_client_do_not_depend_on_timing():
    def bursts_in(order):
        load = seeded(Bursts(("k0", "k1", "k2")), seed=1, clients=2)
        return sorted(drawn(load, order), key=lambda each: each[0])

    assert bursts_in([0, 1] * 10) == bursts_in([1] * 10 + [0] * 10)


def test_a_cas_expects_the_value_that_was_seen_last():
    load, context = Bursts(("k0",)), Context(0, Random(1), (0,), (0,))
    for seen, expected in (({}, None), ({"k0": "v"}, "v"), ({}, "v"), ({"k0": None}, None)):
        load = load.update(Answered(Request(BURST), Ok(process=0, f=BURST, value=seen)), context)
        operations = [each for _ in range(20) for each in load.next(context)[0].value]
        assert {each.old for each in operations if isinstance(each, Cas)} == {expected}
