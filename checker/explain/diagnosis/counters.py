"""Diagnoses counters whose adds all have the same sign."""

from functools import reduce
from math import inf, nan
from typing import Final

lazy from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis.case import Case, end, start
lazy from gong.checker.explain.findings import Finding, Mention
lazy from gong.checker.limits import watched
lazy from gong.checker.models.counter import Counter, plain_sum
lazy from gong.checker.models.float_sum import FloatSum
lazy from gong.history import Operation

_ADDS_MAX: Final = 4
"""An explanation lists up to this many adds. If there are more, it lists the last and counts the others."""


class _Sums:
    """Compares reads with sums of adds. Differences that rounding can explain count as none."""

    def __init__(self, model: Counter, adds: list[Operation], sign: int) -> None:
        self._sign = sign
        self._whole = None if model.is_exact else _float_sum(model.initial, adds)

    def total(self, base: float, included: list[Operation]) -> float:
        """Return `base` plus some adds."""
        if self._whole is None:
            return base + sum(add.value for add in included)
        return _float_sum(base, included).nearest()

    def shortfall(self, read: Operation, base: float, included: list[Operation]) -> float:
        """Return a positive number if a read falls short of that sum, and a negative one if it exceeds it."""
        if self._whole is None:
            return float(self._sign * (self.total(base, included) - read.output))
        if not (abs(base) < inf and abs(read.output) < inf):
            return nan  # every comparison with it is false, so nothing is claimed
        total = _float_sum(base, included)
        # While the sum is still an integer, the model rounds the read to 12 digits.
        one, other = (total.compare(n, self._whole) for n in (read.output, plain_sum(read.output)))
        return self._sign * one if one == other else 0


def _float_sum(base: float, adds: list[Operation]) -> FloatSum:
    return reduce(FloatSum.plus, (add.value for add in watched(adds)), FloatSum.of(base))


def _listed(case: Case, adds: list[Operation]) -> tuple[Mention, ...]:
    return tuple(map(case.mention, adds if len(adds) <= _ADDS_MAX else [max(adds, key=start)]))


def diagnose(case: Case, culprit: Operation) -> Finding | None:
    """Compare the value that `culprit` returned with the adds that must, and that may, be included."""
    model, adds = case.model, case.changes("add")
    signs = {1 if add.value > 0 else -1 for add in adds}
    if culprit.f != "read" or len(signs) > 1 or not isinstance(model, Counter):
        return None
    read, initial = case.mention(culprit), model.initial
    amounts = {add.value for add in case.named("add")}
    sign = min(signs, default=1)
    if model.is_exact and len(amounts) <= 1 and 0 not in amounts and culprit.output != initial:
        step, total = min(amounts, default=None), culprit.output - initial
        if step is None or total % step or sign * total < 0:
            return findings.NoSuchSum(read, initial, step)
    sums = _Sums(model, adds, sign)
    started = [add for add in adds if add.call < end(culprit)]
    if sums.shortfall(culprit, initial, started) < 0:
        bound = sums.total(initial, started)
        return findings.TooFewAdds(read, len(started), bound, sign > 0, _listed(case, started))
    if sums.shortfall(culprit, initial, []) > 0:
        return None  # no number of lost adds explains it
    completed = [add for add in adds if end(add) < culprit.call]
    if sums.shortfall(culprit, initial, completed) > 0:
        final = max((o for o in case.named("read") if o.return_ is not None), key=start)
        is_caught_up = (
            sums.shortfall(final, initial, [add for add in adds if end(add) < final.call]) <= 0
        )
        bound, listed = sums.total(initial, completed), _listed(case, completed)
        later = case.optional(final if is_caught_up else None)
        return findings.TooManyAdds(read, len(completed), bound, sign < 0, listed, later)
    for before in case.suspects:
        if before.f == "read" and end(before) < culprit.call:
            between = [add for add in completed if add.call > end(before)]
            if sums.shortfall(culprit, before.output, between) > 0:
                bound, listed = sums.total(before.output, between), _listed(case, between)
                return findings.CounterDecreased(
                    read, case.mention(before), len(between), bound, sign < 0, listed
                )
    return None
