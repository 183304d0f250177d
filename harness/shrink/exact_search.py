"""Search for the smallest variant of a run in virtual time that fails in the same way.

Such a run repeats, so one try of a candidate decides, and the result always fails. But a removal
disturbs the schedule after it, which can hide a failure whose cause is still there. A candidate that
removes much therefore gets a few schedules. Like `search`, this starts no process.
"""

from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from itertools import islice, takewhile
from typing import Final, Literal

from gong.harness.run.stored.changes import Changes
from gong.harness.shrink.removals import Parts, Removal
from gong.harness.shrink.replays import all_at_once
from gong.harness.shrink.search import Attempt
from gong.harness.workers.budget import Budget

_PATIENCE: Final = 3
"""A candidate gets its next schedule after this many other candidates have had theirs. One that
drops the earlier trials does not wait, because all its schedules together cost about one whole run."""
_VAIN_TRIES: Final = 8
"""Once the faults are settled, so many tries for each schedule must remove a tenth of the requests.
Trying each of the rest would take many minutes, and tell the user little."""
_FEW_REQUESTS: Final = 10
_EFFORT_MAX: Final = 8
"""A search that is to use its budget tries up to this multiple of the usual schedules."""


@dataclass(kw_only=True)
class ExactSearch:
    """One search. Its fields hold the best result so far, even after a cancellation."""

    perform: Callable[[Changes], Awaitable[tuple[Attempt, Parts | None]]]
    """Performs a candidate. It returns the parts only if that has failed in the same way."""
    best: Parts
    failure: Attempt
    """The run of `best`."""
    schedules_max: int
    jobs: int
    uses_budget: bool = False
    """Whether to go on with more schedules instead of stopping early, unless the run is small."""
    on_accepted: Callable[[], None] = lambda: None
    stopped_by: Literal["budget", "interrupt", "stagnation"] | None = "interrupt"
    _effort: int = 1
    """A candidate gets this multiple of `schedules_max`."""
    _tries: Counter[Removal] = field(default_factory=Counter)
    """The number of schedules with which each removal has been tried."""
    _milestone: int = 0
    """The number of requests after the last real progress."""
    _vain_tries: int = 0

    async def run(self, budget: Budget, reserve: Callable[[], float] = lambda: 0.0) -> None:
        """Shrink the run until no candidate is left, it hardly gets smaller, or the budget is spent."""
        async with budget.until_spent(reserve) as spending:
            reason = await self._shrink()
            while self._may_try_harder:
                self._effort *= 2
                reason = await self._shrink()
            self.stopped_by = reason
        if spending.cancelled_caught:
            self.stopped_by = "budget"

    async def _shrink(self) -> Literal["stagnation"] | None:
        while batch := self._next_tries():
            if self._vain_tries >= _VAIN_TRIES * self.schedules_max * self._effort:
                return "stagnation"
            requests = {each.name for each in self.best.requests}
            await self._try(batch)
            self._note_progress(sum(bool(each.parts & requests) for each, _ in batch))
        return None

    @property
    def _may_try_harder(self) -> bool:
        is_large = len(self.best.requests) > _FEW_REQUESTS
        return self.uses_budget and is_large and self._effort < _EFFORT_MAX

    def reject(self, removal: Removal) -> None:
        """Note that a candidate has been tried elsewhere, and has not failed."""
        self._tries[removal] += self.schedules_max

    def _note_progress(self, tries: int) -> None:
        requests = len(self.best.requests)
        is_open = requests <= _FEW_REQUESTS or not self.needs_its_faults
        if is_open or not self._milestone or requests <= 0.9 * self._milestone:
            self._milestone, self._vain_tries = requests, 0
        else:
            self._vain_tries += tries

    @property
    def needs_its_faults(self) -> bool:
        """Whether the best run has not failed without any one of its kinds of fault and step."""
        rejected = self._rejected(effort=1)
        return self.stopped_by is None or all(
            any(map(each.includes, rejected)) for each in self.best.kinds
        )

    def _rejected(self, *, effort: int) -> list[Removal]:
        return [each for each, n in self._tries.items() if n >= self._schedules(each, effort)]

    def _schedules(self, removal: Removal, effort: int) -> int:
        """An earlier end disturbs nothing, and a single request is not worth several tries."""
        is_small = len(removal.parts) <= 1 and removal.parts <= {r.name for r in self.best.requests}
        return 1 if is_small or removal.is_guess else self.schedules_max * effort

    def _next_tries(self) -> list[tuple[Removal, int]]:
        """Return a removal and the number of its schedule for each job."""
        effort = self._effort
        rejected = self._rejected(effort=effort)
        # A run that lacks more than one that did not fail is unlikely to fail.
        hopeful = (r for r in self.best.removals() if not any(map(r.includes, rejected)))
        untried = (r for r in hopeful if self._tries[r] < self._schedules(r, effort))
        first = dict.fromkeys(islice(untried, self.jobs + _PATIENCE * self.schedules_max))
        if self.best.is_load_free:
            requests = {each.name for each in self.best.requests}
            first = dict.fromkeys(takewhile(lambda r: not r.parts & requests, first)) or first
        tries = [
            (place + (0 if removal.is_hurried else _PATIENCE) * schedule, removal, schedule)
            for place, removal in enumerate(first)
            for schedule in range(self._tries[removal], self._schedules(removal, effort))
        ]
        return [each[1:] for each in sorted(tries, key=lambda each: each[0])[: self.jobs]]

    async def _try(self, batch: list[tuple[Removal, int]]) -> None:
        candidates = [self.best.without(removal, schedule or None) for removal, schedule in batch]
        results = await all_at_once(self.perform, candidates)
        failed = []
        for (removal, _), (attempt, parts) in zip(batch, results, strict=True):
            if parts is not None and parts.remainder(removal) == Removal():
                failed.append((attempt, parts))
                continue
            self._tries[removal] += self.schedules_max if removal.is_guess else 1
        if failed:
            was_load_free = self.best.is_load_free
            self.failure, self.best = min(failed, key=lambda each: each[1].size)
            remainder = self.best.remainder
            self._tries = Counter({remainder(each): n for each, n in self._tries.items()})
            del self._tries[Removal()]
            if was_load_free and not self.best.is_load_free:
                # A free load may have missed the failure by chance, which the fixed requests can hit.
                self._tries -= Counter(each for each in self._tries if each.parts)
            self.on_accepted()
