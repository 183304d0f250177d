"""The isolation levels of a small history, by trying every outcome and every commit order.

The levels are written as conditions on the states that a commit order passes through, after Crooks
et al., "Seeing is believing" (2017). Nothing here builds a dependency graph or imports the checker.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, permutations
from typing import NamedTuple

from gong.history import Operation, Outcome

PREFIXES = ("", "strong-session-", "strong-")
LEVEL_COUNT = 20


class Read(NamedTuple):
    key: object
    result: list[int]
    own: list[int]
    """What the transaction had written to the key before."""


class Txn(NamedTuple):
    operation: Operation
    reads: list[Read]
    writes: dict[object, list[int]]


def _txn(operation: Operation, has_lists: bool) -> Txn:
    is_ok = operation.outcome is Outcome.OK
    txn = Txn(operation, [], {})
    for f, key, value in operation.output if is_ok else operation.value:
        if f != "r":
            txn.writes.setdefault(key, []).append(value)
        elif is_ok:
            result = [] if value is None else value if has_lists else [value]
            txn.reads.append(Read(key, result, list(txn.writes.get(key, []))))
    return txn


def satisfied_levels(
    operations: Sequence[Operation], *, has_lists: bool, rules: Sequence[str] = ()
) -> set[str]:
    """Return the names of all levels that some execution of the history satisfies."""
    txns = [_txn(operation, has_lists) for operation in operations]
    if not all(_is_made_of_writes(read, txns, has_lists) for txn in txns for read in txn.reads):
        return set()
    ok = [txn for txn in txns if txn.operation.outcome is Outcome.OK]
    unknown = [txn for txn in txns if txn.operation.outcome is Outcome.UNKNOWN]
    outcomes = (chosen for n in range(len(unknown) + 1) for chosen in combinations(unknown, n))
    levels: set[str] = set()
    for order in (order for chosen in outcomes for order in permutations((*ok, *chosen))):
        execution = Execution(order, has_lists)
        if all(map(execution.obeys, rules)):
            levels.update(execution.levels())
        if len(levels) == LEVEL_COUNT:
            break
    if "strong-serializable" in levels:
        levels = levels - {"strong-serializable"} | {"strict-serializable"}
    return levels


def _is_made_of_writes(read: Read, txns: list[Txn], has_lists: bool) -> bool:
    """Every level requires each value to be written, and a list to keep each writer's order."""
    explained = 0
    for txn in txns:
        written = txn.writes.get(read.key, [])
        shown = [value for value in read.result if value in written]
        if has_lists and shown != written[: len(shown)]:
            return False
        explained += len(shown)
    return explained == len(read.result)


class Execution:
    """The committed transactions, in the order of their commits."""

    def __init__(self, order: Sequence[Txn], has_lists: bool) -> None:
        self.order, self.has_lists = order, has_lists
        self.states: list[dict[object, list[int]]] = [{}]
        """All values that each key has had, after each number of commits."""
        for txn in order:
            state = self.states[-1]
            self.states.append(state | {k: state.get(k, []) + v for k, v in txn.writes.items()})

    def state(self, key: object, commits: int, own: Sequence[int] = ()) -> list[int]:
        """What a read returns after so many commits, with the reader's own writes on top."""
        values = [*self.states[commits].get(key, ()), *own]
        return values if self.has_lists else values[-1:]

    def levels(self) -> Iterator[str]:
        if self.has_lists and not self.shows_the_order_of_writes():
            return
        is_committed = all(
            self.commits_seen(at, read) for at, txn in enumerate(self.order) for read in txn.reads
        )
        is_serial = is_committed and all(self.is_snapshot(at, at) for at in range(len(self.order)))
        for strength, prefix in enumerate(PREFIXES):
            earliest = [strength and self.earliest_start(txn, strength) for txn in self.order]
            if any(start > at for at, start in enumerate(earliest)):
                break
            yield f"{prefix}read-uncommitted"
            if not is_committed:
                continue
            yield f"{prefix}read-committed"
            if prefix != "strong-":
                yield from self.visibility_levels(prefix)
            if is_serial:
                yield f"{prefix}serializable"
                yield "repeatable-read"
            if all(
                any(self.is_snapshot(at, start) for start in range(first, at + 1))
                for at, first in enumerate(earliest)
            ):
                yield f"{prefix}snapshot-isolation"
        if is_committed and not self.loses_an_update():
            yield "cursor-stability"
            if self.has_consistent_views():
                yield "consistent-view"

    def precedes(self, first: int, second: int, *, in_session: bool) -> bool:
        earlier, later = self.order[first].operation, self.order[second].operation
        is_related = earlier.process == later.process or not in_session
        return is_related and earlier.return_ is not None and earlier.return_ < later.call

    def obeys(self, rule: str) -> bool:
        """Whether the versions of registers are in an order that one of Elle's options allows."""
        uses = [(at, key, at + 1) for at, txn in enumerate(self.order) for key in txn.writes]
        for at, txn in enumerate(self.order):
            for key, read in {read.key: read for read in reversed(txn.reads)}.items():
                states = [self.state(key, n) for n in range(len(self.states))]
                if not read.own and read.result in states:
                    uses.append((at, key, states.index(read.result)))
        if rule == "wfr-keys":
            return all(n <= at + 1 for at, key, n in uses if key in self.order[at].writes)
        return not any(
            key == other and n > m and self.precedes(a, b, in_session=rule == "sequential-keys")
            for (a, key, n), (b, other, m) in permutations(uses, 2)
        )

    def visibility_levels(self, prefix: str) -> set[str]:
        """The levels at which every read takes place after the commits that are visible to it."""
        view, atomic = f"{prefix}monotonic-atomic-view", f"{prefix}read-atomic"
        levels = {view, atomic, "causal"} if prefix else {view, atomic}
        pasts: list[set[int]] = []
        for at, txn in enumerate(self.order):
            shown = [
                {n for n in range(at) if {*read.result} & {*self.order[n].writes.get(read.key, ())}}
                for read in txn.reads
            ]
            session = {n for n in range(at) if prefix and self.precedes(n, at, in_session=True)}
            direct = session.union(*shown)
            pasts.append(direct.union(*(pasts[n] for n in direct)))
            for position, read in enumerate(txn.reads):
                latest = max(self.commits_seen(at, read))
                visible = {
                    view: set().union(*shown[:position]),
                    atomic: direct,
                    "causal": pasts[at],
                }
                missed = {n for n in range(latest, at) if read.key in self.order[n].writes}
                levels -= {name for name, seen in visible.items() if seen & missed}
                same_key = [other for other in txn.reads if other.key == read.key]
                if not any(
                    all(other.result == self.state(read.key, n, other.own) for other in same_key)
                    for n in range(at + 1)
                ):
                    levels -= {atomic, "causal"}
        return levels

    def earliest_start(self, txn: Txn, strength: int) -> int:
        """The number of commits that must precede the start of a transaction."""
        later, commits = txn.operation, 0
        for at, (earlier, _, _) in enumerate(self.order):
            in_session = earlier.process == later.process and earlier.index < later.index
            in_time = earlier.return_ is not None and earlier.return_ < later.call
            if earlier.outcome is Outcome.OK and any((in_session, in_time)[:strength]):
                commits = at + 1
        return commits

    def shows_the_order_of_writes(self) -> bool:
        """Without its uncommitted elements, each list that was read is a prefix of the final one."""
        for read in (read for txn in self.order for read in txn.reads):
            final = self.state(read.key, len(self.order))
            shown = [value for value in read.result if value in final]
            if shown != final[: len(shown)]:
                return False
        return True

    def commits_seen(self, at: int, read: Read) -> list[int]:
        """The numbers of commits after which a read can have taken place."""
        if read.own and read.result in (
            self.state(read.key, at, read.own[: n + 1]) for n in range(len(read.own))
        ):
            return [at]
        return [n for n in range(at + 1) if self.state(read.key, n) == read.result]

    def is_snapshot(self, at: int, start: int) -> bool:
        """All reads see the state at `start`, and no key that is written has changed since."""
        txn = self.order[at]
        if any(key in other.writes for other in self.order[start:at] for key in txn.writes):
            return False
        return all(read.result == self.state(read.key, start, read.own) for read in txn.reads)

    def loses_an_update(self) -> bool:
        updates = [
            [read for read in txn.reads if not read.own and read.key in txn.writes]
            for txn in self.order
        ]
        return any(read in other for one, other in combinations(updates, 2) for read in one)

    def has_consistent_views(self) -> bool:
        """Each read sees all writes to its key by the transactions that influenced the reader."""
        influences: list[set[int]] = []
        for at, txn in enumerate(self.order):
            seen = [(read.key, min(self.commits_seen(at, read))) for read in txn.reads]
            direct = {n for n in range(at) if self.order[n].writes.keys() & txn.writes.keys()}
            direct |= {n - 1 for key, n in seen if n and key in self.order[n - 1].writes}
            influences.append(direct.union(*(influences[n] for n in direct)))
            if any(
                n >= m and key in self.order[n].writes for key, m in seen for n in influences[at]
            ):
                return False
        return True
