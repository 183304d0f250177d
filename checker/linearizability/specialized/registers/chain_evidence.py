"""The data structures of `chains`, and the counterexamples that it reports.

A counterexample contains the operations on which its explanation depends, and they are not
linearizable on their own either. If it contains an operation with unknown outcome, it also contains
an operation that observed that value, which proves that it took effect.
"""

from collections.abc import Callable, Hashable

from msgspec import Struct

lazy from gong.checker.explain.findings import (
    LISTED_MAX,
    Finding,
    Mention,
    MissingAppend,
    NeverWritten,
    ObservedEffect,
    Overwritten,
    RealTimeInversion,
    Replaced,
    ReplacedTwice,
    WriteCycle,
    WrittenLater,
    ZonesOverlap,
    mention,
    precedence,
)
lazy from gong.checker.linearizability.key_engine import Refuted, refuted
lazy from gong.checker.linearizability.specialized.blocks import Block
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model
lazy from gong.history import Operation


def _itself(value: Hashable) -> Hashable:
    return value


class ValueWrite(Struct, gc=False):
    """An operation that writes `value`."""

    operation: Operation
    value: Hashable
    is_link: bool = False
    """Whether it found `source`. A plain write does not depend on the previous value."""
    source: Hashable = None
    shown_by: Operation | None = None
    """The read that reveals `source`, if the operation's own arguments do not."""


class Accesses(Struct):
    """A history as writes and reads of values."""

    initial: Hashable
    makes: list[ValueWrite]
    reads: list[tuple[Operation, Hashable]]
    """The completed reads, each with the value that it returned."""
    state: Callable[[Hashable], Hashable] = _itself
    """Maps a value to the state that it represents in explanations."""


class ValueNode(Struct, eq=False):
    """One value, with its writer and its readers."""

    write: ValueWrite | None
    """None for the initial value."""
    value: Hashable
    reads: list[Operation]
    follower: ValueNode | None = None


class ValueChain(Struct):
    """A block of values that directly follow each other, with the operations that bound it."""

    nodes: list[ValueNode]
    block: Block
    returned_first: Operation | None
    """The operation with the earliest response, or None if the chain has the initial value."""
    called_last: Operation | None
    """The operation with the latest invocation, or None if the chain has no operations."""


def walk(head: ValueNode) -> list[ValueNode]:
    """The nodes of the chain that begins with `head`."""
    nodes = [head]
    node = head.follower
    while node is not None:
        nodes.append(node)
        node = node.follower
    return nodes


class Evidence:
    """Builds the counterexample for each kind of violation."""

    def __init__(self, accesses: Accesses, model: Model) -> None:
        self._state = accesses.state
        self._model = model
        self.needed_by: dict[int, Operation] = {}
        """Maps a writer's index to an operation that observed its value."""

    def of_unwritten(self, operation: Operation, value: Hashable) -> Refuted:
        """Report an observed value that was never written."""
        forced = self._forced([operation])
        found = NeverWritten(self._mention(operation), self._state(value), self._proofs(operation))
        return refuted("value never written", forced[-1], [operation, *forced], found)

    def of_used_twice(self, source: ValueNode, one: ValueNode, other: ValueNode) -> Refuted:
        """Report two links that replaced the same value."""
        links = _writers([one, other])
        forced = self._forced(links)
        shown_by = [*_showing([one]), *_showing([other])]
        return refuted(
            "value used up twice",
            max(forced, key=lambda operation: operation.call),
            [*_writers([source]), *links, *forced, *shown_by],
            ReplacedTwice(
                self._mention(links[0]),
                self._mention(links[1]),
                self._state(source.value),
                was_made=source.write is not None,
                proofs=self._proofs(*links),
                shown_by=tuple(map(self._mention, shown_by)),
            ),
        )

    def of_cycle(self, cycle: list[ValueNode]) -> Refuted:
        """Report links that form a cycle."""
        links = _writers(cycle)
        forced = self._forced(links)
        return refuted(
            "value cycle",
            max(forced, key=lambda operation: operation.call),
            [*links, *forced],
            WriteCycle(tuple(map(self._mention, links)), self._proofs(*links)),
        )

    def of_inversion(self, nodes: list[ValueNode], late: Operation, early: Operation) -> Refuted:
        """Report that `early` precedes `late` in real time but follows it in their chain."""
        writers = _writers(nodes)
        value = self._state(nodes[0].value)
        culprit = early
        found: Finding
        if late in nodes[0].reads and len(nodes) > 1:
            # `early` wrote or observed a later value, so this value was gone by its response.
            culprit = late
            over = _writers(nodes[1:])[0]
            before = None if over.index == early.index else self._mention(early)
            found = Replaced(self._mention(late), value, self._mention(over), before)
        elif len(nodes) == 1:
            found = WrittenLater(self._mention(early), value, self._mention(late))
        else:
            links = [*(writers if len(writers) <= LISTED_MAX else ()), *_showing(nodes)]
            shown_by = tuple(map(self._mention, links))
            found = RealTimeInversion(precedence(early, late, self._model), shown_by)
        evidence = [*writers, late, early, *_showing(nodes)]
        return refuted("chain inversion", culprit, evidence, found)

    def of_clash(self, one: ValueChain, other: ValueChain) -> Refuted:
        """Report two chains that must each precede the other."""
        evidence = [*self._outline(one), *self._outline(other)]
        for chain, rival in ((one, other), (other, one)):
            stale = chain.called_last
            if stale is None or stale in _writers(chain.nodes):
                continue
            for over in _writers(rival.nodes):
                found = self._of_stale(chain, stale, over) if end(over) < stale.call else None
                if found is not None:
                    return refuted("overlapping zones", stale, [*evidence, over], found)
        times = tuple(
            precedence(early, late, self._model)
            for early, late in (
                (one.returned_first, other.called_last),
                (other.returned_first, one.called_last),
            )
            if early is not None and late is not None
        )
        lasts = [o for o in (one.called_last, other.called_last) if o is not None]
        return refuted(
            "overlapping zones",
            max(lasts, key=lambda operation: operation.call),
            evidence,
            ZonesOverlap(self._ends(one), self._ends(other), times),
        )

    def _of_stale(self, chain: ValueChain, stale: Operation, over: Operation) -> Finding | None:
        """Report that `stale` read a value which `over` had replaced, if that is provable."""
        node, sure = chain.nodes[0], chain.returned_first
        if node.write is None and over.f == "append":
            return MissingAppend(self._mention(stale), self._mention(over))
        if len(chain.nodes) > 1 or chain.block.first_return >= over.call:
            return None
        return Overwritten(
            self._mention(stale),
            self._state(node.value),
            None if sure is None else self._mention(sure),
            self._mention(over),
        )

    def _ends(self, chain: ValueChain) -> tuple[Hashable, Hashable]:
        return self._state(chain.nodes[0].value), self._state(chain.nodes[-1].value)

    def _outline(self, chain: ValueChain) -> list[Operation]:
        """Return the two operations that bound a chain, and the writers between them."""
        edges = [o for o in (chain.returned_first, chain.called_last) if o is not None]
        wanted = {operation.index for operation in edges}
        places = [
            position
            for position, node in enumerate(chain.nodes)
            if any(o.index in wanted for o in (*_writers([node]), *node.reads))
        ]
        if chain.nodes[0].write is None:
            places.insert(0, 0)
        nodes = chain.nodes[places[0] : places[-1] + 1] if places else []
        writers = _writers(nodes)
        return [*edges, *writers, *self._forced([*edges, *writers]), *_showing(nodes)]

    def _forced(self, operations: list[Operation]) -> list[Operation]:
        """Return completed operations that prove these took effect, and the links between."""
        forced: list[Operation] = []
        for operation in operations:
            forcing = operation
            while forcing.return_ is None:
                forcing = self.needed_by[forcing.index]
                forced.append(forcing)
            forced.append(forcing)
        return forced

    def _proofs(self, *operations: Operation) -> tuple[ObservedEffect, ...]:
        """Return the proof that each operation with unknown outcome took effect."""
        return tuple(
            ObservedEffect(self._mention(self.needed_by[operation.index]), self._mention(operation))
            for operation in operations
            if operation.return_ is None
        )

    def _mention(self, operation: Operation) -> Mention:
        return mention(operation, self._model)


def _writers(nodes: list[ValueNode]) -> list[Operation]:
    return [node.write.operation for node in nodes if node.write is not None]


def _showing(nodes: list[ValueNode]) -> list[Operation]:
    """Return the read that reveals the last of these links, and with it all earlier ones."""
    shown = [node.write.shown_by for node in nodes if node.write is not None]
    return [operation for operation in shown if operation is not None][-1:]
