"""Crash the nodes that have reached a crash point."""

from random import Random
from typing import Final, Literal

import trio

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.moments.files import wait_any_reached
from gong.harness.faults.moments.watch import FILE

_GATHER_S: Final = 1.5
"""How long the first node at a point waits for a majority. To the server, this looks like a slow
disk. Without the wait, the other replicas could always repair the damage."""
_STRAGGLER_S: Final = 0.2


async def crash(
    cluster: ClusterControl,
    random: Random,
    *,
    how: Literal["kill", "power cut", "torn write"],
    together: bool = False,
    survivors: int | None = None,
    is_relapse: bool = False,
) -> None:
    """Crash one node at the point, or all that reach it `together`. Elsewhere, crash the targets.

    `survivors` is the seed for the unsynced data that a power cut keeps. By default, it keeps none.
    """
    point = cluster.event.text if cluster.event and cluster.event.source == FILE else ""
    together &= not cluster.leaves_out("kill-all" if how == "kill" else "power-cut-all")
    nodes = await _gather(cluster, point, random, together=together) if point else cluster.targets
    cluster.targets = nodes = cluster.running(*cluster.colocated(*nodes))
    if not nodes:
        return
    coverage = cluster.stats.crash_points
    coverage.unrecovered = f"{how} {point}{', soon after a recovery' if is_relapse else ''}".strip()
    cluster.begin(*nodes, details={"crash_point": coverage.unrecovered})
    await (cluster.kill(*nodes) if how == "kill" else cluster.cut_power(*nodes))
    fault, tears = "kill" if how == "kill" else "power-cut", how == "torn write"
    for disk in cluster.disks(*nodes):
        if how == "kill":  # the kernel writes everything back, so each loss belongs to one crash
            await disk.sync()
        elif (await disk.cut_power(survivors, tears=tears)).is_torn and tears:
            fault = "torn-write"  # a write within one block cannot be torn
    if point:
        coverage.note_fault(fault, point)


async def _gather(
    cluster: ClusterControl, point: str, random: Random, *, together: bool
) -> list[int]:
    """Return the nodes to crash, which are held at the point, and let the others go on."""
    replicas = cluster.colocated(*cluster.nodes)
    disks = {n: d for n, d in zip(replicas, cluster.disks(*replicas), strict=True) if d.is_aimed}
    for disk in disks.values():
        await disk.aim([point])
    deadline = trio.current_time() + (_GATHER_S if together else 0)
    while True:
        held = [node for node, disk in disks.items() if await disk.reached()]
        if 2 * len(held) > len(replicas):
            deadline = min(deadline, trio.current_time() + _STRAGGLER_S)
        if len(held) == len(disks) or trio.current_time() >= deadline:
            break
        with trio.move_on_at(deadline):
            await wait_any_reached(disks.values())
    held = cluster.colocated(*held if together or not held else [random.choice(held)])
    for node, disk in disks.items():
        if node not in held:
            await disk.aim(())
    return held
