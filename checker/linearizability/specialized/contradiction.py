"""Report a violation that involves many operations and has no simpler explanation."""

from collections.abc import Callable, Iterable
from typing import Final

lazy from gong.checker.explain.findings import Finding, Incompatible, InvalidPrefix, mention
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.linearizability.key_engine import Refuted, refuted
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model
lazy from gong.history import Operation

_NAMED_MAX: Final = 8
"""The maximum number of operations that the explanation lists."""


def contradiction(rule: str, operations: Iterable[Operation], model: Model) -> Refuted:
    """Report operations that have no linearization, whatever other operations took effect.

    If there are too many to list, the explanation says instead that the history up to the last of
    their responses has no linearization, which follows.
    """
    shown = sorted(operations, key=lambda operation: operation.call)
    culprit = max((o for o in shown if o.return_ is not None), key=end)
    finding: Finding = InvalidPrefix(mention(culprit, model))
    if len(shown) <= _NAMED_MAX:
        finding = Incompatible(tuple(mention(operation, model) for operation in shown))
    return refuted(rule, culprit, shown, finding)


def first_stuck(places: int, looks: list[int], is_stuck: Callable[[int], bool]) -> int:
    """Bisect for the first position at which `is_stuck` holds, given that it holds at the last.

    The guesses in `looks` are tried first, from the end of the list. If time runs out, the result
    may be a later position, at which `is_stuck` certainly holds.
    """
    good, bad = -1, places - 1
    while bad - good > 1:
        middle = looks.pop() if looks else (good + bad) // 2
        if not good < middle < bad:
            continue
        try:
            if is_stuck(middle):
                bad = middle
            else:
                good = middle
        except LimitReached:
            break
    return bad
