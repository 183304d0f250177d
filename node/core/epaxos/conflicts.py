"""The conflict table: for each key and session, the latest instances that touched it.

Two commands conflict if they touch the same key or session, and one of them changes it. The table
stores one number per row, which stands for all instances up to that number, so it grows with the
number of keys and not of commands.

Entries are never withdrawn. An instance that became a no-op keeps its conflicts, because otherwise
a replica that has not learned of the no-op could vote for an instance that contradicts it.

One number per row overstates the dependencies, which can only delay execution slightly.
"""

from collections.abc import Iterable

from gong.node.instances import ROWS_MAX, Touched


class Conflicts:
    """The conflicts that one replica knows of."""

    def __init__(self, rows: int, floor: Iterable[int] = ()) -> None:
        self.floor = [0] * rows
        """The instances that conflict with everything."""
        self.highest = [0] * rows
        """The highest known instance of each row."""
        self._changed: dict[str | int, list[int]] = {}
        """For each key, the latest instances that changed it."""
        self._looked: dict[str | int, list[int]] = {}
        """For each key, the latest instances that only read it."""
        self.raise_floor(floor)

    def __len__(self) -> int:
        """How many keys and sessions are remembered."""
        return len(self._changed) + len(self._looked)

    def raise_floor(self, numbers: Iterable[int]) -> None:
        """Make everything that is looked up from now on conflict with these instances."""
        for row, number in enumerate(numbers):
            self.floor[row] = max(self.floor[row], number)
            self.highest[row] = max(self.highest[row], number)

    def note(self, instance: int) -> None:
        """Note that `instance` exists, whatever its commands are."""
        row, number = instance % ROWS_MAX, instance // ROWS_MAX
        self.highest[row] = max(self.highest[row], number)

    def add(self, instance: int, touched: Touched | None) -> None:
        """Note what the commands of `instance` touch; None means everything."""
        row, number = instance % ROWS_MAX, instance // ROWS_MAX
        self.highest[row] = max(self.highest[row], number)
        if touched is None:
            self.floor[row] = max(self.floor[row], number)
            return
        for key, changes in touched.items():
            table = self._changed if changes else self._looked
            held = table.get(key)
            if held is None:
                held = table[key] = [0] * len(self.floor)
            if held[row] < number:  # noqa: PLR1730 - a hot path; max() would double its cost
                held[row] = number

    def of(self, touched: Touched | None) -> list[int]:
        """Return the instances that conflict with commands that touch `touched`."""
        if touched is None:
            return list(self.highest)
        found = list(self.floor)
        for key, changes in touched.items():
            _raise_to(found, self._changed.get(key))
            if changes and self._looked:
                _raise_to(found, self._looked.get(key))
        return found


def _raise_to(found: list[int], held: list[int] | None) -> None:
    if held is not None:
        for row, number in enumerate(held):
            if found[row] < number:  # noqa: PLR1730 - as above
                found[row] = number


def do_conflict(one: Touched | None, other: Touched | None) -> bool:
    """Whether the order of two commands is observable."""
    if one is None or other is None:
        return True
    if len(one) > len(other):
        one, other = other, one
    return any(key in other and (changes or other[key]) for key, changes in one.items())
