"""Catching up: a lagging replica fetches the chosen slots, from a peer's log or as a snapshot.

    the peer still has the slots in its log      Fetch ─▶ Learn, a few entries at a time
    the peer has truncated the slots             Fetch ─▶ Chunk, see `download`

A replica installs a snapshot only after making it durable, because the journal that it replaces
must not be deleted first. The log then skips to the snapshot's slot, and all slots up to there
count as truncated.

Truncation never forgets a promise, because every journal contains it. It forgets only votes for
chosen slots.

1. A lagging candidate cannot treat such a slot as free. Promises report how far the log is
   truncated, and the candidate leads only after it has learned those slots.
2. An acceptor may vote in a truncated slot without comparing the value. A ballot above the one that
   chose the value can only propose the same value, and no lower ballot can get a quorum for
   another.
3. A leader that is overtaken by a snapshot steps down, because a higher ballot may have chosen some
   of those slots while its followers still hold its own proposals.

A fetched entry acts like a promise of its ballot. An older `Accept` must not overwrite it, and a
leader that learns an entry of a higher ballot must step down. Otherwise that leader would declare
the slot chosen, and its followers would execute the value that it had proposed there.
"""

from typing import Final

from gong.node.core.interface import Snapshot
from gong.node.core.log import Entry, Log
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.download import Download, Downloader
from gong.node.core.multipaxos.messages import Chunk, Fetch, FetchChunk, Learn, Message, Record
from gong.node.core.multipaxos.snapshots import SnapshotStore, truncation_point
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.core.timeouts import ResponseTimer
from gong.node.marks import sometimes
from gong.node.types import ReplicaId

_SENDS_SNAPSHOT = sometimes("a replica that lags is sent a snapshot")
_WHOLE = sometimes("a snapshot arrives whole")
_TRUNCATES = sometimes("a log is truncated")


class CatchUp:
    """Fetches chosen slots from peers that are ahead, and serves peers that lag.

    It reads and truncates the log, but never marks a slot as chosen. The replica itself applies the
    responses.
    """

    def __init__(
        self,
        *,
        log: Log,
        settings: Settings,
        clock: Clock,
        outbox: Outbox[Message, Record],
        snapshot: Snapshot | None,
    ) -> None:
        """`snapshot` is the newest durable snapshot."""
        self._log: Final = log
        self._settings: Final = settings
        self._clock: Final = clock
        self._outbox: Final = outbox
        self._snapshots: Final = SnapshotStore(snapshot)
        self.downloader = Downloader(settings)
        self.goal = 0
        """The last slot that a leader has declared chosen."""
        self._timer: Final = ResponseTimer(settings)
        self._asked: tuple[ReplicaId, int] | None = None
        """The recipient and the first slot of the `Fetch` that has not been answered."""
        self._asked_at = -settings.heartbeat_ticks
        self._is_repeated = False
        self._backlog_bytes = 0
        """Roughly, the size of the commands in `outbox.chosen`, while a backlog is executed."""
        self._saving = 0
        """The slot of a complete downloaded snapshot that is not durable yet; 0 if there is
        none.
        """
        self.unusable_from = 0
        """A chosen slot that the state machine cannot execute, and needs a snapshot for, or 0."""

    @property
    def _usable_upto(self) -> int:
        return self.unusable_from - 1 if self.unusable_from else self._log.chosen_upto

    @property
    def is_saving(self) -> bool:
        """Whether a useful snapshot has been downloaded, and is not durable yet."""
        return self._saving > self._usable_upto

    @property
    def snapshot_slot(self) -> int:
        """The last slot of the newest durable snapshot."""
        return self._snapshots.slot

    def describe(self) -> str:
        """Describe the progress for an operator, or return "" if this replica keeps up."""
        chosen_upto = self._log.chosen_upto
        if self._saving > chosen_upto:
            return f"it is installing the snapshot of slot {self._saving}"
        download = self.downloader.download
        if download is not None and download.slot > chosen_upto:
            return self.downloader.describe(self._clock.now)
        if self.goal - chosen_upto > self._settings.slots_in_flight_max:
            return f"it has reached slot {chosen_upto} of {self.goal}"
        return ""

    def may_choose_next(self) -> bool:
        """Whether to go on towards `goal`, rather than wait for the leader's next message.

        A replica that has installed a snapshot holds all the slots that it accepted meanwhile. It
        executes no more of them at a time than a `Learn` could bring.
        """
        chosen = self._outbox.chosen
        if not chosen:
            self._backlog_bytes = 0
        elif self.goal - self._log.chosen_upto > 2:  # a replica that keeps up need not count
            self._backlog_bytes += sum(len(command.body) for command in chosen[-1].commands)
        return self._backlog_bytes < self._settings.report_bytes_max

    # ── Asking ───────────────────────────────────────────────────────────────────────────────

    def fetch(self, source: ReplicaId) -> None:
        """Request chosen slots from `source`, unless the response to a request may yet arrive."""
        downloader, now = self.downloader, self._clock.now
        if self.is_saving:
            return
        downloader.drop_if_covered(self._usable_upto)
        if downloader.download is None:
            if now - self._asked_at >= self._settings.heartbeat_ticks:
                self._fetch_entries(source)
        elif self._request_chunks(source) and downloader.is_stalled(now):
            # `source` may have no useful snapshot, but still have the entries.
            self._outbox.send(source, Fetch(self._log.chosen_upto + 1))

    def _fetch_entries(self, source: ReplicaId) -> None:
        asked, now = (source, self._log.chosen_upto + 1), self._clock.now
        if asked != self._asked:
            self._timer.start(now)
        elif self._timer.has_expired(now):
            self._timer.back_off(now)
        else:
            return
        self._asked, self._asked_at, self._is_repeated = asked, now, asked == self._asked
        self._outbox.send(source, Fetch(self._log.chosen_upto + 1))

    def _request_chunks(self, source: ReplicaId) -> bool:
        """Send the requests that are due, and return whether there were any."""
        requests = self.downloader.requests(self._clock.now)
        for request in requests:
            self._outbox.send(source, request)
        return bool(requests)

    def on_learned(self, source: ReplicaId, *, has_more: bool) -> None:
        """Note that a `Learn` has extended the log, and request more at once if there is more."""
        if self._asked is not None and not self._is_repeated:
            self._timer.measured(self._clock.now - self._asked_at)
        self._asked = None
        if has_more and self._saving <= self._log.chosen_upto:
            self._fetch_entries(source)

    def on_chunk(self, sender: ReplicaId, chunk: Chunk) -> None:
        """Process a chunk. A complete snapshot goes to the driver, which makes it durable."""
        if chunk.slot <= max(self._usable_upto, self._saving):
            return
        self.downloader.drop_if_covered(self._usable_upto)
        if not self.downloader.on_chunk(chunk, self._clock.now):
            return
        self._asked = None
        download = self.downloader.take_complete()
        if download is None:
            self._request_chunks(sender)
        else:
            self._hand_over(download)

    def _hand_over(self, download: Download) -> None:
        snapshot = download.snapshot()
        if snapshot is None:
            self._outbox.note(f"discarded a snapshot of slot {download.slot}: checksum mismatch")
            return
        _WHOLE.hit()
        self._outbox.note(f"received a snapshot of slot {snapshot.slot}, {download.size} bytes")
        self._saving = snapshot.slot
        self._outbox.received = snapshot

    # ── Answering ────────────────────────────────────────────────────────────────────────────

    def on_fetch(self, sender: ReplicaId, fetch: Fetch) -> None:
        """Send some chosen entries, or the first chunk of a snapshot if they are truncated."""
        if fetch.from_slot <= self._log.truncated_upto:
            self.send_chunk(sender, None)
            return
        entries: list[Entry] = []
        size = 0
        for entry in self._log.entries(fetch.from_slot, self._log.chosen_upto):
            size += sum(len(command.body) for command in entry.value.commands)
            if entries and size > self._settings.report_bytes_max:
                break
            entries.append(entry)
            if len(entries) == self._settings.report_entries_max:
                break
        if entries:
            self._outbox.send(sender, Learn(tuple(entries), self._log.chosen_upto))

    def send_chunk(self, to: ReplicaId, wanted: FetchChunk | None) -> Chunk | None:
        """Send and return the `wanted` chunk, or else the first chunk of the newest snapshot."""
        chunk = self._snapshots.chunk(wanted, self._settings.chunk_bytes_max, self._clock.now)
        if chunk is not None:
            if chunk.offset == 0:
                _SENDS_SNAPSHOT.hit()
            self._outbox.send(to, chunk)
        return chunk

    # ── A snapshot that is durable ───────────────────────────────────────────────────────────

    def keep(self, snapshot: Snapshot) -> bool:
        """Note a durable snapshot, local or downloaded. Return False if it is not the newest."""
        if snapshot.slot >= self._saving:
            self._saving = 0
        if snapshot.slot <= self._snapshots.slot:
            return False
        self._snapshots.put(snapshot, self._clock.now, self._settings.election_timeout_ticks)
        return True

    def truncate(self) -> None:
        """Truncate the part of the log that the newest snapshot covers."""
        upto = truncation_point(
            self._log,
            self._snapshots.slot,
            slots_kept=self._settings.log_slots_kept,
            bytes_kept=self._settings.log_bytes_kept,
        )
        if upto > self._log.truncated_upto:
            _TRUNCATES.hit()
        self._log.truncate(upto)
