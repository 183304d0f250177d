"""Check each watch by itself: that its events were requested, and are ordered, unique and whole."""

from collections.abc import Sequence
from operator import itemgetter
from typing import Final

from msgspec import Struct

lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.mvcc import findings
lazy from gong.checker.mvcc.findings import MvccFinding, Words, describe_change, line
lazy from gong.checker.mvcc.records import Change, Key, WatchRecord

_IN_LOG_ORDER: Final = itemgetter(2, 0)


class Segment(Struct, gc=False, eq=False):
    """A watch's statement that these are all changes of its keys from revision `first` to `last`."""

    watch: WatchRecord
    first: int
    last: int
    events: list[Change]
    """Ordered by revision, and then by key."""


def segments_of(watches: Sequence[WatchRecord], tally: Tally) -> list[Segment]:
    """Return a segment for each batch that advances a watch, and report the watches that are wrong."""
    segments = []
    for watch in watched(watches):
        if (finding := _flaw(watch)) is not None:
            finding.report(tally)
            continue
        first = watch.revision
        for batch in watch.batches:
            if isinstance(batch, int):
                first, last, events = first or batch + 1, batch, []
            else:
                first, last = first or batch[0][2], batch[-1][2]
                events = sorted(batch, key=_IN_LOG_ORDER)
            if first <= last:
                segments.append(Segment(watch, first, last, events))
                first = last + 1
    return segments


def _flaw(watch: WatchRecord) -> MvccFinding | None:
    start, end, first = watch.start, watch.end, watch.revision or 0
    delivered: set[tuple[Key, int]] = set()
    latest = progress = 0
    for batch in watch.batches:
        if isinstance(batch, int):
            if batch < max(latest, progress):
                return _went_back(watch, batch, max(latest, progress))
            progress = batch
            continue
        before = latest
        for event in batch:
            key, _, revision = event
            is_requested = start <= key < end and revision >= first
            is_repeated = (key, revision) in delivered
            is_behind = revision < latest or revision <= progress or revision == before
            if is_repeated or is_behind or not is_requested:
                return _wrong_event(watch, event, latest, progress, is_repeated=is_repeated)
            delivered.add((key, revision))
            latest = revision
    return None


def _went_back(watch: WatchRecord, progress: int, reached: int) -> MvccFinding:
    words = f"reported progress up to revision {progress} after it had reached revision {reached}"
    return MvccFinding(findings.WRONG_PROGRESS, watch.row, lambda: Words(
        None, "a watch went back to an earlier revision", [line(watch.row, words)],
        "The revision of a watch must never decrease.",
    ))  # fmt: skip


def _wrong_event(
    watch: WatchRecord, event: Change, latest: int, progress: int, *, is_repeated: bool
) -> MvccFinding:
    key, _, revision = event

    def found(anomaly: str, summary: str, words: str = "{}", *, rule: str) -> MvccFinding:
        """The delivery of the event takes the place of the braces in `words`."""
        return MvccFinding(anomaly, watch.row, lambda: Words(
            key, summary,
            [line(watch.row, words.format(f"delivered {describe_change(event)}"))], rule,
        ))  # fmt: skip

    if not watch.start <= key < watch.end or revision < (watch.revision or 0):
        is_in_range = watch.start <= key < watch.end
        where = "from before its start revision" if is_in_range else "outside its range of keys"
        return found(
            findings.UNREQUESTED_EVENT, f"a watch delivered an event {where}",
            rule="A watch must deliver only changes of its keys, from its start revision on.",
        )  # fmt: skip
    if is_repeated:
        return found(
            findings.DUPLICATE_EVENT, f"a watch repeated revision {revision}", "{} twice",
            rule="A watch must deliver each event once.",
        )  # fmt: skip
    if revision <= progress:
        return found(
            findings.WRONG_PROGRESS, "an event followed its progress notification",
            f"reported progress up to revision {progress}, and then {{}}",
            rule="A progress notification promises that no earlier event will follow.",
        )  # fmt: skip
    if revision < latest:
        return found(
            findings.REORDERED_EVENTS, f"revision {revision} followed revision {latest}",
            f"{{}} after an event of revision {latest}",
            rule="A watch must deliver events in the order of their revisions.",
        )  # fmt: skip
    return found(
        findings.TORN_TRANSACTION, f"a watch split revision {revision}",
        "{} in a later batch than another event of that revision",
        rule="A watch must deliver all events of a revision together.",
    )  # fmt: skip
