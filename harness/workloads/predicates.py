"""A load of transactions that insert, update and delete rows, and read them by predicates.

    [["rp", ["range", 0, 8], None], ["insert", 3, 4]]       read the keys 0 to 7, then insert one

The keys come in groups of consecutive integers. Each key is inserted once, and the next group replaces
a group that is full, so a read returns few rows and always has inserts to miss.
"""

from dataclasses import dataclass, replace
from random import Random
from typing import Any, Final, NamedTuple

from gong.harness.workloads.keys import Keys
from gong.harness.workloads.load import (
    TXN,
    Answered,
    Context,
    Load,
    NotYet,
    Request,
    Step,
    filled_in,
)
from gong.harness.workloads.places import Places
from gong.harness.workloads.transactions import STEPS_MAX
from gong.history import Ok

GROUP_SIZE: Final = 8
SAME_GROUP_SHARE: Final = 0.6
"""The share of steps that stay in the group of the previous step, because a phantom needs two reads
that cover one row."""

_WEIGHTS: Final = {"rp": 10, "insert": 6, "r": 1, "w": 1, "delete": 1}
"""Updates and deletes are rare. They mostly make cycles among rows that were returned, and those hide
the cycles through predicates."""


class Group(NamedTuple):
    """The state of one key index."""

    inserts: int = 0
    """The number of inserts so far, including those into the groups that it had before."""
    present: tuple[int, ...] = ()
    """The recent keys whose insert has committed, and that no transaction has updated or deleted."""


@dataclass(frozen=True, slots=True)
class PredicatesLoad(Load):
    """An endless load of random transactions on a fixed number of live groups."""

    keys: Keys
    groups: Places[Group]
    number: int = 0
    """Loads that differ in this number write different values."""

    def next(self, context: Context) -> Step:
        """Return a transaction for any free client."""
        if not context.free:
            return NotYet()
        random, groups = context.random, self.groups
        steps: list[list[Any]] = []
        place = self.keys.draw(context)
        for f in random.choices([*_WEIGHTS], [*_WEIGHTS.values()], k=random.randint(1, STEPS_MAX)):
            if random.random() >= SAME_GROUP_SHARE:
                place = self.keys.draw(context)
            step, group = self._step(f, place, groups[place] or Group(), random)
            if step[0] in ("w", "delete"):  # the WHERE clause that finds the row
                steps.append(["rp", _range_around(step[1]), None])
            steps.append(step)
            groups = groups.having(place, group)
        request = filled_in(Request(TXN, None, steps), context)
        assert request is not None
        return request, replace(self, groups=groups)

    def _step(self, f: str, place: int, group: Group, random: Random) -> tuple[list[Any], Group]:
        retired, filled = divmod(group.inserts, GROUP_SIZE)
        first = (place + retired * self.keys.count) * GROUP_SIZE
        value = 4 * self.number + random.randint(1, 2)
        if f == "insert":
            return [f, first + filled, value], group._replace(inserts=group.inserts + 1)
        if f == "r":
            return [f, first + random.randrange(GROUP_SIZE), None], group
        if f != "rp" and group.present:
            step = [f, group.present[-1], value + 2 if f == "w" else None]
            return step, group._replace(present=group.present[:-1])
        keys = _range_around(first)
        return ["rp", random.choice((keys, ["and", keys, ["mod", 2, value % 2]])), None], group

    def update(self, answered: Answered, context: Context) -> Load:
        """Note the rows that exist, because a delete that finds no row would not be a write."""
        if answered.request.f != TXN or not isinstance(answered.response, Ok):
            return self
        groups = self.groups
        for f, key, _ in answered.request.value:
            place = key // GROUP_SIZE % self.keys.count if f == "insert" else None
            if place is not None and (group := groups[place]) is not None:
                present = (*group.present, key)[-GROUP_SIZE:]
                groups = groups.having(place, group._replace(present=present))
        return replace(self, groups=groups)


def _range_around(key: int) -> list[Any]:
    first = key - key % GROUP_SIZE
    return ["range", first, first + GROUP_SIZE]
