"""Guess the order of updates from the order in which results mention their arguments.

A read of a list shows the order of its appends, and the dequeues of a queue show that of its enqueues.
This needs no knowledge of the model's states, only arguments that are unique.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from math import inf
from typing import Final, NamedTuple

from gong.checker.limits import watched
from gong.checker.search.lowering import Step
from gong.checker.search.prepare import Problem
from gong.checker.search.table import IMPOSSIBLE
from gong.checker.values import Value

_SCALARS: Final = frozenset({str, int, float})

_CONTRADICTED_MAX: Final = 0.1
"""If real time contradicts more of the neighbours in results, the results show no order of updates."""


class Mention(NamedTuple):
    """The first result that mentions an update. Operations are numbers of a `Problem`."""

    update: int
    reader: int
    after: int | None
    """The update that is next to it in that result, on the side of the older ones."""


def _scalars(value: Value) -> list[Hashable]:
    """Return the strings and numbers in a value, from left to right."""
    if type(value) in _SCALARS:
        return [value]
    if isinstance(value, dict):
        value = list(value.values())
    if not isinstance(value, list | tuple):
        return []
    if _SCALARS.issuperset(map(type, value)):
        return list(value)
    return [scalar for item in value for scalar in _scalars(item)]


def _end(problem: Problem, number: int) -> float:
    end = problem.operations[number].return_
    return inf if end is None else end


def mentioned_orders(problem: Problem, observers: list[bool]) -> list[list[Mention]]:
    """Return the plausible orders of the first mentions. `observers` is indexed by class.

    There may be two, because a result may list the oldest update first or the newest.
    """
    actions = [problem.table.actions[kind] for kind in problem.classes]
    arguments = [
        (scalar, update)
        for update, action in enumerate(watched(actions))
        if not observers[problem.classes[update]]
        for scalar in _scalars(action.value)
    ]
    uses = Counter(scalar for scalar, _ in arguments)
    updates = {scalar: update for scalar, update in arguments if uses[scalar] == 1}
    unseen = set(updates.values())
    oldest_first: list[Mention] = []
    newest_first: list[Mention] = []
    for reader in watched(range(problem.live_count)):
        shown = dict.fromkeys(map(updates.get, _scalars(actions[reader].output)))
        shown.pop(None, None)
        row = [None, *shown, None]
        new = [(at, update) for at, update in enumerate(row) if update in unseen]
        unseen.difference_update(update for _, update in new)
        oldest_first += [Mention(update, reader, row[at - 1]) for at, update in new]
        newest_first += [Mention(update, reader, row[at + 1]) for at, update in reversed(new)]
    orders = [oldest_first] if oldest_first == newest_first else [oldest_first, newest_first]
    shares = [_contradicted(problem, order) for order in orders]
    least = min(*shares, _CONTRADICTED_MAX)
    return [order for order, share in zip(orders, shares, strict=True) if order and share == least]


def _contradicted(problem: Problem, order: list[Mention]) -> float:
    """Return the share of the updates that had completed before their older neighbour was called."""
    is_contradicted = [
        _end(problem, update) < problem.operations[after].call
        for update, _, after in watched(order)
        if after is not None
    ]
    return sum(is_contradicted) / max(1, len(is_contradicted))


def keeping_order(problem: Problem, order: list[Mention], step: Step) -> Step:
    """Return the transitions of `step` that keep the order.

    An update must wait for its neighbour, and for those that had been mentioned before its own reader
    was called. A state is the number of a triple: a state of `step`, the first position in the order that
    has not taken effect, and the later positions that have.
    """
    position_of: dict[int | None, int] = {m.update: at for at, m in enumerate(order)}
    positions = {problem.classes[m.update]: at for at, m in enumerate(order)}
    delayed = dict(_delayed(problem, order))
    triples = [(0, 0, frozenset[int]())]
    numbers = {triples[0]: 0}

    def ordered_step(number: int, kind: int) -> int:
        state, first, taken = triples[number]
        if kind in positions:
            mention = order[positions[kind]]
            neighbour = position_of.get(mention.after, -1)
            if neighbour >= first and neighbour not in taken:
                return IMPOSSIBLE
            if _end(problem, order[first].reader) < problem.operations[mention.reader].call:
                return IMPOSSIBLE
            taken |= {positions[kind]}
            while first in taken:
                first, taken = first + 1, taken - {first}
        elif first < delayed.get(kind, 0):
            return IMPOSSIBLE
        triple = step(state, kind), first, taken
        if triple[0] == IMPOSSIBLE:
            return IMPOSSIBLE
        if numbers.setdefault(triple, len(triples)) == len(triples):
            triples.append(triple)
        return numbers[triple]

    return ordered_step


def _delayed(problem: Problem, order: list[Mention]) -> Iterator[tuple[int, float]]:
    """Yield the earliest position for each class of the same name that no result mentions.

    One with unknown outcome is left out, and any other follows the mentioned ones if it can.
    """
    operations, actions = problem.operations, problem.table.actions
    names = {operations[mention.update].f for mention in order}
    last_call = max(operations[mention.update].call for mention in order)
    uses = Counter(problem.classes)
    for number, kind in enumerate(watched(problem.classes)):
        if operations[number].f in names and uses[kind] == 1 and actions[kind].value is not None:
            if number >= problem.live_count:
                yield kind, inf
            elif _end(problem, number) > last_call:
                yield kind, len(order)
