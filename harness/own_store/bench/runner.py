"""Run one benchmark: start a cluster and its clients, warm up, and measure."""

import math
import os
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random, SystemRandom
from typing import Final

import msgspec
import trio
from msgspec import Struct

from gong.clients.pipeline import Pipeline
from gong.harness.own_store.bench.delays import configured
from gong.harness.own_store.bench.load import Keys, LoadClient, Samples, bodies
from gong.harness.own_store.bench.meter import cpu_s, filesystem, fsync_ms, peak_rss_mb
from gong.harness.own_store.bench.sessions import SessionLoad
from gong.harness.own_store.cluster import LocalCluster, open_cluster
from gong.harness.own_store.leader_observer import Observer
from gong.harness.own_store.placement import placement, spread_leaders
from gong.harness.own_store.timing import timing_of
from gong.node.delays import Delay
from gong.node.protocols import find_protocol
from gong.node.readers import Readers
from gong.node.settings import Timing

WARM_UP_S: Final = 1.0
"""Long enough to open the sessions and to run every code path once."""
FIRST_LEADER_TIMEOUT_S: Final = 20.0
REQUEST_TIMEOUT_S: Final = 5.0


class BenchError(Exception):
    """The cluster did not serve requests, so there is no measurement."""


class BenchOptions(Struct, frozen=True, kw_only=True):
    """The cluster and the load to measure."""

    protocol: str = "multipaxos"
    replicas: int = 3
    shards: int = 1
    coordination: str | None = None
    clients: int = 50
    value_bytes: int = 100
    put_fraction: float = 1.0
    conflict_fraction: float = 0.0
    """The share of operations that target a single key used by all clients."""
    zipf: float = 0.0
    """The nth of the other keys is used n ** -zipf times as often as the first."""
    in_flight: int = 1
    fan_out: int = 1
    delay_ms: float = 0.0
    """The one-way delay of every message."""
    delays: tuple[Delay, ...] = ()
    """Delays for individual links, which override `delay_ms`."""
    tls: bool = False
    time_limit_s: float = 5.0
    waits_for_a_batch: bool = True
    """Whether a command may wait for others to share its slot.

    With slow links and few clients, no others arrive, so latency comparisons should disable this.
    """


class Latency(Struct, frozen=True, kw_only=True):
    """The latency of application requests, in milliseconds."""

    p50: float
    p99: float
    max: float


class Cpu(Struct, frozen=True, kw_only=True):
    """The CPU time used during the measurement."""

    replicas: float
    client: float
    leader: float


class BenchResult(Struct, frozen=True, kw_only=True):
    """What `gong bench --json` prints."""

    ops_per_s: float
    """Application requests per second. Each consists of `fan_out` operations."""
    latency_ms: Latency
    errors: int
    operations: int
    """The number of application requests that completed during the measurement."""
    seconds: float
    clients: int
    replicas: int
    shards: int
    protocol: str
    coordination: str | None
    in_flight: int
    fan_out: int
    value_bytes: int
    put_fraction: float
    conflict_fraction: float
    zipf: float
    delay_ms: float
    delays: tuple[Delay, ...]
    cpu_s: Cpu
    cpu_us_per_op: Cpu
    leader: int
    """The process of the leader of shard 0, or the busiest process in a leaderless protocol."""
    leaders: dict[str, int]
    """The process in which the leader of each shard runs."""
    peak_rss_mb: float
    """The highest peak resident memory of any replica process."""
    filesystem: str
    fsync_ms: float
    load_average: float
    """The machine's one-minute load average before the run, which includes other programs."""


@asynccontextmanager
async def serving(
    options: BenchOptions, directory: Path
) -> AsyncIterator[tuple[LocalCluster, dict[str, int]]]:
    """Start a cluster in `directory`, and yield it with the process of each shard's leader.

    Raises BenchError or StartError.
    """
    async with open_cluster(
        replicas=options.replicas,
        shards=options.shards,
        protocol=options.protocol,
        coordination=options.coordination,
        directory=directory,
        cluster=f"bench-{SystemRandom().getrandbits(64):016x}",
        random=SystemRandom(),
        timing=_timing(options),
        settings=configured(options.delays),
        tls=options.tls,
    ) as cluster:
        await cluster.start_all()
        yield (
            cluster,
            await leaders_of(cluster, is_spread=options.shards > 1 or bool(options.delays)),
        )


async def measure(options: BenchOptions, directory: Path) -> BenchResult:
    """Start a cluster in `directory`, measure it, and stop it. Raises BenchError or StartError."""
    load_average, protocol = os.getloadavg()[0], find_protocol(options.protocol)
    sync_ms = fsync_ms(directory)
    async with serving(options, directory) as (cluster, leaders):
        samples = Samples()
        counted = await _load(options, cluster, samples)
        leading = leaders.get("0", counted.busiest)
        cluster.check_alive()
        if cluster.unexpected_ends:
            raise BenchError("; ".join(cluster.unexpected_ends))
        if not samples.latencies_ns:
            raise BenchError(f"no request was answered in {options.time_limit_s} s")
        return BenchResult(
            ops_per_s=round(len(samples.latencies_ns) / counted.seconds, 1),
            latency_ms=_latency(samples),
            errors=samples.errors,
            operations=len(samples.latencies_ns),
            seconds=round(counted.seconds, 3),
            clients=options.clients,
            replicas=options.replicas,
            shards=options.shards,
            protocol=options.protocol,
            coordination=(options.coordination or "fast")
            if "coordination" in protocol.options
            else None,
            in_flight=options.in_flight,
            fan_out=options.fan_out,
            value_bytes=options.value_bytes,
            put_fraction=options.put_fraction,
            conflict_fraction=options.conflict_fraction,
            zipf=options.zipf,
            delay_ms=options.delay_ms,
            delays=options.delays,
            cpu_s=counted.cpu(leading, 1.0, digits=2),
            cpu_us_per_op=counted.cpu(leading, 1e6 / len(samples.latencies_ns), digits=1),
            leader=leading,
            leaders=leaders,
            peak_rss_mb=round(max(peak_rss_mb(pid) for pid in cluster.pids.values()), 1),
            filesystem=filesystem(directory),
            fsync_ms=round(sync_ms, 3),
            load_average=round(load_average, 2),
        )


def _timing(options: BenchOptions) -> Timing:
    """Return timeouts that are long enough for the slowest link."""
    slowest_ms = max([options.delay_ms, *(delay.ms for delay in options.delays)])
    timing = timing_of(
        replicas=options.replicas * options.shards, protocol=options.protocol, delay_ms=slowest_ms
    )
    return msgspec.structs.replace(
        timing,
        delay_ms=options.delay_ms,
        batch_wait_ticks=timing.batch_wait_ticks if options.waits_for_a_batch else 0,
    )


async def leaders_of(cluster: LocalCluster, *, is_spread: bool = False) -> dict[str, int]:
    """Wait until every shard has a leader, and return the process of each.

    With `is_spread`, also transfer each leadership to its preferred replica.
    """
    observer = Observer(cluster.config)
    async with trio.open_nursery() as observing:
        observing.start_soon(observer.run)
        with trio.move_on_after(FIRST_LEADER_TIMEOUT_S):
            await observer.wait(observer.all_led)
            if not (is_spread and cluster.config.rules.has_leader) or await spread_leaders(
                cluster, observer
            ):
                observing.cancel_scope.cancel()
                return placement(cluster, observer)
        observing.cancel_scope.cancel()
    raise BenchError(
        f"the leaders were not elected and placed within {FIRST_LEADER_TIMEOUT_S:.0f} s"
    )


@dataclass(frozen=True, slots=True)
class _Spent:
    """The elapsed time and the CPU time of a measurement."""

    seconds: float
    by_process: dict[int, float]
    client_s: float

    @property
    def busiest(self) -> int:
        return max(self.by_process, key=lambda process: self.by_process[process])

    def cpu(self, leader: int, scale: float, *, digits: int) -> Cpu:
        return Cpu(
            replicas=round(sum(self.by_process.values()) * scale, digits),
            client=round(self.client_s * scale, digits),
            leader=round(self.by_process[leader] * scale, digits),
        )


@asynccontextmanager
async def loading(
    options: BenchOptions, cluster: LocalCluster, samples: Samples
) -> AsyncIterator[None]:
    """Run the clients for the duration of the block, then let their requests finish."""
    readers = Readers()
    async with readers.open(), trio.open_nursery() as tasks:
        clients = _clients(options, cluster, readers, samples)
        for client in clients:
            tasks.start_soon(client.run)
        yield
        for client in clients:
            client.stopping = True


async def _load(options: BenchOptions, cluster: LocalCluster, samples: Samples) -> _Spent:
    """Warm up, then measure."""
    async with loading(options, cluster, samples):
        await trio.sleep(WARM_UP_S)
        before, began = _cpu_s(cluster), time.perf_counter()
        client_before = time.process_time()
        samples.is_open = True
        await trio.sleep(options.time_limit_s)
        samples.is_open = False
        after, client_after = _cpu_s(cluster), time.process_time()
        seconds = time.perf_counter() - began
    by_process = {process: after[process] - before[process] for process in after}
    return _Spent(seconds, by_process, client_after - client_before)


def _clients(
    options: BenchOptions, cluster: LocalCluster, readers: Readers, samples: Samples
) -> Sequence[LoadClient | SessionLoad]:
    keys = Keys(conflict_fraction=options.conflict_fraction, zipf=options.zipf)
    randoms = [Random(SystemRandom().getrandbits(64)) for _ in range(options.clients)]
    is_dispatched = find_protocol(options.protocol).orders_sessions
    if options.shards > 1 or is_dispatched:
        return [
            SessionLoad(
                samples,
                cluster=cluster.config.cluster,
                shards=cluster.shards,
                is_dispatched=is_dispatched,
                readers=readers,
                in_flight=options.in_flight,
                fan_out=options.fan_out,
                put_fraction=options.put_fraction,
                value_bytes=options.value_bytes,
                timeout_s=REQUEST_TIMEOUT_S,
                random=random,
                keys=keys,
            )
            for random in randoms
        ]
    # All clients share one generator, because fifty of them would not fit in the CPU cache.
    shared = bodies(Random(), options.put_fraction, "v" * options.value_bytes, keys)
    return [
        LoadClient(
            Pipeline(
                cluster=cluster.config.cluster,
                replicas=cluster.client_addresses,
                readers=readers,
                random=random,
                timeout_s=REQUEST_TIMEOUT_S,
            ),
            samples,
            in_flight=options.in_flight,
            fan_out=options.fan_out,
            put_fraction=options.put_fraction,
            value_bytes=options.value_bytes,
            random=random,
            shared=shared,
        )
        for random in randoms
    ]


def _cpu_s(cluster: LocalCluster) -> dict[int, float]:
    return {process: cpu_s(pid) for process, pid in cluster.pids.items()}


def _latency(samples: Samples) -> Latency:
    latencies = sorted(samples.latencies_ns)

    def percentile(share: float) -> float:
        return round(_at(latencies, share) / 1e6, 3)

    return Latency(p50=percentile(0.5), p99=percentile(0.99), max=percentile(1.0))


def _at(ordered: Sequence[int], share: float) -> int:
    """Return the nearest-rank percentile: the smallest value at or above `share` of all values."""
    return ordered[max(math.ceil(share * len(ordered)), 1) - 1]
