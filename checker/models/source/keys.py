"""Prove from the trace of a `step` that each action touches only one key of the state.

The state must be a set of elements, a frozendict, or a collection of pairs that `step` only uses as `dict(state)`.
Each path then reads and changes it through the few functions below, and the proof collects their keys.
"""

import operator
from collections.abc import Iterable, Iterator
from typing import Final

from gong.checker.limits import watched
from gong.checker.model import Action, State
from gong.checker.models.source import terms
from gong.checker.models.source.families import Families, Family
from gong.checker.models.source.terms import (
    ANY,
    STATE,
    Application,
    Constant,
    Term,
    evaluate,
    subterms,
)

_AS_DICT: Final = Application(dict, (STATE,))


class _AllKeysError(Exception):
    """A term may depend on any key."""


def keys_of(
    families: Families, initial: State, actions: Iterable[Action]
) -> list[int | str | None] | None:
    """See `gong.checker.models.locality.Locality.keys`. `initial` is a frozenset, a frozendict or `()`."""
    paths = [path for family in families for path in family.paths]
    found = [one for path in paths for one in (path.result, *(c.term for c in path.conditions))]
    is_map = any(_AS_DICT in subterms(one) for one in found)
    if not (_has_distinct_keys(initial) if is_map else type(initial) is frozenset):
        return None
    uses = {id(family): _keys_in(family, is_map=is_map) for family in families}
    keys: list[int | str | None] = []
    for action in watched(actions):
        family, values = families.of(action)
        values[STATE] = ANY
        named = [evaluate(one, values) for one in uses[id(family)]]
        # 1.0 and True would be the key 1.
        if named and all(type(one) in (int, str) and one == named[0] for one in named):
            keys.append(named[0])
        elif all(path.result == STATE for path in family.paths):
            keys.append(None)
        else:
            return None
    return keys


def _has_distinct_keys(pairs: State) -> bool:
    if type(pairs) is frozendict:
        return True
    are_pairs = all(type(one) is tuple and len(one) == 2 for one in pairs)
    return are_pairs and len(dict(pairs)) == len(pairs)


def _keys_in(family: Family, *, is_map: bool) -> list[Term]:
    """Return the terms of all keys that the paths touch, or nothing if that may be any."""
    uses = _MapUses() if is_map else _SetUses()
    try:
        found = [key for path in family.paths for key in uses.of_state(path.result)]
        for condition in (one for path in family.paths for one in path.conditions):
            found += uses.of_value(condition.term)
    except _AllKeysError:
        return []
    return list(dict.fromkeys(found))


class _Uses:
    def of_value(self, term: Term) -> Iterator[Term]:
        """Yield the keys on which a term depends."""
        if (looked_up := self._lookup(term)) is not None:
            yield from looked_up
        elif isinstance(term, Application):
            for argument in term.arguments:
                yield from self.of_value(argument)
        elif STATE in subterms(term):
            raise _AllKeysError

    def _lookup(self, term: Term) -> list[Term] | None:
        raise NotImplementedError


class _SetUses(_Uses):
    def of_state(self, term: Term) -> Iterator[Term]:
        """Yield the elements in which a set may differ from the state."""
        match term:
            case Application(operator.or_ | operator.sub, (inner, other)):
                yield from self.of_state(inner)
                yield from _elements_of(other)
            case _ if term != STATE:
                raise _AllKeysError

    def _lookup(self, term: Term) -> list[Term] | None:
        match term:
            case Application(operator.contains, (inner, key)) if STATE in subterms(inner):
                return [*self.of_state(inner), key]
        return None


class _MapUses(_Uses):
    def of_state(self, term: Term) -> Iterator[Term]:
        """Yield the keys in which the next state may differ. No action can see the order of its pairs."""
        if term == STATE:
            return
        match term:
            case Application(kind, (entries,)) if kind is frozendict:
                yield from self._of_dict(entries)
                return
            case Application(kind, (pairs,)) if kind in (tuple, frozenset):
                if isinstance(pairs, Application) and pairs.function is terms.in_order:
                    pairs = pairs.arguments[0]
                if isinstance(pairs, Application) and pairs.function is terms.items:
                    yield from self._of_dict(pairs.arguments[0])
                    return
        raise _AllKeysError

    def _of_dict(self, term: Term) -> Iterator[Term]:
        match term:
            case Application(terms.without_key, (inner, key)):
                yield from (*self._of_dict(inner), key)
            case Application(terms.merged, (inner, newer)):
                yield from self._of_dict(inner)
                for key, value in _entries_of(newer):
                    yield from (key, *self.of_value(value))
            case _ if term != _AS_DICT:
                raise _AllKeysError

    def _lookup(self, term: Term) -> list[Term] | None:
        match term:
            case Application(dict.get, (inner, key, default)) if _is_dict(inner):
                return [*self._of_dict(inner), key, *self.of_value(default)]
            case Application(operator.getitem, (inner, key)) if _is_dict(inner):
                return [*self._of_dict(inner), key]
            case Application(operator.contains, (Application(terms.keys, (inner,)), key)):
                return [*self._of_dict(inner), key]
        return None


def _is_dict(term: Term) -> bool:
    """Whether this is the dictionary of the state, perhaps with changes, and not one inside it."""
    while isinstance(term, Application) and term.function in (terms.merged, terms.without_key):
        term = term.arguments[0]
    return term == _AS_DICT


def _elements_of(term: Term) -> list[Term]:
    match term:
        case Constant(value=set(elements) | frozenset(elements)):
            return [Constant(one) for one in elements]
        case Application(kind, (Application(terms.make_list, given),)) if kind in (set, frozenset):
            return list(given)
    raise _AllKeysError


def _entries_of(term: Term) -> Iterator[tuple[Term, Term]]:
    match term:
        case Constant(value=dict(entries)):
            yield from ((Constant(key), Constant(value)) for key, value in entries.items())
        case Application(kind, (Application(terms.make_list, pairs),)) if kind is dict:
            for pair in pairs:
                if not isinstance(pair, Application) or pair.function is not terms.make_tuple:
                    raise _AllKeysError
                yield pair.arguments[0], pair.arguments[-1]
        case _:
            raise _AllKeysError
