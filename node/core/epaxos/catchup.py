"""Catching up: every replica reports its progress, and a lagging replica fetches what it lacks.

A peer sends the instances that it still has one by one, and its snapshot in place of truncated
ones. That snapshot is never behind the lagging replica. An instance is truncated only after a later
checkpoint has been executed, and a replica that lacks the instance has executed neither that
checkpoint nor anything after it.

A response is bounded. A full one ends with a heartbeat, which makes the lagging replica ask for more at once. So the
backlog arrives at the pace of the replica that executes it, and other tasks run between the responses.

Truncation also forgets an older instance that is uncommitted. Either it depends on the checkpoint,
and follows everything that was truncated, or it was not committed, because the checkpoint would
have waited for it.
"""

from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from typing import Final

from gong.node.core.epaxos.context import Context
from gong.node.core.epaxos.log import is_among
from gong.node.core.epaxos.messages import Commit, Fetch, Heartbeat
from gong.node.core.interface import Snapshot
from gong.node.core.quorum_reads import Numbers
from gong.node.core.snapshot_exchange import NOT_HEARD, SnapshotExchange
from gong.node.core.timeouts import RequestPacer
from gong.node.instances import ROWS_MAX, instance_at, row_of
from gong.node.marks import sometimes
from gong.node.types import ReplicaId

_ASKS = sometimes("a replica that lags asks for instances")

_SILENT_MAX: Final = 5
"""Without progress, only every fifth heartbeat is sent, in case the previous one was lost."""

_SCAN_MAX: Final = 1024
"""How far a row is searched for missing instances beyond the first one. It bounds the cost of a heartbeat."""


@dataclass(slots=True)
class _Gap:
    """Where the decided instances of one row end."""

    first: int = 0
    """All lower numbers are decided here."""
    reported: int = 0
    """The last value of `first` at which a peer reported to be further."""
    expected_until: int = 0
    """The tick at which this replica stops relying on its peers, unless the gap moves."""


class CatchUp:
    """Fetches committed instances from peers that are ahead, and serves peers that lag."""

    def __init__(self, context: Context, snapshot: Snapshot | None) -> None:
        self._context = context
        self._outbox = context.outbox
        self.snapshots: Final = SnapshotExchange(context, snapshot)
        self._told: Numbers = ()
        self._silent = 0
        """The number of heartbeats that were skipped because there was no progress."""
        self._heard: dict[ReplicaId, Numbers] = {}
        """The progress that each peer last reported."""
        self._pacer: Final = RequestPacer()
        self._gaps: Final = [_Gap() for _ in context.members]
        self._source = context.me
        """The peer that sends a backlog. Two peers would send the same instances."""
        self._source_until = 0
        """The tick from which other peers may be asked again."""
        self._first_asked = 0
        """The first instance of the last request. While it stays the same, no peer is preferred."""

    def send_heartbeat(self, executed: int) -> None:
        """Report this replica's progress, and retry the download of a snapshot after slot `executed`."""
        context = self._context
        upto = tuple(context.log.executed.upto)
        self._silent += 1
        if upto != self._told or self._silent == _SILENT_MAX:
            self._told, self._silent = upto, 0
            context.broadcast(self._heartbeat())
        self.snapshots.retransmit(executed)

    def describe(self) -> str:
        """Describe the progress for an operator, or return "" if this replica keeps up."""
        context = self._context
        if not self._heard and len(context.members) > 1:
            return NOT_HEARD
        rows = zip(self._heartbeat().executed, *self._heard.values(), strict=True)
        missing = sum(max(row) - row[0] for row in rows)
        if missing > context.settings.slots_in_flight_max * len(context.members):
            return self.snapshots.describe() or f"it has {missing} instances left to execute"
        return self.snapshots.describe()

    def on_heartbeat(self, sender: ReplicaId, heartbeat: Heartbeat) -> None:
        """Ask for what the sender had executed one heartbeat ago: that should have come by now."""
        context, settings = self._context, self._context.settings
        before = self._heard.get(sender, heartbeat.executed)
        self._heard[sender] = heartbeat.executed
        self._find_gaps(heartbeat.executed)
        if self.snapshots.is_busy or (sender != self._source and context.now < self._source_until):
            return
        missing = self._missing(before)
        if missing and self._pacer.may_send(missing, context.now, settings.heartbeat_ticks):
            _ASKS.hit()
            self._outbox.send(sender, Fetch(missing))
            is_new, self._first_asked = missing[0] != self._first_asked, missing[0]
            if is_new and len(missing) == settings.report_entries_max:
                self._source, self._source_until = sender, context.now + context.timeout.ticks

    def expects(self, instance: int) -> bool:
        """Whether a peer has executed `instance` and is likely to send it, so that it needs no recovery."""
        is_moving = self._context.now < self._gaps[row_of(instance)].expected_until
        return (is_moving or self.snapshots.is_busy) and any(
            is_among(instance, executed) for executed in self._heard.values()
        )

    def on_restored(self) -> None:
        """The state of a peer has replaced the executed one, so the gaps have to be found again."""
        for gap in self._gaps:
            gap.first = 0

    def _find_gaps(self, executed: Numbers) -> None:
        """Move on to the first undecided instance of each row, as far as a peer has `executed`."""
        context, log = self._context, self._context.log
        # An idle peer needs two heartbeats to be asked, and then it has the usual time to respond.
        patience = 2 * _SILENT_MAX * context.settings.heartbeat_ticks + context.timeout.ticks
        for row, gap in enumerate(self._gaps):
            first = max(gap.first, log.executed.prefix(row) + 1)
            while first <= executed[row] and log.is_decided(instance_at(row, first)):
                first += 1
            gap.first = first
            if gap.reported < first <= executed[row]:
                gap.reported, gap.expected_until = first, context.now + patience

    def _missing(self, upto: Numbers) -> tuple[int, ...]:
        """The next instances to ask for. The rows take turns, because they depend on each other."""
        log, count = self._context.log, self._context.settings.report_entries_max
        rows = [
            range(
                instance_at(row, gap.first),
                instance_at(row, min(upto[row], gap.first + _SCAN_MAX)) + 1,
                ROWS_MAX,
            )
            for row, gap in enumerate(self._gaps)
        ]
        in_turns = chain.from_iterable(zip_longest(*rows))
        return tuple(
            islice((each for each in in_turns if each and not log.is_decided(each)), count)
        )

    def on_fetch(self, sender: ReplicaId, ask: Fetch) -> None:
        """Send the committed values, or the first chunk of a snapshot if they are truncated."""
        log, settings = self._context.log, self._context.settings
        count = size = 0
        for instance in ask.instances:
            entry = log.entries.get(instance)
            if log.is_truncated(instance):
                self.snapshots.send(sender)
                return
            if entry is not None and entry.is_committed and entry.is_saved:
                assert entry.commands is not None
                count += 1
                size += sum(len(command.body) for command in entry.commands)
                self._outbox.send(sender, Commit(instance, entry.commands, entry.deps))
                if count == settings.report_entries_max or size > settings.report_bytes_max:
                    self._outbox.send(sender, self._heartbeat())
                    return

    def _heartbeat(self) -> Heartbeat:
        executed = self._context.log.executed
        return Heartbeat(tuple(map(executed.prefix, range(len(self._context.members)))))
