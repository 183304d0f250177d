"""Catching up: every replica reports its progress, and a lagging replica fetches what it lacks.

A peer sends the slots that it still has, a few at a time. For truncated slots, it sends its newest
snapshot.
"""

from typing import Final

from gong.node.core.interface import Snapshot
from gong.node.core.snapshot_exchange import NOT_HEARD, SnapshotExchange
from gong.node.core.spaxos.context import Context
from gong.node.core.spaxos.messages import Entry, Fetch, Heartbeat, Learn
from gong.node.core.timeouts import RequestPacer
from gong.node.marks import sometimes
from gong.node.types import ReplicaId

_ASKS = sometimes("a replica that lags asks for slots")

_SILENT_MAX: Final = 5
"""Without progress, only every fifth heartbeat is sent, in case the previous one was lost."""


class CatchUp:
    """Fetches chosen slots from peers that are ahead, and serves peers that lag."""

    def __init__(self, context: Context, snapshot: Snapshot | None) -> None:
        self._context = context
        self.snapshots: Final = SnapshotExchange(context, snapshot)
        self._told = 0
        self._silent = 0
        """The number of heartbeats that were skipped because there was no progress."""
        self._heard: dict[ReplicaId, int] = {}
        """The `chosen_upto` that each peer last reported."""
        self._before = 0
        """This replica's `chosen_upto` one heartbeat ago."""
        self._pacer: Final = RequestPacer()

    def send_heartbeat(self) -> None:
        """Report this replica's progress, and retry a stalled snapshot download."""
        upto = self._context.log.chosen_upto
        self._silent += 1
        if upto != self._told or self._silent == _SILENT_MAX:
            self._told, self._silent = upto, 0
            self._context.broadcast(Heartbeat(upto))
        self._before = upto
        self.snapshots.retransmit(upto)

    def describe(self) -> str:
        """Describe the progress for an operator, or return "" if this replica keeps up."""
        context = self._context
        if not self._heard and len(context.members) > 1:
            return NOT_HEARD
        upto, goal = context.log.chosen_upto, max(self._heard.values(), default=0)
        if goal - upto > context.settings.slots_in_flight_max:
            return self.snapshots.describe() or f"it has reached slot {upto} of {goal}"
        return self.snapshots.describe()

    def on_heartbeat(self, sender: ReplicaId, heartbeat: Heartbeat) -> None:
        """Fetch if this replica has stalled short of what the sender reported a heartbeat ago."""
        before = self._heard.get(sender, 0)
        self._heard[sender] = heartbeat.chosen_upto
        context, upto = self._context, self._context.log.chosen_upto
        if (
            before > upto == self._before
            and not self.snapshots.is_busy
            and self._pacer.may_send(upto, context.now, context.settings.heartbeat_ticks)
        ):
            self._fetch(sender)

    def _fetch(self, source: ReplicaId) -> None:
        _ASKS.hit()
        first = self._context.log.chosen_upto + 1
        self._context.outbox.send(source, Fetch(first, self._heard.get(source, first)))

    def on_fetch(self, sender: ReplicaId, fetch: Fetch) -> None:
        """Send some chosen entries, or the first chunk of a snapshot if they are truncated."""
        log, settings = self._context.log, self._context.settings
        if log.is_truncated(fetch.slot):
            self.snapshots.send(sender)
            return
        entries: list[Entry] = []
        size = 0
        for slot in range(fetch.slot, min(fetch.last, log.highest) + 1):
            state = log.slots.get(slot)
            if state is None or state.chosen is None:
                break
            size += sum(len(command.body) for command in state.chosen.commands)
            if entries and size > settings.report_bytes_max:
                break
            entries.append(state.chosen)
            if len(entries) == settings.report_entries_max:
                break
        if entries:
            self._context.outbox.send(sender, Learn(fetch.slot, tuple(entries)))

    def on_learn(self, sender: ReplicaId, known: Learn) -> None:
        """Learn the chosen entries, and immediately fetch more if the sender has more."""
        before = self._context.log.chosen_upto
        for state, entry in enumerate(known.entries):
            self._context.learn(known.slot + state, entry)
        after = self._context.log.chosen_upto
        if len(known.entries) > 1 and before < after < self._heard.get(sender, 0):
            self._fetch(sender)
