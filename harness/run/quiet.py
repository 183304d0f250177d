"""Wait after healing until an application has finished its work, and only then read finally.

gong repeats the final reads, without recording them, until their results have stopped changing. A
pause proves little, because work may resume when a lease expires. gong therefore waits even if the
invariants hold, and much longer before it believes that they do not. It stops at once for a
violation that waiting cannot undo.

Some queues redeliver a job only after hours, which would take too long even in virtual time. Before
gong reports missing work there, it advances the wall clocks of all nodes, and waits again.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final, Literal

import trio

from gong.harness.cluster.client_assertions import reporting_assertions
from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import stated_settle_s
from gong.harness.run.checks.invariants import first_look
from gong.harness.run.observations import Quiet
from gong.harness.run.topology import Topology
from gong.harness.workloads import Workload
from gong.history import Event, Ok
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


_REAL: Final = Patience(holds_s=5.0, broken_s=60.0, drain_limit_s=180.0)
_VIRTUAL: Final = Patience(holds_s=45.0, broken_s=900.0, drain_limit_s=1800.0)
"""Many queues redeliver after 30 s. RQ, with its defaults, may need more than 13 minutes."""
_ADVANCES_S: Final = (3600.0, 12 * 3600.0)
"""Celery on Redis redelivers after an hour, and others after four. The smaller step comes first,
because a needlessly large one would also expire idempotency keys."""
_AFTER_ADVANCE_S: Final = 120.0
"""Celery looks for expired tasks every 100 s."""


def patience_for(
    system: System, topology: Topology, *, is_virtual: bool, backoff_s: float = 0.0
) -> Patience:
    """Return the defaults, with what the system states instead, and with time for a backoff."""
    default = _VIRTUAL if is_virtual else _REAL
    settle_s = stated_settle_s(system)
    limit_s = topology.drain_limit_s
    return Patience(
        holds_s=default.holds_s if settle_s is None else settle_s,
        broken_s=(default.broken_s if settle_s is None else settle_s) + backoff_s,
        drain_limit_s=(limit_s or max(default.drain_limit_s, 3 * (settle_s or 0))) + backoff_s,
        advances_s=_ADVANCES_S
        if is_virtual and settle_s is None and topology.advances_clocks
        else (),
        settle_s=settle_s,
    )


def results_of(events: Sequence[Event]) -> frozenset[str]:
    """Return the results of these reads in a form that ignores the order of rows."""

    def plain(value: object) -> object:
        return sorted(map(repr, value)) if isinstance(value, list) else value

    return frozenset(repr((e.f, e.key, plain(e.value))) for e in events if isinstance(e, Ok))


async def wait_quiet(
    read: Callable[[], Awaitable[Sequence[Event] | None]],
    before: Sequence[Event],
    workload: Workload,
    patience: Patience,
    advance_clocks: Callable[[float], None],
    *,
    when_idle: Callable[[], Awaitable[bool]] | None = None,
) -> tuple[Quiet | None, frozenset[str]]:
    """Return how the wait ended, and the last results. Without final reads, there is no wait.

    `read` performs the final reads and returns their events, or None if they cannot be completed.
    `before` has the events of the run so far. `when_idle` is awaited once, when the invariants hold
    and the results have not changed between two reads. It returns whether it has added to `before`.
    """
    began = changed_at = advanced_at = trio.current_time()
    known: frozenset[str] | None = None
    look, quiet_at, limit = "holds", inf, began + patience.drain_limit_s
    advances_s, advanced_s = iter(patience.advances_s), 0.0

    def ended(how: Literal["quiet", "changing", "cut short"]) -> Quiet:
        unchanged_s = max(0.0, asked_at - changed_at)
        return Quiet(how, asked_at - began, unchanged_s, advanced_s, patience.settle_s)

    while True:
        asked_at = trio.current_time()
        if (events := await read()) is None:
            return ended("cut short"), frozenset()
        if not events:
            if when_idle:
                await when_idle()
            return None, frozenset()
        if known != (known := results_of(events)):
            changed_at = trio.current_time()
            if asked_at > limit:
                return ended("changing"), known
            look = await _look_at((*before, *events), workload)
            if look == "permanently broken":
                return ended("cut short"), known
            quiet_at = changed_at + (patience.broken_s if look == "broken" else patience.holds_s)
        elif when_idle and look == "holds":
            if await when_idle():
                known, changed_at, quiet_at = None, trio.current_time(), inf
                limit = changed_at + patience.drain_limit_s
            when_idle = None
        elif asked_at >= quiet_at:
            if look == "holds" or (offset_s := next(advances_s, None)) is None:
                return ended("quiet"), known
            advance_clocks(offset_s - advanced_s)
            advanced_s, advanced_at = offset_s, asked_at
            quiet_at, limit = asked_at + _AFTER_ADVANCE_S, asked_at + patience.drain_limit_s
        now = trio.current_time()
        pause_s = max(
            _PAUSE_MIN_S,
            _GROWTH[look] * (now - max(changed_at, advanced_at)),
            min((now - began) / 20, _PAUSE_BUSY_S),
        )
        await trio.sleep_until(min(now + pause_s, quiet_at))


async def _look_at(events: Sequence[Event], workload: Workload) -> str:
    numbered = enumerate(events, start=1)
    trial = history_of(numbered, source=None, format="gong", warnings=(), ranked_by_time=False)
    with reporting_assertions(None):  # the work may not be done yet
        return await trio.to_thread.run_sync(
            first_look, trial, workload.invariants, abandon_on_cancel=True
        )
