"""Run a range of seeds on all CPUs, up to the first failure or to the end.

A `Campaign` hands out a few seeds at a time and adds up the results in seed order. It stops at the
*lowest* failing seed, not at the first failure to be reported. Every figure is therefore
reproducible, whichever worker finishes first.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Executor, Future
from typing import Final

from msgspec import Struct

from gong.harness.concurrency.futures import first_done
from gong.harness.store.simulation.campaigns.finished_seeds import FinishedSeeds
from gong.harness.store.simulation.campaigns.seeds import run_seeds
from gong.harness.store.simulation.campaigns.tally import Finished, Tally
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Size
from gong.node import marks

BATCH_MAX: Final = 8
"""The most seeds in one task. Submitting a task takes about 1 ms, and a seed about 100 ms."""

GROWS_EVERY: Final = 16
"""Tasks grow by one seed after this many seeds. They start small because the first few seeds find
many bugs, and the work on later seeds is then wasted.
"""


class Plan(Struct, frozen=True, kw_only=True):
    """Which seeds to run, in which simulator and at which size."""

    floor: str = "core"
    size: Size
    first: int = 0
    end: int
    """One more than the last seed."""
    keep_going: bool = False
    """Whether to run all seeds even after a failure."""


class Campaign:
    """The progress of a plan: the seeds that were handed out and the results that came back."""

    def __init__(self, plan: Plan, *, file: FinishedSeeds | None = None) -> None:
        self.plan: Final = plan
        self.tally: Final = Tally()
        find_simulator(plan.floor)  # importing the simulator registers its marks
        self.tally.marks.update(dict.fromkeys(marks.counts(), 0))
        self._file: Final = file
        self._next = plan.first
        """The first seed that was not handed out."""
        self._folded = plan.first
        """The first seed that is not in the tally."""
        self._end = plan.end
        """The end of the range, which is lowered when a seed fails."""
        self._waiting: dict[int, Finished] = {}
        """Finished seeds that are waiting for a lower seed to finish."""
        if file is not None:
            self._keep(file.by_seed.values())

    @property
    def is_done(self) -> bool:
        """Whether the tally is final."""
        return self._folded >= self._end

    @property
    def finished(self) -> int:
        """The number of finished seeds, including those that are not yet in the tally."""
        return self.tally.seeds + len(self._waiting)

    def next_batch(self) -> range | None:
        """Hand out the next seeds to run, or return None if there are none."""
        while self._next in self._waiting or self._next < self._folded:
            self._next += 1
        if self._next >= self._end:
            return None
        first = self._next
        size = min(BATCH_MAX, 1 + (first - self.plan.first) // GROWS_EVERY)
        last = min(first + size, self._end)
        while self._next < last and self._next not in self._waiting:
            self._next += 1
        return range(first, self._next)

    def take(self, finished: Sequence[Finished]) -> None:
        """Record the results of some seeds."""
        if self._file is not None:
            self._file.add(finished)
        self._keep(finished)

    def _keep(self, finished: Iterable[Finished]) -> None:
        for each in finished:
            if self._folded <= each.seed < self._end:
                self._waiting[each.seed] = each
                if each.failure is not None and not self.plan.keep_going:
                    self._end = each.seed + 1
        while self._folded < self._end and self._folded in self._waiting:
            self.tally.add(self._waiting.pop(self._folded))
            self._folded += 1


def run_campaigns(
    campaigns: Sequence[Campaign],
    executor: Executor,
    *,
    jobs: int,
    on_progress: Callable[[], None] = lambda: None,
) -> None:
    """Run all campaigns to completion, concurrently if there are enough workers.

    Two tasks per job are in flight, so that no worker is idle. `on_progress` is called whenever
    results arrive. On an exception, such as Ctrl-C, tasks that have not started are cancelled. The
    owner of the executor ends the running ones.
    """
    in_flight: dict[Future[list[Finished]], Campaign] = {}
    limit = 2 * jobs if jobs > 1 else 1
    try:
        while not all(campaign.is_done for campaign in campaigns):
            while len(in_flight) < limit:
                work = _choose(campaigns, Counter(map(id, in_flight.values())))
                if work is None:
                    break
                campaign, batch = work
                size, floor = campaign.plan.size, campaign.plan.floor
                future = executor.submit(run_seeds, floor, size, batch.start, batch.stop)
                in_flight[future] = campaign
            assert in_flight, "an unfinished batch of seeds has no seed to run"
            for future in first_done(in_flight):
                in_flight.pop(future).take(future.result())
            on_progress()
    finally:
        for future in in_flight:
            future.cancel()


def _choose(campaigns: Sequence[Campaign], busy: Counter[int]) -> tuple[Campaign, range] | None:
    """Return seeds from the campaign with the fewest tasks in flight.

    This limits wasted work: when a seed fails, all higher seeds of its campaign that were running
    concurrently are discarded.
    """
    for campaign in sorted(campaigns, key=lambda each: busy[id(each)]):
        batch = campaign.next_batch()
        if batch is not None:
            return campaign, batch
    return None
