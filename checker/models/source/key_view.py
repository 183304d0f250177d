"""The view of a map that keeps the value of one key. A map is a dictionary or a collection of pairs."""

import operator
from collections.abc import Iterator, Sequence

from gong.checker.models.source import terms
from gong.checker.models.source.terms import (
    ABSENT,
    ANY,
    Application,
    Condition,
    Constant,
    Data,
    Each,
    Path,
    Term,
    Variable,
    call,
    is_mapping,
    subterms,
)
from gong.checker.models.source.views import PERMUTATIONS, View, elements_in


class Key(View):
    """The part is the key's value or `ABSENT`. It is unknown if the key occurs twice or an element is no pair."""

    def __init__(self, key: Data) -> None:
        self._key = Constant(key)

    def _is_key(self, term: Term) -> bool:
        return isinstance(term, Constant) and bool(term.value == self._key.value)

    def _part_of(self, term: Term, known: Sequence[Condition]) -> Term:  # noqa: PLR0911 - a table of rules
        of, absent = self.part_of, Constant(ABSENT)
        match term:
            case Constant():
                return call(_value_in, term, self._key)
            case Application(function, (inner,)) if function in (dict, frozendict, terms.items):
                return of(inner)
            case Application(function, (inner, *_)) if function in (*PERMUTATIONS, set, frozenset):
                return ANY if is_mapping(inner) else of(inner)
            case Application(terms.make_tuple | terms.make_list, pairs):
                return self._of_pairs(pairs)
            case Application(terms.without_key, (inner, Constant() as key)):
                return absent if self._is_key(key) else of(inner)
            case Application(
                terms.merged | operator.add | operator.or_ | operator.sub as function, (left, right)
            ):
                if (other := of(right)) == absent:
                    return of(left)
                is_assigned = other is not ANY and _is_present(right, other)
                if is_assigned and (function is terms.merged or of(left) == absent):
                    return absent if function is operator.sub else other
                return call(_COMBINATIONS[function], of(left), other)
            case Each(_, variable, paths) if all(_keeps_key(one.result, variable) for one in paths):
                return self._of_each(term)
        return ANY

    def _of_pairs(self, pairs: Sequence[Term]) -> Term:
        values: list[Term] = []
        for pair in pairs:
            match pair:
                case Constant(value=(key, value)) if isinstance(pair.value, tuple | list):
                    values += [Constant(value)] if key == self._key.value else []
                case Application(terms.make_tuple | terms.make_list, (Constant() as key, value)):
                    values += [self.value_of(value)] if self._is_key(key) else []
                case _:
                    return ANY
        return ANY if len(values) > 1 else values[0] if values else Constant(ABSENT)

    def _of_each(self, term: Each) -> Term:
        found = self._restricted(term)
        if isinstance(found, Each):
            unchanged = Application(terms.make_tuple, (self._key, _item(term.variable, 1)))
            if found.paths in [(Path((), result),) for result in (term.variable, unchanged)]:
                return self.part_of(term.source)
        return call(_value_in, found, self._key)

    def _restricted(self, term: Each) -> Term:
        """Return what a comprehension yields for the pair with this key."""
        return self.each(term, self._elements_of(term.source), {_item(term.variable, 0): self._key})

    def _value_of(self, term: Term) -> Term | None:
        match term:
            case Application(dict.get, (inner, key, default)) if self._is_key(key):
                return call(terms.or_default, self.part_of(inner), self.value_of(default))
            case Application(operator.getitem, (inner, key)) if self._is_key(key) and _is_dict(
                inner
            ):
                return self.part_of(inner)
            case Application(operator.contains, (Application(terms.keys, (inner,)), key)) if (
                self._is_key(key)
            ):
                return call(terms.is_present, self.part_of(inner))
            case Application(terms.first, (Each() as inner, default)) if self._is_for_key(inner):
                found = self._restricted(inner)
                if isinstance(found, Each) and found.paths == (Path((), _item(inner.variable, 1)),):
                    part = self.part_of(inner.source)
                    return call(terms.or_default, part, self.value_of(default))
            case Each() if self._is_for_key(term):
                return self._restricted(term)
        return None

    def _is_for_key(self, term: Each) -> bool:
        """Whether a comprehension yields nothing for the other keys."""

        def selects(condition: Condition) -> bool:
            match condition:
                case (Application(operator.eq, (left, right)), True):
                    return left == _item(term.variable, 0) and self._is_key(right)
            return False

        return all(any(map(selects, path.conditions)) for path in term.paths)

    def _if_equal(self, left: Term, right: Term) -> Iterator[Term]:
        yield call(operator.eq, self.part_of(left), self.part_of(right))
        if isinstance(right, Constant) and isinstance(right.value, tuple | list | set | frozenset):
            is_listed = call(operator.contains, right, self._key)
            match elements_in(left):
                case Application(terms.keys, (inner,)):
                    yield call(operator.eq, call(terms.is_present, self.part_of(inner)), is_listed)
                case Each(_, variable, paths) as each:
                    if all(one.result == _item(variable, 0) for one in paths):
                        yield call(operator.eq, call(bool, self._restricted(each)), is_listed)

    def _is_empty(self, term: Term) -> Term:
        return call(operator.not_, call(terms.is_present, self.part_of(term)))

    def _elements_of(self, term: Term) -> Term:
        """The pair is rebuilt as a tuple, so it must not have been a list."""
        has_lists = any(
            isinstance(one, Each) and any(_may_be_list(path.result) for path in one.paths)
            for one in subterms(term)
        )
        return ANY if has_lists or is_mapping(term) else call(_pairs, self._key, self.part_of(term))


def _item(variable: Variable, position: int) -> Term:
    return Application(operator.getitem, (variable, Constant(position)))


def _is_dict(term: Term) -> bool:
    return isinstance(term, Application) and term.function in (
        dict,
        terms.merged,
        terms.without_key,
    )


def _is_present(term: Term, part: Term) -> bool:
    """Whether the part of a term is certainly not `ABSENT`, given that it is not that constant."""
    while isinstance(term, Application) and term.function in (dict, set, frozenset, *PERMUTATIONS):
        term = term.arguments[0]
    is_display = isinstance(term, Application) and term.function in (
        terms.make_tuple,
        terms.make_list,
    )
    return is_display or isinstance(part, Constant)


def _may_be_list(term: Term) -> bool:
    return not isinstance(term, Variable) and not (
        isinstance(term, Application) and term.function is terms.make_tuple
    )


def _keeps_key(result: Term, variable: Variable) -> bool:
    match result:
        case Application(terms.make_tuple | terms.make_list, (key, _)):
            return key == _item(variable, 0)
    return result == variable


def _value_in(collection: Data, key: Data) -> Data:
    if isinstance(collection, dict | frozendict):
        return collection.get(key, ABSENT)
    if collection is None or collection is ABSENT:
        return ABSENT
    if not isinstance(collection, tuple | list | set | frozenset):
        return ANY
    if not all(type(pair) in (tuple, list) and len(pair) == 2 for pair in collection):
        return ANY
    values = [value for name, value in collection if name == key]
    return ANY if len(values) > 1 else values[0] if values else ABSENT


def _pairs(key: Data, value: Data) -> list[tuple[Data, Data]]:
    return [] if value is ABSENT else [(key, value)]


def _either(one: Data, other: Data) -> Data:
    return one if other is ABSENT else other if one is ABSENT else ANY


_COMBINATIONS: dict[object, Data] = {
    terms.merged: lambda one, other: terms.or_default(other, one),
    operator.add: _either,
    operator.or_: lambda one, other: one if one == other else _either(one, other),
    operator.sub: lambda one, other: ABSENT if one == other else one,
}
