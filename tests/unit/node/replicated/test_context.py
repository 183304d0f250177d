"""Methods run in the context of the code that has opened the member, once all members can do that."""

import asyncio  # noqa: TID251 - applications use it
import decimal
from contextvars import Context, ContextVar
from random import Random

import msgspec
import pytest
import trio

import gong
from gong.harness.cluster.network.ports import free_ports
from gong.node.replicated.calls import Calls
from gong.node.replicated.context import MethodContext
from gong.node.replicated.offers import FIRST_OFFER_TIMEOUTS, Offers, Roster
from gong.node.replicated.state import ObjectState
from tests.support.processes import TIMEOUT_S

CURRENCY = ContextVar("currency", default="none")


def rounded():
    return f"{decimal.Decimal('0.125').quantize(decimal.Decimal('0.01'))} {CURRENCY.get()}"


class Till:
    def __init__(self):
        self.first = self.loaded = rounded()

    def __getstate__(self):
        return {"first": self.first}

    def __setstate__(self, state):
        self.first, self.loaded = state["first"], rounded()

    def charge(self):
        return rounded()

    @gong.read_only
    def quote(self):
        return {self.first, self.loaded, rounded()}


def application():
    context = Context()
    context.run(decimal.setcontext, decimal.Context(rounding=decimal.ROUND_HALF_UP))
    context.run(CURRENCY.set, "EUR")
    return context


@pytest.mark.slow
@pytest.mark.parametrize("loop", ["trio", "asyncio", "blocking"])
def test_every_loop_gives_the_results_of_the_plain_class(loop, tmp_path):
    members = {1: f"127.0.0.1:{free_ports(1, Random())[0]}"}
    options = {"me": 1, "directory": tmp_path, "timeout_s": TIMEOUT_S, "release": 1}

    async def use():
        async with gong.open_replicated(Till, members, **options) as replica:
            decimal.getcontext().rounding = decimal.ROUND_DOWN  # too late for the methods
            return {await replica.object.charge(), *await replica.object.quote()}

    def block():
        with gong.open_replicated(Till, members, **options) as replica:
            return {replica.object.charge(), *replica.object.quote()}

    run = {"trio": lambda: trio.run(use), "asyncio": lambda: asyncio.run(use()), "blocking": block}
    for _ in ("new", "from its snapshot"):
        assert application().run(run[loop]) == {"0.13 EUR"}


def offers_of(member):
    return Offers(Calls(Till), 0, Roster(member, lambda: (1, 2, 3)))


def as_in_0_11(member):
    announcement = msgspec.json.decode(offers_of(member).due())
    del announcement["offer"]["required"]["#context"]
    return msgspec.json.encode(announcement)


def test_the_context_holds_only_while_all_members_have_offered_it():
    calls = Calls(Till)
    roster = Roster(1, lambda: (1, 2, 3))
    state = ObjectState(calls, context=MethodContext(application()), roster=roster)

    def charge_after(*announcements):
        for announcement in announcements:
            state.offers.take(announcement)
        while (due := state.offers.due()) is not None:
            state.offers.take(due)
        if not state.exists:
            state.execute(state.missing(Till()))
        return calls.result(Context().run(state.execute, calls.encode("charge", (), {})))

    assert charge_after(*map(as_in_0_11, (1, 2, 3))) == "0.12 none"
    assert not state.offers.awaits_context()
    state.offers.pass_time(2 * FIRST_OFFER_TIMEOUTS)
    assert charge_after(offers_of(2).due()) == "0.12 none"
    assert charge_after(offers_of(3).due()) == "0.13 EUR"
    state.restore(state.decode(state.encode(state.capture())))
    assert state.offers.is_in_context
    assert charge_after(as_in_0_11(2)) == "0.12 none"


def test_the_first_calls_wait_only_for_a_while_for_a_member_without_an_offer():
    offers = offers_of(1)
    offers.take(offers.due())
    offers.take(offers_of(2).due())
    assert offers.awaits_context()
    assert offers.due() is None
    offers.pass_time(FIRST_OFFER_TIMEOUTS)
    offers.take(offers.due())
    assert offers.is_in_context
    assert not offers.awaits_context()
