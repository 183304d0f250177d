"""Diagnoses queues, stacks and priority queues. Items may be inserted more than once."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable
from math import inf

lazy from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis.case import Case, end, start
lazy from gong.checker.explain.findings import Finding, precedence
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import INSERTS, REMOVALS
lazy from gong.checker.values import Value, token
lazy from gong.history import Operation


class _Items:
    """The inserts and removals of a collection, by item."""

    def __init__(self, case: Case) -> None:
        self.case = case
        initial = case.model.initial
        if traits_of(case.model).is_ranked:  # its state is a set of possible contents
            (initial,) = initial
        self.initial = Counter[Hashable](initial)
        self.inserts: defaultdict[Hashable, list[Operation]] = defaultdict(list)
        self.removals: defaultdict[Hashable, list[Operation]] = defaultdict(list)
        self.unknown_removals: list[Operation] = []
        for operation in case.named(*INSERTS, *REMOVALS):
            if operation.f in INSERTS:
                self.inserts[token(operation.value)].append(operation)
            elif operation.return_ is None:
                self.unknown_removals.append(operation)
            else:
                self.removals[token(operation.output)].append(operation)

    def all_inserts(self) -> Iterable[Operation]:
        return (insert for each in self.inserts.values() for insert in each)

    def remaining(self, inserts: Iterable[Operation], until: float) -> list[Operation]:
        """Return the inserts that no removal which started before `until` can have returned."""
        by_item = defaultdict(list)
        for insert in inserts:
            by_item[token(insert.value)].append(insert)
        remaining: list[Operation] = []
        for item, each in by_item.items():
            # Each removal, in the order of completion, is credited to the oldest insert that had started.
            each.sort(key=start)
            taken = 0
            for removal in sorted(self.removals.get(item, ()), key=end):
                taken += (
                    taken < len(each) and removal.call < until and each[taken].call < end(removal)
                )
            remaining += each[taken:]
        return remaining


def diagnose(case: Case, culprit: Operation) -> Finding | None:
    """Compare the item that `culprit` returned with the inserts and the other removals."""
    if culprit.f in INSERTS:
        return None
    items = _Items(case)
    if culprit.output is None:
        present = [o for o in items.all_inserts() if end(o) < culprit.call]
        return _skipped(items, culprit, present, is_lost=True) or _skipped(items, culprit, present)
    return _absent(items, culprit) or _overtaking(items, culprit)


def _absent(items: _Items, culprit: Operation) -> Finding | None:
    """Check whether the item can have been in the collection at all."""
    case, item = items.case, token(culprit.output)
    inserts = items.inserts.get(item, [])
    started = [o for o in inserts if o.call < end(culprit)]
    copies = len(started) + items.initial[item]
    if not copies and not inserts:
        return findings.NeverInserted(case.mention(culprit), item)
    if not copies:
        return findings.OutOfOrder(
            precedence(culprit, min(inserts, key=start), case.model), item, is_inserted=True
        )
    removals = sorted((o for o in items.removals.get(item, ()) if end(o) <= end(culprit)), key=end)
    if culprit.f == "peek":
        is_only = len(inserts) + items.initial[item] == 1
        if is_only and removals and end(removals[0]) < culprit.call:
            return findings.OutOfOrder(
                precedence(removals[0], culprit, case.model), item, is_inserted=False
            )
    elif len(removals) > copies:
        insert = case.optional(max(started, key=start, default=None))
        return findings.TakenTooOften(
            case.mention(culprit), case.mention(removals[-2]), insert, len(removals), copies
        )
    return None


def _overtaking(items: _Items, culprit: Operation) -> Finding | None:
    """Find an item that should have been returned first, and whether it was lost."""
    case, item = items.case, token(culprit.output)
    own = [o for o in items.inserts.get(item, ()) if o.call < end(culprit)]
    ahead = [o for o in items.all_inserts() if end(o) < culprit.call and token(o.value) != item]
    traits = traits_of(case.model)
    if traits.is_fifo:
        first = -inf if items.initial[item] else min(map(start, own))
        ahead = [o for o in ahead if end(o) < first]
    elif not traits.is_ranked:
        last = max(map(end, own), default=-inf)
        ahead = [o for o in ahead if o.call > last]
    else:
        ahead = [o for o in ahead if _priority(o.value) > _priority(culprit.output)]
    source = max(own, key=start, default=None)
    found = _skipped(items, culprit, ahead, source=source)
    if found is None:
        return None
    empty = (o for o in items.removals.get(None, ()) if o.call > culprit.call)
    drained = min(empty, key=start, default=None)
    return (drained and _skipped(items, drained, ahead, is_lost=True)) or found


def _priority(item: Value) -> float:
    priority: float = item[0] if isinstance(item, list | tuple) else item
    return priority


def _skipped(
    items: _Items,
    culprit: Operation,
    inserts: list[Operation],
    *,
    source: Operation | None = None,
    is_lost: bool = False,
) -> Finding | None:
    """Check that one of `inserts` was still present during `culprit`, or if `is_lost`, was never removed."""
    case = items.case
    remaining = items.remaining(inserts, inf if is_lost else end(culprit))
    unknown = sum(o.call < end(culprit) for o in items.unknown_removals)
    if len(remaining) <= unknown:
        return None
    insert = min(remaining, key=lambda o: (o not in case.suspects, o.call))
    item = token(insert.value)
    is_repeated = len(items.inserts[item]) + items.initial[item] > 1
    removal = None if is_repeated else min(items.removals.get(item, ()), key=start, default=None)
    return findings.Skipped(
        case.mention(culprit),
        case.mention(insert),
        case.optional(source),
        items=len(remaining),
        unknown_removals=unknown,
        is_lost=is_lost,
        is_repeated=is_repeated,
        removal=case.optional(removal if removal and removal.call > end(culprit) else None),
    )
