"""Views: functions that keep one part of a state, such as one field, one key of a map or one entry of a list.

A view turns the paths of an action into paths over that part alone. Conditions on the rest are dropped, and a result
that depends on the rest becomes `ANY`. So whenever the model allows a step from s to t, the new paths allow a step
from the part of s to the part of t. If a history has no order in a view, it therefore has none at all.

Each rule here is an equation that holds whenever the original term can be evaluated.
`tests/property/checker/models/test_source.py` compares them with `step` on generated models.
"""

import operator
from collections.abc import Iterator, Sequence
from typing import Final

from gong.checker.models.source import terms
from gong.checker.models.source.terms import (
    ANY,
    STATE,
    Application,
    Condition,
    Constant,
    Data,
    Each,
    Path,
    Term,
    call,
    is_mapping,
)

COPIES: Final = (tuple, list)
PERMUTATIONS: Final = (*COPIES, terms.backwards, terms.in_order, terms.in_order_of)
"""The functions whose result has the elements of their first argument, and the first two in the same order."""


class View:
    """One step from a value to a part of it. In the terms that the methods return, `STATE` is that part."""

    def project(self, paths: Sequence[Path]) -> tuple[Path, ...]:
        """Return the paths of an action in this view."""
        projected: dict[Path, None] = {}
        for path in paths:
            conditions = _simplified(
                [one for condition in path.conditions for one in self._implied(condition)]
            )
            if conditions is not None:
                projected[Path(conditions, self.part_of(path.result, path.conditions))] = None
        return tuple(projected)

    def part_of(self, term: Term, known: Sequence[Condition] = ()) -> Term:
        """Return the part of a term's value, given that the `known` conditions hold."""
        return STATE if term == STATE else self._part_of(term, known)

    def value_of(self, term: Term) -> Term:
        """Return a term's own value, if the part of the state determines it, and otherwise `ANY`."""
        if (found := self._value_of(term)) is not None:
            return found
        match term:
            case Application(function, arguments):
                return call(function, *map(self.value_of, arguments))
            case Each():
                return self.each(term, self.value_of(term.source))
        return ANY if term == STATE else term

    def each(self, term: Each, source: Term, known: dict[Term, Term] | None = None) -> Term:
        """Return a comprehension over another source, for whose elements the `known` terms have these values."""
        if source is ANY:
            return ANY
        paths = []
        for path in term.paths:
            pairs = [(self.value_of(_with(one, known)), truth) for one, truth in path.conditions]
            conditions = _simplified([Condition(*pair) for pair in pairs])
            if conditions is None:
                continue
            paths.append(Path(conditions, self.value_of(_with(path.result, known))))
            if paths[-1].result is ANY or any(one is ANY for one, _ in pairs):
                return ANY
        return Each(source, term.variable, tuple(paths)) if paths else Constant([])

    def _implied(self, condition: Condition) -> Iterator[Condition]:
        """Yield conditions on the part that follow from a condition on the whole state."""
        term, truth = condition
        if (value := self.value_of(term)) is not ANY:
            yield Condition(value, truth)
            return
        match term:
            case Application(operator.eq, (Application(function, (inner,)), Constant(value=0))) if (
                function is len
            ):
                if truth:
                    yield Condition(self._is_empty(inner), True)
            case Application(operator.eq, (left, right)) if truth:
                yield from (Condition(one, True) for one in self._if_equal(left, right))
                if isinstance(each := elements_in(left), Each) and isinstance(right, Constant):
                    # What the elements in this view yield is a part of what all elements yield.
                    some = self.each(each, self._elements_of(each.source))
                    yield Condition(call(_is_among, some, right), True)
            case _ if not truth:
                yield Condition(self._is_empty(term), True)

    def _part_of(self, term: Term, known: Sequence[Condition]) -> Term:
        raise NotImplementedError

    def _value_of(self, term: Term) -> Term | None:
        """Return what this view's own rules say about a term's value, or None if none applies."""
        raise NotImplementedError

    def _if_equal(self, left: Term, right: Term) -> Iterator[Term]:
        """Yield terms that are true if these two are equal."""
        yield call(operator.eq, self.part_of(left), self.part_of(right))

    def _is_empty(self, term: Term) -> Term:
        """Return a term that is true if this one is false."""
        return ANY

    def _elements_of(self, term: Term) -> Term:
        """Return some of the elements of a collection."""
        return ANY


class Field(View):
    """One field of a record, or of a tuple of fixed length."""

    def __init__(self, number: int) -> None:
        self._number = number

    def _part_of(self, term: Term, known: Sequence[Condition]) -> Term:
        match term:
            case Application(terms.make_tuple, fields) | Application(
                terms.make_record, (_, *fields)
            ):
                return self.value_of(fields[self._number]) if self._number < len(fields) else ANY
        return call(terms.field, self.value_of(term), Constant(self._number))

    def _value_of(self, term: Term) -> Term | None:
        return STATE if term == Application(terms.field, (STATE, Constant(self._number))) else None


class Size(View):
    """The number of elements of a collection, or of characters of a string."""

    def _part_of(self, term: Term, known: Sequence[Condition]) -> Term:  # noqa: PLR0911 - a table of rules
        match term:
            case Constant():
                return call(_size, term)
            case Application(terms.make_tuple | terms.make_list, elements):
                return Constant(len(elements))
            case Application(function, (inner, *_)) if function in (
                *PERMUTATIONS,
                terms.keys,
                terms.items,
            ):
                return self.part_of(inner)
            case Application(operator.add, (left, right)):
                return call(operator.add, self.part_of(left), self.part_of(right))
            case Application(operator.getitem, (inner, Constant(value=slice()) as bounds)):
                return call(_size_of_slice, self.part_of(inner), bounds)
            case Application(operator.or_, (left, right)):
                return call(size_of_union, self.part_of(left), self.part_of(right))
            case Application(operator.sub, (left, right)):
                return call(size_of_difference, self.part_of(left), self.part_of(right))
            case Application(function, (inner,)) if function in (set, frozenset) and _is_set(inner):
                return self.part_of(inner)
            case Application(terms.or_default, (inner, Constant() as default)):
                return self.part_of(inner) if self.part_of(default) == Constant(0) else ANY
        return ANY

    def _value_of(self, term: Term) -> Term | None:
        if isinstance(term, Application) and term.function is len:
            return self.part_of(term.arguments[0])
        return None

    def _implied(self, condition: Condition) -> Iterator[Condition]:
        yield from super()._implied(condition)
        yield Condition(self.part_of(condition.term), condition.truth)


def stripped(term: Term) -> Term:
    """Return the sequence of which a term is a copy."""
    while (
        isinstance(term, Application)
        and term.function in COPIES
        and not is_mapping(term.arguments[0])
    ):
        term = term.arguments[0]
    return term


def elements_in(term: Term) -> Term:
    """Return the collection whose elements a term has rearranged."""
    while isinstance(term, Application) and term.function in (*PERMUTATIONS, set, frozenset):
        term = term.arguments[0]
    return term


def _simplified(conditions: list[Condition]) -> tuple[Condition, ...] | None:
    """Return the conditions that say something, or None if one of them is false."""
    left = []
    for condition in conditions:
        if isinstance(condition.term, Constant):
            if bool(condition.term.value) != condition.truth:
                return None
        elif condition.term is not ANY:
            left.append(condition)
    return tuple(left)


def _with(term: Term, known: dict[Term, Term] | None) -> Term:
    """Replace some terms. Those in a nested comprehension stay, which is also right."""
    if known is None or not isinstance(term, Application):
        return term
    if term in known:
        return known[term]
    return Application(term.function, tuple(_with(one, known) for one in term.arguments))


def _is_set(term: Term) -> bool:
    """Only sets have a size and these operators, because `|` on dictionaries has a term of its own."""
    return isinstance(term, Application) and term.function in (
        operator.or_,
        operator.sub,
        set,
        frozenset,
    )


def _is_among(some: list[Data], elements: Data) -> bool:
    return all(one in elements for one in some)


def _size(value: Data) -> int:
    return 0 if value is None or value is terms.ABSENT else len(value)


def _size_of_slice(size: int, bounds: slice) -> int:
    return len(range(size)[bounds])


def size_of_union(size: int, other: int) -> terms.OneOf:
    """Return the possible sizes."""
    return terms.OneOf(tuple(range(max(size, other), size + other + 1)))


def size_of_difference(size: int, other: int) -> terms.OneOf:
    """Return the possible sizes."""
    return terms.OneOf(tuple(range(max(0, size - other), size + 1)))
