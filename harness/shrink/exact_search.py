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

import trio

from gong.harness.run.stored.changes import Changes
from gong.harness.shrink.removals import Parts, Removal
from gong.harness.shrink.replays import all_at_once
from gong.harness.shrink.search import Attempt

_PATIENCE: Final = 3
"""A candidate gets its next schedule after this many other candidates have had theirs."""
_VAIN_TRIES: Final = 8
"""Once the faults are settled, so many tries for each schedule must remove a tenth of the requests.
Trying each of the rest would take many minutes, and tell the user little."""
_FEW_REQUESTS: Final = 10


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
    on_accepted: Callable[[], None] = lambda: None
    stopped_by: Literal["budget", "interrupt", "stagnation"] | None = "interrupt"
    _rejected: list[Removal] = field(default_factory=list)
    _tries: Counter[Removal] = field(default_factory=Counter)
    """The number of schedules with which each removal has been tried."""
    _milestone: int = 0
    """The number of requests after the last real progress."""
    _vain_tries: int = 0

    async def run(self, deadline: float) -> None:
        """Shrink the run until no candidate is left, it hardly gets smaller, or the deadline has come."""
        with trio.move_on_at(deadline) as budget:
            while batch := self._next_tries():
                if self._vain_tries >= _VAIN_TRIES * self.schedules_max:
                    self.stopped_by = "stagnation"
                    return
                requests = {each.name for each in self.best.requests}
                await self._try(batch)
                self._note_progress(sum(bool(each.parts & requests) for each, _ in batch))
        self.stopped_by = "budget" if budget.cancelled_caught else None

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
        return self.stopped_by is None or all(
            any(map(each.includes, self._rejected)) for each in self.best.kinds
        )

    def _schedules(self, removal: Removal) -> int:
        """An earlier end disturbs nothing, and a single request is not worth several tries."""
        is_small = len(removal.parts) <= 1 and removal.parts <= {r.name for r in self.best.requests}
        return 1 if is_small or removal.is_guess else self.schedules_max

    def _next_tries(self) -> list[tuple[Removal, int]]:
        """Return a removal and the number of its schedule for each job."""
        # A run that lacks more than one that did not fail is unlikely to fail.
        hopeful = (r for r in self.best.removals() if not any(map(r.includes, self._rejected)))
        untried = (r for r in hopeful if self._tries[r] < self._schedules(r))
        first = dict.fromkeys(islice(untried, self.jobs + _PATIENCE * self.schedules_max))
        if self.best.is_load_free:
            requests = {each.name for each in self.best.requests}
            first = dict.fromkeys(takewhile(lambda r: not r.parts & requests, first)) or first
        tries = [
            (place + _PATIENCE * schedule, removal, schedule)
            for place, removal in enumerate(first)
            for schedule in range(self._tries[removal], self._schedules(removal))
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
        self._rejected = [each for each, n in self._tries.items() if n >= self._schedules(each)]
