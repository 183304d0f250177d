"""Replicate a class, kill its leaders, and check the history against that same class.

gong run examples/replicated/seats.py                      kills leaders for 15 seconds
gong search examples/replicated/seats.py:search --time 2m  tries all kinds of fault
"""

import asyncio
import logging
import sys
from dataclasses import replace

import gong
from server import open_member, serve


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
    async with open_member(Seats) as replica:
        await serve(replica)


if __name__ == "__main__":  # a member does not need the test below
    logging.basicConfig(level=logging.INFO)
    sys.exit(asyncio.run(main()))

from adapter import Client, Members
from gong.harness.workloads import reserve


class SeatsClient(Client):
    def book(self, seat, name):
        return self.call("book", seat, name)

    def cancel(self, seat):
        return self.call("cancel", seat)

    def holder(self, seat):
        return self.call("holder", seat)


class BoxOffices(Members):
    program, kind, client_class = __file__, Seats, SeatsClient


def read(context):
    return gong.Request("holder", value=context.random.choice("ABCD"))


def update(context):
    seat, name = context.random.choice("ABCD"), f"guest {context.serial}"
    if context.random.random() < 0.6:
        return gong.Request("book", value=[seat, name])
    return gong.Request("cancel", value=seat)


# Three clients only read, so that they go on while updates are stuck.
load = reserve((3, read), rest=update)
final = [gong.Request("holder", value=seat) for seat in "ABCD"]
search = gong.Test(
    system=BoxOffices, workload=gong.Workload(load, model=Seats, final=final), clients=9
)
test = replace(search, faults=["kill-leader"], rate=200, time_limit_s=15)
