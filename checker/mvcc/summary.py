"""Count what a check of a store with revisions has covered, and say what it could not show."""

from msgspec import Struct

lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.mvcc.records import Records
lazy from gong.checker.mvcc.streams import Segment
lazy from gong.checker.mvcc.writers import Writers


class Coverage(Struct, frozen=True, kw_only=True):
    """The figures of one history."""

    acknowledged: int
    without_revision: int
    snapshots: int
    rows: int
    watches: int
    events: int
    progress_notifications: int
    initial_events: int = 0
    unwatched: int
    """The acknowledged writes that no watch delivered."""
    unlocated: int = 0
    """The writes that completed without a revision, and that no watch delivered."""
    unanchored: int
    """The watches that asked for no revision."""
    has_resumed: bool
    """Whether a watch with a start revision delivered anything."""
    has_shared_revisions: bool
    """Whether some revision had several events."""


def coverage_of(records: Records, segments: list[Segment], writers: Writers) -> Coverage:
    """Return the figures, after the writes with unknown outcome have been placed."""
    reads = [s for some in records.snapshots.values() for s in some if s.row.f != "watch"]
    batches = [batch for watch in records.watches for batch in watch.batches]
    events = {event for segment in segments for event in segment.events}
    delivered = {revision for _, _, revision in events}
    silent = {write for write in records.unplaced if write.row.is_ok}
    if silent:
        silent -= {writers.at.get(revision) for revision in delivered}
    made = {revision for revision, _ in records.acknowledged} | (records.claims.keys() & writers.at)
    return Coverage(
        acknowledged=len(records.acknowledged) + sum(map(len, records.claims.values())),
        without_revision=len(records.unplaced),
        snapshots=len(reads),
        rows=sum(len(snapshot.rows or ()) for snapshot in reads),
        watches=len(records.watches),
        events=sum(len(batch) for batch in batches if not isinstance(batch, int)),
        progress_notifications=sum(isinstance(batch, int) for batch in batches),
        initial_events=sum(len(watch.initial_events) for watch in records.watches),
        unwatched=len(made - delivered),
        unlocated=len(silent),
        unanchored=sum(watch.revision is None for watch in records.watches),
        has_resumed=any(segment.watch.revision for segment in segments),
        has_shared_revisions=len(events) > len(delivered),
    )


def summarize(coverage: Coverage, tally: Tally) -> None:
    """Add the figures and their lines to the findings."""

    def add_line(title: str, *figures: str, singular: tuple[str, ...] = ()) -> None:
        for figure in figures:
            tally.add(figure, getattr(coverage, figure))
        tally.summarize(title, *figures, singular=singular)

    add_line("Writes", "acknowledged", "without_revision")
    if coverage.snapshots:
        add_line("Reads", "snapshots", "rows", singular=("snapshot", "row"))
    if not coverage.watches:
        return
    singular = ("watch", "event", "progress notification")
    add_line("Watches", "watches", "events", "progress_notifications", singular=singular)
    if coverage.initial_events:
        add_line("Initial states", "initial_events", singular=("initial event",))
    if not tally.examples:
        tally.summary.append(f"Not checked: {'; '.join(_gaps(coverage, tally))}.")


def _gaps(coverage: Coverage, tally: Tally) -> list[str]:
    """Return what the history could not show about its watches."""
    words = {
        "unwatched": "the delivery of writes that no watch covered",
        "unlocated": "the loss of writes that returned no revision and were never delivered",
        "unanchored": "the start of watches that asked for no revision",
    }
    gaps = []
    for figure, unchecked in words.items():
        count = getattr(coverage, figure)
        tally.add(figure, count)
        if count:
            gaps.append(f"{unchecked} ({count:,})")
    if not coverage.has_resumed:
        gaps.append("resuming, because no watch with a start revision delivered anything")
    if not coverage.has_shared_revisions:
        gaps.append("atomicity, because no revision had several events")
    if not coverage.progress_notifications:
        gaps.append("progress notifications, because there were none")
    return [*gaps, "whether a watch stalled, or was refused without cause"]
