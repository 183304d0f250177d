"""Keep a minority of the nodes broken until the majority has served a write.

Healing hides a liveness bug, because the nodes that return set the system in motion again. This
module only gives the system the time to show progress. `gong.harness.run.checks.progress` and
`gong.harness.timeline.failovers` judge it.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from itertools import count
from math import inf
from typing import Final, Literal

import trio

from gong.harness.cluster.leadership import Leadership
from gong.harness.cluster.shards import ShardsUnknown, shards_of_keys
from gong.harness.concurrency.waiting import notify, until
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.timeline.bands import node_number
from gong.harness.workloads.load import Answered
from gong.harness.workloads.steering import is_served

PATIENCE_S: Final = 1.0
"""A request that has had no response for this long counts as not served."""
TRIAL_BOUND_S: Final = 60.0
"""How long a trial waits for a failover if the test sets no bound. Defaults of 20 to 50 s are common."""
RECOVERY_S: Final = 0.5
"""After the first write, reads have to recover too, and those of an old leader may now be stale."""
_LONG_S: Final = 2.5
"""Shorter faults are meant to end during the election, so only a promise prolongs them before
there is a new leader."""
_BRIEF_S: Final = 0.5
"""Not even a promise prolongs shorter faults, so that quick restarts are still tested."""
_PROBE_GAP_S: Final = 0.05
_PROBES_MAX: Final = 100
"""The number of writes that a failover adds to a slow load. A user's load may be finite."""
_SAMPLE_MIN: Final = 40
"""A shard that none of so many requests has used probably has no keys, like a directory."""


class ProgressWait:
    """Prolongs the faults of one run."""

    def __init__(
        self,
        writes: Callable[[], int],
        *,
        promised_s: float | None,
        timeout_s: float,
        spare_nodes: Callable[[int], int],
        trial_bound_s: float = TRIAL_BOUND_S,
        extends_load: bool = False,
    ) -> None:
        """`writes` counts the successful writes, and clients give up a request after `timeout_s`.

        `spare_nodes` returns how many of a number of nodes the system can do without. With
        `extends_load`, a failover may go on beyond the usual end of the load.
        """
        self._writes, self._spare_nodes = writes, spare_nodes
        self._has_promise = promised_s is not None
        self._length_min_s = _BRIEF_S if self._has_promise else _LONG_S
        # After the bound, every client must have the chance to send a new request.
        self._margin_s = timeout_s + 2 * PATIENCE_S
        self._stalled: set[str] = set()
        """The shards for which no more faults are prolonged. "" stands for the whole system."""
        self._trial_bound_s, self.extends_load = trial_bound_s, extends_load
        self._failovers: list[ActiveFault] = []
        self.results: dict[str, dict[str, Literal["served", "missing", "unexpected"]]] = {}
        """For each kind of fault and each shard, how the latest complete wait has ended."""

    @property
    def is_failing_over(self) -> bool:
        """Whether a fault is waiting for a failover."""
        return bool(self._failovers)

    async def hold(
        self,
        target: Target,
        fault: ActiveFault,
        as_planned: Callable[[], Awaitable[None]],
        *,
        is_trial: bool = False,
        has_spare_time: Callable[[], bool] = lambda: True,
    ) -> None:
        """Wait for `as_planned`, and then for the fault's failover, or else for the next write.

        Outside a trial, a fault is prolonged only if it is alone and hits a minority. It must also
        be long, or have led to a new leader.
        """
        assert target.planned is not None
        began, kind = trio.current_time(), target.planned.kind
        results, shards = self.results.setdefault(kind, {}), _shards_of(fault)
        is_followed = self._is_followed(target, fault, is_trial=is_trial)
        bound_s = target.failover_bound_s
        if is_trial and is_followed and target.tolerates(fault):
            bound_s = self._trial_bound_s if self._writes() else bound_s  # the load may only read
            if all(results.get(shard) == "served" for shard in shards):
                target.failover_bound_s = bound_s  # a trial that is cut short proves nothing new
        async with trio.open_nursery() as following:
            if is_followed:
                self._failovers.append(fault)
                following.start_soon(self._follow, target, fault, RECOVERY_S if is_trial else 0)
            elif is_trial:
                for shard in target.fault_stats.turns.get(kind) or shards:
                    results.setdefault(shard, "unexpected")
            await as_planned()
            if not (is_trial and is_followed):
                await self._prolong(target, fault, began, has_spare_time)
                if target.planned.awaits_service and fault in self._failovers:
                    await self._await_service(target, fault, began, has_spare_time)
            else:
                await self._wait(
                    target, fault, began + bound_s, lambda: fault not in self._failovers
                )
            following.cancel_scope.cancel()

    async def _prolong(
        self, target: Target, fault: ActiveFault, began: float, has_spare_time: Callable[[], bool]
    ) -> None:
        assert target.planned is not None
        writes, is_pending = self._writes(), fault in self._failovers
        has_overtime = is_pending and self.extends_load
        length_s = max(trio.current_time() - began, target.planned.length_s if has_overtime else 0)
        if not (writes and self._may_hold(target, fault)) or length_s < self._length_min_s:
            return

        def is_over() -> bool:
            if target.active != [fault] or not has_spare_time():
                return True
            return fault not in self._failovers if is_pending else self._writes() != writes

        with trio.move_on_at(inf if has_overtime else target.end):
            await self._wait(target, fault, began + target.failover_bound_s, is_over)

    async def _await_service(
        self, target: Target, fault: ActiveFault, began: float, has_spare_time: Callable[[], bool]
    ) -> None:
        """If the leader has a successor when the fault would end, wait until that one has served."""
        assert fault.leadership is not None
        await fault.is_injected.wait()
        has_successors = fault.leadership.has_successors()
        if not (has_successors and self._writes() and self._may_hold(target, fault)):
            return

        def is_over() -> bool:
            return fault not in self._failovers or target.active != [fault] or not has_spare_time()

        with trio.move_on_at(inf if self.extends_load else target.end):
            await self._wait(target, fault, began + target.failover_bound_s, is_over)

    async def _wait(
        self, target: Target, fault: ActiveFault, bound: float, is_over: Callable[[], bool]
    ) -> None:
        assert target.planned is not None
        with trio.move_on_at(bound + self._margin_s):
            await until(is_over)
            return
        self._stalled.update(_shards_of(fault))
        self.results[target.planned.kind] |= dict.fromkeys(_shards_of(fault), "missing")

    def _is_followed(self, target: Target, fault: ActiveFault, *, is_trial: bool) -> bool:
        """Return whether the fault needs `_wait_failover`, which is too costly for most searches."""
        if fault.leadership is None:
            return False
        if is_trial:  # one attempt shows whether a system fails over without a majority
            return target.tolerates(fault) or not self._stalled.issuperset(_shards_of(fault))
        if not (self._may_hold(target, fault) and target.tolerates(fault)):
            return False
        return not target.is_varied or (self._has_promise and bool(fault.leadership.shards))

    async def _follow(self, target: Target, fault: ActiveFault, recovery_s: float) -> None:
        assert fault.leadership is not None
        assert target.planned is not None
        try:
            await _wait_failover(target, fault, fault.leadership)
            self.results[target.planned.kind] |= dict.fromkeys(_shards_of(fault), "served")
            if recovery_s:
                await trio.sleep(recovery_s)
        finally:
            self._failovers.remove(fault)
            notify()

    def _may_hold(self, target: Target, fault: ActiveFault) -> bool:
        broken = {*map(target.host_of, fault.nodes)}
        return (
            not self._stalled.issuperset(_shards_of(fault))
            and bool(fault.causes_failover or fault.set_links)
            and 0 < len(broken) <= self._spare_nodes(len(target.hosts))
        )


def _shards_of(fault: ActiveFault) -> Sequence[str]:
    return (fault.leadership.shards if fault.leadership else ()) or ("",)


async def _wait_failover(target: Target, fault: ActiveFault, leadership: Leadership) -> None:
    """Wait until each shard has a new leader, and has then served a write. Send writes if need be."""
    began, steering = trio.current_time(), target.barrier.steering
    out = target.on_hosts_of(fault.nodes)
    isolated = {node_number(target.cluster.places[node - 1].name) for node in out}
    hosts, everyone = target.hosts, range(target.clients)
    clients = [each for each in everyone if hosts[each % len(hosts)] not in out] or everyone
    sample = [*steering.recent]
    await leadership.wait_successors()
    sample += steering.recent
    steering.recent.clear()  # the old leader may have served these

    def is_new_write(each: Answered) -> bool:
        request, response = each.request, each.response
        if not is_served(response) or (request.at or began) < began:
            return False
        if fault.set_links and node_number(str(response.node)) in isolated:
            return False
        return not steering.accesses.has_only_read(request.f, request.value, response)

    used = await _shards_used(target, sample) if leadership.shards else set()
    pending, seen, has_write = {*leadership.shards}, len(sample), False
    for turn in count():
        with trio.move_on_after(_PROBE_GAP_S):
            if 0 < turn <= _PROBES_MAX:
                await steering.order([clients[turn % len(clients)]], None, is_read=False)
            await trio.sleep_forever()
        answers = [*steering.recent]
        steering.recent.clear()
        served = [*filter(is_new_write, answers)]
        seen, has_write = seen + len(answers), has_write or bool(served)
        if used:
            used |= await _shards_used(target, answers)
            pending -= await _shards_used(target, served)
        is_sample_enough = seen >= _SAMPLE_MIN or not (pending and used)
        if (has_write and is_sample_enough and pending.isdisjoint(used)) or not steering.is_playing:
            return


async def _shards_used(target: Target, answers: Collection[Answered]) -> set[str]:
    system, keys = target.cluster.system, [key for each in answers for key in each.request.keys]
    if keys and system.implements("shard_of"):
        with suppress(ShardsUnknown):  # the run asks again at its end, and then says so
            return {*(await shards_of_keys(system, target.cluster.places[0], keys)).values()}
    return set()
