"""A cluster in one process, of which it is known which part is down, when, and with which errors.

Its load lasts for a minute. A fault lasts from second 10 for `down_s`, and a second one from second 40
to 41. The history and the probes after healing go through gong's own code.
"""

from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import count
from math import inf
from random import Random
from types import SimpleNamespace
from typing import Literal

import trio
from trio.testing import MockClock

import gong
from gong.harness.cluster.clients import NO_ANSWER
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.progress import check_progress
from gong.harness.run.checks.recovery import check_recovery, check_suspects
from gong.harness.run.checks.refusals import predictions_of
from gong.harness.run.checks.servers import check_outages
from gong.harness.run.observations import Healed, Observed
from gong.harness.run.phases.replica_recovery import ReplicaRecovery, rotating
from gong.harness.run.rows import findings_of
from gong.harness.run.topology import REPLICAS
from gong.harness.stats.limits import judge
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.harness.workloads import Request, play
from gong.harness.workloads.load import Answered, load_of
from gong.history import Fail, Info, Ok, Recorder, load

NODES = ("n1", "n2", "n3")
KEYS = ("a", "b", "c", "d")
FAULT, SECOND_FAULT, END = 10.0, 40.0, 60.0
PATIENCE_S = 30.0
_STOCK = 10
_TOOK_S = 0.004


class SoldOutError(Exception):
    pass


class Shop:
    def __init__(self, stock):
        self.left = stock

    def put(self, buyer):
        if not self.left:
            raise SoldOutError(buyer)
        self.left -= 1

    @gong.read_only
    def get(self):
        return self.left


@dataclass(frozen=True, kw_only=True)
class Truth:
    """What is wrong with the cluster, and how its clients behave."""

    seed: int = 0
    part: Literal["nothing", "all", "reads", "writes", "shard", "key", "node", "node's writes"]
    """Of a shard or a key, only the writes are down."""
    period: Literal["fault", "between faults", "until healing", "forever", "after the load"]
    down_s: float = 4.0
    symptom: Literal["refusal", "error", "timeout", "delay", "conflict"] = "error"
    clients: int = 6
    timeout_s: float = 1.0
    rate: float = 20.0
    names_nodes: bool = True
    names_shards: bool = False
    conflicts: float = 0.0
    """The share of the writes that fail by chance."""
    has_primary: bool = False
    """Whether only one node serves writes. The first fault moves that role."""
    begins_at_one_node: bool = False
    """Whether all requests before the first fault go to the first node, as those of a drill may."""
    shop: Literal["", "well stocked", "sells out", "one key sells out"] = ""

    @property
    def span(self):
        return {
            "fault": (FAULT, FAULT + self.down_s),
            "between faults": (FAULT, SECOND_FAULT),
            "until healing": (END - 10, END + 10),
            "forever": (FAULT, inf),
            "after the load": (END, inf),
        }[self.period]

    def is_down(self, request, node, time):
        is_write = request.f == "put"
        is_hit = {
            "nothing": False,
            "all": True,
            "reads": not is_write,
            "writes": is_write,
            "shard": is_write and _shard_of(request.key) == 1,
            "key": is_write and request.key == "b",
            "node": node == "n1",
            "node's writes": is_write and node == "n1",
        }[self.part]
        return is_hit and self.span[0] <= time < self.span[1]


def _shard_of(key):
    return KEYS.index(key) % 2


class Cluster:
    """Runs the load when it is created."""

    def __init__(self, truth, directory):
        self.truth, self._random, self._now = truth, Random(truth.seed), 0.0
        self._values, self._stamps = count(), count(1)
        stock = 10**6 if truth.shop == "well stocked" else _STOCK
        self._left = dict.fromkeys(KEYS, stock)
        model = gong.model_of(Shop, stock) if truth.shop else "kv"
        self._workload = gong.Workload(lambda _: self._request(), model=model)
        self._recovery = ReplicaRecovery(
            self._workload,
            nodes=len(NODES),
            is_pure=False,
            has_faults=lambda: self._now >= FAULT,
            predictions=lambda: predictions_of(self._workload, self.history, None),
        )
        self._recovery.rest = load_of(self._workload.load)
        path = directory / "history.jsonl"
        path.unlink(missing_ok=True)
        header = {"concurrency": truth.clients}
        with Recorder(path, lambda: int(self._now * 1e9), header=header) as self._recorder:
            self._load()
        self.history = load(path)

    def stats(self, **limits):
        """Return the outcome of `gong stats` with these limits."""
        source, given = Source(name="history"), Limits(**limits)
        measured = measure(source, self.history, is_compared=False, is_plotted=False, limits=given)
        return judge([measured], [], given).outcome

    def findings(self, **options):
        """Heal the cluster, probe it, and return what the checks of a run find."""
        timeline = Timeline(self.history)
        healing = trio.run(self._probe, clock=MockClock(autojump_threshold=0))
        run = SimpleNamespace(
            test=SimpleNamespace(own_workload=self._workload),
            options=RunOptions(**options),
            observed=Observed(healing=healing),
            topology=REPLICAS,
            nodes=NODES,
            history=self.history,
            verdict=gong.check(self.history, self._workload.model) if self.truth.shop else None,
            timeline=timeline,
            figures=Figures(timeline),
            more_time="",
        )
        checks = [check_outages, check_recovery, check_suspects]
        checks += [check_progress] if run.options.progress_within_s else []
        return [*findings_of(each for check in checks for each in check(run))]

    def _request(self):
        key = self._random.choice(KEYS)
        is_sold_here = self.truth.shop != "one key sells out" or key == "b" or self._now >= END
        if self._random.random() < 0.5 and is_sold_here:
            return Request("put", key, next(self._values))
        return Request("get", key)

    def _respond(self, request, node):
        """Return the time that a request takes, the type of its response, and its result or error."""
        truth, now = self.truth, self._now
        if truth.is_down(request, node, now):
            left_s = truth.span[1] - now
            if truth.symptom == "delay" and left_s < truth.timeout_s:
                return left_s + _TOOK_S, Ok, request.value
            return {
                "refusal": (_TOOK_S, Fail, "NotLeader: no leader"),
                "error": (_TOOK_S, Info, "RuntimeError: read-only"),
                "conflict": (_TOOK_S, Fail, "conflict"),
            }.get(truth.symptom, (truth.timeout_s, Info, NO_ANSWER))
        if request.f == "get":
            return _TOOK_S, Ok, self._left[request.key]
        if truth.has_primary and node != NODES[now >= FAULT]:
            return _TOOK_S, Fail, "NotLeader: not the primary"
        if self._random.random() < truth.conflicts:
            return _TOOK_S, Fail, "conflict"
        if truth.shop and not self._left[request.key]:
            return _TOOK_S, Info, "RemoteError: SoldOutError: none left"
        self._left[request.key] -= bool(truth.shop)
        return _TOOK_S, Ok, request.value

    def _load(self):
        truth, recorder, order = self.truth, self._recorder, count()
        free, due = [*range(truth.clients)], []

        def at(time, action, *arguments):
            heappush(due, (time, next(order), action, arguments))

        def call():
            if not free:
                return
            process, request = free.pop(0), self._request()
            node = NODES[process % truth.clients % len(NODES)]
            if truth.begins_at_one_node and self._now < FAULT:
                node = NODES[0]
            named = node if truth.names_nodes else None
            invocation = recorder.invoke(
                process, request.f, request.value, key=request.key, node=named
            )
            took_s, kind, content = self._respond(request, node)
            at(self._now + took_s, respond, request, invocation, kind, content)

        def respond(request, invocation, kind, content):
            extra = {"node": invocation.node or None}
            if kind is Ok and truth.names_shards:
                extra["stamp"] = _shard_of(request.key), next(self._stamps)
            record = {Ok: recorder.ok, Fail: recorder.fail, Info: recorder.info}[kind]
            self._recovery.follow(Answered(request, record(invocation, content, **extra)))
            free.append(invocation.process + truth.clients * (kind is Info))

        faults = (FAULT, FAULT + truth.down_s), (SECOND_FAULT, SECOND_FAULT + 1)
        for number, (start, end) in enumerate(faults, start=1):
            at(start, recorder.annotate, "nemesis", "kill", {"node": "n1", "starts": number})
            at(end, recorder.annotate, "nemesis", "restart", {"node": "n1", "ends": number})
        at(END, recorder.annotate, "nemesis", "load-ends")
        for number in range(int(END * truth.rate)):
            at((number + self._random.random()) / truth.rate, call)
        while due:
            self._now, _, action, arguments = heappop(due)
            action(*arguments)

    async def _probe(self):
        def client_of(node):
            async def perform(request):
                self._now = END + trio.current_time()
                took_s, kind, content = self._respond(request, node)
                await trio.sleep(took_s)
                content = {"value" if kind is Ok else "error": content}
                named = node if self.truth.names_nodes else None
                return kind(process=0, f=request.f, node=named, **content)

            return perform

        by_node, recovery = {node: client_of(node) for node in NODES}, self._recovery
        workers = [rotating([*by_node.values()]) for _ in range(2)]
        await play(recovery.probes(0, PATIENCE_S), workers, random=self._random)
        unserved = [*recovery.unserved(), *await recovery.retry(workers, by_node)]
        return Healed(probed=recovery.probed, unserved=unserved)
