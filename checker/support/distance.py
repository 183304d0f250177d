"""Estimate how many updates would make two values equal. The estimate only orders the choices of a search."""

import operator
from collections.abc import Collection, Hashable, Mapping, Sequence, Set as AbstractSet
from itertools import compress, count
from typing import Any, Final

lazy from gong.checker.support.records import fields_of
lazy from gong.checker.values import token

_COLLECTION: Final = (set, frozenset, tuple, list)

_CONTEXT: Final = 8
"""Of the equal ends of two long lists, only this many entries are looked at."""

_NEAR: Final = 0.9
"""The least distance of two numbers. One update may change a number by any amount, so size says little."""


class Distance:
    """Measures the comparisons of one family of actions, and learns whether its sequences are sorted sets."""

    def __init__(self, names: Collection[Hashable]) -> None:
        """`names` are the values that identify an update. The size of such a number means nothing."""
        self._names = names
        self._are_sorted = True

    def __call__(self, one: Any, other: Any) -> float:  # noqa: ANN401 - whatever a model compares
        """Return 0 for equal values, and about 1 for each update that lies between others."""
        if one == other:
            return 0
        if isinstance(one, tuple | list) and isinstance(other, tuple | list):
            return self._of_sequences(tuple(one), tuple(other))
        if isinstance(one, _COLLECTION) and isinstance(other, _COLLECTION):
            return len(_elements(one) ^ _elements(other))
        if isinstance(one, str) and isinstance(other, str):
            short, long = sorted((one, other), key=len)
            return _of_numbers(len(short), len(long)) if long.startswith(short) else 2
        if type(one) in (int, float) and type(other) in (int, float):
            return 2 if one in self._names and other in self._names else _of_numbers(one, other)
        one, other = fields_of(one) or one, fields_of(other) or other
        if isinstance(one, Mapping) and isinstance(other, Mapping):
            shared = [
                self._of_field(value, other[key]) for key, value in one.items() if key in other
            ]
            return sum(shared) + len(one) + len(other) - 2 * len(shared)
        return 2

    def _of_field(self, one: Any, other: Any) -> float:  # noqa: ANN401
        """One update can set a field, unless that holds a collection."""
        return self(one, other) if isinstance(one, _COLLECTION) else min(1, self(one, other))

    def _of_sequences(self, one: tuple[Any, ...], other: tuple[Any, ...]) -> float:
        """A sequence may be a list that grows at one end, a sorted set, or a record."""
        short, long = (one, other) if len(one) <= len(other) else (other, one)
        if short in (long[: len(short)], long[len(long) - len(short) :]):
            return len(long) - len(short)
        if len(short) > 4 * _CONTEXT:
            start, end = _equal_start(one, other), _equal_start(one[::-1], other[::-1])
            start, end = max(0, start - _CONTEXT), max(0, min(end, len(short) - start) - _CONTEXT)
            one, other = one[start : len(one) - end], other[start : len(other) - end]
            long = max(one, other, key=len)
        self._are_sorted = self._are_sorted and _is_sorted(one) and _is_sorted(other)
        growth = len(long) - max(_overlap(one, other), _overlap(other, one))
        if self._are_sorted or _is_thinned(one, other):
            return min(growth, len(_elements(one) ^ _elements(other)))
        if len(one) == len(other) == growth:
            return sum(self._of_field(*pair) for pair in zip(one, other, strict=True))
        return growth


def _equal_start(one: tuple[Any, ...], other: tuple[Any, ...]) -> int:
    """Return the number of equal entries with which two lists begin."""
    return next(compress(count(), map(operator.ne, one, other)), min(len(one), len(other)))


def _is_thinned(one: tuple[Any, ...], other: tuple[Any, ...]) -> bool:
    """Whether deleting entries from one list leaves an end of the other."""
    try:
        common = frozenset(one).intersection(other)
    except TypeError:
        return False
    shared, its = (tuple(filter(common.__contains__, side)) for side in (one, other))
    ends = (end for side in (one, other) for end in (side[: len(its)], side[-len(its) :]))
    return bool(shared) and shared == its and shared in ends


def _of_numbers(one: float, other: float) -> float:
    return 1 - (1 - _NEAR) / (1 + abs(one - other))


def _elements(items: Collection[Any]) -> AbstractSet[Hashable]:
    try:
        return frozenset(items)
    except TypeError:
        return frozenset(map(token, items))


def _is_sorted(items: Sequence[Any]) -> bool:
    try:
        return any(all(map(order, items, items[1:])) for order in (operator.lt, operator.gt))
    except TypeError:
        return False


def _overlap(first: tuple[Any, ...], second: tuple[Any, ...]) -> int:
    """Return the length of an end of `first` with which `second` begins."""
    if second[0] not in first:
        return 0
    end = first[first.index(second[0]) :]
    return len(end) if end == second[: len(end)] else 0
