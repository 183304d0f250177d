"""File operations as a source of events, which are called crash points.

A disk holds back the operation that follows a wanted point, and all later changes. To the server
this is only a slow disk, so the step is exact however long its action takes. The disks are other
processes, so they are told in advance which of the known points to let pass.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import AsyncExitStack
from math import inf

import trio

from gong.harness.cluster.disk.mount import Disk
from gong.harness.faults.interface import Target
from gong.harness.faults.moments.watch import FILE, Event, Watch


async def watch_files(watch: Watch, *, task_status: trio.TaskStatus[None]) -> None:
    """Offer crash points, and hold each node that reaches the one that is accepted."""
    run = watch.run
    if not run.disks:
        raise TypeError("to wait for a crash point, the fault must have `needs = (Need.DISK,)`")
    disks = {node: run.disks[node] for node in run.on_hosts_of(watch.hosts) if node in run.disks}
    async with AsyncExitStack() as locks:
        for disk in disks.values():
            await locks.enter_async_context(disk.aiming)
        try:
            await learn_crash_points(run)
            if watch.to_skip:
                task_status.started()
                await _skip(watch, disks)
            else:
                await _aim(watch, disks)  # a node may be about to start
                task_status.started()
            await _offer_points(watch, disks)
            await trio.sleep_forever()
        finally:
            with trio.CancelScope(shield=True):  # a server that is held cannot even be killed
                for disk in disks.values():
                    await disk.aim(())
                await learn_crash_points(run)


async def learn_crash_points(run: Target) -> None:
    """Update the run's statistics from its disks."""
    counts = [await disk.crash_points() for disk in run.disks.values()]
    run.fault_stats.crash_points.seen = sum(counts, Counter())


async def wait_any_reached(disks: Iterable[Disk]) -> None:
    """Wait until one of the disks may have begun to hold its server."""

    async def wait(disk: Disk) -> None:
        await disk.wait_reached()
        waiting.cancel_scope.cancel()

    async with trio.open_nursery() as waiting:
        for disk in disks:
            waiting.start_soon(wait, disk)
        await trio.sleep_forever()


async def _skip(watch: Watch, disks: Mapping[int, Disk]) -> None:
    for disk in disks.values():
        await disk.aim((), is_inverted=True, skip=watch.to_skip)
    while not await _reached(disks):
        await wait_any_reached(disks.values())
    watch.to_skip, watch.began = 0, trio.current_time()


async def _offer_points(watch: Watch, disks: Mapping[int, Disk]) -> None:
    coverage = watch.run.fault_stats.crash_points
    before, idle_at = coverage.seen, watch.began + (watch.moment.idle_s or inf)
    while not watch.is_over.is_set():
        with trio.move_on_at(min(idle_at, await _aim(watch, disks))):
            if not await _reached(disks):
                await wait_any_reached(disks.values())
        # A disk also stops at a point that it has not seen before, which may not be wanted.
        reached = await _reached(disks)
        await learn_crash_points(watch.run)
        for event in sorted(reached, key=lambda each: coverage.seen[each.text]):
            if not watch.offer(event) and not watch.event:
                await disks[event.node].aim(())
        if coverage.seen != before:
            idle_at = inf
        elif trio.current_time() >= idle_at:
            watch.is_over.set()


async def _reached(disks: Mapping[int, Disk]) -> list[Event]:
    return [Event(FILE, n, point) for n, disk in disks.items() if (point := await disk.reached())]


async def _aim(watch: Watch, disks: Mapping[int, Disk]) -> float:
    """Aim at the points that would be accepted now, and return the time at which there are more."""
    moment, coverage, now = watch.moment, watch.run.fault_stats.crash_points, trio.current_time()
    times = {p: watch.accepts_from(Event(FILE, 0, p)) for p in (*coverage.seen, *coverage.earlier)}
    spared = {point: time for point, time in times.items() if time > now}
    for disk in disks.values():
        named = moment.points_of(FILE)
        await disk.aim(named or [*spared], is_inverted=not named, pattern=moment.pattern)
    return min(spared.values(), default=inf)
