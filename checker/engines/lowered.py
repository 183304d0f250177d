"""One object's operations in integers, for the exact searches of `gong.checker.native.collections_*`."""

from abc import ABC, abstractmethod
from bisect import bisect_left
from typing import Final

from gong.checker.engines.contradiction import contradiction, first_stuck
from gong.checker.engines.interface import Accepted, Declined, Refuted
from gong.checker.engines.ranks import end
from gong.checker.limits import check_limits
from gong.checker.model import Model
from gong.history import Operation

Columns = tuple[list[int], list[int], list[int], list[int]]
"""Roles, items, calls and returns, as the native functions take them."""

Answer = tuple[str, list[int], int, int]
"""The status, the order, the first operation without a place or -1, and the number of configurations."""

INSERT, TAKE, LOOK = 0, 1, 2
APPEND, OVERWRITE = 5, 6
NOTHING, ANYTHING = -1, -2
"""Roles and items, as in `native/collections_timeline.hpp`."""

_NEVER: Final = -1
_ALWAYS: Final = -1
_ALL: Final = 2**63

_EASY: Final = 50
_EASY_MIN: Final = 10_000
"""Configurations for each operation, and in any case, before parts of the history are tried."""

_PART_MIN: Final = 25
"""Returns in the first part."""

_SHOWN_MAX: Final = 200
"""In the last one, where the verdict is known and a part is only less to show."""


class Lowered(ABC):
    """What was added, and what the search says of it."""

    def __init__(self, part: list[Operation]) -> None:
        self._part = part
        self._offset = 0
        self._names: list[int] = []
        self.roles: list[int] = []
        self.items: list[int] = []
        self._calls: list[int] = []
        self._returns: list[int] = []

    @abstractmethod
    def ask(self, columns: Columns, most: int, is_part: bool) -> Answer:
        """Run the native search: `most` configurations; a part begins in a state that nobody knows."""

    def add_first(self, role: int, items: list[int]) -> None:
        """Operations that made the initial state, before all else."""
        self._offset = 2 * len(items)
        self._names = [-1] * len(items)
        self.roles = [role] * len(items)
        self.items = items
        self._calls = list(range(0, self._offset, 2))
        self._returns = list(range(1, self._offset, 2))

    def add(self, place: int, role: int, item: int) -> None:
        """An operation, by its place in the part."""
        operation = self._part[place]
        self._names.append(place)
        self.roles.append(role)
        self.items.append(item)
        self._calls.append(operation.call + self._offset)
        returned = operation.return_
        self._returns.append(_NEVER if returned is None else returned + self._offset)

    def judge(self, model: Model, *, has_parts: bool) -> Accepted | Refuted | Declined:
        """The verdict. `has_parts`: the search can begin where nobody knows the state."""
        since = _ALWAYS
        status, order, culprit = self.search(most=_EASY_MIN + _EASY * len(self._names))
        if status in ("tired", "stuck") and has_parts:
            found = self._stuck_since(culprit, _ALL if status == "tired" else _SHOWN_MAX)
            if found is not None:
                status, (since, culprit) = "stuck", found
        if status == "tired":
            status, order, culprit = self.search()
        if status == "declined":
            return Declined("too many operations are under way together")
        if status == "found":
            return Accepted(order)
        culprit = self.first_without_place(culprit, since)
        until = self._part[culprit].return_
        assert until is not None
        shown = [o for o in self._part if o.call < until and end(o) + self._offset > since]
        return contradiction("search", shown, model)

    def _stuck_since(self, place: int | None, longest: int) -> tuple[int, int | None] | None:
        """Whether a part of the history has no order, whatever was before it: since when, and a guess at the culprit.

        Operations that were under way as it begins may have had their effect before, or never. That leaves few
        configurations at first. Parts that end where the search got stuck are tried, each twice as long.
        """
        ends = sorted(returned for returned in self._returns if returned != _NEVER)
        last = next(
            (r for r, name in zip(self._returns, self._names, strict=True) if name == place), 0
        )
        at = bisect_left(ends, last)
        length = _PART_MIN
        while length < at and length <= longest:
            since = ends[at - length]
            status, _, culprit = self.search(since=since, most=_EASY_MIN + _EASY * length)
            if status == "stuck":
                return since, culprit
            length *= 2
        return None

    def search(
        self, until: int | None = None, since: int = _ALWAYS, most: int = _ALL
    ) -> tuple[str, list[int], int | None]:
        """What was found: an order, as indices, or the place of the first operation without one.

        `until`: only what was called before that rank, and what returned later need not have had effect.
        `since`: only what returned later, and what was called before need not have had effect.
        """
        chosen, returns = [], []
        for number, (call, returned) in enumerate(zip(self._calls, self._returns, strict=True)):
            if (until is not None and call >= until) or _NEVER != returned <= since:
                continue
            is_lost = call < since or (until is not None and returned > until)
            if is_lost and self._changes_nothing(number):
                continue
            chosen.append(number)
            returns.append(_NEVER if is_lost else returned)
        columns = (
            [self.roles[n] for n in chosen],
            [self.items[n] for n in chosen],
            [self._calls[n] for n in chosen],
            returns,
        )
        status, order, culprit, _ = self.ask(columns, most, since != _ALWAYS)
        if status == "stopped":
            check_limits()
        names = [self._names[chosen[n]] for n in order]
        return (
            status,
            [self._part[place].index for place in names if place >= 0],
            None if culprit < 0 else self._names[chosen[culprit]],
        )

    def _changes_nothing(self, number: int) -> bool:
        is_take = self.roles[number] == TAKE
        return self.roles[number] == LOOK or (is_take and self.items[number] == NOTHING)

    def first_without_place(self, guess: int | None, since: int = _ALWAYS) -> int:
        """Where the history, or its part `since` then, had no order any more, when it has none at its end."""
        ends = sorted(
            (r, n) for n, r in enumerate(self._returns) if r != _NEVER and self._calls[n] >= since
        )
        guessed = next(
            (at for at, (_, n) in enumerate(ends) if self._names[n] == guess), len(ends) - 1
        )
        bad = first_stuck(
            len(ends),
            [guessed - 1, guessed],  # mostly these two decide
            lambda at: self.search(ends[at][0], since)[0] == "stuck",
        )
        return self._names[ends[bad][1]]
