"""Change an order as little as possible, so that it gets past one more response.

This is a limited discrepancy search (Harvey & Ginsberg 1995). A *branch* leaves the old order in one move, and then
follows it again for as long as the results fit. Each departure has a cost, and the cheapest branch goes first. A
depth-first search would also place updates that are not needed, whose effects may show only much later.
"""

import heapq
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Hashable
from functools import cached_property
from itertools import count
from math import log2
from operator import attrgetter
from typing import Final

lazy from gong.checker.limits import current_meter, watched
lazy from gong.checker.linearizability.search.prepare import name_of
lazy from gong.checker.linearizability.user_models.finders.live.walk import Node, Walk
lazy from gong.checker.values import scalars

# The costs were tuned with `benchmarks.everyday`.
_PENDING: Final = 1.0
"""The cost of placing a completed operation before its response, or of taking that back."""

_RECENT: Final = 1.5
_OLD: Final = 10.0
_SOON: Final = 30
"""The costs of an unknown outcome, which mostly takes effect within this many responses, or never."""

_CAUTION: Final = 4.0
"""The further cost of an unknown outcome in a second attempt; see `Repairs.cautious_until`."""

_REORDERED: Final = 2.0
"""The further cost of operations that have been tried in another order, which often gives the same state."""

_RELATED: Final = 3.0
"""The cost of moving an update, however old, that has a rare value in common with the misfit."""

_RELATED_MAX: Final = 3
"""The number of such values, and of the latest updates with each."""

_BRANCH_WORK: Final = 3

type _Task = Callable[..., Node | None]


class Repairs:
    """Repairs `path`, the nodes of the best order so far."""

    def __init__(self, walk: Walk, path: list[Node]) -> None:
        self._walk, self._path = walk, path
        self._tasks: list[tuple[float, int, _Task, tuple[object, ...]]] = []
        self._serial = count()
        self._states: dict[Hashable, set[Hashable]] = {}
        """For each set of placed operations, the states that all orders but the first have given."""
        self._goal = 0
        self.cautious_until = 0
        """Before this response, an unknown outcome is the last resort."""
        self._called = walk.problem.called

    def repaired(self, work: int) -> Node | None:
        """Return a node that is further than the path, or None if this much work finds none."""
        last = self._path[-1]
        self._goal, self._tasks, self._states = last.event, [], {}
        self._go_back(0, last)
        caution = _CAUTION if self._goal < self.cautious_until else 0
        self._add(_RELATED + caution, self._move_related)
        return self.continued(work)

    def continued(self, work: int) -> Node | None:
        """Spend more work on the repair that has just failed."""
        meter = current_meter()
        end = meter.spent + work
        while self._tasks and meter.spent < end:
            meter.spend(_BRANCH_WORK)
            cost, _, task, arguments = heapq.heappop(self._tasks)
            if (found := task(cost, *arguments)) is not None:
                return found
        return None

    def _add(self, cost: float, task: _Task, *arguments: object) -> None:
        heapq.heappush(self._tasks, (cost, next(self._serial), task, arguments))

    def _distance(self, node: Node) -> float:
        """Return the cost of leaving an order here. It is free while the misfit is in flight."""
        return 2 * log2(1 + max(0, self._called[self._goal] - node.event) / 2)

    def _go_back(self, cost: float, node: Node) -> None:
        self._branch(cost, node, node.depth + 1)
        if node.parent is not None:
            self._add(_PENDING + self._distance(node.parent), self._go_back, node.parent)

    def _branch(self, cost: float, node: Node, place: int) -> None:
        """Add the departures from a node. `place` is the position in the path from which to follow it."""
        walk = self._walk
        usual, place = self._usual(node, place)
        for move in node.pending:
            if move != usual and not walk.is_read(move):
                self._add(cost, self._follow, node, place, move)
        if usual != node.event:
            self._add(cost, self._leave_out, node, place)
        if self._goal < self.cautious_until:
            cost += _CAUTION
        crashed = walk.problem.crashed_before
        old, recent = crashed[node.event - _SOON] if node.event >= _SOON else 0, crashed[node.event]
        if old < recent:
            self._add(cost + _RECENT - _PENDING, self._try_unknown, node, place, range(old, recent))
        if old:
            self._add(cost + _OLD - _PENDING, self._try_unknown, node, place, range(old))

    def _try_unknown(self, cost: float, node: Node, place: int, bits: range) -> None:
        # Of equal operations, one is enough.
        end, names = self._walk.end, self._crashed_names
        moves = {names[bit]: end + bit for bit in bits if not node.used >> bit & 1}
        for move in reversed(moves.values()):
            self._add(cost, self._follow, node, place, move)

    def _leave_out(self, cost: float, node: Node, place: int) -> Node | None:
        move, place = self._usual(node, place + 1)
        return self._follow(cost, node, place, move)

    def _usual(self, node: Node, place: int) -> tuple[int, int]:
        """Return the path's next move that has not been made, or else the one that is due, and its position."""
        path, end = self._path, self._walk.end
        while place < len(path):
            move = path[place].move
            if move in node.pending:
                return move, place
            if move < end:
                if self._called[move] > node.event:
                    break
            elif move - end >= self._walk.problem.crashed_before[node.event]:
                break
            elif not node.used >> (move - end) & 1:
                return move, place
            place += 1
        return node.event, place

    def _follow(
        self, cost: float, node: Node, place: int, move: int, *, is_new: bool = False
    ) -> Node | None:
        """Make a move, and then the usual ones. `is_new` says that the state has been compared already."""
        walk = self._walk
        while not walk.is_read(move):
            placed = self._placed(node, move)
            if placed in self._states and not is_new:
                self._add(cost + _REORDERED, self._follow_reordered, node, place, move)
                return None
            if (child := walk.child(node, move)) is None or child.event > self._goal:
                return child
            self._states.setdefault(placed, set())
            node = child
            self._add(cost + _PENDING + self._distance(node), self._branch, node, place)
            move, place = self._usual(node, place)
        return None

    def _follow_reordered(self, cost: float, node: Node, place: int, move: int) -> Node | None:
        if (child := self._walk.child(node, move)) is None or child.event > self._goal:
            return child
        states, state = self._states[self._placed(node, move)], self._walk.state_of(child)
        if state in states:
            return None
        states.add(state)
        self._add(cost + self._distance(child), self._branch, child, place)
        move, place = self._usual(child, place)
        return self._follow(cost, child, place, move, is_new=True)

    def _placed(self, node: Node, move: int) -> Hashable:
        """Return a name for the operations of a node, together with one more."""
        if move >= self._walk.end:
            return node.event, node.used | 1 << (move - self._walk.end), *node.pending
        left = node.pending.copy()
        left.remove(move)
        return node.event, node.used, *left

    def _move_related(self, cost: float) -> None:
        """Add the other positions of the updates that probably concern the misfit, such as those of its key."""
        path, end = self._path, self._walk.end
        related = self._related()
        for rank, move in enumerate(related):
            own_cost = cost + rank / len(related)
            if move >= end and path[-1].used >> (move - end) & 1:
                place = bisect_left(path, 1, key=lambda node: node.used >> (move - end) & 1)
                self._add(own_cost, self._leave_out, path[place - 1], place)
                continue
            first = self._called[move if move < end else self._goal]
            for place in range(bisect_left(path, first, key=attrgetter("event")), len(path)):
                node = path[place]
                usual, _ = self._usual(node, place + 1)
                if usual == move:
                    if move != node.event:
                        self._add(own_cost, self._leave_out, node, place + 1)
                    break
                if move < end and move not in node.pending:
                    break
                if move - end < self._walk.problem.crashed_before[node.event]:
                    extra = 0 if usual in related or usual == self._goal else _PENDING
                    self._add(own_cost + extra, self._follow_new, node, place + 1, move)

    def _follow_new(self, cost: float, node: Node, place: int, move: int) -> Node | None:
        return self._follow(cost, node, place, move, is_new=True)

    def _related(self) -> list[int]:
        walk, misfit = self._walk, self._walk.object.actions[self._goal]
        values = dict.fromkeys(scalars([misfit.value, misfit.output]))
        mentions = sorted(filter(None, map(self._updates.get, values)), key=len)
        unknown_end = walk.end + walk.problem.crashed_before[self._goal]
        found: list[int] = []
        for updates in mentions[:_RELATED_MAX]:
            for start, stop in (0, self._goal), (walk.end, unknown_end):
                low, high = bisect_left(updates, start), bisect_left(updates, stop)
                found += reversed(updates[max(low, high - _RELATED_MAX) : high])
        return list(dict.fromkeys(found))

    @cached_property
    def _crashed_names(self) -> list[Hashable]:
        return [*map(name_of, watched(self._walk.object.actions[self._walk.end :]))]

    @cached_property
    def _updates(self) -> dict[Hashable, list[int]]:
        """The updates that have each string or number among their arguments."""
        found = defaultdict(list)
        live = self._walk.object
        for number, family in enumerate(watched(live.families)):
            if family not in live.reads:
                for value in scalars(live.actions[number].value):
                    found[value].append(number)
        return found
