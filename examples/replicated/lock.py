"""A replicated lock with a lease and fencing tokens.

    gong run examples/replicated/lock.py                      kills and pauses leaders
    gong search examples/replicated/lock.py:search --time 2m  tries all kinds of fault

A client holds the lock for LEASE_S from the moment at which it called `acquire`, and calls that
again to renew the lease. A paused client may overstay, so it sends its token with every write, and
the protected resource refuses a token that is lower than one that it has seen.

A replicated method must not read a clock. The leader therefore measures the lease, and ends it
with an ordinary call. The members' clocks need to run at the same speed, but may show any time.
"""

import asyncio
import logging
import sys
from collections import defaultdict
from contextlib import suppress
from itertools import pairwise

import gong
from server import open_member, serve

LEASE_S = 0.5


class Lock:
    def __init__(self):
        self.holder = None
        self.token = 0  # counts the holders
        self.lease = 0  # counts their renewals too

    def acquire(self, name):
        if self.holder is None:
            self.holder, self.token = name, self.token + 1
        if self.holder != name:
            return False
        self.lease += 1
        return self.token

    def release(self, name):
        if self.holder != name:
            return False
        self.holder = None
        return self.token

    def expire(self, lease):
        if lease == self.lease:  # otherwise it was renewed meanwhile
            self.holder = None

    @gong.read_only
    def current_lease(self):
        return None if self.holder is None else self.lease


async def expire_leases(replica):
    """End each lease that the leader has seen for LEASE_S. A new leader starts to count anew."""
    while True:
        with suppress(gong.Rejected, gong.Indeterminate):  # `expire` is safe to repeat
            async with replica.leading():
                version = replica.version
                if lease := await replica.object.current_lease():
                    await asyncio.sleep(LEASE_S)
                    await replica.object.expire(lease)
                else:
                    await replica.changed(version)


async def main():
    async with (
        open_member(Lock) as replica,
        asyncio.TaskGroup() as tasks,
    ):
        tasks.create_task(expire_leases(replica))
        await serve(replica)


if __name__ == "__main__":  # a member does not need the test below
    logging.basicConfig(level=logging.INFO)
    sys.exit(asyncio.run(main()))

from adapter import Client, Members


class LockClient(Client):
    def acquire(self, name):
        return self.call("acquire", name)

    def release(self, name):
        return self.call("release", name)


class LockServers(Members):
    program, kind, client_class = __file__, Lock, LockClient


def request(context):
    # The names change every two seconds, as if their clients had crashed.
    name = f"{context.random.choice('AB')}{context.time // 2:.0f}"
    return gong.Request(context.random.choice(["acquire"] * 4 + ["release"]), value=name)


def leases_do_not_overlap(history):
    """The history lacks the leader's calls of `expire`, so the class cannot be its model."""
    grants, released, perhaps_released = defaultdict(list), set(), set()
    for call in history.operations:
        if call.f == "release" and call.outcome is gong.Outcome.UNKNOWN:
            perhaps_released.add(call.value)
        elif call.f == "release" and call.outcome is gong.Outcome.OK:
            released.add(call.output)
        elif call.outcome is gong.Outcome.OK and call.output:
            grants[call.output].append(call)
            if call.value != (first := grants[call.output][0]).value:
                yield [first, call], f"two clients got token {call.output}"
    for old, new in pairwise(sorted(grants)):
        last = max(grants[old], key=lambda call: call.call_time)
        first = min(grants[new], key=lambda call: call.return_time)
        held_s = 0 if old in released or last.value in perhaps_released else LEASE_S
        if first.return_time < last.call_time + held_s * 1e9:
            yield [last, first], f"token {new} was granted before the lease of token {old} ended"


final = gong.Request("acquire", value="the last client")
workload = gong.Workload(request, invariants=[leases_do_not_overlap], final=final)
faults = ["kill-leader", "pause-leader"]
test = gong.Test(system=LockServers, workload=workload, faults=faults, rate=100, time_limit_s=15)
search = gong.Test(system=LockServers, workload=workload)
