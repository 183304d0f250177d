"""The reference search for `sequential` and `mdl`, over each issuer's position in its chain.

Each issuer's required operations are totally ordered, so one position per issuer describes which of
them have taken effect, and each issuer has at most one that can be next. A configuration is

    the positions, the state of all objects, and the optional operations that were used (bits)

Under `mdl`, the next operation must also have been invoked before the earliest response among the
operations that have not taken effect ("first response", Lowe 2017). The search is depth-first and
iterative, and remembers every configuration that failed. It uses three reductions. In the arguments
below, "the plan" is any valid completion of the current configuration.

1. Eager observers. If the next operation of a chain is a pure observer and is legal now, it is
   taken immediately. All its predecessors have taken effect, so moving it forward in the plan
   breaks no constraint, and it changes no state, so all other results stay the same. An observer is
   not taken eagerly while an optional operation of its session may still precede it.
2. Dominance. If a configuration fails with the set F of optional operations used, it also fails
   with any superset U, because a plan after U would also work after F. This requires that no
   operation in the plan needs a member of U that is not in F, so the reduction is skipped if
   another optional operation needs such a member.
3. Equivalent optional operations. Among unused optional operations that are interchangeable (the
   same action, no constraints involving other optional operations, and available from now on), only
   the first is tried. An optional operation that leaves the state unchanged and that no other
   operation needs is not tried, because it can be removed from the plan.

The "earliest response first" reduction of `gong.checker.linearizability.search.wing_gong` does not apply here,
because equal writes by two issuers have different successors in issue order.
"""

from collections.abc import Callable, Iterator
from typing import Final

from msgspec import Struct

lazy from gong.checker.limits import STEP_WORK, LimitReached, current_meter
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted, SearchStopped
lazy from gong.checker.sequential.lookahead import Lookahead
lazy from gong.checker.sequential.problem import (
    NEVER,
    Consistency,
    OptionalOperation,
    SequentialProblem,
)
lazy from gong.checker.sequential.store import CombinedStates

_POLL_EVERY: Final = 256
"""The number of moves between two checks of the budget: about 5 ms with many issuers."""

Failures = dict[tuple[tuple[int, ...], int], list[int]]
"""Maps positions and store to the sets of used optional operations with which they failed."""


class DeadEnd(Struct):
    """The result when no valid order exists. It describes the furthest configuration."""

    event: int
    """Under `mdl`, the position in `returns` of the first response that no order gets past."""
    states: set[int]
    """The states of that operation's object in all configurations stuck at that response."""
    positions: tuple[int, ...]
    """The positions of the furthest configuration that has the most operations."""
    store: int
    placed: int
    """The number of required operations in that configuration."""


class Configuration(Struct, frozen=True):
    """A point in the search."""

    positions: tuple[int, ...]
    store: int
    used: int
    event: int
    """The position in `returns` of the first operation that has not taken effect."""
    live: tuple[int, ...]
    """The chains that have started and are not finished."""
    started: int
    """The number of chains that have started."""


class _Frame(Struct):
    """A configuration on the search path, and the moves that remain to be tried from it."""

    at: Configuration
    order_length: int
    moves: Iterator[tuple[int, int, int]]


class SequentialSearch:
    """One search of a problem, with the states that it has reached."""

    def __init__(self, problem: SequentialProblem, *, looks_ahead: bool = True) -> None:
        """Prepare a search. Without lookahead it is slower, but never gets stuck early."""
        self.problem: Final = problem
        self.store: Final = CombinedStates(len(problem.tables))
        self._rows = [table.rows for table in problem.tables]
        self._first_calls = [
            problem.calls[chain[0]] if chain else NEVER for chain in problem.chains
        ]
        self._by_start = sorted(range(len(problem.chains)), key=self._first_calls.__getitem__)
        self._closing = _closing(problem.optional)
        self._lookahead = Lookahead(problem) if looks_ahead else None
        self._reached = 0
        self.has_looked_ahead = False
        """Whether lookahead has pruned a configuration."""
        self._ranks = [
            NEVER + operation.call if operation.return_ is None else operation.return_
            for operation in problem.operations
        ]

    def run(self, exhausted: Callable[[], str | None]) -> SearchAccepted | DeadEnd | SearchStopped:
        """Search until an order is found, all orders have failed, or `exhausted` names a limit.

        The search also stops if the active meter leaves no time to call the model.
        """
        try:
            return self._run(exhausted)
        except LimitReached as why:
            return SearchStopped(str(why), self._reached)

    def _run(self, exhausted: Callable[[], str | None]) -> SearchAccepted | DeadEnd | SearchStopped:
        order: list[int] = []
        first = Configuration((0,) * len(self.problem.chains), self.store.initial, 0, 0, (), 0)
        at = self._settle(first, order)
        if at.event == len(self.problem.returns):
            return SearchAccepted(order)
        failures: Failures = {}
        furthest = self._stuck_at(at)
        stack = [_Frame(at, len(order), self._moves(at))]
        polls = 0
        while stack:
            polls += 1
            if polls % _POLL_EVERY == 0:
                current_meter().spend(STEP_WORK * _POLL_EVERY)
                if (why := exhausted()) is not None:
                    return SearchStopped(why, furthest.event)
            frame = stack[-1]
            move = next(frame.moves, None)
            if move is None:
                at = frame.at
                failures.setdefault((at.positions, at.store), []).append(at.used)
                stack.pop()
                continue
            del order[frame.order_length :]
            at = self._take(frame.at, *move, order)
            if at.event == len(self.problem.returns):
                return SearchAccepted(order)
            self._note(furthest, at)
            self._reached = furthest.event
            known = failures.get((at.positions, at.store))
            if known is not None and any(self._dominates(used, at.used) for used in known):
                continue
            stack.append(_Frame(at, len(order), self._moves(at)))
        return furthest

    def _moves(self, at: Configuration) -> Iterator[tuple[int, int, int]]:
        """Yield each possible move as (operation number, bit or 0 if required, next state).

        The order affects only the running time. First comes the next operation in the chain with
        the earliest outstanding response, then operations that make it legal, then the rest by
        response.
        """
        problem, store, rows = self.problem, self.store, self._rows
        deadline = problem.deadlines[at.event]
        waiting = problem.returns[at.event]
        chain = problem.chain_of[waiting]
        wanted = problem.chains[chain][at.positions[chain]]
        wanted_part, wanted_kind = problem.parts[wanted], problem.kinds[wanted]
        is_blocked = rows[wanted_part][store.state(at.store, wanted_part)][wanted_kind] < 0
        found: list[tuple[int, int, int, int, int]] = []
        for number, bit in self._candidates(at):
            if problem.calls[number] > deadline:
                continue
            part, kind = problem.parts[number], problem.kinds[number]
            before = store.state(at.store, part)
            after = rows[part][before][kind]
            if after < 0 or (bit and after == before and not self._is_needed(bit)):
                continue
            if after != before and self._is_lost(part, before, number, at):
                continue
            urgency = 0
            if number != wanted:
                helps = is_blocked and part == wanted_part and rows[part][after][wanted_kind] >= 0
                urgency = 1 if helps else 2
            found.append((urgency, self._ranks[number], number, bit, after))
        found.sort()
        for _, _, number, bit, after in found:
            yield number, bit, after

    def _is_lost(self, part: int, state: int, number: int, at: Configuration) -> bool:
        """Return whether the operation overwrites a value that is needed and cannot be restored."""
        if self._lookahead is None:
            return False
        is_lost = self._lookahead.is_lost(part, state, number, at.positions, at.used)
        self.has_looked_ahead |= is_lost
        return is_lost

    def _candidates(self, at: Configuration) -> Iterator[tuple[int, int]]:
        problem, positions = self.problem, at.positions
        for chain in at.live:
            yield problem.chains[chain][positions[chain]], 0
        seen: set[tuple[int, int]] = set()
        for place, optional in enumerate(problem.optional):
            bit = 1 << place
            position = positions[optional.chain]
            if (
                at.used & (bit | optional.excludes)
                or optional.needs & ~at.used
                or not optional.opens <= position < optional.closes
            ):
                continue
            number = optional.number
            if _is_free(optional) and problem.calls[number] < problem.deadlines[at.event]:
                alike = problem.parts[number], problem.kinds[number]
                if alike in seen:
                    continue
                seen.add(alike)
            yield number, bit

    def _take(
        self, at: Configuration, number: int, bit: int, state: int, order: list[int]
    ) -> Configuration:
        """Take the operation, and then every observer that can be taken eagerly."""
        problem = self.problem
        order.append(number)
        positions, used = list(at.positions), at.used | bit
        if not bit:
            chain = problem.chain_of[number]
            positions[chain] += 1
            used &= ~self._closing.get((chain, positions[chain]), 0)
        part, store = problem.parts[number], at.store
        if state != self.store.state(store, part):
            store = self.store.replace(store, part, state)
        moved = Configuration(tuple(positions), store, used, at.event, at.live, at.started)
        return self._settle(moved, order)

    def _settle(self, at: Configuration, order: list[int]) -> Configuration:
        """Take observers eagerly until none is left, and update the set of live chains."""
        positions, store, used = list(at.positions), at.store, at.used
        event, started = at.event, at.started
        problem = self.problem
        chains, returns, deadlines = problem.chains, problem.returns, problem.deadlines
        active = list(at.live)
        moved = True
        while moved:
            while event < len(returns) and (
                positions[problem.chain_of[returns[event]]] > problem.place_of[returns[event]]
            ):
                event += 1
            if event == len(returns):
                # Any operations left in a chain have unknown outcomes and are legal in any state.
                # They remain only when one object is searched separately, because the operation
                # that made them required may belong to another object.
                return Configuration(tuple(positions), store, used, event, (), started)
            deadline = deadlines[event]
            while started < len(chains) and (self._first_calls[self._by_start[started]] < deadline):
                active.append(self._by_start[started])
                started += 1
            moved = False
            for chain in active:
                issued = chains[chain]
                while positions[chain] < len(issued) and self._is_visible(
                    issued[positions[chain]], store, used, deadline
                ):
                    order.append(issued[positions[chain]])
                    positions[chain] += 1
                    used &= ~self._closing.get((chain, positions[chain]), 0)
                    moved = True
        still = tuple(chain for chain in active if positions[chain] < len(chains[chain]))
        return Configuration(tuple(positions), store, used, event, still, started)

    def _is_visible(self, number: int, store: int, used: int, deadline: int) -> bool:
        """Return whether the next operation of a chain is an observer that can be taken eagerly."""
        problem = self.problem
        if not problem.observers[number] or problem.calls[number] > deadline:
            return False
        if self._closing.get((problem.chain_of[number], problem.place_of[number] + 1), 0) & ~used:
            return False  # the plan may take an optional operation of this session before it
        part = problem.parts[number]
        return self._rows[part][self.store.state(store, part)][problem.kinds[number]] >= 0

    def _dominates(self, failed: int, used: int) -> bool:
        if failed & ~used:
            return False
        more = used & ~failed
        return not more or not any(
            optional.is_needed
            for place, optional in enumerate(self.problem.optional)
            if more >> place & 1
        )

    def _is_needed(self, bit: int) -> bool:
        return self.problem.optional[bit.bit_length() - 1].is_needed

    def _stuck_at(self, at: Configuration) -> DeadEnd:
        states = {self._waiting_state(at)}
        return DeadEnd(at.event, states, at.positions, at.store, sum(at.positions))

    def _note(self, furthest: DeadEnd, at: Configuration) -> None:
        """Update `furthest` with the configuration `at`."""
        if self.problem.order is Consistency.MDL:
            if at.event < furthest.event:
                return
            if at.event > furthest.event:
                furthest.event, furthest.states, furthest.placed = at.event, set(), -1
            furthest.states.add(self._waiting_state(at))
        placed = sum(at.positions)
        if placed > furthest.placed:
            furthest.positions, furthest.store, furthest.placed = at.positions, at.store, placed
            if self.problem.order is Consistency.SEQUENTIAL:
                furthest.event = at.event

    def _waiting_state(self, at: Configuration) -> int:
        return self.store.state(at.store, self.problem.parts[self.problem.returns[at.event]])


def _is_free(optional: OptionalOperation) -> bool:
    return not (optional.needs or optional.excludes or optional.is_needed) and (
        optional.closes == NEVER
    )


def _closing(optional: list[OptionalOperation]) -> dict[tuple[int, int], int]:
    """Map (chain, position) to the bits of the optional operations that expire there.

    Clearing these bits merges configurations that differ only in expired operations.
    """
    bits: dict[tuple[int, int], int] = {}
    for place, one in enumerate(optional):
        if one.closes != NEVER:
            name = one.chain, one.closes
            bits[name] = bits.get(name, 0) | 1 << place
    return bits
