"""A simulated program behaves the same with lazy imports as with ordinary ones."""

import sys
import time
from importlib import import_module

import pytest
import trio

from gong.harness.simulation.programs import simulate
from tests.support.user_package import user_package as user_package  # noqa: PLC0414 - a fixture

pytestmark = pytest.mark.medium

STOCK = """
from time import monotonic
SEEN = []
def count():
    SEEN.append(1)
    return len(SEEN)
"""

CASES = {
    "module": ("lazy import parts.stock", "parts.stock.count()"),
    "function": ("lazy from parts.stock import count", "count()"),
    "variable": ("lazy from parts.stock import SEEN", "SEEN.append(1) or len(SEEN)"),
    "clock": ("lazy from parts.stock import monotonic", "monotonic()"),
    "clock's module": ("lazy import time", "time.time()"),
    "date": ("lazy import datetime as dt", "dt.datetime.now(dt.UTC)"),
    "unused": ("lazy import not_installed", "1"),
}


def results(observe):
    """Return what each of two incarnations observes, in two runs."""

    async def main(world):
        found = []

        async def program(_):
            found.append(observe())

        host = world.host("one")
        host.start(program)
        await trio.sleep(1)
        host.crash()
        host.restart()
        await trio.sleep(1)
        return found

    return [simulate(main, seed=seed).result for seed in (1, 2)]


@pytest.mark.parametrize("is_imported_by_host", [False, True])
@pytest.mark.parametrize("case", CASES)
def test_a_lazy_import_changes_no_result(user_package, case, is_imported_by_host):
    head, expression = CASES[case]
    body = f"\ndef observe(): return {expression}"
    eager = "" if case == "unused" else head.removeprefix("lazy ")
    user_package(stock=STOCK, late=head + body, early=eager + body)

    def results_of(name):
        if is_imported_by_host:
            return results(lambda: import_module(name).observe())
        return results(import_module(name).observe)

    found = results_of("parts.late")
    assert vars(sys.modules["parts.late"]).get("monotonic", time.monotonic) is time.monotonic
    assert found == results_of("parts.early")


def test_a_lazy_import_is_not_reported_as_shared_state(user_package):
    late = """
lazy from parts.stock import monotonic
async def first(_): monotonic()
async def second(life): life.name == "one" and monotonic()
async def main(world):
    world.host("one").start(first)
    world.host("two").start(second)
    await trio.sleep(1)
import trio
"""
    user_package(stock=STOCK, late=late)
    assert simulate(import_module("parts.late").main, seed=1).notes == ()


TABLE = frozendict(calls=[])


@pytest.mark.filterwarnings("ignore::gong.harness.simulation.programs.SharedStateWarning")
def test_a_list_in_a_frozendict_is_lost_in_a_crash():
    def observe():
        TABLE["calls"].append(1)
        return len(TABLE["calls"])

    assert results(observe) == [[1, 1], [1, 1]]
