"""A counter whose reads lie within bounds, as Jepsen's `counter` checker requires.

A read must include every add that was acknowledged before it started. It may include any other add
that started before it returned and did not fail. Reads are not compared with each other, so this is
weaker than linearizability. Unlike Jepsen, gong also accepts negative amounts.
"""

from bisect import bisect_left
from collections.abc import Sequence
from operator import attrgetter
from typing import ClassVar, Final

from gong.checker.guarantees.eventual_counter import (
    WeakCounter,
    initial_remark,
    running_sums,
    total_of,
)
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.guarantees.final_reads import READS
lazy from gong.checker.guarantees.rows import Row, by_key, rows_of
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History, Outcome

OUT_OF_BOUNDS: Final = "read out of bounds"


@has_record(BUILT_IN["counter-bounds"])
class CounterBounds(WeakCounter):
    """`add` adds an integer to a counter, and `read` returns the total."""

    name = "counter-bounds"
    guarantees: ClassVar[tuple[str, ...]] = ("within-bounds",)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check every successful read against its bounds."""
        groups = by_key(rows_of(history, self))
        tally = Tally()
        with tally.keeping_anomalies():
            for group in groups:
                _check_counter(group, self.initial or 0, tally)
            if not tally.count("after_an_add"):
                tally.lacks(None, "no read succeeded after an add, so the history proves nothing")
            tally.add("out_of_bounds", tally.counts.get(OUT_OF_BOUNDS, 0))
            tally.summarize("Reads", "checked", "after_an_add", "out_of_bounds")
        return tally.verdict(guarantee, len(groups))


def _check_counter(group: Sequence[Row], initial: int, tally: Tally) -> None:
    adds = [o for o in group if o.f == "add" and o.outcome is not Outcome.FAILED]
    done = sorted((add for add in adds if add.is_ok), key=attrgetter("end"))
    reads = [o for o in group if o.f in READS and o.is_ok]
    calls, returns = [add.call for add in adds], [add.end for add in done]
    started_negative, started_positive = running_sums(adds)
    done_negative, done_positive = running_sums(done)
    tally.add("checked", len(reads))
    tally.add("after_an_add", sum(read.call > returns[0] for read in reads) if done else 0)
    for read in watched(reads):
        before, started = bisect_left(returns, read.call), bisect_left(calls, read.end)
        least = initial + done_positive[before] + started_negative[started]
        most = initial + done_negative[before] + started_positive[started]
        total = total_of(read)
        if not least <= total <= most and tally.is_first(OUT_OF_BOUNDS, read):
            bound = f"at least {least}" if total < least else f"at most {most}"
            steps = [(add, f"add {add.value} completed") for add in done[:before][-1:]]
            tally.explain(
                OUT_OF_BOUNDS,
                read.key,
                f"a read returned {total}, but the total was {bound}",
                [*steps, (read, f"a read returned {total}")],
                "The adds that were acknowledged before the read started sum to "
                f"{done_negative[before] + done_positive[before]}. The other adds that may have "
                f"taken effect before it returned allow only totals from {least} to {most}."
                + initial_remark(initial),
            )


MODEL: Final[CounterBounds] = CounterBounds()
