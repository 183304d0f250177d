"""Diagnoses sets, whether or not their adds and removes report that they changed something."""

from collections import Counter, defaultdict
from collections.abc import Hashable

lazy from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis.case import Case, end, first_after, last_undisturbed, start
lazy from gong.checker.explain.findings import Finding, Mention
lazy from gong.checker.limits import watched
lazy from gong.checker.model import UNKNOWN
lazy from gong.checker.values import token
lazy from gong.history import Operation


def diagnose(case: Case, culprit: Operation) -> Finding | None:
    """Compare each element that `culprit` found present or absent with its adds and removes."""
    changes: defaultdict[Hashable, list[Operation]] = defaultdict(list)
    for change in case.changes("add", "remove"):
        if change is not culprit:
            changes[token(change.value)].append(change)
    if culprit.f == "read":
        present = dict.fromkeys(map(token, culprit.output), True)
        if len(present) < len(culprit.output):
            (element, _), *_ = Counter(map(token, culprit.output)).most_common(1)
            return findings.ElementTwice(case.mention(culprit), element)
        seen = dict.fromkeys(changes, False) | present
    else:
        element = token(culprit.value)
        is_present = _found(case, culprit, element)
        seen = {} if is_present is None else {element: is_present}
    earlier = {
        o.index: _elements(o) for o in case.suspects if o.f == "read" and end(o) < culprit.call
    }
    for element, is_present in watched(seen.items()):
        found = _unadded(case, culprit, element, changes[element]) if is_present else None
        found = found or _missed(
            case, culprit, element, changes[element], earlier, is_present=is_present
        )
        if found is not None:
            return found
    return None


def _elements(read: Operation) -> frozenset[Hashable]:
    return frozenset(map(token, read.output))


def _found(case: Case, operation: Operation, element: Hashable) -> bool | None:
    """Return whether the operation found the element present, or None if its result does not say."""
    output = case.model.action(operation).output
    if output is UNKNOWN:
        return None
    if operation.f == "read":
        return element in map(token, output)
    if token(operation.value) != element:
        return None
    return (output is False) is (operation.f == "add")


def _about(case: Case, operation: Operation, element: Hashable) -> Mention:
    """Refer to a read by what it says about one element."""
    if operation.f != "read":
        return case.mention(operation)
    if _found(case, operation, element):
        return case.mention(operation, there=(element,))
    return case.mention(operation, absent=(element,))


def _unadded(
    case: Case, culprit: Operation, element: Hashable, changes: list[Operation]
) -> Finding | None:
    if element in case.model.initial:
        return None
    first = min((o for o in changes if o.f == "add"), key=start, default=None)
    if first is None:
        # An add that found the element present did not add it, but "never added" would be misleading.
        is_tried = any(token(o.value) == element for o in case.named("add"))
        return None if is_tried else findings.NeverAppended(_about(case, culprit, element), element)
    if first.call > end(culprit) and culprit.f != "add":
        return findings.AppendedLater(_about(case, culprit, element), case.mention(first))
    return None


def _missed(
    case: Case,
    culprit: Operation,
    element: Hashable,
    changes: list[Operation],
    earlier: dict[int, frozenset[Hashable]],
    *,
    is_present: bool,
) -> Finding | None:
    """Find a change of the element that `culprit` should have seen."""
    missed = [o for o in changes if (o.f == "remove") is is_present and o.call < end(culprit)]
    if not missed:
        return None
    undoing = [o for o in changes if (o.f == "add") is is_present and o.call < end(culprit)]
    before, later = last_undisturbed(missed, undoing, culprit), None
    if before is not None:
        again = [o for o in changes if o.f == before.f and o is not before and end(o) > before.call]
        after = (o for o in watched(case.part) if o.call > culprit.call)
        later = first_after(
            (o for o in after if _found(case, o, element) is (not is_present)), again, culprit
        )
    elif undoing or (element in case.model.initial) is is_present:
        # The change was still in flight, but another operation may have seen it.
        witnesses = [
            o
            for o in case.suspects
            if end(o) < culprit.call
            and end(o) > min(map(start, missed))
            and case.model.is_observer(case.model.action(o))
            if (element in earlier[o.index] if o.f == "read" else _found(case, o, element))
            is (not is_present)
        ]
        before = last_undisturbed(witnesses, undoing, culprit)
    if before is None:
        return None
    return findings.NotUndone(
        _about(case, culprit, element),
        _about(case, before, element),
        needs_up=is_present,
        was_undone=bool(undoing),
        was_changed=True,
        seen_later=None if later is None else _about(case, later, element),
    )
