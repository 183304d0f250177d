"""Move one live object through the tree of valid orders."""

from collections.abc import Hashable
from typing import Final

from msgspec import Struct

lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.user_models.finders.live.objects import live_object


class Node(Struct, eq=False):
    """A valid order of some operations: that of the parent, one update, and the reads that fit after it."""

    parent: Node | None
    move: int
    observed: list[int]
    event: int
    """The first response of an operation that has not been placed."""
    pending: list[int]
    """The completed operations that were called before that response and have not been placed, in order."""
    used: int
    """The bits of the operations with unknown outcome that have been placed."""
    depth: int
    uncopied: int
    """The number of moves since the last node that had a copy."""
    copy: Hashable = None


class Walk:
    """To return to a node, it restores the nearest copy and repeats the moves since then."""

    def __init__(self, problem: Problem) -> None:
        self.problem: Final = problem
        self.end: Final = problem.live_count
        self.object: Final = live_object(problem)
        self.reached = 0
        """The first response that no order has got past."""
        self.root: Final = Node(None, -1, [], -1, [], 0, 0, 0, self.object.copy())
        self._place_reads(self.root, [])
        self._at: Node | None = self.root

    def is_read(self, number: int) -> bool:
        """Whether an operation is placed as soon as it fits, and so is never a move."""
        return self.object.families[number] in self.object.reads

    def child(self, node: Node, move: int) -> Node | None:
        """Place one more update. Return None if its result does not fit."""
        live = self.object
        if live.families[move] in live.reads:
            return None
        if self._at is not node:
            self._go_to(node)
        if not live.play(move):
            self._at = None
            return None
        used = node.used if move < self.end else node.used | 1 << (move - self.end)
        uncopied = node.uncopied + 1 if node.copy is None else 1
        self._at = child = Node(node, move, [], node.event, [], used, node.depth + 1, uncopied)
        if uncopied >= live.spacing:
            child.copy = live.copy()
        self._place_reads(child, node.pending)
        return child

    def state_of(self, node: Node) -> Hashable:
        """Return a copy of the object at this node."""
        if node.copy is None:
            if self._at is not node:
                self._go_to(node)
            node.copy = self.object.copy()
        return node.copy

    def _place_reads(self, node: Node, called: list[int]) -> None:
        """Place the reads that fit, and go on to the next response of an operation that is left."""
        live, pending, event = self.object, node.pending, node.event
        families, reads = live.families, live.reads
        while True:
            for number in called:
                if families[number] in reads and live.observe(number):
                    node.observed.append(number)
                elif number != node.move:
                    pending.append(number)
            if event in pending:
                break
            event += 1
            if event == self.end:
                break
            if event > self.reached:  # noqa: PLR1730 - for speed
                self.reached = event
            called = self.problem.arrivals[event]
        pending.sort()
        node.event = event

    def _go_to(self, node: Node) -> None:
        moves, base = [], node
        while base.copy is None:
            moves.append(base.move)
            assert base.parent is not None
            base = base.parent
        self.object.restore(base.copy)
        for move in reversed(moves):
            self.object.play(move)
        # A repair usually returns to the same node several times.
        if 2 * len(moves) > self.object.spacing:
            node.copy = self.object.copy()
        self._at = node
