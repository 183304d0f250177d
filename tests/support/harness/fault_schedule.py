"""A fake cluster, and a schedule that injects faults into it."""

from functools import partial
from random import Random

import trio

from gong.harness.cluster.leadership import Leadership
from gong.harness.cluster.network.direct import Direct
from gong.harness.concurrency.waiting import notify
from gong.harness.faults import KINDS, FaultStats, Target
from gong.harness.faults.execution.schedule import Schedule
from gong.harness.faults.plan import PlannedFault
from gong.harness.workloads.gate import Gate
from gong.history import Recorder


class Links(Direct):
    def __init__(self):
        self.cuts, self.slowed = set(), {}

    def cut(self, source, target):
        self.cuts.add((source, target))

    def slow(self, source, target, *, delay_s, **_):
        self.slowed[source, target] = delay_s

    def heal(self):
        self.cuts, self.slowed = set(), {}


class Cluster:
    """Node 2 leads. Another node takes over `failover_s` after it has been asked to."""

    nodes = (1, 2, 3)
    finished = ()

    def __init__(self, *, failover_s=1.0, restart_s=0.0):
        self.network, self.down, self.graces_s = Links(), set(), []
        self._failover_s, self._restart_s = failover_s, restart_s

    def named(self, node):
        return {"node": f"n{node}"}

    def is_up(self, node):
        return node not in self.down

    def has_finished(self, node):
        return node in self.finished

    def kill(self, node):
        self.down.add(node)

    async def start(self, *nodes, grace_s=0):
        self.graces_s += [grace_s] * len(nodes)
        await trio.sleep(self._restart_s if nodes else 0)
        self.down -= set(nodes)

    async def wait_leader(self):
        return 2

    def leads(self, node):
        return node == 2

    def leadership(self, *_):
        elected = trio.current_time() + self._failover_s
        return Leadership(
            has_successors=lambda: trio.current_time() >= elected,
            wait_successors=partial(trio.sleep, self._failover_s),
        )

    async def settle(self):
        pass

    def check_alive(self):
        pass

    def pause(self, node):
        pass

    def resume(self, node):
        pass


async def _announce_changes():
    while True:
        await trio.sleep(0.02)
        notify()


class Run:
    def __init__(self, cluster, *plan, writes=trio.current_time, required=(), kinds=KINDS, **more):
        if writes is not trio.current_time or "successes" in more:  # they are functions of the time
            trio.lowlevel.spawn_system_task(_announce_changes)
        self.stored = plan
        self._recorder = Recorder(None, lambda: int(trio.current_time() * 1e9), keep_events=True)
        self.stats, self.gate = FaultStats(), Gate()
        target = Target(
            cluster=cluster,
            recorder=self._recorder,
            barrier=self.gate,
            clients=0,
            interval_s=0,
            random=Random(),
            fault_stats=self.stats,
            left_out=more.pop("left_out", ()),
            failover_bound_s=more.pop("bound_s", 10),
            progress_limits=more.pop("progress_limits", None),
        )
        self.schedule = Schedule(
            target,
            plan,
            required=required,
            kinds=kinds,
            writes=writes,
            store=lambda plan: setattr(self, "stored", plan),
            **more,
        )

    @property
    def events(self):
        return [(round(e.time / 1e9, 1), e.f, e.value.get("node")) for e in self._recorder.events]

    @property
    def annotations(self):
        return self._recorder.events

    @property
    def values(self):
        return [event.value for event in self._recorder.events]


def fault(kind, start_s, length_s, target=None, **more):
    return PlannedFault(kind=kind, start_s=start_s, length_s=length_s, target=target, **more)
