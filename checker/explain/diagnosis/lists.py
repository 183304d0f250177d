"""Diagnoses append-only lists. Elements may be appended more than once."""

from collections import Counter, defaultdict
from collections.abc import Hashable
from itertools import pairwise

from gong.history import Operation
lazy from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis.case import Case, end, first_after, start
lazy from gong.checker.explain.findings import Finding, precedence
lazy from gong.checker.limits import watched
lazy from gong.checker.values import token

_Appends = dict[Hashable, list[Operation]]


def diagnose(case: Case, culprit: Operation) -> Finding | None:
    """Compare the list that `culprit` returned with the appends."""
    if culprit.f != "read":
        return None
    appends: _Appends = defaultdict(list)
    for append in case.named("append"):
        appends[token(append.value)].append(append)
    for element in case.model.initial:
        appends[element] = []
    return (
        _surplus(case, culprit, appends)
        or _missing(case, culprit, appends)
        or _reordered(case, culprit, appends)
    )


def _elements(read: Operation) -> list[Hashable]:
    return [] if read.return_ is None else list(map(token, read.output or ()))


def _surplus(case: Case, culprit: Operation, appends: _Appends) -> Finding | None:
    for element, count in watched(Counter(_elements(culprit)).items()):
        if element not in appends:
            return findings.NeverAppended(case.mention(culprit, there=(element,)), element)
        first = min(appends[element], key=start, default=None)
        if first is not None and first.call > end(culprit):
            return findings.AppendedLater(
                case.mention(culprit, there=(element,)), case.mention(first)
            )
        if first is not None and count > len(appends[element]) == 1:
            return findings.AppendedOnce(case.mention(culprit), count, case.mention(first))
    return None


def _missing(case: Case, culprit: Operation, appends: _Appends) -> Finding | None:
    present = frozenset(_elements(culprit))
    missing = {
        element: each for element, each in appends.items() if each and element not in present
    }
    for element, each in missing.items():
        append = min(each, key=end)
        if end(append) < culprit.call:
            reads = (
                o
                for o in watched(case.named("read"))
                if o.call > culprit.call and element in _elements(o)
            )
            later = first_after(reads, (o for o in each if o is not append), culprit)
            seen = None if later is None else case.mention(later, there=(element,))
            return findings.ElementLost(
                case.mention(culprit, absent=(element,)), case.mention(append), seen
            )
    for read in case.suspects:
        if read.f == "read" and end(read) < culprit.call:
            for element in filter(missing.__contains__, _elements(read)):
                return findings.ElementLost(
                    case.mention(culprit, absent=(element,)),
                    case.mention(read, there=(element,)),
                    was_appended=any(o.call < end(read) for o in missing[element]),
                )
    return None


def _reordered(case: Case, culprit: Operation, appends: _Appends) -> Finding | None:
    shown = [element for element in _elements(culprit) if len(appends[element]) == 1]
    latest: Operation | None = None
    for element in shown:
        (append,) = appends[element]
        if latest is not None and end(append) < latest.call:
            return findings.WrongOrder(
                case.mention(culprit), precedence(append, latest, case.model)
            )
        latest = append if latest is None else max(latest, append, key=start)
    place = {element: number for number, element in enumerate(shown)}
    for read in case.suspects:
        common = (
            [element for element in dict.fromkeys(_elements(read)) if element in place]
            if read.f == "read"
            else []
        )
        for first, then in pairwise(common):
            if place[first] > place[then]:
                return findings.OrdersDisagree(
                    case.mention(read), case.mention(culprit), first, then
                )
    return None
