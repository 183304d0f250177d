"""Collect the work that a core produces until the driver takes it as a `Ready`."""

from collections.abc import Iterable

from gong.node.core.interface import (
    Chosen,
    Envelope,
    LeaderHint,
    Ready,
    Refusal,
    Refused,
    Snapshot,
    SnapshotSaved,
)
from gong.node.types import Command, Query, ReplicaId, ReplicaInfo


class Outbox[MessageT, RecordT]:
    """One append-only list or value for each field of `Ready`; emptied by `take`.

    All components of a core share one outbox, which preserves the order of their output.
    """

    def __init__(self) -> None:
        self.records: list[RecordT] = []
        self.messages: list[Envelope[MessageT]] = []
        self.messages_after_persist: list[Envelope[MessageT]] = []
        self.chosen: list[Chosen] = []
        self.reads: list[Query] = []
        self.answers: list[object] = []
        self.refused: list[Refused] = []
        self.notes: list[str] = []
        self.journal: tuple[RecordT, ...] | None = None
        self._superseded: tuple[RecordT, ...] | None = None
        self.received: Snapshot | None = None
        self.restored: SnapshotSaved | None = None
        self.acquainted: tuple[ReplicaInfo, ...] | None = None
        self.is_retired = False
        self.looks_again = False
        self._told: LeaderHint | None = None

    def send(self, to: ReplicaId, message: MessageT, *, may_wait: bool = False) -> None:
        """Send a message that does not depend on any unpersisted record."""
        self.messages.append(Envelope(to, message, may_wait))

    def send_after_persist(self, to: ReplicaId, message: MessageT) -> None:
        """Send a message once the records so far are durable."""
        self.messages_after_persist.append(Envelope(to, message))

    def record(self, record: RecordT) -> None:
        """Append a record to the journal."""
        self.records.append(record)

    def replace_journal(self, records: Iterable[RecordT], *, may_wait: bool) -> None:
        """Replace all records so far. It `may_wait` if the current journal remains valid."""
        earlier = () if self.journal is None else self._superseded
        self._superseded = (*earlier, *self.records) if may_wait and earlier is not None else None
        self.records.clear()
        self.journal = tuple(records)

    def refuse(self, request: Command | Query, why: Refusal) -> None:
        """Tell a client that its request was not executed, and never will be."""
        self.refused.append(Refused(request.client, request.number, why))

    def note(self, text: str) -> None:
        """Describe what happened, for logs and golden files."""
        self.notes.append(text)

    def take(self, leader_hint: LeaderHint) -> Ready[MessageT, RecordT] | None:
        """Return the collected work, with the leader hint if it changed; None when idle."""
        is_news = leader_hint != self._told
        if not (
            self.records
            or self.messages
            or self.messages_after_persist
            or self.chosen
            or self.reads
            or self.answers
            or self.refused
            or self.notes
            or self.journal is not None
            or self.received is not None
            or self.restored is not None
            or self.acquainted is not None
            or self.is_retired
            or is_news
        ):
            return None
        ready = Ready(
            records=tuple(self.records),
            journal=self.journal,
            superseded=self._superseded,
            messages=tuple(self.messages),
            messages_after_persist=tuple(self.messages_after_persist),
            received=self.received,
            restored=self.restored,
            chosen=tuple(self.chosen),
            reads=tuple(self.reads),
            answers=tuple(self.answers),
            refused=tuple(self.refused),
            leader_hint=leader_hint if is_news else None,
            acquainted=self.acquainted,
            is_retired=self.is_retired,
            looks_again=self.looks_again,
            notes=tuple(self.notes),
        )
        self._told = leader_hint
        self.journal = self._superseded = self.received = self.restored = self.acquainted = None
        self.is_retired = self.looks_again = False
        for sent in (
            self.records,
            self.messages,
            self.messages_after_persist,
            self.chosen,
            self.reads,
            self.answers,
            self.refused,
            self.notes,
        ):
            sent.clear()
        return ready
