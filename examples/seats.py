"""Check two servers against an ordinary class, with the positions that they return.

    gong run examples/seats.py          etcd passes
    gong run examples/seats.py:redis    Redis with Sentinel and only snapshots loses bookings

etcd has a revision in each response. For Redis, a script counts the changes.
"""

from dataclasses import replace

import gong
from gong.harness.adapters import etcd, redis_sentinel


class Seats:
    def __init__(self):
        self.taken = {}

    def book(self, seat, name):
        return self.taken.setdefault(seat, name) == name

    def cancel(self, seat):
        return self.taken.pop(seat, None) is not None

    @gong.read_only
    def holder(self, seat):
        return self.taken.get(seat)


class EtcdSeats(etcd.Client):
    """gong's client of etcd already passes each revision to `gong.set_stamp`."""

    def book(self, seat, name):
        return self.cas(seat, None, name)

    def cancel(self, seat):
        return self.delete(seat)

    def holder(self, seat):
        return self.get(seat)


class Etcd(etcd.System):
    trust_stamps = True

    def client(self, node):
        return EtcdSeats(node.address())


COUNTED = """
local result = redis.call(unpack(ARGV))
if result == 1 then redis.call('INCR', 'changes') end
return {tonumber(redis.call('GET', 'changes') or 0), result}
"""


class RedisSeats:
    def __init__(self, client):
        self.client, self.close = client, client.close

    @property
    def served_by(self):
        return self.client.served_by

    def run(self, *command):
        changes, result = self.client.ask("EVAL", COUNTED, "0", *command)
        gong.set_stamp(changes)
        return result

    def book(self, seat, name):
        return self.run("SETNX", seat, name) == 1

    def cancel(self, seat):
        return self.run("DEL", seat) == 1

    def holder(self, seat):
        return self.run("GET", seat)


class Redis(redis_sentinel.System):
    trust_stamps = True

    def set_up(self, node):
        super().set_up(node)
        with (node.data / "server.conf").open("a") as settings:
            settings.write("appendonly no\nsave 1 1\n")  # only a snapshot each second

    def client(self, node):
        return RedisSeats(super().client(node))


def request(context):
    seat, f = context.random.choice("ABCDEFGH"), context.random.choice(["book", "cancel", "holder"])
    return gong.Request(f, value=[seat, f"guest {context.serial}"] if f == "book" else seat)


test = gong.Test(
    system=Etcd,
    workload=gong.Workload(request, model=Seats, final=[gong.Request("holder", value="A")]),
    faults=["kill-leader"],
    effect_within_s=10,
    clients=10,
    rate=300,
    time_limit_s=15,
)
redis = replace(test, system=Redis, faults=["kill-all"])
