"""Inject the faults of `gong.When`, concurrently with the schedule, whose faults cause most events."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from typing import Final

import trio

from gong.harness.faults.execution.injection import Injection
from gong.harness.faults.fault import Kind, Need
from gong.harness.faults.interface import Target
from gong.harness.faults.moments.sources import SOURCES, watching
from gong.harness.faults.moments.watch import Event
from gong.harness.faults.plan import Moment, PlannedFault
from gong.harness.faults.when import When
from gong.harness.streams import stream

_EXCLUSIVE: Final = frozenset({Need.DISK, Need.MEMBERSHIP, Need.VERSIONS, Need.TERMINATE})
"""A fault with one of these needs relies on no other fault stopping or starting its nodes."""
_GAP_MIN_S: Final = 1.0


class Triggers:
    """The faults that wait for events. Of those that gong times, one is in place at a time."""

    def __init__(self, injections: list[Injection], running: Callable[[], Iterable[Kind]]) -> None:
        """`injections` receives each injection, and `running` returns the schedule's faults."""
        self._injections = injections
        self._running = running
        self._in_place = trio.Lock()

    async def wait_turn(self, kind: Kind) -> None:
        """Wait until one of the schedule's running faults may be injected."""
        if not _EXCLUSIVE.isdisjoint(kind.needs):
            async with self._in_place:
                pass

    async def run(self, when: When, planned: PlannedFault, target: Target) -> None:
        """Inject the fault at each event until the time limit, and leave the system time to serve."""
        target = replace(
            target, random=stream(planned.seed), planned=planned, among=when.fault.among
        )
        moment = planned.at or when.moment
        target.fault_stats.not_injected[when.name] = SOURCES[moment.source].missing
        gap_s = planned.start_s
        while trio.current_time() + gap_s < target.end:
            await trio.sleep(gap_s)
            gap_s = max(planned.length_s, _GAP_MIN_S)
            if when.fault.chooses_moment:  # such as to catch a message before its delivery
                await self._inject(when, target, None)
            elif (event := await self._wait(when.name, moment, target)) and self._is_free():
                began = trio.current_time()
                async with self._in_place:
                    await self._inject(when, target, event)
                gap_s = max(gap_s, trio.current_time() - began)
            elif event:
                gap_s = 0.0

    def _is_free(self) -> bool:
        needs = {need for kind in self._running() for need in kind.needs}
        return not self._in_place.locked() and _EXCLUSIVE.isdisjoint(needs)

    @staticmethod
    async def _wait(name: str, moment: Moment, target: Target) -> Event | None:
        async with watching(target, moment) as watch:
            if event := await watch.wait(target.end):
                target.fault_stats.not_injected[name] = (
                    "its event occurred only when the fault could not start; use fewer other faults"
                )
        return event

    async def _inject(self, when: When, target: Target, event: Event | None) -> None:
        injection = Injection(
            when, target, aim=target.planned.target if target.planned else None, event=event
        )
        self._injections.append(injection)
        length_s = 0.0 if when.fault.is_momentary else injection.cluster.length_s
        await injection.run(partial(injection.cluster.sleep, length_s))
