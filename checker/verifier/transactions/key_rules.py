"""Verify evidence against the rules that the user assumes for the order of a register's versions."""

from collections.abc import Hashable, Sequence
from itertools import product

lazy from gong.checker.limits import watched
lazy from gong.checker.models.isolation import KeyRule, Level
lazy from gong.checker.values import token
lazy from gong.checker.verifier.transactions.evidence import BadReads, Premise
lazy from gong.checker.verifier.transactions.recorded import RecordedTransactions, Unsound, require


def _versions(history: RecordedTransactions, index: int) -> dict[int, tuple[Hashable, int | None]]:
    """Return the key and the writer of each version that a transaction uses, by position.

    It uses what it reads with its first access to a key, and its own last write. None stands for the
    initial version.
    """
    found: dict[int, tuple[Hashable, int | None]] = {}
    first: dict[Hashable, int] = {}
    for position, (is_write, key, values) in enumerate(history.accesses[index]):
        if first.setdefault(key, position) == position or is_write:
            writer = history.writer.get((key, values[0])) if values else None
            if values == ([] if writer is None else history.writes[writer][key][-1:]):
                found[position] = key, writer
    return found


def _orders(
    history: RecordedTransactions, rule: KeyRule, first: int, second: int, later: int | None
) -> bool:
    """Whether the rule puts the version `later`, which `second` uses, after those of `first`."""
    if rule is KeyRule.WFR:
        return first == second == later
    return history.precedes(first, second, in_process=rule is KeyRule.SEQUENTIAL)


def verify_premise(history: RecordedTransactions, premise: Premise, level: Level) -> None:
    """Raise `Unsound` unless the order of the two writes follows from the premise's rule."""
    key, earlier, later = token(premise.order.key), premise.order.earlier, premise.order.later
    for index in (earlier, later, premise.first, premise.second):
        history.require_committed(index, level)
    require(
        earlier != later
        and (key, earlier) in _versions(history, premise.first).values()
        and (key, later) in _versions(history, premise.second).values()
        and _orders(history, premise.rule, premise.first, premise.second, later),
        f"{premise.rule} does not put the write of transaction {earlier} before that of {later}",
    )


def verify_reverted(
    history: RecordedTransactions, evidence: BadReads, level: Level, rules: Sequence[KeyRule]
) -> None:
    """Raise `Unsound` unless a rule puts a read of the initial version after a written version."""
    complaint = f"the cited micro-operations do not show {evidence.anomaly}"
    require(len(evidence.reads) == 2, complaint)
    (first, used_at), (second, read_at) = evidence.reads
    for index in (first, second):
        history.require_committed(index, level)
    key, writer = _versions(history, first).get(used_at, (None, None))
    if writer is None or _versions(history, second).get(read_at) != (key, None):
        raise Unsound(complaint)
    history.require_committed(writer, level)
    require(any(_orders(history, rule, first, second, None) for rule in rules), complaint)


def verify_rules(
    history: RecordedTransactions, rules: Sequence[KeyRule], order: Sequence[int]
) -> None:
    """Raise `Unsound` unless the order of the commits in a schedule obeys the rules."""
    if not rules:
        return
    commits: dict[int | None, int] = {None: -1, **{index: at for at, index in enumerate(order)}}
    operations = [history.operations[index] for index in commits if index is not None]
    events = [(o.call, False, o.index) for o in operations]
    events += [(o.return_, True, o.index) for o in operations if o.return_ is not None]
    newest: dict[tuple[Hashable, ...], int] = {}
    for _, is_return, index in watched(sorted(events)):
        used = [(key, commits[w]) for key, w in _versions(history, index).values() if w in commits]
        for rule, (key, version) in product(rules, used):
            scope = rule, key, rule is KeyRule.SEQUENTIAL and history.operations[index].process
            if is_return:
                newest[scope] = max(newest.get(scope, -1), version)
            elif (
                key in history.writes[index] and version > commits[index]
                if rule is KeyRule.WFR
                else version < newest.get(scope, -1)
            ):
                raise Unsound(f"the schedule contradicts {rule} at transaction {index}")
