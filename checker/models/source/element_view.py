"""The view of a list or set that keeps only the elements in which certain values occur."""

import operator
from collections.abc import Collection, Iterator, Sequence
from itertools import combinations
from typing import Final

from gong.checker.models.source import terms
from gong.checker.models.source.terms import (
    ABSENT,
    ANY,
    ATOMS,
    STATE,
    Application,
    Condition,
    Constant,
    Data,
    Each,
    OneOf,
    Path,
    Term,
    call,
    is_mapping,
    subterms,
)
from gong.checker.models.source.views import COPIES, View, stripped
from gong.checker.support.records import fields_of

Kept = tuple[Data, ...] | frozenset[Data]
"""The elements that are kept: in their order, or as a set if there are several and their order is not known."""

_NONE: Final = Constant(())


class Elements(View):
    """Null counts as an empty collection. A state in which a kept element occurs twice counts as unknown."""

    def __init__(self, values: Sequence[Data]) -> None:
        self._values = tuple(values)

    def project(self, paths: Sequence[Path]) -> tuple[Path, ...]:
        """Return the paths of an action in this view."""
        return tuple(
            one._replace(result=self._as_state(one.result)) for one in super().project(paths)
        )

    def _as_state(self, term: Term) -> Term:
        """With this limit on states, converting one to a set or sorting it often changes nothing."""
        return term if term == STATE else call(_at_most, term, Constant(len(self._values)))

    def keeps(self, element: Data) -> bool:
        """Whether one of the values occurs in an element. Equal elements get the same answer."""
        if type(element) in ATOMS:
            return element in self._values
        parts = fields_of(element) or element
        if isinstance(parts, dict):
            parts = list(parts.values())
        if isinstance(parts, tuple | list | set | frozenset):
            return any(map(self.keeps, parts))
        return element in self._values

    def _part_of(self, term: Term, known: Sequence[Condition]) -> Term:  # noqa: PLR0911 - a table of rules
        def of(inner: Term) -> Term:
            return ANY if is_mapping(inner) else self.part_of(inner, known)

        match term:
            case Constant(value=value):
                return self._of_constant(value)
            case Application(function, (inner,)) if function in COPIES:
                return of(inner)
            case Application(function, (inner, *options)) if function in _REARRANGEMENTS:
                if (kept := of(inner)) == STATE and len(self._values) == 1:
                    return kept
                is_reversed = options[-1:] if function is terms.in_order else []
                return call(_REARRANGEMENTS[function], kept, *is_reversed)
            case Application(operator.add | operator.or_ | operator.sub as function, (left, right)):
                if (other := of(right)) == _NONE:
                    return of(left)
                if (one := of(left)) == _NONE and function is not operator.sub:
                    return other
                return call(_COMBINATIONS[function], one, other)
            case Application(terms.without_first, (inner, Constant() as element)):
                is_kept = self.keeps(element.value)
                return call(_without_first, of(inner), element) if is_kept else of(inner)
            case Application(operator.getitem, (inner, bounds)):
                return self._of_slice(inner, bounds, known)
            case Application(terms.or_default, (inner, default)) if of(default) == _NONE:
                return of(inner)
            case Each(source, variable, paths) if all(one.result == variable for one in paths):
                return self._of_filter(term, of(source))
        return ANY

    def _of_constant(self, value: Data) -> Term:
        if value is None or value is ABSENT:
            return _NONE
        if not isinstance(value, tuple | list | set | frozenset):
            return ANY
        if ATOMS.issuperset(map(type, value)):
            kept = tuple(filter(self._values.__contains__, value))
        else:
            kept = tuple(filter(self.keeps, value))
        return Constant(kept if isinstance(value, tuple | list) else _as_set(kept))

    def _of_filter(self, term: Each, source: Term) -> Term:
        """A kept element differs from every one that is not kept."""
        known: dict[Term, Term] = {}
        for one in subterms(term):
            match one:
                case Application(operator.eq, (variable, Constant(value=value))):
                    if variable == term.variable and not self.keeps(value):
                        known[one] = Constant(False)
        kept = self.each(term, source, known)
        if isinstance(kept, Each) and kept.paths == (Path((), term.variable),):
            return source
        return call(_like, kept, source)

    def _of_slice(self, inner: Term, bounds: Term, known: Sequence[Condition]) -> Term:
        """A slice cuts elements off the ends. Which of them are kept is known only if a condition says so."""
        match bounds:
            case Constant(value=slice(start=start, stop=stop, step=step)):
                pass
            case Application(function, limits) if function is slice and limits[2] == Constant(None):
                start, stop, step = (
                    one.value if isinstance(one, Constant) else ANY for one in limits
                )
            case _:
                return ANY
        kept = self.part_of(inner, known)
        if step is not None:
            return call(_reversed, kept) if (start, stop, step) == (None, None, -1) else ANY
        end = {(1, None): 0, (None, -1): -1, (0, -1): -1}.get((start, stop))
        for condition in known:
            match condition:
                case (
                    Application(
                        operator.eq, (Application(operator.getitem, (its, at)), Constant() as cut)
                    ),
                    True,
                ):
                    if end is not None and at == Constant(end) and stripped(its) == stripped(inner):
                        is_kept = self.keeps(cut.value)
                        return call(_without_end, kept, cut, at) if is_kept else kept
        front = start or 0 if start is None or (start is not ANY and start >= 0) else None
        back = -(stop or 0) if stop is None or (stop is not ANY and stop < 0) else None
        return kept if front == back == 0 else call(cut_ends, kept, Constant(front), Constant(back))

    def _value_of(self, term: Term) -> Term | None:
        match term:
            case Application(operator.contains, (inner, Constant() as element)) if self.keeps(
                element.value
            ):
                kept = self.part_of(inner)
                return ANY if kept is ANY else call(operator.contains, kept, element)
        return None

    def _if_equal(self, left: Term, right: Term) -> Iterator[Term]:
        yield call(_are_alike, self.part_of(left), self.part_of(right))
        if not isinstance(right, Constant) or not self.keeps(right.value):
            return
        match left:
            case Application(operator.getitem, (inner, Constant(value=int()) as position)):
                yield call(_may_be_at, self.part_of(inner), position, right)
            case Application(terms.first, (inner, default)) if isinstance(default, Constant):
                if default.value != right.value:
                    yield call(_may_be_at, self.part_of(inner), Constant(0), right)

    def _is_empty(self, term: Term) -> Term:
        if isinstance(term, Application) and term.function is terms.is_present:
            term = term.arguments[0]
        return call(operator.not_, self.part_of(term))

    def _elements_of(self, term: Term) -> Term:
        return self.part_of(term)


def _at_most(kept: Kept, count: int) -> Data:
    return kept if len(set(kept)) == len(kept) <= count else ANY


def _as_set(kept: Collection[Data]) -> Kept:
    elements = frozenset(kept)
    return elements if len(elements) > 1 else tuple(elements)


def _shuffled(kept: Collection[Data]) -> Data:
    """A set cannot stand for a list with duplicates."""
    return _as_set(kept) if len(set(kept)) == len(kept) else ANY


def _like(elements: Collection[Data], *origins: Kept) -> Data:
    """Return the elements in their order, unless they come from a collection whose order is not known."""
    return _shuffled(elements) if frozenset in map(type, origins) else tuple(elements)


def _reversed(kept: Kept) -> Kept:
    return kept[::-1] if isinstance(kept, tuple) else kept


def _without_first(kept: Kept, element: Data) -> Data:
    return _like(terms.without_first(list(kept), element), kept)


def _without_end(kept: Kept, element: Data, end: int) -> Data:
    if end == 0:
        return _without_first(kept, element)
    rest = _without_first(_reversed(kept), element)
    return _reversed(rest)


def cut_ends(kept: Kept, front: int | None, back: int | None) -> OneOf:
    """Return what remains if at most this many elements are cut off each end. None means any number."""
    size = len(kept)
    if isinstance(kept, frozenset):
        subsets = (one for count in range(size + 1) for one in combinations(kept, count))
        return OneOf(tuple(map(_as_set, subsets)))
    starts = range(min(size, size if front is None else front) + 1)
    stops = range(max(0, size - (size if back is None else back)), size + 1)
    return OneOf(tuple(dict.fromkeys(kept[start:stop] for start in starts for stop in stops)))


def _are_alike(one: Kept, other: Kept) -> bool:
    if isinstance(one, tuple) and isinstance(other, tuple):
        return one == other
    return len(one) == len(other) and set(one) == set(other)


def _may_be_at(kept: Kept, position: int, element: Data) -> bool:
    """The first element of a list is also the first of the kept ones, and likewise the last."""
    is_end = isinstance(kept, tuple) and position in (0, -1)
    return element in kept and (not is_end or tuple(kept)[position] == element)


_REARRANGEMENTS: Final[dict[object, Data]] = {
    set: _as_set,
    frozenset: _as_set,
    terms.backwards: _reversed,
    terms.in_order: lambda kept, reverse: tuple(sorted(kept, reverse=reverse)),
    terms.in_order_of: _shuffled,
}

_COMBINATIONS: Final[dict[object, Data]] = {
    operator.add: lambda one, other: _like((*one, *other), one, other),
    operator.or_: lambda one, other: _as_set((*one, *other)),
    operator.sub: lambda one, other: _as_set([element for element in one if element not in other]),
}
