"""Check histories of writes, cas and appends in which every observed value was written once.

Values form chains. A plain write starts a chain, and an operation that found value a and left value
b (a successful cas, or an append) *links* a to b. In any linearization, a chain's operations are
consecutive and in chain order: the writer of the first value, its readers, the writer of the next
value, and so on. A history is therefore linearizable iff:

1. every observed value has a writer, no value is replaced by two links, and every link belongs to a
   chain;
2. no operation precedes, in real time, one that comes earlier in its chain;
3. the chains can be ordered as blocks (`gong.checker.linearizability.specialized.blocks`).

One value may be written many times, as null is by deletes (see `recurring`). Each of its writers
and readers is then a separate block, and so is each chain that starts or ends with it.

An operation with unknown outcome whose value is needed must have taken effect, and is treated as
completing at the end of time. If its value is not needed, it is omitted. That changes no result,
because the operation after it, if any, is a plain write. Unobserved values need not be distinct,
since each such write is a separate block.

The cost is O(n log n). The method, including the chains of read-modify-write operations, is from
Gibbons and Korach 1997, section 4.2 (see `blocks`). A property test compares the
engine with brute force.
"""

import itertools
from collections.abc import Callable, Hashable

from msgspec import Struct

lazy from gong.checker.explain.wording import describe_value
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Declined, Refuted, with_evidence
lazy from gong.checker.linearizability.specialized.blocks import Block, arrange, find_conflict
lazy from gong.checker.linearizability.specialized.contradiction import contradiction
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.linearizability.specialized.registers import recurring
lazy from gong.checker.linearizability.specialized.registers.chain_evidence import (
    Accesses,
    Evidence,
    ValueChain,
    ValueNode,
    ValueWrite,
    walk,
)
lazy from gong.checker.model import Model
lazy from gong.history import Operation

_NONE = sentinel("_NONE")
"""A sentinel for "no value", because null is a valid value."""


class ChainOrder(Struct):
    """A linearization."""

    nodes: list[ValueNode]
    """The values in the order in which they were current, with readers in invocation order."""

    def order(self) -> list[Operation]:
        """Return the operations in order."""
        order: list[Operation] = []
        for node in watched(self.nodes):
            if node.write is not None:
                order.append(node.write.operation)
            order += node.reads
        return order


def decide_chains(accesses: Accesses, model: Model) -> ChainOrder | Refuted | Declined:
    """Decide a history of writes, links and reads."""
    return _ChainCheck(accesses, model).decide()


class _ChainCheck:
    def __init__(self, accesses: Accesses, model: Model) -> None:
        self._accesses = accesses
        self._model = model
        self._evidence = Evidence(accesses, model)
        self._makes: dict[Hashable, list[ValueWrite]] = {}
        self._nodes: dict[Hashable, ValueNode] = {}
        """The node of each observed value."""
        self._heads: list[ValueNode] = []
        self._recurring: Hashable = _NONE
        """The one observed value that is written more than once."""

    def decide(self) -> ChainOrder | Refuted | Declined:
        wrong = self._build_nodes() or self._build_chains()
        if wrong is not None:
            return wrong
        chains = [walk(head) for head in watched(self._heads)]
        bounded: list[ValueChain] = []
        for nodes in watched(chains):
            found = self._scan(nodes)
            if isinstance(found, Refuted):
                return found
            bounded.append(found)
        if self._recurring is not _NONE:
            return self._schedule(bounded)
        blocks = [chain.block for chain in watched(bounded)]
        pair = find_conflict(blocks)
        if pair is not None:
            return self._refuted(self._evidence.of_clash, bounded[pair[0]], bounded[pair[1]])
        order = watched(arrange(blocks))
        return ChainOrder([node for position in order for node in chains[position]])

    def _build_nodes(self) -> Refuted | Declined | None:
        """Find the writer of every observed value."""
        accesses = self._accesses
        for write in watched(accesses.makes):
            self._makes.setdefault(write.value, []).append(write)
        todo: list[tuple[Operation, Hashable]] = []
        self._recurring = self._find_recurring()
        for operation, value in watched(accesses.reads):
            if value == self._recurring:
                continue
            node = self._nodes.get(value)
            if node is None:
                node = self._nodes[value] = ValueNode(None, value, [])
                todo.append((operation, value))
            node.reads.append(operation)
        todo += [
            (write.operation, write.source)
            for write in watched(accesses.makes)
            if write.is_link and write.operation.return_ is not None
        ]
        seen: set[Hashable] = set()
        for operation, value in watched(
            todo
        ):  # the list grows, because a needed link also observes its source
            if value in seen:
                continue
            seen.add(value)
            if value == self._recurring:
                continue
            writers = self._makes.get(value, [])
            is_initial = value == accesses.initial
            if len(writers) + is_initial > 1:
                what = describe_value(accesses.state(value), self._model)
                return Declined(f"value {what} is written more than once")
            node = self._nodes.setdefault(value, ValueNode(None, value, []))
            if is_initial:
                continue
            if not writers:
                return self._refuted(self._evidence.of_unwritten, operation, value)
            node.write = writers[0]
            self._evidence.needed_by[writers[0].operation.index] = operation
            if writers[0].is_link:
                todo.append((writers[0].operation, writers[0].source))
        return None

    def _find_recurring(self) -> Hashable:
        """Return the recurring value if there is exactly one and it is supported, or `_NONE`."""
        accesses = self._accesses
        observed = {value for _, value in watched(accesses.reads)}
        observed |= {write.source for write in watched(accesses.makes) if write.is_link}
        found: list[list[ValueWrite]] = []
        for value in watched(observed):
            makes = self._makes.get(value, ())
            if len(makes) + (value == accesses.initial) > 1:
                found.append(self._makes[value])
        if len(found) != 1 or any(m.is_link and m.operation.return_ is None for m in found[0]):
            return _NONE  # a link with unknown outcome is optional, and so is its source
        return found[0][0].value

    def _build_chains(self) -> Refuted | None:
        """Attach every link to the value that it replaced."""
        initial = self._accesses.initial
        if initial != self._recurring:
            self._heads.append(self._nodes.get(initial) or ValueNode(None, initial, []))
        links: list[tuple[ValueWrite, ValueNode]] = []
        for write in watched(self._accesses.makes):
            node = self._nodes.get(write.value)
            if node is None:
                if write.operation.return_ is None and write.value != self._recurring:
                    continue
                node = ValueNode(write, write.value, [])
            if write.is_link and write.source != self._recurring:
                links.append((write, node))
            else:
                self._heads.append(node)
        for write, node in watched(links):
            source = self._nodes[write.source]
            if source.follower is not None:
                return self._refuted(self._evidence.of_used_twice, source, source.follower, node)
            source.follower = node
        reached = {id(node) for head in watched(self._heads) for node in walk(head)}
        for _, node in watched(links):
            if id(node) not in reached:
                return self._refuted(self._refute_cycle, node)
        return None

    def _schedule(self, chains: list[ValueChain]) -> ChainOrder | Refuted:
        """Order the chains together with the readers of the recurring value."""
        value = self._recurring
        is_there = self._accesses.initial == value
        for read, found in watched(self._accesses.reads):
            if found == value:
                block = Block(end(read), read.call)
                chains.append(ValueChain([ValueNode(None, value, [read])], block, read, read))
        parts = [
            recurring.ClassifiedBlock(self._kind(chain), chain.block) for chain in watched(chains)
        ]
        pair = find_conflict([chain.block for chain in chains])
        if pair is not None:
            if all(parts[position].kind is recurring.BlockKind.OTHER for position in pair):
                return self._refuted(self._evidence.of_clash, chains[pair[0]], chains[pair[1]])
            return self._refuted(self._contradiction, [chains[position] for position in pair])
        order = recurring.schedule(parts, is_there=is_there)
        if isinstance(order, int):
            few = recurring.contradictory(parts, order, is_there=is_there)
            return self._refuted(self._contradiction, [chains[position] for position in few])
        nodes = [ValueNode(None, value, [])] if is_there else []
        for position in watched(order):
            for node in chains[position].nodes:
                if node.write is None and nodes:
                    nodes[-1].reads += node.reads
                else:
                    nodes.append(node)
        return ChainOrder(nodes)

    def _kind(self, chain: ValueChain) -> recurring.BlockKind:
        """Classify a chain by whether it needs and leaves the recurring value."""
        first, last = chain.nodes[0], chain.nodes[-1]
        is_there = last.value == self._recurring
        needs = first.value if first.write is None else first.write.source
        if needs == self._recurring and (first.write is None or first.write.is_link):
            return recurring.BlockKind.FINDS if is_there else recurring.BlockKind.TAKES
        return recurring.BlockKind.WRITES if is_there else recurring.BlockKind.OTHER

    def _refuted[*Facts](self, evidence: Callable[[*Facts], Refuted], *facts: *Facts) -> Refuted:
        reads = (read for read, _ in self._accesses.reads)
        operations = itertools.chain(reads, (write.operation for write in self._accesses.makes))
        return with_evidence(operations, self._model, lambda: evidence(*facts))

    def _contradiction(self, chains: list[ValueChain]) -> Refuted:
        operations: dict[int, Operation] = {}
        for chain in chains:
            for node in chain.nodes:
                made = [] if node.write is None else [node.write.operation]
                operations.update((o.index, o) for o in (*made, *node.reads))
        return contradiction("no room between values", operations.values(), self._model)

    def _refute_cycle(self, node: ValueNode) -> Refuted:
        """Report the cycle that an unreachable link must lead back to."""
        seen: set[int] = set()
        while id(node) not in seen:
            seen.add(id(node))
            assert node.write is not None
            node = self._nodes[node.write.source]
        cycle = [node]
        while (following := cycle[-1].follower) is not None and following is not node:
            cycle.append(following)
        return self._evidence.of_cycle(cycle)

    def _scan(self, chain: list[ValueNode]) -> ValueChain | Refuted:
        """Check real-time order within a chain, and compute its block."""
        latest: tuple[int, Operation, int] | None = None
        earliest: tuple[int, Operation | None] = (FOREVER, None)
        if chain[0].write is None:
            earliest = (-FOREVER, None)
        for position, node in enumerate(watched(chain)):
            if node.write is not None:
                operation = node.write.operation
                returned = end(operation)
                if latest is not None and returned < latest[0]:
                    return self._refuted(
                        self._evidence.of_inversion,
                        chain[latest[2] : position + 1],
                        latest[1],
                        operation,
                    )
                if returned < earliest[0]:
                    earliest = returned, operation
                if latest is None or operation.call > latest[0]:
                    latest = operation.call, operation, position
            if not node.reads:
                continue
            node.reads.sort(key=lambda read: read.call)
            for read in watched(node.reads):
                assert read.return_ is not None
                if latest is not None and read.return_ < latest[0]:
                    return self._refuted(
                        self._evidence.of_inversion,
                        chain[latest[2] : position + 1],
                        latest[1],
                        read,
                    )
                if read.return_ < earliest[0]:
                    earliest = read.return_, read
            last = node.reads[-1]
            if latest is None or last.call > latest[0]:
                latest = last.call, last, position
        last_call = -FOREVER if latest is None else latest[0]
        called_last = None if latest is None else latest[1]
        return ValueChain(chain, Block(earliest[0], last_call), earliest[1], called_last)
