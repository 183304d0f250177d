"""A fake cluster that elects new leaders."""

import trio

from tests.support.harness.fault_schedule import Cluster


class Electing(Cluster):
    """An opaque cluster, which replaces a leader within a second of its isolation or its kill."""

    def __init__(self, directory):
        super().__init__()
        self._directory, self.leader, self.elected = directory, 2, []
        self.network.hits = 0

    def log_of(self, node):
        return self._directory / f"n{node}.log"

    def leads(self, node):
        return node == self.leader

    async def leaders(self):
        await trio.lowlevel.checkpoint()
        return [self.leader]

    async def elect(self):
        while True:
            await trio.sleep(0.5)
            out = self.down | {n for n in self.nodes if len(self._cut_from(n)) == 2}
            if self.leader in out and len(out) == 1:
                await trio.sleep(0.3)
                self.leader = self.leader % 3 + 1
                self.elected.append((trio.current_time(), self.leader))
                with self.log_of(self.leader).open("a") as log:
                    log.write("taking over\n")

    def _cut_from(self, node):
        return [cut for cut in self.network.cuts if cut[0] == node]
