"""The sum of floating-point numbers, with a bound on the rounding error of any order of additions.

Floating-point addition is not associative, so a correct counter's value depends on the order in which
it applied the additions. Each addition is off by at most 2**-53 of its result, and no partial sum is
larger than the sum of the absolute values. After n additions the error is therefore below
n * 2**-52 * (sum of the absolute values), whatever the order (N. J. Higham, "Accuracy and Stability
of Numerical Algorithms", section 4.2). The bound also covers a store that adds in decimal.
"""

import sys
from math import inf
from typing import Final

from msgspec import Struct

_ONE: Final = 1 << 1074
"""Every finite float is a multiple of 2**-1074, so sums are exact integers in this unit."""

_PRINTING: Final = 2 * 10**11
"""Printing a number with 12 significant digits changes it by at most one part in this many."""


def _units(number: float) -> int:
    numerator, denominator = number.as_integer_ratio()
    return numerator * _ONE // denominator


_OVERFLOW: Final = _units(sys.float_info.max)


class FloatSum(Struct, frozen=True):
    """An exact sum. No field depends on the order of the additions, so the search merges orders."""

    total: int
    magnitude: int
    """The sum of the absolute values."""
    terms: int

    @classmethod
    def of(cls, number: float) -> FloatSum:
        """The sum of one finite number."""
        units = _units(number)
        return cls(units, abs(units), 1)

    def plus(self, amount: float) -> FloatSum:
        """The sum after one more addition."""
        units = _units(amount)
        return FloatSum(self.total + units, self.magnitude + abs(units), self.terms + 1)

    def may_read_as(self, number: float) -> bool:
        """Whether rounding, or printing with 12 digits, can turn the sum into `number`."""
        if abs(number) == inf:
            return self.magnitude > _OVERFLOW
        rounding = self.terms * self.magnitude >> 52
        # Digits before the point are never lost in printing, so a lost `add 1` stays visible.
        printing = min(abs(self.total) // _PRINTING, _ONE // 2)
        return abs(_units(number) - self.total) <= rounding + printing

    def compare(self, number: float, whole: FloatSum) -> int:
        """Return the sign of this sum minus a finite `number`, or 0 if rounding may explain the difference.

        The allowance covers two reads, each of a sum of any of the terms of `whole`.
        """
        rounding = whole.terms * whole.magnitude >> 52
        printing = min(whole.magnitude // _PRINTING, _ONE // 2)
        difference = self.total - _units(number)
        return 0 if abs(difference) <= 2 * (rounding + printing) else 1 if difference > 0 else -1

    def nearest(self) -> float:
        """The float that is closest to the sum; an integer if the sum is too large for a float."""
        return self.total // _ONE if abs(self.total) > _OVERFLOW else self.total / _ONE
