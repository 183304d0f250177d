"""Search for the smallest run that fails in the same way as a given one.

Real runs are not deterministic, so each candidate gets several attempts, and one failure accepts
it. That favours candidates that were lucky, so the failure rate is measured on fresh attempts. The
search starts no process: it is given a function that performs an attempt.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from typing import Literal, Self

from msgspec import Struct

from gong.harness.diagnosis.fingerprint import Fingerprint, Signature
from gong.harness.faults.plan import FaultTimes
from gong.harness.formatting.text import visible
from gong.harness.run.result import RunResult
from gong.harness.shrink.candidates import Candidate, smaller
from gong.harness.workers.budget import Budget


class Attempt(Struct, frozen=True, kw_only=True):
    """The result of running a candidate once."""

    outcome: str
    anomaly: str | None = None
    """How the run failed, or None if it did not."""
    reason: str | None = None
    run: str | None = None
    """The run directory, if it was kept."""
    failed_at_s: float | None = None
    """The time of the violation, counted from the first response."""
    suspects: tuple[FaultTimes, ...] = ()
    """The faults that were injected, up to the likeliest cause of the failure."""
    subject: str = ""
    """What tells failures with one anomaly apart, such as the message of an assertion."""
    signature: Signature = Signature()
    cpu_s: float = 0.0

    @classmethod
    def of(cls, result: RunResult) -> Self:
        """Return what the result of a run says, without the hints at the cause."""
        return cls(
            outcome=result.outcome,
            anomaly=result.anomaly,
            subject=result.subject,
            signature=result.signature,
            reason=result.reason,
            run=result.run,
            cpu_s=result.cpu_s,
        )

    @property
    def fingerprint(self) -> Fingerprint:
        """That of its failure."""
        return Fingerprint(self.anomaly or "", self.subject, self.signature)

    @property
    def summary(self) -> str:
        """The outcome and its reason, for a terminal."""
        detail = self.anomaly or self.reason
        return visible(f"{self.outcome} ({detail})" if detail else self.outcome)

    def fails_like(self, original: Attempt) -> bool:
        """Return whether this attempt shows the failure of the original run."""
        return original.fingerprint.is_kept_by(self.fingerprint)

    def is_another_failure(self, known: Iterable[Attempt]) -> bool:
        """Return whether it has failed, and certainly in another way than each of these."""
        own = self.fingerprint
        others = (each.fingerprint for each in known)
        return bool(self.anomaly) and not any(e.matches(own.shaped_like(e)) for e in others)

    def as_json(self) -> dict[str, str | None]:
        """Describe a failure for the field `other_failures` of `gong shrink --json`."""
        return {"fingerprint": str(self.fingerprint), "run": self.run}


@dataclass(kw_only=True)
class Search:
    """One search. Its fields hold the best result so far, even after a cancellation."""

    perform: Callable[[Candidate], Awaitable[Attempt]]
    best: Candidate
    failure: Attempt
    """An attempt at `best` that failed. At first it is the given run."""
    attempts_max: int
    """The number of attempts after which a candidate is rejected."""
    measurements: int
    """The number of fresh attempts from which the failure rate is computed."""
    is_reproduced: bool = False
    stopped_by: Literal["budget", "interrupt"] | None = "interrupt"
    """What kept the search from trying every smaller candidate."""
    attempts: list[Attempt] = field(default_factory=list)
    measured: list[Attempt] = field(default_factory=list)
    original: Attempt = field(init=False)
    _cost: float = 0.0
    """The share of the budget that the attempt which accepted `best` took."""

    def __post_init__(self) -> None:
        self.original = self.failure

    @property
    def measured_failures(self) -> int:
        """The number of fresh attempts that failed in the same way as the given run."""
        return sum(attempt.fails_like(self.original) for attempt in self.measured)

    async def run(self, budget: Budget) -> None:
        """Reproduce the failure, shrink the run, and measure how often the result fails."""
        async with budget.until_spent() as spending:
            self.is_reproduced = await self._accept(self.best, budget)
            if not self.is_reproduced:
                self.stopped_by = None
                return
            await self._shrink(budget)
            for _ in range(self.measurements):
                self.measured.append(await self._attempt(self.best))
        if spending.cancelled_caught and self.stopped_by is not None:
            self.stopped_by = "budget"

    async def _shrink(self, budget: Budget) -> None:
        rejected: list[Candidate] = []
        # Leave time for the measurement, but at least half of what remains for the search.
        half = (1 - budget.used) / 2
        until_spent = budget.until_spent(lambda: min((self.measurements + 1) * self._cost, half))
        async with until_spent as spending:
            while await self._improve(rejected, budget):
                half = (1 - budget.used) / 2
        self.stopped_by = "budget" if spending.cancelled_caught else None

    async def _improve(self, rejected: list[Candidate], budget: Budget) -> bool:
        """Accept the first smaller candidate that fails, and return False if there is none."""
        given = self.best
        for candidate in smaller(given, self.failure.failed_at_s, self.failure.suspects):
            # A part of a run that did not fail is unlikely to fail, and attempts are expensive.
            if not any(map(candidate.is_within, rejected)):
                if await self._accept(candidate, budget):
                    if len(candidate.faults) < len(given.faults):
                        # Faults delay each other, so a time that was too short may now suffice.
                        rejected[:] = [r for r in rejected if not r.has_faults_of(given)]
                    return True
                rejected.append(candidate)
        return False

    async def _accept(self, candidate: Candidate, budget: Budget) -> bool:
        for _ in range(self.attempts_max):
            before = budget.used
            attempt = await self._attempt(candidate)
            if attempt.fails_like(self.original):
                self.best, self.failure = candidate, attempt
                self._cost = budget.used - before
                return True
        return False

    async def _attempt(self, candidate: Candidate) -> Attempt:
        self.attempts.append(await self.perform(candidate))
        return self.attempts[-1]
