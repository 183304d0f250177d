"""Order the versions of registers by the rules that the user assumes.

As in Elle, a transaction uses up to two versions of a key: the one that it read with its first access
to the key, and the last one that it wrote. A version is named by its writer. A value that is not the
last write of a committed transaction is not a version, and orders nothing.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

lazy from gong.checker.limits import watched
lazy from gong.checker.models.isolation import KeyRule
lazy from gong.checker.transactions.found import AssumedOrder, ReadAnomaly
lazy from gong.checker.transactions.graph import NOBODY, RW, WW, Edge
lazy from gong.checker.transactions.inference import Inferred
lazy from gong.checker.transactions.parsing import Transactions


class _Use(NamedTuple):
    transaction: int
    position: int
    version: int


_Uses = dict[int, list[_Use]]
"""The uses of one key by each transaction, in the order of the invocations."""


def with_rules(inferred: Inferred, history: Transactions, rules: Sequence[KeyRule]) -> Inferred:
    """Add what the rules imply to `inferred`, and return it."""
    for key, uses in watched(_uses(history, inferred.committed).items() if rules else ()):
        readers = inferred.unordered.get(key, {})
        pairs = ((rule, *pair) for rule in rules for pair in _pairs(history, uses, rule))
        for rule, first, second in watched(pairs):
            _, earlier, later = order = key, first.version, second.version
            if earlier in (NOBODY, later) or order in inferred.given:
                continue
            if later == NOBODY:
                sighting = ReadAnomaly((first[:2], second[:2]), writers=(earlier,))
                inferred.reverted.setdefault(second[:2], sighting)
                continue
            inferred.given[order] = AssumedOrder(order, rule, first.transaction, second.transaction)
            inferred.graph.add(Edge(earlier, later, WW, key, assumes=earlier))
            for reader in readers.get(earlier, ()):
                inferred.graph.add(Edge(reader, later, RW, key, assumes=earlier))
    return inferred


def _uses(history: Transactions, committed: Sequence[bool]) -> dict[Hashable, _Uses]:
    found: dict[Hashable, _Uses] = {key: {} for key in history.writers}
    for number, transaction in enumerate(watched(history.all)):
        accessed = set()
        for position, (is_write, key, values) in enumerate(transaction.micros):
            is_external = is_write or (transaction.is_ok and key not in accessed)
            accessed.add(key)
            writer = history.writers[key].get(values[0]) if values else NOBODY
            if not is_external or writer is None:
                continue
            if not values or (committed[writer] and history.all[writer].writes[key][-1] in values):
                found[key].setdefault(number, []).append(_Use(number, position, writer))
    return found


def _pairs(history: Transactions, uses: _Uses, rule: KeyRule) -> Iterator[tuple[_Use, _Use]]:
    """Yield enough pairs of uses that the rule orders for all others to follow by transitivity."""
    match rule:
        case KeyRule.WFR:
            yield from ((own[0], own[-1]) for own in uses.values())
        case KeyRule.SEQUENTIAL:
            latest: dict[int | str, list[_Use]] = {}
            for number, own in uses.items():
                process = history.all[number].operation.process
                yield from product(latest.get(process, ()), own)
                if history.all[number].is_ok:
                    latest[process] = own
        case KeyRule.LINEARIZABLE:
            calls = {n: history.all[n].operation.call for n in uses}
            returns = {n: at for n in uses if (at := history.all[n].operation.return_) is not None}
            frontier: list[int] = []  # the completed transactions that precede no completed one
            for number, at in sorted([*calls.items(), *returns.items()], key=lambda pair: pair[1]):
                if at == calls[number]:
                    yield from product((use for n in frontier for use in uses[n]), uses[number])
                else:
                    frontier = [*(n for n in frontier if returns[n] > calls[number]), number]
