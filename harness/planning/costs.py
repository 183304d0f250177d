"""Estimate what the parts of a run cost, and fit the load of a later run to that.

A run's CPU time is taken to be a sum over its operations, the set-ups and starts of its nodes, and the seconds
for which its nodes are up. Systems differ by two orders of magnitude in each: a transaction may take
a hundred system calls, a JVM takes seconds to start, and heartbeats cost CPU time without any load.

Measured times never enter a run. They only decide its rate and its length, which the run stores as
options, so a replay is exact on a faster or a slower machine.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import inf
from statistics import fmean, median_low
from typing import Final, NamedTuple

ALLOWANCE_MIN_S: Final = 12.0
"""The CPU time that the load and the faults of a run may always take. It is about what a run of etcd
with three nodes costs, and has not been tuned."""
_ALLOWANCE_SHARE: Final = 0.05
"""A run may also take this share of the search so far, so that a long search has full-sized runs."""
COSTLY_START_S: Final = ALLOWANCE_MIN_S / 3
"""A start that takes more CPU time would be over a quarter of a run with the usual allowance."""
NOTABLE_START_S: Final = COSTLY_START_S / 2
"""Many runs use only half of their allowance, so such a start may be over a quarter of a search too."""
LOAD_PER_START: Final = 5
"""A run should take this multiple of a costly start, which tests nothing. With 3, the starts would be
just a quarter of a search, but some runs have a fixed length, and others cost less than their estimate."""
USUAL_LENGTH_S: Final = 20.0
_FITTING_ROUNDS: Final = 10
"""More rounds would fit the noise of a few runs, and forget the typical costs from which they start."""


class Usage(NamedTuple):
    """What a finished run has done, and the CPU time that it took."""

    cpu_s: float
    operations: int
    nodes: int
    restarts: int
    seconds: float
    start_cpu_s: float = 0.0
    """The part of `cpu_s` before the load, if it was measured."""


class Load(NamedTuple):
    """The requests per second of a run, and its length."""

    rate: float
    length_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Room:
    """What a search has measured about its starts, and what it has left for a run."""

    node_start_s: float = 0.0
    """The CPU time for each node before the load can begin."""
    owed_s: float = 0.0
    """How much more CPU time the earlier runs should have spent after their starts."""
    rest_s: float = inf
    length_max_s: float = inf
    """A run that takes more CPU time or is longer after its start may not finish."""
    is_slow: bool = False
    """Whether the start takes so much real time that the run should have its `length_max_s`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Costs:
    """CPU seconds for each part of a run. The defaults are those of a small server in Python."""

    operation_s: float = 0.003
    start_s: float = 0.3
    set_up_s: float = 0.3
    """What the first start of a node takes in addition, for example to create its database."""
    node_second_s: float = 0.03
    restarts_per_s: float = 0.5
    """How often the nodes restart in a run that kills them."""
    runs: int = 0
    spent_s: float = 0.0
    """The number of finished runs, and their CPU time."""
    room: Room = Room()

    def of(self, *, operations: float, starts: float, node_seconds: float) -> float:
        """Return the CPU time of this much work."""
        idle_s = starts * self.start_s + node_seconds * self.node_second_s
        return idle_s + operations * self.operation_s

    def allowance_s(self, nodes: int) -> float:
        """Return the CPU time that the load and the faults of a run may take."""
        usual_s, room = max(ALLOWANCE_MIN_S, _ALLOWANCE_SHARE * self.spent_s), self.room
        if not self.has_costly_start(nodes):
            return usual_s
        wanted_s = LOAD_PER_START * nodes * room.node_start_s
        wanted_s += min(room.owed_s, wanted_s)
        if room.is_slow:
            wanted_s = ALLOWANCE_MIN_S * room.length_max_s / USUAL_LENGTH_S
        return max(min(max(usual_s, wanted_s), room.rest_s), 1)

    def has_costly_start(self, nodes: int) -> bool:
        """Return whether a run should use all of its allowance, even if its recipe asks for less."""
        return self.room.is_slow or nodes * self.room.node_start_s > NOTABLE_START_S

    def repetitions(self, nodes: int, *, cpu_s: float, seconds: float) -> float:
        """Return how often a run with a costly start has room for something of this cost and length."""
        return min(self.allowance_s(nodes) / cpu_s, self.room.length_max_s / seconds)

    def second_s(self, nodes: int, *, has_restarts: bool) -> float:
        """Return the CPU time of one second of a run, without its requests."""
        restarts_s = self.restarts_per_s * self.start_s if has_restarts else 0.0
        return nodes * self.node_second_s + restarts_s

    def filling_s(self, nodes: int, *, rate: float, has_restarts: bool) -> float:
        """Return the length for which a run with a costly start has room."""
        second_s = self.second_s(nodes, has_restarts=has_restarts) + rate * self.operation_s
        return float(round(self.repetitions(nodes, cpu_s=second_s, seconds=1)))

    def fit(self, wanted: Load, *, least: Load, nodes: int, has_restarts: bool) -> Load:
        """Return as much of the `wanted` load as a run can afford, but no less than `least`.

        Costly operations lower the rate, which keeps the number of faults. Costly restarts and
        heartbeats shorten the run. If both are costly, each gets half of the allowance.
        """
        allowance_s = self.allowance_s(nodes)
        second_s = self.second_s(nodes, has_restarts=has_restarts)
        operations_s = wanted.rate * wanted.length_s * self.operation_s
        for_time_s = max(allowance_s / 2, allowance_s - operations_s)
        length_s = _at_most(for_time_s / second_s, wanted.length_s, floor=least.length_s)
        for_operations_s = max(allowance_s / 2, allowance_s - length_s * second_s)
        rate = _at_most(
            for_operations_s / self.operation_s / length_s, wanted.rate, floor=least.rate
        )
        return Load(rate, length_s)


def _at_most(affordable: float, wanted: float, *, floor: float) -> float:
    return min(wanted, max(float(round(affordable)), floor))


def costs_of(runs: Sequence[Usage]) -> Costs:
    """Return the costs that explain the CPU time of these runs best."""
    runs = [run for run in runs if run.cpu_s and run.operations and run.nodes and run.seconds]
    if not runs:
        return Costs()
    costs = Costs(runs=len(runs), spent_s=sum(run.cpu_s for run in runs))
    is_start_known = median_low(run.start_cpu_s for run in runs) > COSTLY_START_S
    if is_start_known:  # an estimate would blame much of it on the requests
        runs = [run for run in runs if 0 < run.start_cpu_s < run.cpu_s] or runs
        costs = _with_first_guess(costs, runs)
    for _ in range(_FITTING_ROUNDS):
        costs = _refined(costs, runs, is_start_known=is_start_known)
    if killing := [run for run in runs if run.restarts]:
        per_s = sum(run.restarts for run in killing) / sum(run.seconds for run in killing)
        costs = replace(costs, restarts_per_s=per_s)
    return costs


def _with_first_guess(costs: Costs, runs: Sequence[Usage]) -> Costs:
    """Blame the restarts for the CPU time that is unusual, up to the cost of the first start."""
    first_s = median_low(run.start_cpu_s / run.nodes for run in runs)
    if not (restarts := sum(run.restarts for run in runs)):
        return replace(costs, start_s=first_s)
    unusual_s = sum(
        run.cpu_s
        - run.start_cpu_s
        - costs.of(operations=run.operations, starts=0, node_seconds=run.nodes * run.seconds)
        for run in runs
    )
    return replace(costs, start_s=max(costs.start_s, min(unusual_s / restarts, first_s)))


def _refined(costs: Costs, runs: Sequence[Usage], *, is_start_known: bool) -> Costs:
    """Divide the time of each run between its parts in proportion to `costs`, and average again.

    This is a step of expectation maximization. Unlike least squares, it yields no negative cost, and
    it also works with fewer runs than unknowns.
    """
    operations = [run.operations for run in runs]
    set_ups = [0 if is_start_known else run.nodes for run in runs]
    starts = [first + run.restarts for first, run in zip(set_ups, runs, strict=True)]
    node_seconds = [run.nodes * run.seconds for run in runs]
    used = [max(run.cpu_s - (run.start_cpu_s if is_start_known else 0), 0.01) for run in runs]
    errors = [
        cpu_s / (first * costs.set_up_s + costs.of(operations=ops, starts=ups, node_seconds=up_s))
        for cpu_s, first, ops, ups, up_s in zip(
            used, set_ups, operations, starts, node_seconds, strict=True
        )
    ]

    def factor(amounts: Sequence[float]) -> float:
        return fmean(errors, amounts) if any(amounts) else 1.0

    return replace(
        costs,
        operation_s=costs.operation_s * factor(operations),
        start_s=costs.start_s * factor(starts),
        set_up_s=costs.set_up_s * factor(set_ups),
        node_second_s=costs.node_second_s * factor(node_seconds),
    )
