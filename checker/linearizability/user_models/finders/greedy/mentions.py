"""Guess the order of updates from the way in which results mention their arguments.

A read of a list shows the order of its appends, and the dequeues of a queue show that of its enqueues.
This needs no knowledge of the model's states, only arguments that are unique.
"""

from collections import Counter
from collections.abc import Callable, Container, Hashable
from functools import partial
from itertools import chain as chain_of, filterfalse, pairwise
from math import inf
from typing import Final

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.user_models.finders.greedy.prefixes import Prefix, PrefixTree
lazy from gong.checker.model import Action
lazy from gong.checker.values import scalars

_CONTRADICTED_MAX: Final = 0.1
"""If real time contradicts more of the neighbours in results, the results show no order of updates."""

_NAMING_MIN: Final = 0.8
"""The share of the values at one place of the results that must be those of updates."""

_Place = tuple[str, Hashable]

_NEARBY: Final = 20
"""How many of the next updates each update is compared with to test a rule."""


class Mentions:
    """What the results of one history say about its updates. Operations are numbers of a `Problem`."""

    def __init__(self, prefixes: PrefixTree) -> None:
        operations = prefixes.problem.operations
        self._calls = [one.call for one in operations]
        self._ends = [inf if one.return_ is None else one.return_ for one in operations]
        self.updates: Final = _updates_by_value(prefixes)
        """Maps each unique value to the update that brought it, followed by those that name it again."""
        self._sources = {one: first for first, *rest in self.updates.values() for one in rest}
        self.readers: Final[dict[int, int]] = {}
        """Maps an update to the first operation whose result mentions it."""
        self.horizons: Final[dict[int, int]] = {}
        """Maps an update to the last call among the later ones of its chain and the readers of all these."""
        self.naming_operations: Final[set[str]] = set()
        """The names of the operations whose results mention updates."""
        pairs = self._read(prefixes)
        # A result may list the oldest update first, or the newest.
        pairs = min(pairs, [(later, earlier) for earlier, later in pairs], key=self._contradicted)
        is_ordered = self._contradicted(pairs) <= _CONTRADICTED_MAX
        self.neighbours: Final = {later: one for one, later in reversed(pairs) if is_ordered}
        """Maps an update to the one that results show directly before it. Neighbours form *chains*."""
        self._ranks: dict[int, tuple[int, int]] = {}
        self._follow_chains()
        self._rule = next(filter(self._fits, (self._is_read_earlier, self._is_buried_by)), None)

    def precedes(self, update: int, other: int) -> bool:
        """Whether the results suggest that `update` took effect before `other`, if their order matters."""
        if update in (self.neighbours.get(other), self._sources.get(other)):
            return True
        rank, its = self._ranks.get(update), self._ranks.get(other)
        if rank is not None and its is not None and rank[0] == its[0]:
            return rank < its
        is_known = update in self.readers and other in self.readers
        return is_known and self._rule is not None and self._rule(update, other)

    def _read(self, prefixes: PrefixTree) -> list[tuple[int, int]]:
        """Note the readers of each update, and return the pairs of updates that are adjacent in some result."""
        sources = {value: updates[0] for value, updates in self.updates.items()}
        pairs: dict[tuple[int, int], None] = {}
        actions = prefixes.actions
        lengths = sorted({len(one) for one in sources if isinstance(one, str) and one})[::-1]
        split = partial(_split, known=sources, lengths=lengths)
        pieces = [_pieces(actions[reader], split) for reader in watched(range(prefixes.end))]
        naming = _naming(prefixes, pieces, sources)
        self.naming_operations.update(name for name, _ in naming)
        for reader, parts in enumerate(watched(pieces)):
            values = chain_of.from_iterable(one for place, one in parts.items() if place in naming)
            found = dict.fromkeys(map(sources.get, values))
            shown = [update for update in found if update is not None and update != reader]
            unread = filterfalse(self.readers.__contains__, shown)
            self.readers.update(dict.fromkeys(unread, reader))
            self.horizons.update(dict.fromkeys(shown, self._calls[reader]))
            pairs.update(dict.fromkeys(pairwise(shown)))
        return [(one, later) for one, later in pairs if actions[one].f == actions[later].f]

    def _follow_chains(self) -> None:
        following = {earlier: later for later, earlier in self.neighbours.items()}
        for first in filterfalse(self.neighbours.__contains__, following):
            chain = [first]
            # There is no cycle, because each update has one neighbour.
            while chain[-1] in following:
                chain.append(following[chain[-1]])
            horizon = 0
            for position, one in reversed(list(enumerate(chain))):
                self._ranks[one] = first, position
                self.horizons[one] = horizon = max(horizon, self.horizons[one], self._calls[one])

    def _fits(self, rule: Callable[[int, int], bool]) -> bool:
        """Whether neither real time nor the neighbours contradict a rule for the order of updates."""
        read = sorted(self.readers, key=self._calls.__getitem__)
        pairs = ((one, later) for at, one in enumerate(read) for later in read[at : at + _NEARBY])
        ordered = (pair for pair in watched(pairs) if self._ends[pair[0]] < self._calls[pair[1]])
        adjacent = ((earlier, later) for later, earlier in self.neighbours.items())
        return not any(rule(later, earlier) for earlier, later in chain_of(adjacent, ordered))

    def _is_read_earlier(self, update: int, other: int) -> bool:
        """The rule of a queue or a log."""
        return self._ends[self.readers[update]] < self._calls[self.readers[other]]

    def _is_buried_by(self, update: int, other: int) -> bool:
        """The rule of a stack. An update with unknown outcome probably took effect soon after its call."""
        end = self._calls[update] if self._ends[update] == inf else self._ends[update]
        return end < self._calls[self.readers[other]] and self._is_read_earlier(other, update)

    def _contradicted(self, pairs: list[tuple[int, int]]) -> float:
        """Return the share of the pairs whose second update had completed before the first was called."""
        count = sum(self._ends[later] < self._calls[earlier] for earlier, later in pairs)
        return count / max(1, len(pairs))


def _pieces(action: Action, split: Callable[[str], list[Hashable]]) -> dict[_Place, list[Hashable]]:
    """Return the values in a result. The fields of an object or a short list may differ in their meaning."""
    output = action.output
    if isinstance(output, str):
        return {(action.f, None): split(output)}
    if isinstance(output, list | tuple) and len(output) == 2:
        output = dict(enumerate(output))
    if not isinstance(output, dict):
        return {(action.f, None): scalars(output)}
    return {(action.f, name): scalars(value) for name, value in output.items()}


def _split(text: str, known: Container[Hashable], lengths: list[int]) -> list[Hashable]:
    """Return the arguments that were appended to make a string, or else the string itself."""
    found: list[Hashable] = []
    at = 0
    while at < len(text):
        piece = next((one for size in lengths if (one := text[at : at + size]) in known), None)
        if piece is None:
            return [text]
        found.append(piece)
        at += len(piece)
    return found


def _naming(
    prefixes: PrefixTree, pieces: list[dict[_Place, list[Hashable]]], sources: dict[Hashable, int]
) -> set[_Place]:
    """Return the places in results whose values are those of updates, and not counts that equal one by chance."""
    hits, totals, examples = Counter[_Place](), Counter[_Place](), dict[_Place, int]()
    for reader, parts in enumerate(watched(pieces)):
        for place, values in parts.items():
            hits[place] += sum(map(sources.__contains__, values[-_NEARBY:]))
            totals[place] += len(values[-_NEARBY:])
            if type(output := prefixes.actions[reader].output) is int and output in sources:
                examples[place] = reader

    def is_count(reader: int) -> bool:
        """After only the update that it seems to name, the model expects another number."""
        initial = Prefix(None, -1, prefixes.problem.table.states[0])
        after = prefixes.supposing(initial, sources[prefixes.actions[reader].output])
        mismatch = None if after is None else prefixes.mismatch(after, reader)
        return mismatch is not None and all(type(side) is int for side in mismatch)

    frequent = (place for place in totals if hits[place] >= _NAMING_MIN * totals[place])
    return {place for place in frequent if place not in examples or not is_count(examples[place])}


def _updates_by_value(prefixes: PrefixTree) -> dict[Hashable, list[int]]:
    """A value is unique if each name of an operation has it once. The name with the most values brings them."""
    arguments = [
        (value, action.f, update)
        for update, action in enumerate(watched(prefixes.actions))
        if prefixes.families[update] in prefixes.changing
        for value in scalars(action.value)
    ]
    uses = Counter((value, name) for value, name, _ in arguments)
    repeated = {value for (value, _), count in uses.items() if count > 1}
    names = Counter(name for _, name in uses)
    updates: dict[Hashable, list[int]] = {}
    for value, _, update in sorted(arguments, key=lambda one: -names[one[1]]):
        if value not in repeated:
            updates.setdefault(value, []).append(update)
    return updates
