"""A greedy search with bounded backtracking, shared by the heuristic engines.

It is meant for objects whose histories are hard to check in general but usually easy to linearize.
Nothing takes effect until an operation responds, and then only what that operation needs. If there
are several ways to achieve that, the most promising is tried first. If there is none, the search
backtracks to the latest choice. The general search does the same for any model, but here each kind
of object ranks its own choices and omits the irrelevant ones.

An order that is found is replayed like any other witness. A failure proves nothing.
"""

from collections import deque
from collections.abc import Hashable, Iterator
from typing import Final, Protocol, Self

lazy from gong.checker.limits import check_limits, watched
lazy from gong.history import Operation

_TURNS_MIN: Final = 3_000
"""The number of backtracks allowed in addition to one per operation, 0.1 s or more.

A history that needs many more is rarely solved at all.
"""

_CHOICES_MAX: Final = 1_000
"""The number of recent choices that can be revised. Backtracking further would take too long."""


class Branch(Protocol):
    """One branch of the search: an object's state and its pending operations."""

    def call(self, place: int) -> bool:
        """Process an invocation, and return False if this branch has become impossible."""

    def is_settled(self, place: int) -> bool:
        """Return whether the operation that responds now has already taken effect."""

    def steps(self, place: int) -> Iterator[tuple[Self, bool]]:
        """Yield branches that bring the operation closer, each with whether it has taken effect."""

    def key(self) -> Hashable:
        """Return an approximate identity. A branch with the key of a failed one is skipped."""


def dive[Some: Branch](part: list[Operation], play: Some) -> Some | None:
    """Return a branch that reaches the end of the history, or None if none was found."""
    events = [(operation.call, False, place) for place, operation in enumerate(watched(part))]
    events += [(o.return_, True, n) for n, o in enumerate(watched(part)) if o.return_ is not None]
    events.sort()
    choices: deque[tuple[int, Hashable, Iterator[Some]]] = deque(maxlen=_CHOICES_MAX)
    failed: set[tuple[int, Hashable]] = set()
    at, turns_left = 0, _TURNS_MIN + len(part)
    for _ in watched(iter(int, 1)):
        if at == len(events):
            return play
        _, is_return, place = events[at]
        is_alive = True
        if not is_return:
            is_alive = play.call(place)
        elif not play.is_settled(place):
            key = play.key()
            if not failed or (at, key) not in failed:
                choices.append((at, key, _branches(play, place)))
            is_alive = False
        while not is_alive:
            if not choices or turns_left < 0:
                return None
            at, key, ways = choices[-1]
            following = next(ways, None)
            if following is None:
                choices.pop()
                failed.add((at, key))
                turns_left -= 1
            else:
                play, is_alive = following, True
        at += 1
    return None


def _branches[Some: Branch](play: Some, place: int) -> Iterator[Some]:
    """Yield branches in which the operation has taken effect.

    This does not recurse, because thousands of other operations may have to go first.
    """
    steps = [play.steps(place)]
    while steps:
        check_limits()
        following = next(steps[-1], None)
        if following is None:
            steps.pop()
        elif following[1]:
            yield following[0]
        else:
            steps.append(following[0].steps(place))
