"""Measure a system's heartbeat, from which a drill derives its times."""

from collections import defaultdict
from functools import partial
from itertools import pairwise, permutations
from statistics import median
from typing import Final

import trio

from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.network.traffic import taps_of
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.moments.traffic import added

DELAY_MIN_S: Final = 0.0005
"""Proxies report the traffic of a link only if it has some delay."""
_BEATS: Final = 6
_BURST_S: Final = 0.005
"""Messages that follow each other this closely belong to one heartbeat."""
_BEATS_PER_TIMEOUT: Final = 50
"""The assumption if gong sees no heartbeat. Many systems pair 100 ms with a client timeout of 5 s."""


def delay_links(cluster: ClusterControl, delay_s: float, network: Network) -> None:
    """Delay all links between nodes."""
    for link in permutations(cluster.nodes, 2):
        network.slow(*link, delay_s=delay_s)


async def heartbeat_s(cluster: ClusterControl, timeout_s: float) -> float:
    """Return the usual time between the messages of an idle system. `timeout_s` is that of clients."""
    cluster.stats.heartbeat_s = cluster.stats.heartbeat_s or await _measure(cluster, timeout_s)
    return cluster.stats.heartbeat_s


async def _measure(cluster: ClusterControl, timeout_s: float) -> float:
    beats = defaultdict[tuple[int, int], list[float]](list)

    def tap(source: int, target: int, _: str) -> None:
        times, now = beats[source, target], trio.current_time()
        if not times or now - times[-1] > _BURST_S:
            times.append(now)
        if len(times) == _BEATS:
            listening.cancel()

    if (taps := taps_of(cluster.network)) is not None:
        await cluster.set_links(partial(delay_links, cluster, DELAY_MIN_S))
        with trio.move_on_after(timeout_s / 2) as listening, added(tap, taps):
            await trio.sleep_forever()
    busiest: list[float] = max(beats.values(), key=len, default=[])
    gaps = [later - at for at, later in pairwise(busiest)]
    # A single gap may stem from the last requests of the load.
    return median(gaps) if len(gaps) > 1 else timeout_s / _BEATS_PER_TIMEOUT
