"""Replicate a class, kill its leaders, and check the history against that same class.

gong run examples/replicated/seats.py                      kills leaders for 15 seconds
gong search examples/replicated/seats.py:search --time 2m  tries all kinds of fault
"""

import asyncio
import logging
import sys

import gong
from server import member_options, serve


class Seats:
    def __init__(self):
        self.taken = {}

    def book(self, seat, name):
        return self.taken.setdefault(seat, name) == name

    def cancel(self, seat):
        return self.taken.pop(seat, None)

    @gong.read_only
    def holder(self, seat):
        return self.taken.get(seat)


async def main():
    async with gong.open_replicated(Seats, **member_options()) as replica:
        await serve(replica)


if __name__ == "__main__":  # a member does not need the test below
    logging.basicConfig(level=logging.INFO)
    sys.exit(asyncio.run(main()))

from adapter import Client, Members


class SeatsClient(Client):
    def book(self, seat, name):
        return self.call("book", seat, name)

    def cancel(self, seat):
        return self.call("cancel", seat)

    def holder(self, seat):
        return self.call("holder", seat)


class BoxOffices(Members):
    program, client_class = __file__, SeatsClient


def request(context):
    seat, f = context.random.choice("ABCD"), context.random.choice(["book", "cancel", "holder"])
    return gong.Request(f, value=[seat, f"guest {context.serial}"] if f == "book" else seat)


final = [gong.Request("holder", value=seat) for seat in "ABCD"]
workload = gong.Workload(request, model=Seats, final=final)
test = gong.Test(
    system=BoxOffices, workload=workload, faults=["kill-leader"], rate=200, time_limit_s=15
)
search = gong.Test(system=BoxOffices, workload=workload)
