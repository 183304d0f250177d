"""Lower an ordering problem to integers for the native search, and decode the result.

This is the counterpart of `gong.checker.linearizability.search.lowering` for several objects. The
search calls back for each transition that it does not know. The model's declarations about an action
are lowered to the same integers.
"""

from functools import cache
from typing import Final, Literal, Protocol

from msgspec import Struct

lazy from gong.checker.budget import Meter, resident_mb
lazy from gong.checker.limits import LimitReached, Watch, limited, watched
lazy from gong.checker.linearizability.search.lowering import lower, missed_by
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE
lazy from gong.checker.model import UNKNOWN
lazy from gong.checker.sequential.problem import NEVER, Consistency, SequentialProblem
lazy from gong.checker.support.native_part import native_part, unexpected_status

NOWHERE: Final = (1 << 32) - 1
"""Marks an absent number. It equals `NONE` in native/sequential/problem.hpp."""

_BOUNDS_MAX: Final = 1 << 26
"""The maximum number of bounds, one per operation and issuer. They take up to 256 MiB."""

_BOUND_BYTES: Final = 4


class LoweredChains(Struct, frozen=True, kw_only=True):
    """The input of the native search; see `Input` in native/sequential/problem.hpp."""

    keeps_time: bool
    bounds_max: int
    part_count: int
    parts: list[int]
    classes: list[int]
    calls: list[int]
    returns: list[int]
    chains: list[list[int]]
    goals: list[int]
    first_class: list[int]
    kinds: list[int]
    only_in: list[int]
    targets: list[int]
    not_in: list[int]
    sure: list[int]
    optional: list[int]
    optional_chains: list[int]
    opens: list[int]
    closes: list[int]
    needs: list[int]
    excludes_end: list[int]
    is_needed: list[int]


class StepCallback(Protocol):
    """The callback for a transition that the search does not know yet."""

    def __call__(self, part: int, state: int, kind: int, /) -> int:
        """Return the state of object `part` after an action of class `kind`, or `IMPOSSIBLE`."""


class NativeSearch(Protocol):
    """`gong.checker._native.search_orders`; see `SequentialResult` for what it returns."""

    def __call__(
        self, lowered: LoweredChains, looks_ahead: bool, step: StepCallback, watch: Watch, /
    ) -> tuple[
        str,
        list[int],
        list[int],
        list[int],
        list[tuple[int, int, int, int]],
        int,
        bool,
        int,
    ]:
        """Search for an order."""


class PrecedenceEdge(Struct, frozen=True):
    """A constraint that one operation must precede another, with its reason."""

    before: int
    after: int
    why: int
    """A value of `EdgeKind` in native/sequential/precedence.hpp."""
    about: int
    """The third operation that some reasons involve, or -1."""


class SequentialResult(Struct, frozen=True):
    """The result of a native search that ran to its end."""

    status: Literal["found", "stuck"]
    order: list[int]
    """If found: the operation numbers, in order."""
    fronts: list[int]
    """If stuck: the position in each chain that the longest partial order reached."""
    states: list[int]
    """If stuck: the state of each object at that point."""
    cycle: list[PrecedenceEdge]
    """If stuck: a cycle of precedence constraints, or an empty list."""
    without_source: int
    """If stuck: an operation that observed a state which no operation can have produced, or -1."""
    looked_ahead: bool
    configurations: int


class SequentialStopped(Struct, frozen=True):
    """The search reached a limit, which proves nothing about the history."""

    why: str
    fronts: list[int]
    """The position in each chain that the longest partial order reached; empty if unknown."""


@cache
def native_orders() -> NativeSearch | None:
    """Return the native search, or None if it was not built. See `native_part` for errors."""
    found: NativeSearch | None = native_part("search_orders")
    return found


def run(
    native: NativeSearch,
    problem: SequentialProblem,
    lowered: LoweredChains,
    meter: Meter,
    *,
    ahead: bool = True,
) -> SequentialResult | SequentialStopped:
    """Search for an order. `ahead` corresponds to `looks_ahead` of `SequentialSearch`."""
    rows = [table.rows for table in problem.tables]

    def step(part: int, state: int, kind: int) -> int:
        try:
            return rows[part][state][kind]
        except LimitReached as why:  # as in `gong.checker.linearizability.search.lowering.run`
            watch.stop(why)
            return IMPOSSIBLE

    fronts: list[int] = []
    try:
        with limited(meter), Watch() as watch:
            status, order, fronts, states, cycle, without_source, looked_ahead, configurations = (
                native(lowered, ahead, step, watch)
            )
    except LimitReached as why:
        return SequentialStopped(str(why), fronts)
    match status:
        case "found" | "stuck":
            edges = [PrecedenceEdge(*edge) for edge in cycle]
            return SequentialResult(
                status, order, fronts, states, edges, without_source, looked_ahead, configurations
            )
        case _:
            raise unexpected_status(status)


def lower_problem(problem: SequentialProblem, meter: Meter) -> LoweredChains | None:
    """Lower the problem, or return None if the native search would need too much memory."""
    bounds_max = _bounds_max(meter)
    bounds = len(problem.operations) * len(problem.chains)
    if problem.order is Consistency.MDL and bounds > bounds_max:
        return None  # the native search cannot enforce real-time order without the bounds
    first_class = [0]
    kinds: list[int] = []
    only_in: list[int] = []
    targets: list[int] = []
    not_in: list[int] = []
    sure: list[int] = []
    for part, table in watched(zip(problem.prepared, problem.tables, strict=True)):
        declared = lower(part)
        kinds += declared.kinds
        only_in += declared.only_in
        targets += declared.targets
        not_in += [missed_by(table, kind) for kind in range(len(table.actions))]
        sure += [int(action.output is not UNKNOWN) for action in table.actions]
        first_class.append(len(kinds))
    optional = problem.optional
    return LoweredChains(
        keeps_time=problem.order is Consistency.MDL,
        bounds_max=bounds_max,
        part_count=len(problem.tables),
        parts=problem.parts,
        classes=[
            first_class[part] + kind
            for part, kind in watched(zip(problem.parts, problem.kinds, strict=True))
        ],
        calls=_calls(problem),
        returns=[
            NEVER + operation.call if operation.return_ is None else operation.return_
            for operation in watched(problem.operations)
        ],
        chains=problem.chains,
        goals=_goals(problem),
        first_class=first_class,
        kinds=kinds,
        only_in=only_in,
        targets=targets,
        not_in=not_in,
        sure=sure,
        optional=[one.number for one in optional],
        optional_chains=[one.chain for one in optional],
        opens=[one.opens for one in optional],
        closes=[NOWHERE if one.closes == NEVER else one.closes for one in optional],
        needs=[one.needs.bit_length() - 1 if one.needs else NOWHERE for one in optional],
        excludes_end=[one.excludes.bit_length() for one in optional],
        is_needed=[int(one.is_needed) for one in optional],
    )


def _bounds_max(meter: Meter) -> int:
    """Return how many bounds fit in a quarter of the remaining memory."""
    limit = meter.budget.memory_limit_mb
    if limit is None:
        return _BOUNDS_MAX
    left = max(0.0, limit - resident_mb()) * 1e6
    return int(min(_BOUNDS_MAX, left / 4 / _BOUND_BYTES))


def _calls(problem: SequentialProblem) -> list[int]:
    """Return each operation's invocation rank, raised to that of its predecessors in its chain."""
    calls = [operation.call for operation in problem.operations]
    for chain in problem.chains:
        latest = 0
        for number in chain:
            calls[number] = latest = max(latest, calls[number])
    return [max(call, known) for call, known in zip(calls, problem.calls, strict=True)]


def _goals(problem: SequentialProblem) -> list[int]:
    """Return, for each chain, the position just after its last completed operation."""
    goals = [0] * len(problem.chains)
    for number in problem.returns:
        chain = problem.chain_of[number]
        goals[chain] = max(goals[chain], problem.place_of[number] + 1)
    return goals
