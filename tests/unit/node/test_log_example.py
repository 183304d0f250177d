"""The box offices of the manual are linearizable when each serves several customers at once."""

from itertools import count

import pytest
import trio

import gong
from gong.history import Recorder, pair
from tests.support.history.examples import example

SEATS = 10


@pytest.mark.slow
async def test_concurrent_sales_and_plans_are_linearizable(tmp_path):
    module = example("replicated_log")
    members = module.free_addresses(3)
    recorder = Recorder(None, count().__next__, keep_events=True)
    processes = count()

    async def visit(office, seat, customer):
        """A sale is a compare-and-set on a free seat, and a look at the plan is a get."""
        call = recorder.invoke(next(processes), "cas", [None, customer], key=str(seat))
        if await office.sell(seat, customer):
            recorder.ok(call, call.value)
        else:
            recorder.fail(call, "mismatch")
        call = recorder.invoke(next(processes), "get", key=str(seat))
        recorder.ok(call, (await office.plan()).get(seat))

    async with (
        gong.open_log(members, me=1, directory=tmp_path) as first,
        gong.open_log(members, me=2, directory=tmp_path) as second,
        gong.open_log(members, me=3, directory=tmp_path) as third,
    ):
        offices = [module.Office("office", log) for log in (first, second, third)]
        for seat in range(SEATS):
            async with trio.open_nursery() as nursery:
                for number in range(9):  # some customers try twice
                    nursery.start_soon(visit, offices[number % 3], seat, f"customer {number % 7}")
    operations = pair(enumerate(recorder.events)).operations
    assert len(operations) == 2 * 9 * SEATS
    gong.assert_linearizable(operations, gong.find_model("kv"))
