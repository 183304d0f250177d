"""The search of Wing and Gong, restricted by trusted stamps and a deadline.

Stamps leave few choices for the next operation, and both facts limit where an operation with an unknown
outcome fits. The search extends the longest order first, but each such operation that an order uses
counts against its length. It skips a configuration if it has seen the same one with at least the same
unknown operations and gaps left. Without facts it is still a complete search.
"""

import itertools
from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterator, Sequence
from heapq import heappop, heappush
from math import inf
from operator import le, or_
from typing import Final, NamedTuple

lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.limits import spend, watched
lazy from gong.checker.linearizability.facts.transitions import Transitions
lazy from gong.checker.model import State
lazy from gong.checker.stamps import Shard, Visibility, kind_of
lazy from gong.history import Operation
lazy from gong.history.schema.times import SECOND_NS

_POLL_EVERY: Final = 256
"""The number of configurations between two checks of the limits, which is a few milliseconds."""

_MOVE_WORK: Final = 8
"""What a move counts on the meter, in about microseconds."""

_PENALTY: Final = 10
"""How many completed operations an order must gain to be worth one more with an unknown outcome."""


class _Cursor(NamedTuple):
    """How far an order has come in one shard. With the same operations, a smaller cursor allows more."""

    placed: int = 0
    """How many of the shard's stamped operations it has."""
    number: float = -inf
    is_closed: bool = False
    """Whether no further operation with this number may change the state."""


class _Place(NamedTuple):
    """Where a stamp puts an operation."""

    shard: int
    """An index into the cursors."""
    number: int
    behind: int
    """How many of the shard's operations have smaller numbers."""


_Path = tuple[int, int, "_Path"] | None
"""The last operation of an order, the state before it, and the order before it."""


class _Node(NamedTuple):
    at: int
    """The completed operation with the earliest response that the order lacks."""
    ahead: int
    """The operations that it has beyond that one. Bit 0 stands for `at`."""
    state: int
    cursors: tuple[_Cursor, ...]
    spent: int
    """The operations with unknown outcomes that it has, or whose deadlines it has passed."""
    penalty: int
    path: _Path

    @property
    def length(self) -> int:
        """The number of its completed operations."""
        return self.at + self.ahead.bit_count()


class Stuck(NamedTuple):
    """The longest valid order that a search has found, and an operation that cannot follow it."""

    order: list[Operation]
    states: list[State]
    """The state before each operation of the order, and the state after the last."""
    culprit: Operation
    is_legal: bool
    """Whether the model allows the culprit there, so that only its stamp is in the way."""


class FactSearch:
    """The search for one object. It continues where it has stopped."""

    def __init__(
        self,
        table: Transitions,
        facts: Assumptions,
        batching: Collection[Shard],
        visibility: Visibility | None,
    ) -> None:
        """`gong.checker.stamps` defines the last two. Without `visibility`, each change counts as shown."""
        self.visibility: Final = visibility
        self.has_assumed_visibility = False
        """Whether a move was left out that `visibility` might have allowed."""
        self.table: Final = table
        self._operations, self._count = operations, count = table.operations, table.completed
        self._read_stamps(operations[:count] if facts.trust_stamps else (), batching)
        self._read_unknown(operations[count:], facts.effect_within_s)
        self._uncalled = sorted(range(count), key=lambda i: -operations[i].call)
        self._windows: list[list[int]] = []
        self._seen: dict[tuple[int, int, int], list[tuple[int, tuple[_Cursor, ...]]]] = {}
        cursors = (_Cursor(),) * len(self._stamps)
        starts = [_Node(0, 0, state, cursors, 0, 0, None) for state in table.initial]
        self._open: list[tuple[int, int, Iterator[_Node]]] = [(0, 0, iter(starts))]
        """A heap of the moves that are left. Among equally good ones, the newest come first."""
        self._countdown = itertools.count(-1, -1)
        self._deepest = starts[0]
        self._moved, self._steps_before = 0, table.steps

    @property
    def work(self) -> int:
        """The number of moves, plus the number of calls of `step`."""
        return self._moved + self.table.steps - self._steps_before

    def _read_stamps(self, completed: Sequence[Operation], batching: Collection[Shard]) -> None:
        numbers: dict[Shard, list[int]] = {}
        for shard, number in (o.stamp for o in watched(completed) if o.stamp is not None):
            numbers.setdefault(shard, []).append(number)
        shards = {shard: position for position, shard in enumerate(numbers)}
        self._stamps = [sorted(each) for each in numbers.values()]
        self._batches = [shard in batching for shard in numbers]
        self._needs_gap = self._batches == [False]
        self._places: list[_Place | None] = [None] * self._count
        for i, operation in enumerate(watched(completed)):
            if operation.stamp is not None:
                shard, number = shards[operation.stamp[0]], operation.stamp[1]
                self._places[i] = _Place(shard, number, bisect_left(self._stamps[shard], number))

    def _read_unknown(self, unknown: list[Operation], within_s: float | None) -> None:
        """Sets of these operations are bit sets, in the order of their deadlines."""
        by_call = sorted((operation.call, 1 << bit) for bit, operation in enumerate(unknown))
        self._unknown_calls = [call for call, _ in by_call]
        self._called = [0, *itertools.accumulate((bit for _, bit in by_call), or_)]
        within_ns = inf if within_s is None else round(within_s * SECOND_NS)
        deadlines = [operation.call_time + within_ns for operation in unknown]
        self._expired = [bisect_left(deadlines, o.call_time) for o in watched(self._operations)]
        """For each operation, how many deadlines had passed at its call."""
        self._kinds = [kind_of(action) for action in self.table.actions[self._count :]]

    def advance(self, work: float) -> bool | None:
        """Search on for about so much work. Return whether there is an order, or None if that is open.

        Raises:
            LimitReached: see `gong.checker.limits`. The search must not be continued afterwards.
            ModelError: the model broke its contract.
        """
        heap, until = self._open, self.work + work
        while heap and self._deepest.at < self._count:
            if self.work >= until:
                return None
            node = next(heap[0][2], None)
            if node is None:
                heappop(heap)  # the moves that it has just added are worse
                continue
            self._moved += 1
            if not self._moved % _POLL_EVERY:
                spend(_POLL_EVERY * _MOVE_WORK)
            if self._is_new(node):
                if node.length > self._deepest.length:
                    self._deepest = node
                self._add(node.penalty - node.length, self._with_completed(node))
        return self._deepest.at == self._count

    def _add(self, cost: int, moves: Iterator[_Node]) -> None:
        heappush(self._open, (cost, next(self._countdown), moves))

    def _is_new(self, node: _Node) -> bool:
        known, spent, cursors = self._seen.setdefault(node[:3], []), node.spent, node.cursors
        for other, its_cursors in known:
            if not other & ~spent and all(map(le, its_cursors, cursors)):
                return False
        known.append((spent, cursors))
        return True

    @property
    def order(self) -> list[Operation]:
        """The longest valid order so far. It is a linearization if `advance` has returned True."""
        return [self._operations[i] for i, _ in self._trail()]

    def _trail(self) -> list[tuple[int, int]]:
        trail, path = [], self._deepest.path
        while path is not None:
            i, state, path = path
            trail.append((i, state))
        return trail[::-1]

    @property
    def culprit(self) -> Operation:
        """An operation that is due after `order`, if that is no linearization."""
        return self._operations[self._due()]

    def _due(self) -> int:
        return min(self._candidates(self._deepest), default=self._deepest.at)

    def stuck(self) -> Stuck:
        """Describe where a search has ended that found no linearization."""
        last, table = self._deepest.state, self.table
        states = [table.states[state] for state in (*(state for _, state in self._trail()), last)]
        return Stuck(self.order, states, self.culprit, bool(table.after(last, self._due())))

    def _with_completed(self, node: _Node) -> Iterator[_Node]:
        candidates, observers = self._candidates(node), self.table.observers
        for i in candidates:
            if observers[i]:
                for following in self._with(node, i):
                    yield following
                    if self._costs_nothing(node, following):
                        return  # any order can have this observer here instead of later
        for i in candidates:
            if not observers[i]:
                yield from self._with(node, i)
        self._add(node.penalty + _PENALTY - node.length, self._with_unknown(node))

    @staticmethod
    def _costs_nothing(node: _Node, following: _Node) -> bool:
        return node.spent == following.spent and all(
            before[1:] == after[1:]
            for before, after in zip(node.cursors, following.cursors, strict=True)
        )

    def _candidates(self, node: _Node) -> list[int]:
        """Return the completed operations that real time and the stamps allow next."""
        at, ahead, cursors, places = node.at, node.ahead, node.cursors, self._places
        return [
            i
            for i in self._window(at)
            if not ahead >> (i - at) & 1
            and ((place := places[i]) is None or cursors[place.shard].placed >= place.behind)
        ]

    def _window(self, at: int) -> list[int]:
        """Return the operations in flight just before response `at`, by the middle of their spans."""
        windows, uncalled, operations = self._windows, self._uncalled, self._operations
        while (now := len(windows)) <= at:
            window = [i for i in windows[-1] if i >= now] if windows else []
            while uncalled and operations[uncalled[-1]].call < (operations[now].return_ or 0):
                window.append(uncalled.pop())
            window.sort(key=lambda i: operations[i].call + (operations[i].return_ or 0))
            windows.append(window)
        return windows[at]

    def _with(self, node: _Node, i: int) -> Iterator[_Node]:
        states = self.table.after(node.state, i)
        if not states:
            return
        cursors, may_change = node.cursors, True
        if (place := self._places[i]) is not None:
            shard = place.shard
            placed, number, is_closed = cursors[shard]
            if place.number > number and not self._batches[shard]:
                number, is_closed = place.number, self.table.observers[i]
            may_change = not is_closed
            cursor = _Cursor(placed + 1, number, is_closed)
            cursors = (*cursors[:shard], cursor, *cursors[shard + 1 :])
        at, ahead = node.at, node.ahead | 1 << (i - node.at)
        while ahead & 1:
            at, ahead = at + 1, ahead >> 1
        spent = node.spent | (1 << self._expired[i]) - 1
        for state in states:
            if may_change or state == node.state or not self._shows(i, node.state, state):
                yield _Node(
                    at, ahead, state, cursors, spent, node.penalty, (i, node.state, node.path)
                )

    def _shows(self, i: int, before: int, after: int) -> bool:
        if self.visibility is None:
            self.has_assumed_visibility = True
            return True
        states = self.table.states
        return self.visibility.shows(self._operations[i], states[before], states[after])

    def _with_unknown(self, node: _Node) -> Iterator[_Node]:
        cursors = node.cursors
        if self._needs_gap:
            (placed, number, _), (stamps,) = cursors[0], self._stamps
            if placed < len(stamps) and number >= stamps[placed]:
                return
            cursors = (_Cursor(placed, number + 1, is_closed=True),)
        end = self._operations[node.at].return_ or 0
        left = self._called[bisect_right(self._unknown_calls, end)] & ~node.spent
        tried, penalty = set(), node.penalty + _PENALTY
        while left:
            bit = (left & -left).bit_length() - 1
            left &= left - 1
            if self._kinds[bit] in tried:
                continue  # an equal operation with an earlier deadline can take its place
            tried.add(self._kinds[bit])
            i = self._count + bit
            spent = node.spent | 1 << bit | (1 << self._expired[i]) - 1
            for state in self.table.after(node.state, i):
                if state != node.state:
                    yield _Node(
                        node.at,
                        node.ahead,
                        state,
                        cursors,
                        spent,
                        penalty,
                        (i, node.state, node.path),
                    )
