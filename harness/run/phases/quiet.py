"""Wait after healing until an application has finished its work, and only then read finally.

gong repeats the final reads, without recording them, until their results have stopped changing. A
pause proves little, because work may resume when a lease expires. gong therefore waits even if the
invariants hold, and much longer before it believes that they do not. It stops at once for a
violation that waiting cannot undo. If the results never stop changing, `periodic` decides which
violations to believe. A system that states `settle_s` then need not wait for its `drain_limit_s`.

Some queues redeliver a job only after hours, which would take too long even in virtual time. Before
gong reports missing work there, it advances the wall clocks of all nodes, and waits again.

If no request has ever had an effect, the test is probably still being written, and its author should
not sit through all that. gong sends new requests, waits briefly before and after one step of the
clocks, and leaves the run undecided, because the application may only be slow.

A verdict rests on these invariants:

- Deadlines are compared with the time at which the latest reads began, and a change counts from the
  time at which gong saw it. Slow reads therefore never shorten the wait.
- The wait ends as "quiet" only if the latest reads have returned the same as those before them.
- Each change, new work and each step of the clocks start the time without a change anew.
- The wait is bounded, because only new work, which is given once, and the steps move its limit.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from typing import Final

import trio

from gong.harness.cluster.client_assertions import reporting_assertions
from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import stated_settle_s
from gong.harness.run.checks.invariants import Complaint, Look, first_look
from gong.harness.run.observations import Quiet, WaitEnding
from gong.harness.run.phases.periodic import Persistence, without_timestamps
from gong.harness.run.topology import Topology
from gong.harness.workloads import Workload
from gong.history import Event, Invocation, Ok
from gong.history.history import history_of

_PAUSE_MIN_S: Final = 0.5
_PAUSE_BUSY_S: Final = 30.0
"""The bounds on the pause between two reads while the results keep changing."""
_GROWTH: Final = {"holds": 3.0, "broken": 0.5}
"""The pause between two reads, as a multiple of the time without a change. Effects stay, so a read
at the end of the wait would suffice. The others only end it early, which is likely if work is missing."""


@dataclass(frozen=True, slots=True)
class Patience:
    """How long gong waits."""

    holds_s: float
    """The time without a change after which it accepts that the invariants hold."""
    broken_s: float
    """The time without a change after which it accepts that they are broken."""
    drain_limit_s: float
    """The time after healing at which a further change makes the run undecided."""
    advances_s: tuple[float, ...] = ()
    """The offsets that the clocks get in turn, while the invariants remain broken."""
    settle_s: float | None = None
    """What the system states, so that the verdict can quote it."""
    steady_s: float = inf
    """The time after which it ignores changes that neither repair nor complete any request."""
    first_effect_s: float = inf
    """The time after which it stops waiting for a system in which nothing has ever had an effect."""


_REAL: Final = Patience(holds_s=5.0, broken_s=60.0, drain_limit_s=180.0)
_VIRTUAL: Final = Patience(holds_s=45.0, broken_s=900.0, drain_limit_s=1800.0, first_effect_s=60.0)
"""Many queues redeliver after 30 s. RQ, with its defaults, may need more than 13 minutes."""
_ADVANCES_S: Final = (3600.0, 12 * 3600.0)
"""Celery on Redis redelivers after an hour, and others after four. The smaller step comes first,
because a needlessly large one would also expire idempotency keys."""
_AFTER_ADVANCE_S: Final = 120.0
"""Celery looks for expired tasks every 100 s."""
_STEADY_STEPS, _STEADY_MIN_S = 5, 30.0
"""A change may be one of several steps that lead to an effect, each after a pause of `settle_s`."""


def patience_for(
    system: System, topology: Topology, *, is_virtual: bool, backoff_s: float = 0.0
) -> Patience:
    """Return the defaults, with what the system states instead, and with time for a backoff."""
    patience = _VIRTUAL if is_virtual else _REAL
    settle_s = stated_settle_s(system)
    if settle_s is not None:
        patience = Patience(
            holds_s=settle_s,
            broken_s=settle_s,
            drain_limit_s=max(patience.drain_limit_s, 3 * settle_s),
            settle_s=settle_s,
            steady_s=max(_STEADY_STEPS * settle_s, _STEADY_MIN_S),
        )
    elif is_virtual and topology.advances_clocks:
        patience = replace(patience, advances_s=_ADVANCES_S)
    drain_limit_s = topology.drain_limit_s or patience.drain_limit_s
    return replace(
        patience,
        broken_s=patience.broken_s + backoff_s,
        drain_limit_s=drain_limit_s + backoff_s,
        steady_s=patience.steady_s + backoff_s,
        first_effect_s=patience.first_effect_s + backoff_s,
    )


def results_of(events: Sequence[Event]) -> frozenset[str]:
    """Return the results of these reads in a form that ignores timestamps and the order of rows."""
    results = set()
    for event in events:
        if isinstance(event, Ok):
            value = without_timestamps(event.value)
            if isinstance(value, list):
                value = sorted(map(repr, value))
            results.add(repr((event.f, event.key, value)))
    return frozenset(results)


async def wait_quiet(
    read: Callable[[], Awaitable[Sequence[Event] | None]],
    before: Sequence[Event],
    workload: Workload,
    patience: Patience,
    advance_clocks: Callable[[float], None],
    *,
    when_idle: Callable[[], Awaitable[bool]] | None = None,
    initial_reads: Sequence[Event] = (),
) -> tuple[Quiet | None, frozenset[str]]:
    """Return how the wait ended, and the last results. Without final reads, there is no wait.

    `read` performs the final reads and returns their events, or None if they cannot be completed.
    `before` has the events of the run so far. `when_idle` is awaited once, when the invariants hold
    and the system seems to have finished its work, or when it has done none. It returns whether it
    has added to `before`. `initial_reads` are the final reads from before the load, if all succeeded.
    """
    wait = _Wait(patience, advance_clocks)
    violations = _Violations(before, workload, initial_reads)
    previous: frozenset[str] | None = None
    while True:
        wait.asked_at = trio.current_time()
        events = await read()
        if events is None:
            return wait.ended("cut short"), frozenset()
        if not events:
            if when_idle:
                await when_idle()
            return None, frozenset()

        results = results_of(events)
        has_changed = results != previous
        previous = results
        if has_changed:
            look = await violations.note(events, wait.asked_at)
            wait.note_change(look)
            if any(each.is_permanent for each in look.complaints):
                return wait.ended("cut short"), results

        ending = None
        if when_idle and wait.seems_idle(has_changed=has_changed):
            if await when_idle():
                previous = None  # with new requests, the same results may break an invariant
                wait.note_new_work()
            when_idle = None
        elif has_changed:
            ending = await _end_despite_change(wait, violations)
        else:
            ending = _end_without_change(wait)
        if ending:
            return ending, results
        await wait.pause()


def _end_without_change(wait: _Wait) -> Quiet | None:
    """Return how the wait ends now that the results have stayed the same, or None if it goes on."""
    if not wait.is_quiet:
        return None
    if wait.is_broken and wait.can_advance:
        wait.advance()
        return None
    if wait.has_never_worked:
        return wait.ended("no effect")
    return wait.ended("quiet")


async def _end_despite_change(wait: _Wait, violations: _Violations) -> Quiet | None:
    """Return how the wait ends although the results have just changed, or None if it goes on."""
    if wait.is_steady and not wait.is_broken:
        return wait.ended("periodic")
    if wait.is_past_limit or wait.has_awaited_advance:
        lasting = await violations.lasting(since=wait.asked_at - wait.patience.broken_s)
    elif wait.is_steady:
        lasting = await violations.lasting(since=wait.asked_at - wait.patience.steady_s)
        lasting = await violations.believable_early(lasting)
    else:
        return None
    if lasting and wait.can_advance:
        wait.advance()
        return None
    if lasting or wait.is_past_limit:
        return wait.ended("changing", lasting)
    return None


class _Violations:
    """What the workload's invariants have said about the reads of one wait."""

    def __init__(
        self, before: Sequence[Event], workload: Workload, initial_reads: Sequence[Event]
    ) -> None:
        self._before = before
        self._invariants = workload.invariants
        self._initial_reads = initial_reads
        self._persistence = Persistence()

    async def note(self, reads: Sequence[Event], asked_at: float) -> Look:
        """Check the invariants as if these were the final reads, and remember their complaints."""
        look = await self._look_at(reads)
        self._persistence.note(look.complaints, reads, asked_at)
        return look

    async def lasting(self, *, since: float) -> Sequence[Complaint]:
        """Return the complaints that have stayed since then, and are no sign of a backlog."""
        without_work = None
        if self._initial_reads:
            without_work = (await self._look_at(self._initial_reads)).complaints
        return self._persistence.lasting(since, without_work)

    async def believable_early(self, lasting: Sequence[Complaint]) -> Sequence[Complaint]:
        """Keep the complaints that are specific, or that a growing list causes by itself."""
        if all(each.is_specific for each in lasting):
            return lasting
        within_list = frozenset[Complaint]()
        if reads := self._persistence.growing_list_alone(self._initial_reads):
            within_list = (await self._look_at(reads)).complaints
        return [each for each in lasting if each.is_specific or each in within_list]

    async def _look_at(self, reads: Sequence[Event]) -> Look:
        numbered = enumerate((*self._before, *reads), start=1)
        load_size = sum(isinstance(each, Invocation) for each in self._before)
        trial = history_of(numbered, source=None, format="gong", warnings=(), ranked_by_time=False)
        with reporting_assertions(None):  # the work may not be done yet
            look = partial(first_look, trial, self._invariants, load_size=load_size)
            return await trio.to_thread.run_sync(look, abandon_on_cancel=True)


class _Wait:
    """The times and the deadlines of one wait."""

    def __init__(self, patience: Patience, advance_clocks: Callable[[float], None]) -> None:
        now = trio.current_time()
        self.patience = patience
        self.asked_at = now
        """When the latest reads began."""
        self.is_broken = False
        """Whether the latest results break an invariant."""
        self.has_never_worked = False
        """Whether gong waits only briefly, because nothing has had an effect. It implies `is_broken`."""
        self._effects = 0

        self._began = now
        self._changed_at = now
        self._quiet_at = inf
        """It is infinite until the invariants have seen the results of the latest work."""
        self._steady_at = now + patience.steady_s
        self._limit = now + patience.drain_limit_s

        self._advance_clocks = advance_clocks
        self._offsets_left_s = [*patience.advances_s]
        self._advanced_s = 0.0
        """The current offset of the clocks. It only grows."""
        self._advanced_at = now

    @property
    def is_quiet(self) -> bool:
        return self.asked_at >= self._quiet_at

    @property
    def is_steady(self) -> bool:
        """Whether the changes have long had nothing to do with the requests of the load."""
        return self.asked_at >= self._steady_at

    @property
    def is_past_limit(self) -> bool:
        return self.asked_at > self._limit

    @property
    def has_awaited_advance(self) -> bool:
        """Whether the application has had the time to react to a step of its clocks."""
        return self._advanced_s > 0 and self.asked_at > self._advanced_at + _AFTER_ADVANCE_S

    @property
    def can_advance(self) -> bool:
        """Whether the clocks have a step left. A system that has never worked gets only one."""
        if self.has_never_worked and self._advanced_s:
            return False
        return bool(self._offsets_left_s)

    def seems_idle(self, *, has_changed: bool) -> bool:
        """Return whether the system seems to have finished its work, or has done none."""
        has_backlog = self.is_broken and not self.has_never_worked
        is_working = has_changed and not self.is_steady
        return not (has_backlog or is_working)

    def note_change(self, look: Look) -> None:
        now = trio.current_time()
        is_broken = bool(look.complaints)
        concerns_load = is_broken != self.is_broken or look.effects != self._effects
        if concerns_load:
            self._steady_at = now + self.patience.steady_s
        self._changed_at = now
        self._effects = look.effects
        self.is_broken = is_broken
        self.has_never_worked = (
            is_broken
            and self.patience.first_effect_s < self.patience.broken_s
            and all(each.has_never_worked for each in look.complaints)
        )
        if self.has_never_worked:
            self._quiet_at = now + self.patience.first_effect_s
        elif is_broken:
            self._quiet_at = now + self.patience.broken_s
        else:
            self._quiet_at = now + self.patience.holds_s

    def note_new_work(self) -> None:
        now = trio.current_time()
        self._changed_at = now
        self._quiet_at = inf
        self._steady_at = now + self.patience.steady_s
        self._limit = now + self.patience.drain_limit_s

    def advance(self) -> None:
        """Take the next step of the clocks, and give the system time to react."""
        offset_s = self._offsets_left_s.pop(0)
        self._advance_clocks(offset_s - self._advanced_s)
        self._advanced_s = offset_s
        self._advanced_at = self.asked_at
        self._quiet_at = self.asked_at + _AFTER_ADVANCE_S
        self._limit = self.asked_at + self.patience.drain_limit_s

    async def pause(self) -> None:
        """Wait until the next reads are due."""
        now = trio.current_time()
        unchanged_s = now - max(self._changed_at, self._advanced_at)
        growth = _GROWTH["broken" if self.is_broken else "holds"]
        # Each change costs a check of the invariants, so a long backlog is read ever more rarely.
        busy_pause_s = min((now - self._began) / 20, _PAUSE_BUSY_S)
        pause_s = max(_PAUSE_MIN_S, growth * unchanged_s, busy_pause_s)
        await trio.sleep_until(min(now + pause_s, self._quiet_at))

    def ended(self, how: WaitEnding, lasting: Sequence[Complaint] = ()) -> Quiet:
        return Quiet(
            how,
            waited_s=self.asked_at - self._began,
            unchanged_s=max(0.0, self.asked_at - self._changed_at),
            advanced_s=self._advanced_s,
            settle_s=self.patience.settle_s,
            lasting=frozenset((each.invariant, each.message) for each in lasting),
        )
