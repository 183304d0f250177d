"""An eventually consistent set that only grows. The terms are those of Jepsen's `set-full`.

An element is *known* once its add has been acknowledged or a read has returned it. It is

    lost         if a final read that started after it was known does not contain it;
    stable       otherwise, if the last read contains it;
    never read   in the remaining cases.

The *stable latency* of an element is the time from when it was known until the start of the last read
that lacks it. A stable element is *stale* if such a read started after it was known.

The work is proportional to the size of the history, in which each read counts with its length.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from operator import attrgetter
from typing import ClassVar, Final

from gong.checker.guarantee import GuaranteeModel
from gong.checker.guarantees.final_reads import (
    READS,
    declared_final,
    final_reads,
    why_no_final_read,
)
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.rows import Row, by_key, rows_of, tokens
lazy from gong.checker.guarantees.tally import Line, Tally, tokens_in
lazy from gong.checker.limits import watched
lazy from gong.checker.values import show, token
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History

_QUANTILES: Final = (0, 0.5, 0.95, 0.99, 1)
_NS_PER_MS: Final = 1e6
_FINAL_RULE: Final = (
    "Once the system has settled, every node must have every element that was acknowledged or read."
)
_LAST_RULE: Final = (
    "The history has no final read, so set-full requires the last read to have every element that "
    "was acknowledged or read before it. If reads may lag, end the test with a pause and a read."
)


@has_record(BUILT_IN["eventual-set"])
class EventualSet(GuaranteeModel):
    """`add` (or `broadcast`) adds an element, and `read` returns the elements that one node has."""

    name = "eventual-set"
    operations: ClassVar[tuple[str, ...]] = ("add", "broadcast", *READS)
    guarantees: ClassVar[tuple[str, ...]] = ("eventually-consistent",)
    needs_final_read: ClassVar[bool] = True
    """Whether only a read that started after the last add can show that an element is lost."""

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check that every known element is in every final read, and that reads invent nothing."""
        groups = by_key(rows_of(history, self))
        declared = declared_final(history, groups)
        tally = Tally()
        latencies: list[float] = []
        with tally.keeping_anomalies():
            for group in groups:
                one = _OneSet(group, tally)
                lost = one.find_lost(declared, needs_final_read=self.needs_final_read)
                one.find_unexpected()
                latencies += one.classify(lost)
            if not tally.count("stable"):
                tally.lacks(None, "the last read contains no element, so it proves nothing")
            tally.summarize(
                "Elements", "attempted", "stable", "lost", "stale", "never_read", "unexpected",
                "duplicated",
            )  # fmt: skip
            _add_latencies(tally, sorted(latencies) if history.has_times else [])
        return tally.verdict(guarantee, len(groups))


class _OneSet:
    """The operations on one key."""

    def __init__(self, group: Sequence[Row], tally: Tally) -> None:
        self._group, self._tally, self._key = group, tally, group[0].key
        self._reads = [o for o in group if o.f in READS and o.is_ok]
        self._attempts: dict[Hashable, Row] = {}
        """The first add of each element."""
        self._known: dict[Hashable, Row] = {}
        """For each known element, the add or the read that was the first to return it."""
        self._unexpected: dict[Hashable, Row] = {}
        """The elements that a read returned before any add of them was called, each with that read."""
        adds = [o for o in group if o.f not in READS]
        for element, add in watched(zip(tokens([o.value for o in adds]), adds, strict=True)):
            self._attempts.setdefault(element, add)
        duplicated: dict[Hashable, None] = {}
        for done in watched(sorted((o for o in group if o.is_ok), key=attrgetter("end"))):
            if done.f not in READS:
                self._known.setdefault(token(done.value), done)
                continue
            elements = tokens_in(done)
            distinct = set(elements)
            if len(distinct) < len(elements):
                duplicated |= {e: None for e, count in Counter(elements).items() if count > 1}
            if new := distinct.difference(self._known):
                self._learn([element for element in elements if element in new], done)
        tally.add_items("duplicated", self._key, list(duplicated))

    def _learn(self, elements: Sequence[Hashable], read: Row) -> None:
        for element in elements:
            add = self._attempts.get(element)
            if add is None or add.call > read.end:
                self._unexpected.setdefault(element, read)
            else:
                self._known[element] = read

    def find_lost(self, declared: set[int], *, needs_final_read: bool) -> dict[Hashable, Row]:
        """Return the lost elements, each with a final read that lacks it."""
        finals = final_reads(self._group, declared)
        is_early = not (finals or declared or needs_final_read)
        if is_early:
            finals = self._reads[-1:]
        lost: dict[Hashable, Row] = {}
        left = self._known
        for read in watched(finals):
            present = set(tokens_in(read))
            missing = [e for e in left if e not in present and left[e].end < read.call]
            if missing:
                lost |= dict.fromkeys(missing, read)
                left = {element: left[element] for element in left if element not in lost}
        self._tally.add_items("lost", self._key, list(lost))
        if lost and self._tally.is_first(Anomaly.LOST_WRITE, next(iter(lost.values())), len(lost)):
            self._explain_loss(*next(iter(lost.items())), is_early=is_early)
        if not finals and self._known:
            last = tokens_in(self._reads[-1]) if self._reads and not declared else ()
            if self._known.keys() - last:
                self._tally.lacks(self._key, why_no_final_read(self._group, declared))
        return lost

    def _explain_loss(self, element: Hashable, final: Row, *, is_early: bool) -> None:
        shown, source = show(element), self._known[element]
        steps: list[Line] = [] if source.f in READS else [(source, f"{source.f} {shown} completed")]
        later = (read for read in watched(reversed(self._reads)) if element in tokens_in(read))
        if (holder := source if source.f in READS else next(later, None)) is not None:
            steps.append((holder, f"a read returned a result that contains {shown}"))
        which, reason = ("the last read", _LAST_RULE) if is_early else ("a final read", _FINAL_RULE)
        self._tally.explain(
            Anomaly.LOST_WRITE,
            self._key,
            f"{shown} was added, but {which} does not contain it",
            [*steps, (final, f"{which} returned a result without {shown}")],
            reason,
        )

    def find_unexpected(self) -> None:
        """Report the elements that were read although no add of them had started."""
        found = self._unexpected
        self._tally.add_items("unexpected", self._key, list(found))
        if found and self._tally.is_first(
            Anomaly.NEVER_WRITTEN, next(iter(found.values())), len(found)
        ):
            element, read = next(iter(found.items()))
            self._tally.explain(
                Anomaly.NEVER_WRITTEN,
                self._key,
                f"{show(element)} was read, but no client had added it",
                [(read, f"a read returned a result that contains {show(element)}")],
                f"No add of {show(element)} started before this read returned.",
            )

    def classify(self, lost: dict[Hashable, Row]) -> list[float]:
        """Count the stable, stale and never-read elements, and return the stable latencies."""
        last = set(tokens_in(self._reads[-1])) if self._reads else set()
        stable = [e for e in self._known if e in last and e not in lost]
        del last
        in_all_later = set(stable)
        never_read = [e for e in self._attempts if e not in in_all_later and e not in lost]
        delays: dict[Hashable, float] = {}
        for read in watched(reversed(self._reads[:-1])):
            absent = in_all_later.difference(tokens_in(read))
            in_all_later -= absent
            for element in watched(absent):
                if (source := self._known[element]).end < read.call:
                    delays[element] = _time_between(source, read)
        stale = [element for element in stable if element in delays]
        self._tally.add("attempted", len(self._attempts))
        self._tally.add("stable", len(stable))
        self._tally.add_items("stale", self._key, stale)
        self._tally.add_items("never_read", self._key, never_read)
        return [0.0] * (len(stable) - len(stale)) + [*delays.values()]


def _time_between(earlier: Row, later: Row) -> float:
    called, returned = earlier.times
    return later.times[0] - (returned or called)


def _add_latencies(tally: Tally, latencies: Sequence[float]) -> None:
    """Add the quantiles of these sorted latencies, chosen by the same rule as in Jepsen."""
    tally.figures["stable_latencies_ms"] = None
    if not latencies:
        return
    count = len(latencies)
    ms = [round(latencies[min(int(count * q), count - 1)] / _NS_PER_MS, 3) for q in _QUANTILES]
    tally.figures["stable_latencies_ms"] = dict(zip(map(str, _QUANTILES), ms, strict=True))
    _, median, p95, p99, most = ms
    tally.summary.append(
        f"Stable latency: median {median:,.0f} ms, p95 {p95:,.0f} ms, p99 {p99:,.0f} ms, "
        f"max {most:,.0f} ms."
    )


MODEL: Final[EventualSet] = EventualSet()
