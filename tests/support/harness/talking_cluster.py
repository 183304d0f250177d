"""A fake cluster with traffic, for the faults that wait for events."""

from functools import partial

import trio

from gong.harness.cluster.network.traffic import Traffic
from gong.harness.concurrency.waiting import note_disturbance
from gong.harness.faults import KINDS
from gong.harness.faults.when import standing_plan
from tests.support.harness.fault_schedule import Cluster, Run


class Talking(Cluster):
    def __init__(self, directory):
        super().__init__()
        self._directory, self.leader = directory, 2
        self.traffic = self.network.traffic = Traffic(3)
        self.arrivals = []

    def log_of(self, node):
        return self._directory / f"n{node}.log"

    def log(self, node, text):
        with self.log_of(node).open("a") as file:
            file.write(text)

    def send(self, source, target, kind):
        self.traffic.note_sent(source, target, kind, is_reply=False)
        self.traffic.deliver(target, kind, partial(self._arrive, kind))

    def _arrive(self, kind):
        self.arrivals.append((round(trio.current_time(), 1), kind))

    def elect(self, node):
        self.leader = node
        note_disturbance()

    def leads(self, node):
        return node == self.leader

    async def leaders(self):
        return [self.leader]


async def perform(cluster, plan, script, *custom, seconds=5):
    """Carry out the plan, and call each action of the script at its time."""
    kinds = KINDS | {kind.name: kind for kind in custom}
    run, began = Run(cluster, *standing_plan(custom, 0), *plan, kinds=kinds), trio.current_time()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run.schedule.run, began + seconds)
        for at, action, *arguments in script:
            await trio.sleep_until(began + at)
            getattr(cluster, action)(*arguments)
    assert (cluster.down, cluster.network.cuts, cluster.traffic.listeners) == (set(), set(), [])
    return run
