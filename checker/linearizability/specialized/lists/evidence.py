"""Explain a violation in an append-only list in terms of one or two elements.

The chains of `gong.checker.linearizability.specialized.lists.appends` may give a counterexample with
many operations. Usually there is also a simpler one, in which one element is missing, appears too early
or is out of order. This module looks for it read by read, so that the explanation can name that element
instead of a whole list.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Hashable, Sequence
from typing import Final

from gong.history import Operation
lazy from gong.checker.explain.findings import (
    AppendedLater,
    AppendedOnce,
    ElementLost,
    Mention,
    NeverAppended,
    OrdersDisagree,
    WrongOrder,
    mention,
    precedence,
)
lazy from gong.checker.linearizability.key_engine import Refuted, refuted
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model

_ELEMENTS_MAX: Final = 1_000_000
"""The limit on elements examined over all reads, about 0.3 s. It delays a known verdict."""

_Written = Sequence[tuple[Operation, Hashable]]
_Shown = Sequence[tuple[Operation, tuple[Hashable, ...]]]


def simple_violation(model: Model, appends: _Written, reads: _Shown) -> Refuted | None:
    """Report the first read that contradicts one or two appends or an earlier read, if any does."""
    times = Counter(element for _, element in appends)
    times.update(model.initial)
    by_element = {element: append for append, element in appends if times[element] == 1}
    look = _ReadChecks(model, times, by_element, sorted(appends, key=lambda entry: end(entry[0])))
    left = _ELEMENTS_MAX
    for read, elements in sorted(reads, key=lambda entry: end(entry[0])):
        left -= len(elements)
        if left < 0:
            break
        found = (
            look.find_duplicate(read, elements)
            or look.find_future_read(read, elements)
            or look.find_missing(read, elements)
            or look.find_wrong_order(read, elements)
        )
        if found is not None:
            return found
        look.remember(read, elements)
    return None


class _ReadChecks:
    def __init__(
        self,
        model: Model,
        times: Counter[Hashable],
        by_element: dict[Hashable, Operation],
        appends: _Written,
    ) -> None:
        self._model = model
        self._times = times
        self._by_element = by_element
        """Maps each element that was appended exactly once to its append."""
        self._ends = [end(append) for append, _ in appends]
        self._appends = [append for append, _ in appends]
        self._appended = [element for _, element in appends]
        """This list and the two above are in the response order of the appends."""
        self._longest: tuple[Operation, tuple[Hashable, ...]] | None = None

    def remember(self, read: Operation, elements: tuple[Hashable, ...]) -> None:
        """Remember the longest read, with which later reads are compared."""
        if self._longest is None or len(elements) > len(self._longest[1]):
            self._longest = read, elements

    def find_duplicate(self, read: Operation, elements: tuple[Hashable, ...]) -> Refuted | None:
        """Report an element that was appended once but occurs more than once."""
        if len(set(elements)) == len(elements):
            return None
        for element, count in Counter(elements).items():
            append = self._by_element.get(element)
            if append is not None and count > 1:
                return refuted(
                    "appended twice",
                    read,
                    [append, read],
                    AppendedOnce(mention(read, self._model), count, mention(append, self._model)),
                )
        return None

    def find_future_read(self, read: Operation, elements: tuple[Hashable, ...]) -> Refuted | None:
        """Report an element that was never appended, or was read before its append started."""
        for element in elements:
            append = self._by_element.get(element)
            if self._times[element] == 0:
                unknown = NeverAppended(self._showing(read, element), element)
                return refuted("value never written", read, [read], unknown)
            if append is not None and append.call > end(read):
                early = AppendedLater(self._showing(read, element), mention(append, self._model))
                return refuted("element too early", read, [read, append], early)
        return None

    def find_missing(self, read: Operation, elements: tuple[Hashable, ...]) -> Refuted | None:
        """Report a missing element that a preceding operation appended or read."""
        seen = set(elements)
        done = bisect_left(self._ends, read.call)
        if not seen.issuperset(self._appended[:done]):
            at = next(at for at, element in enumerate(self._appended) if element not in seen)
            append = self._appends[at]
            return self._missing(read, self._appended[at], mention(append, self._model), [append])
        if self._longest is not None and end(self._longest[0]) < read.call:
            earlier, shown = self._longest
            for element in shown:
                if element not in seen:
                    also = [self._by_element[element]] if element in self._by_element else []
                    seen_before = self._showing(earlier, element)
                    return self._missing(read, element, seen_before, [earlier, *also])
        return None

    def _missing(
        self, read: Operation, element: Hashable, before: Mention, operations: list[Operation]
    ) -> Refuted:
        return refuted(
            "element lost",
            read,
            [read, *operations],
            ElementLost(mention(read, self._model, absent=(element,)), before),
        )

    def _showing(self, read: Operation, element: Hashable) -> Mention:
        return mention(read, self._model, there=(element,))

    def find_wrong_order(self, read: Operation, elements: tuple[Hashable, ...]) -> Refuted | None:
        """Report two elements whose order contradicts real time or another read."""
        latest: Operation | None = None
        for element in elements:
            append = self._by_element.get(element)
            if append is None:
                continue
            if latest is not None and end(append) < latest.call:
                return refuted(
                    "wrong order",
                    read,
                    [read, latest, append],
                    WrongOrder(mention(read, self._model), precedence(append, latest, self._model)),
                )
            if latest is None or append.call > latest.call:
                latest = append
        return self._find_disagreement(read, elements)

    def _find_disagreement(self, read: Operation, elements: tuple[Hashable, ...]) -> Refuted | None:
        if self._longest is None:
            return None
        other, shown = self._longest
        place = {element: at for at, element in enumerate(shown) if element in self._by_element}
        last, ahead = -1, None
        for element in elements:
            at = place.get(element)
            if at is None:
                continue
            if at < last:
                appends = [self._by_element[ahead], self._by_element[element]]
                return refuted(
                    "order disagreement",
                    max(read, other, key=end),
                    [read, other, *appends],
                    OrdersDisagree(
                        mention(read, self._model), mention(other, self._model), ahead, element
                    ),
                )
            last, ahead = at, element
        return None
