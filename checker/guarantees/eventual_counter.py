"""An eventually consistent counter, whose amounts may be negative.

A final read must return the sum of the acknowledged adds and of any subset of the adds with unknown
outcome, as in Maelstrom's `pn-counter`. Any other read may miss any adds, so it only has to lie
between the sum of the negative amounts and the sum of the positive amounts that were sent before it
returned.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from math import gcd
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
lazy from gong.checker.errors import ModelError
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.rows import Row, by_key, rows_of
lazy from gong.checker.guarantees.tally import Tally, integer
lazy from gong.checker.limits import check_limits, watched
lazy from gong.checker.values import Value, show
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History, Outcome
lazy from gong.plurals import count_of

WRONG_TOTAL: Final = "wrong total"

_BITS_MAX: Final = 1 << 26
"""The largest range of sums that is held as a bit set, which then takes 8 MB."""
_SUMS_MAX: Final = 1 << 19
"""The largest number of sums that is held as a set, if their range is too large for a bit set."""


class WeakCounter(GuaranteeModel):
    """A counter of integers that is not linearizable. It starts at zero, or at `--initial`."""

    operations: ClassVar[tuple[str, ...]] = ("add", *READS)

    def parse_initial(self, value: Value) -> int:
        """Accept an integer, or null for zero."""
        if value is not None and type(value) is not int:
            raise ModelError(
                f"the initial value of {self.name} must be an integer, not {show(value)}"
            )
        return value or 0


@has_record(BUILT_IN["eventual-counter"])
class EventualCounter(WeakCounter):
    """`add` adds an integer, and `read` returns the total that one node has."""

    name = "eventual-counter"
    guarantees: ClassVar[tuple[str, ...]] = ("eventually-consistent",)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check that every final read is a possible total, and that no read is out of bounds."""
        groups = by_key(rows_of(history, self))
        declared = declared_final(history, groups)
        initial: int = self.initial or 0
        tally = Tally(figures={"totals": []})
        with tally.keeping_anomalies():
            for group in groups:
                adds = [o for o in group if o.f == "add" and o.outcome is not Outcome.FAILED]
                finals = final_reads(group, declared)
                if adds and not finals:
                    tally.lacks(group[0].key, why_no_final_read(group, declared))
                _check_final_reads(group[0], adds, finals, initial, tally)
                skipped = {read.index for read in finals}
                reads = [o for o in group if o.f in READS and o.is_ok]
                earlier = [read for read in reads if read.index not in skipped]
                _check_bounds(adds, earlier, initial, tally)
            tally.require_acknowledged("add")
            tally.summarize("Adds", "acknowledged", "unknown")
            if len(groups) == 1 and (totals := tally.figures["totals"][0])["final_reads"]:
                values = ", ".join(map(str, dict.fromkeys(totals["final_reads"])))
                tally.summary.append(
                    f"The acknowledged adds sum to {totals['acknowledged']}, and "
                    f"{count_of(len(totals['final_reads']), 'final read')} returned {values}."
                    + initial_remark(initial)
                )
        return tally.verdict(guarantee, len(groups))


def _amounts(adds: Iterable[Row]) -> list[int]:
    return [
        add.value if type(add.value) is int else integer(add, add.value, "take an integer")
        for add in watched(adds)
    ]


def total_of(read: Row) -> int:
    """Return the result of a read. Raises OperationError if it is not an integer."""
    return integer(read, read.output, "return an integer")


def initial_remark(initial: int) -> str:
    """Return a sentence to append to an explanation, unless the counter started at zero."""
    return f" The counter started at {initial}." if initial else ""


def running_sums(adds: Sequence[Row]) -> tuple[list[int], list[int]]:
    """Return the sums of the negative and of the positive amounts of the first n adds, for each n."""
    amounts = _amounts(adds)
    return (
        [0, *accumulate(amount * (amount < 0) for amount in amounts)],
        [0, *accumulate(amount * (amount > 0) for amount in amounts)],
    )


def _check_final_reads(
    first: Row, adds: Sequence[Row], finals: Sequence[Row], initial: int, tally: Tally
) -> None:
    acknowledged = [add for add in adds if add.is_ok]
    unknown = _amounts(add for add in adds if not add.is_ok)
    certain = sum(_amounts(acknowledged))
    sums = _SubsetSums(unknown)
    least, most = initial + certain + sums.least, initial + certain + sums.most
    tally.add("acknowledged", len(acknowledged))
    tally.add("unknown", len(unknown))
    tally.figures["totals"].append({
        "key": first.key, "acknowledged": certain, "least": least, "most": most,
        "final_reads": [total_of(read) for read in finals],
    })  # fmt: skip
    for read in watched(finals):
        total = total_of(read)
        is_possible = sums.contains(total - initial - certain)
        if is_possible is None:
            tally.cannot_pass(
                first.key,
                f"the {len(unknown)} adds with unknown outcome have too many possible sums to tell "
                f"whether {total} is a possible total; use smaller amounts",
            )
        elif not is_possible and tally.is_first(WRONG_TOTAL, read):
            reason = (
                f"The sum of the {count_of(len(acknowledged), 'acknowledged add')} is {certain}."
            )
            reason += initial_remark(initial)
            if unknown:
                reason += (
                    f" With the {count_of(len(unknown), 'add')} of unknown outcome, the total can "
                    f"range from {least} to {most}, but no choice of them gives {total}."
                )
            last = sorted(acknowledged, key=attrgetter("end"))[-1:]
            steps = [(add, f"add {add.value} was the last add to complete") for add in last]
            tally.explain(
                WRONG_TOTAL,
                first.key,
                f"a final read returned {total}, which is not the sum of the adds",
                [*steps, (read, f"a final read returned {total}")],
                reason,
            )


def _check_bounds(adds: Sequence[Row], reads: Sequence[Row], initial: int, tally: Tally) -> None:
    calls = [add.call for add in adds]
    negative, positive = running_sums(adds)
    for read in watched(reads):
        started, total = bisect_left(calls, read.end), total_of(read)
        least, most = initial + negative[started], initial + positive[started]
        if not least <= total <= most and tally.is_first(Anomaly.OVERCOUNT, read):
            tally.explain(
                Anomaly.OVERCOUNT,
                read.key,
                f"a read returned {total}, which the adds before it cannot produce",
                [(read, f"a read returned {total}")],
                "The adds that had started when it returned allow only totals from "
                f"{least} to {most}.{initial_remark(initial)}",
            )


class _SubsetSums:
    """The sums of all subsets of some amounts, which are computed when they are first needed."""

    def __init__(self, amounts: Sequence[int]) -> None:
        self.least = sum(amount for amount in amounts if amount < 0)
        self.most = sum(amount for amount in amounts if amount > 0)
        self._unit = gcd(*amounts) or 1
        # Leaving out a negative amount raises the sum, so every sum is `least` plus some sizes.
        self._sizes = Counter(abs(amount) // self._unit for amount in amounts if amount)
        self._sums: int | set[int] | None = None

    def contains(self, total: int) -> bool | None:
        """Return whether a subset has this sum, or None if there are too many sums to tell."""
        if not self.least <= total <= self.most or total % self._unit:
            return False
        if total in (0, self.least, self.most):
            return True
        if self._sums is None:
            is_narrow = (self.most - self.least) // self._unit <= _BITS_MAX
            self._sums = self._as_bits() if is_narrow else self._as_set()
        wanted = (total - self.least) // self._unit
        if isinstance(self._sums, int):
            return bool(self._sums >> wanted & 1)
        return wanted in self._sums or (None if len(self._sums) > _SUMS_MAX else False)

    def _bundles(self) -> Iterator[int]:
        """Replace n equal sizes by bundles of 1, 2, 4, … of them, which have the same sums."""
        for size, count in sorted(self._sizes.items()):
            left, bundle = count, 1
            while left:
                check_limits()
                taken = min(bundle, left)
                yield taken * size
                left, bundle = left - taken, 2 * bundle

    def _as_bits(self) -> int:
        bits = 1
        for size in self._bundles():
            bits |= bits << size
        return bits

    def _as_set(self) -> set[int]:
        sums = {0}
        for size in self._bundles():
            sums |= {one + size for one in sums}
            if len(sums) > _SUMS_MAX:
                break
        return sums


MODEL: Final[EventualCounter] = EventualCounter()
