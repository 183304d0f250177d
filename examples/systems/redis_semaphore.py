"""Test that the Redlock classes of redis-semaphore admit no more holders than their limit.

This needs `redis-server`, and `npm install redis-semaphore@5.8.0 ioredis@6` in this directory or
in one above it.

gong search examples/systems/redis_semaphore.py --time 300          RedlockSemaphore
gong search examples/systems/redis_semaphore.py:mutex --time 300    RedlockMutex

The servers sync every write and have correct clocks, as the Redlock algorithm requires.
"""

from dataclasses import replace
from pathlib import Path

import gong


class Semaphore(gong.System):
    limit = 2

    def command(self, node):
        address = ["--bind", node.host, "--port", str(node.port()), "--protected-mode", "no"]
        return ["redis-server", *address, "--appendonly", "yes", "--appendfsync", "always"]

    def client(self, node):
        program = Path(__file__).with_name("redis_semaphore_client.js")
        servers = [server.address() for server in node.all]
        return gong.ProgramClient(["node", program, str(self.limit), *servers], chooses_node=True)


class Mutex(Semaphore):
    limit = 1


def hold(context):
    return gong.Request("hold", value=context.random.randrange(20, 120))


def workload(limit):
    def holders_are_limited(history):
        holds = [op for op in history.operations if op.outcome is gong.Outcome.OK and op.output]
        for start, _ in (operation.output for operation in holds):
            holders = [other for other in holds if other.output[0] <= start < other.output[1]]
            if len(holders) > limit:
                yield holders, f"{len(holders)} clients held a permit, but the limit is {limit}"

    return gong.Workload(hold, invariants=[holders_are_limited])


test = gong.Test(system=Semaphore, workload=workload(Semaphore.limit), faults=["all"], clients=5)
mutex = replace(test, system=Mutex, workload=workload(Mutex.limit))
