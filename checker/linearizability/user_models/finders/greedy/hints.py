"""Judge a move by what it does to the results that are still to come. Operations are numbers of a `Problem`."""

from collections.abc import Sequence
from typing import Final

lazy from gong.checker.linearizability.user_models.finders.greedy.mentions import Mentions
lazy from gong.checker.linearizability.user_models.finders.greedy.prefixes import Prefix, PrefixTree

_STEP: Final = 0.5
"""A gap that changes by more than this has changed by an update, and not just by the size of a number."""


class Hints:
    """The hints about one problem. Each holds for some models only."""

    def __init__(self, prefixes: PrefixTree, mentions: Mentions) -> None:
        self._prefixes, self._mentions = prefixes, mentions
        self._unique = {one for updates in mentions.updates.values() for one in updates}
        self._commuting: dict[tuple[int, int], bool] = {}

    def greedy_child(self, prefix: Prefix) -> Prefix | None:
        """Return the most promising child, or None if the response that is due needs a repair.

        An operation waits until its response is due, unless an earlier place serves some result.
        """
        prefixes, results = self._prefixes, self.results(prefix)
        first = self._first(prefix)
        fallback = prefixes.child(prefix, first) or prefixes.child(prefix, prefix.pending[0])
        if fallback is not None and not self.harms(fallback, results):
            return fallback
        nearest = [min(results, key=lambda one: prefixes.gap(prefix, one))] if results else []
        # Harm to a distant result may pass, as when an element is added now and removed later.
        second = fallback if fallback is not None and self.helps(fallback, nearest) else None
        for move in sorted(prefix.pending, key=prefixes.middles.__getitem__):
            child = None if move == first else prefixes.child(prefix, move)
            if child is None or not self.helps(child, results) or self.is_early(prefix, move):
                continue
            if not self.harms(child, results) and not self.is_wasted(child):
                return child
            if second is None and self.helps(child, nearest):
                second = child
        # Getting closer to a number is weak evidence, but better than spoiling a later result.
        least = 0 if second is not None and self.is_wasted(second) else -_STEP
        return self._with_unknown(prefix, nearest, least) or second or fallback

    def _with_unknown(self, prefix: Prefix, nearest: list[int], least: float) -> Prefix | None:
        """Return a child whose move has an unknown outcome, and changes the nearest gap by less than `least`."""
        prefixes = self._prefixes
        for move in prefixes.unknown(prefix):
            if prefixes.arrival(move) < prefix.pending[0] - 2 * len(prefix.pending):
                break  # it probably took effect at once or never
            child = prefixes.child(prefix, move)
            if child is None or not any(self._change(child, one) < least for one in nearest):
                continue
            is_harmful = self.harms(child, self.results(prefix)) or self.is_wasted(child)
            if not is_harmful and not self.is_early(prefix, move):
                return child
        return None

    def results(self, prefix: Prefix) -> list[int]:
        """Return the pending operations whose result depends on the state."""
        prefixes = self._prefixes
        return [one for one in prefix.pending if prefixes.families[one] in prefixes.refused]

    def helps(self, child: Prefix, results: Sequence[int]) -> bool:
        """Whether the last move has brought the state closer to one of the results."""
        return any(self._change(child, result) < 0 for result in results)

    def harms(self, child: Prefix, results: Sequence[int]) -> bool:
        """Whether the last move has taken the state further from one of the results."""
        return any(self._change(child, result) > _STEP for result in results)

    def is_wasted(self, child: Prefix) -> bool:
        """Whether a later result mentions the last move, but has not come closer."""
        reader = self._mentions.readers.get(child.move)
        assert child.parent is not None
        if reader is None or self._prefixes.is_placed(child.parent, reader):
            return False
        return self._change(child, reader) > -_STEP and self._prefixes.gap(child, reader) > 0

    def is_early(self, prefix: Prefix, move: int) -> bool:
        """Whether the results suggest that another update comes first."""
        waiting, neighbour = self._waiting(prefix), self._mentions.neighbours.get(move)
        if neighbour is not None and not self._prefixes.is_placed(prefix, neighbour):
            waiting.append(neighbour)
        return self._predecessor(prefix, move, waiting) is not None

    def _change(self, child: Prefix, result: int) -> float:
        assert child.parent is not None
        if result == child.move:
            return 0
        after = 0 if result in child.observed else self._prefixes.gap(child, result)
        return after - self._prefixes.gap(child.parent, result)

    def _waiting(self, prefix: Prefix) -> list[int]:
        """Return the operations that may come next and must come at some time."""
        readers = self._mentions.readers
        return [*prefix.pending, *(one for one in self._prefixes.unknown(prefix) if one in readers)]

    def _first(self, prefix: Prefix) -> int:
        """Return the operation whose response is due, or one that should precede it."""
        waiting, first = self._waiting(prefix), self._likely_first(prefix)
        while True:
            waiting.remove(first)
            before = self._predecessor(prefix, first, waiting)
            if before is None:
                before = self._obstacle(prefix, first, waiting)
            if before is None:
                break
            first = before
        # While a read is due, some other update must come next.
        updates = (
            one
            for one in (first, *waiting)
            if self._prefixes.families[one] in self._prefixes.changing
        )
        other = next(updates, first)
        urgent = next(
            (one for one in waiting if one != other and self._is_urgent(prefix, one, other)), None
        )
        return self._filler(prefix, first) if urgent is None else urgent

    def _filler(self, prefix: Prefix, update: int) -> int:
        """Return the first of some other updates after which this one would serve its reader, or else itself."""
        prefixes, readers = self._prefixes, self._mentions.readers
        if update not in readers or self._served(prefix, update) is not None:
            return update
        name, actions, after = prefixes.actions[update].f, prefixes.actions, prefix
        others = [
            one for one in (*prefix.pending, *prefixes.unknown(prefix)) if actions[one].f == name
        ]
        others = [one for one in others if one not in readers]
        for other in others[: 2 * len(prefix.pending)]:
            after = prefixes.supposing(after, other) or after
            served = prefixes.supposing(after, update)
            if served is not None and prefixes.gap(served, readers[update]) == 0:
                return others[0]
        return update

    def _likely_first(self, prefix: Prefix) -> int:
        """Return the operation whose response is due, or an older update if the order of the two matters."""
        prefixes, due = self._prefixes, prefix.pending[0]
        updates = [one for one in prefix.pending if prefixes.families[one] in prefixes.changing]
        updates = [one for one in updates if one not in self._unique]  # results tell their order
        if due not in updates:
            return due
        updates.sort(key=prefixes.middles.__getitem__)
        return next(one for one in updates if one == due or not self._commute(prefix, one, due))

    def _predecessor(self, prefix: Prefix, update: int, waiting: list[int]) -> int | None:
        earlier = (one for one in waiting if one != update and self._mentions.precedes(one, update))
        return next((one for one in earlier if not self._commute(prefix, one, update)), None)

    def _served(self, prefix: Prefix, update: int) -> tuple[Prefix, int] | None:
        """Return the state after an update and its reader, if it brings the state closer to that reader."""
        prefixes, reader = self._prefixes, self._mentions.readers.get(update)
        if reader is None or prefixes.is_placed(prefix, reader):
            return None
        after = prefixes.supposing(prefix, update)
        if after is None or prefixes.gap(after, reader) > prefixes.gap(prefix, reader) - _STEP:
            return None
        return after, reader

    def _obstacle(self, prefix: Prefix, update: int, waiting: list[int]) -> int | None:
        """Return an update that must precede the reader of `update`, and would spoil its result in between."""
        if (served := self._served(prefix, update)) is None:
            return None
        prefixes, (after, reader) = self._prefixes, served
        for other in waiting:
            end = prefixes.problem.operations[other].return_
            if end is None or end > self._mentions.horizons[update]:
                continue
            both = (
                None if self._mentions.precedes(update, other) else prefixes.supposing(after, other)
            )
            if (
                both is not None
                and prefixes.gap(both, reader) > prefixes.gap(after, reader) + _STEP
            ):
                return other
        return None

    def _is_urgent(self, prefix: Prefix, update: int, other: int) -> bool:
        """Whether an update serves its reader now, and would not after the other operation."""
        if self._mentions.precedes(other, update) and not self._commute(prefix, other, update):
            return False
        if (served := self._served(prefix, update)) is None:
            return False
        prefixes, (now, reader) = self._prefixes, served
        later = (middle := prefixes.supposing(prefix, other)) and prefixes.supposing(middle, update)
        if later is None or prefixes.gap(later, reader) <= prefixes.gap(now, reader) + _STEP:
            return False
        return not self.is_early(prefix, update)

    def _commute(self, prefix: Prefix, one: int, other: int) -> bool:
        """Whether both orders lead to the same state, or one of them is illegal anyway."""
        if (one, other) not in self._commuting:
            supposing = self._prefixes.supposing
            first, second = (
                (middle := supposing(prefix, earlier)) and supposing(middle, later)
                for earlier, later in ((one, other), (other, one))
            )
            self._commuting[one, other] = not first or not second or first.state == second.state
        return self._commuting[one, other]
