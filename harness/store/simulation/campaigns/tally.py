"""The totals of a batch of seeds, added up in seed order.

Because of that order, every figure and the combined trace hash depend only on the seeds, not on
which worker finished first.
"""

from collections import Counter
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Any

import msgspec
from msgspec import Struct

from gong.harness.store.simulation.judging.outcome import Failure, Outcome


class Finished(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An outcome without its scenario, which can be regenerated from the seed."""

    seed: int
    failure: Failure | None = None
    undecided: str = ""
    trace_hash: str
    virtual: int
    messages: int
    crashes: int
    operations: int
    completed: int
    effects: dict[str, int] = msgspec.field(name="bites")
    marks: dict[str, int]
    unavailable: bool = False
    seconds: float = 0.0
    """The real time that the worker took. This is the only figure that varies between runs."""

    @staticmethod
    def of(seed: int, outcome: Outcome, seconds: float) -> Finished:
        """Summarise the outcome of one run."""
        figures = msgspec.structs.asdict(outcome)
        del figures["world"]
        return Finished(seed=seed, seconds=seconds, **figures)


@dataclass(slots=True)
class Tally:
    """The totals of the seeds added so far."""

    seeds: int = 0
    failures: list[Finished] = field(default_factory=list)
    undecided: list[Finished] = field(default_factory=list)
    virtual: int = 0
    messages: int = 0
    crashes: int = 0
    operations: int = 0
    completed: int = 0
    unavailable: int = 0
    """The number of runs that ended without a quorum of intact disks."""
    quiet: int = 0
    """The number of runs in which no fault took effect."""
    effect_seeds: Counter[str] = field(default_factory=Counter)
    """For each kind of fault, the number of runs in which it took effect."""
    effect_times: Counter[str] = field(default_factory=Counter)
    """For each kind of fault, how often it took effect."""
    marks: Counter[str] = field(default_factory=Counter)
    """How often each mark in the code was reached, including marks with a count of 0."""
    worker_seconds: float = 0.0
    _hash: Any = field(default_factory=lambda: blake2b(digest_size=16))

    def add(self, finished: Finished) -> None:
        """Add the next seed. Seeds must be added in ascending order."""
        self.seeds += 1
        if finished.failure is not None:
            self.failures.append(finished)
        elif finished.undecided:
            self.undecided.append(finished)
        self.virtual += finished.virtual
        self.messages += finished.messages
        self.crashes += finished.crashes
        self.operations += finished.operations
        self.completed += finished.completed
        self.unavailable += finished.unavailable
        effects = {kind: times for kind, times in finished.effects.items() if times}
        if not effects:
            self.quiet += 1
        self.effect_seeds.update(effects.keys())
        self.effect_times.update(effects)
        for name, times in finished.marks.items():
            self.marks[name] += times
        self.worker_seconds += finished.seconds
        self._hash.update(f"{finished.seed} {finished.trace_hash}\n".encode())

    @property
    def trace_hash(self) -> str:
        """A combined hash of all traces so far."""
        digest: str = self._hash.hexdigest()
        return digest

    @property
    def marks_never_passed(self) -> list[str]:
        """The marks that no run reached, and about which the batch therefore proves nothing."""
        return sorted(name for name, times in self.marks.items() if not times)

    @property
    def too_quiet(self) -> str:
        """Why the batch is inconclusive, or an empty string if it is not."""
        if not self.seeds:
            return "no seed was run"
        if not self.completed:
            return "no operation completed in any run"
        if self.quiet == self.seeds:
            return "no fault took effect in any run"
        return ""
