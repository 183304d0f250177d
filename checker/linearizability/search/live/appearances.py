"""Guess the order of updates from the order in which their values first appear in results.

In a log, a string or a queue, one result can depend on the order of many concurrent updates, which no small repair finds.
"""

from collections import Counter
from collections.abc import Hashable
from itertools import islice
from typing import Final

from gong.checker.limits import watched
from gong.checker.linearizability.search.live.walk import Walk
from gong.checker.values import Value, scalars

_PIECES_MAX: Final = 100
"""A string is searched for the values of this many of the latest updates."""


def ranks_of(walk: Walk, *, is_newest_first: bool) -> dict[int, int]:
    """Return the rank of each update that has a value of its own, if a result has that value too."""
    problem, actions = walk.problem, walk.object.actions
    values = [
        [] if walk.is_read(number) else scalars(action.value)
        for number, action in enumerate(watched(actions))
    ]
    uses = Counter(value for own in values for value in own)
    ranks: dict[int, int] = {}
    unseen: dict[Hashable, int] = {}
    crashed = 0
    for event, called in enumerate(watched(problem.arrivals)):
        earlier, crashed = crashed, problem.crashed_before[event]
        for number in (*called, *range(walk.end + earlier, walk.end + crashed)):
            unseen.update((value, number) for value in values[number] if uses[value] == 1)
        appearing = _appearing(actions[event].output, unseen)
        for value in reversed(appearing) if is_newest_first else appearing:
            if unseen[value] != event:  # an update may repeat its argument
                ranks.setdefault(unseen.pop(value), len(ranks))
    return ranks


def _appearing(result: Value, unseen: dict[Hashable, int]) -> list[Hashable]:
    if type(result) is not str or result in unseen:
        return list(dict.fromkeys(filter(unseen.__contains__, scalars(result))))
    latest = islice(reversed(unseen), _PIECES_MAX)
    pieces = [one for one in latest if type(one) is str and one in result]
    return [*sorted(pieces, key=result.rfind)]
