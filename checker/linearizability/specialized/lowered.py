"""Lower one object's history to integers and drive an exact search of `checker/native/exact/`."""

from abc import ABC, abstractmethod
from bisect import bisect_left
from collections.abc import Iterable
from functools import partial
from itertools import count
from typing import Final, NamedTuple, assert_never

lazy from gong.checker.limits import LimitReached, StoppedAt, Watch
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted, with_evidence
lazy from gong.checker.linearizability.specialized.contradiction import contradiction, first_stuck
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model
lazy from gong.checker.support.native_part import unexpected_status
lazy from gong.history import Operation

Columns = tuple[list[int], list[int], list[int], list[int]]
"""Roles, items, calls and returns, as the native functions take them."""

Answer = tuple[str, list[int], int, int]
"""The status, the order, and two operations, each -1 if absent.

The first is the operation that the search did not get past. The second is one by whose response
there is certainly no linearization.
"""

INSERT, TAKE, LOOK = 0, 1, 2
APPEND, OVERWRITE = 5, 6
NOTHING, ANYTHING = -1, -2
"""The role and item numbers match `native/exact/timeline.hpp`."""

_NEVER: Final = -1
_ALWAYS: Final = -1
_ALL: Final = 2**63

_EASY: Final = 20
_EASY_MIN: Final = 10_000
"""The first search may visit `_EASY_MIN` configurations plus `_EASY` per operation.

After that, windows of the history are tried.
"""

_PROBE: Final = 5
_PROBED_MAX: Final = 20_000
"""The limits for locating a violation.

`_PROBE` is the number of configurations per operation in one search, and `_PROBED_MAX` is the
number of operations in all searches together.
"""

_PART_MIN: Final = 25
"""The number of responses in the first window."""

_SHOWN_MAX: Final = 200
"""The largest window to try if the verdict is known and a window would only shorten the evidence.
"""


class _Exhausted(NamedTuple):
    """The search ran to its end and found no order. Only this result may become a refutation."""

    culprit: int
    latest: int
    """This and `culprit` are the response ranks of the two operations in `Answer`."""
    since: int


class _StepLimit(NamedTuple):
    """The search explored as many configurations as it was allowed to, which proves nothing."""

    culprit: int
    """The rank of the response that the search did not get past."""


class ExactProblem(ABC):
    """A history as integer columns. Subclasses fill it with `add` and implement `run_native`."""

    def __init__(self, part: list[Operation]) -> None:
        self._part = part
        self._offset = 0
        self._stuck = -1
        self._names: list[int] = []
        self.roles: list[int] = []
        self.items: list[int] = []
        self._calls: list[int] = []
        self._returns: list[int] = []

    @abstractmethod
    def run_native(self, columns: Columns, most: int, is_part: bool, watch: Watch) -> Answer:
        """Run the native search for at most `most` configurations.

        With `is_part`, the columns are a window of the history whose initial state is unknown.
        """

    def add_first(self, role: int, items: list[int]) -> None:
        """Add virtual operations that create the initial state. Call this before `add`."""
        self._offset = 2 * len(items)
        self._names = [-1] * len(items)
        self.roles = [role] * len(items)
        self.items = items
        self._calls = list(range(0, self._offset, 2))
        self._returns = list(range(1, self._offset, 2))

    def add(self, place: int, role: int, item: int) -> None:
        """Add the operation at position `place` of the object's history."""
        operation = self._part[place]
        self._names.append(place)
        self.roles.append(role)
        self.items.append(item)
        self._calls.append(operation.call + self._offset)
        returned = operation.return_
        self._returns.append(_NEVER if returned is None else returned + self._offset)

    @property
    def columns(self) -> Columns:
        """The whole history."""
        return self.roles, self.items, self._calls, self._returns

    def accepted(self, order: Iterable[int]) -> Accepted:
        """Convert an order of rows of `columns` to one of operations."""
        places = (self._names[row] for row in order)
        return Accepted([self._part[place].index for place in places if place >= 0])

    def note_stuck(self, row: int) -> None:
        """Remember the latest row that a search did not get past. -1 stands for no row."""
        if row >= 0 and (self._stuck < 0 or self._returns[row] > self._returns[self._stuck]):
            self._stuck = row

    def stopped(self, why: LimitReached) -> StoppedAt:
        """Add how far the searches got to the limit that stopped one of them."""
        place = -1 if self._stuck < 0 else self._names[self._stuck]
        return StoppedAt(str(why), None if place < 0 else self._part[place].index)

    def decide(self, model: Model, *, has_parts: bool) -> Accepted | Refuted | Declined:
        """Decide the history. `has_parts` means that the search supports unknown start states.

        Raises:
            LimitReached: the search was stopped before it knew the verdict.
        """
        found = self._search(most=_EASY_MIN + _EASY * len(self._names))
        if isinstance(found, _StepLimit | _Exhausted) and has_parts:
            longest = _SHOWN_MAX if isinstance(found, _Exhausted) else _ALL
            found = self._stuck_in_part(found.culprit, longest) or found
        if isinstance(found, _StepLimit):
            found = self._search()
        match found:
            case Accepted() | Declined():
                return found
            case _StepLimit():
                return Declined("the search reached its step limit")
            case _Exhausted():
                return with_evidence(self._part, model, partial(self._refuted, found, model))
            case _:
                assert_never(found)

    def _refuted(self, found: _Exhausted, model: Model) -> Refuted:
        until = self._first_without_place(found) - self._offset
        since = found.since - self._offset
        shown = [o for o in self._part if o.call < until and end(o) > since]
        return contradiction("search", shown, model)

    def _stuck_in_part(self, culprit: int, longest: int) -> _Exhausted | None:
        """Find a window of the history that has no linearization from any state.

        Operations in flight at the start of a window are optional, since they may have taken effect
        earlier. That leaves few configurations at first. The windows start before `culprit`, where
        the search got stuck, and reach twice as far back each time.
        """
        ends = sorted(returned for returned in self._returns if returned != _NEVER)
        at = bisect_left(ends, culprit)
        length = _PART_MIN
        while length < at and length <= longest:
            found = self._search(since=ends[at - length], most=_EASY_MIN + _EASY * length)
            if isinstance(found, _Exhausted):
                return found
            length *= 2
        return None

    def _search(
        self, until: int | None = None, since: int = _ALWAYS, most: int = _ALL
    ) -> Accepted | Declined | _Exhausted | _StepLimit:
        """Search the whole history or a window of it.

        With `until`, only operations invoked before that rank count, and those that complete after
        it are optional. With `since`, only operations that complete after that rank count, and
        those invoked before it are optional.
        """
        chosen, returns = [], []
        for number, (call, returned) in enumerate(zip(self._calls, self._returns, strict=True)):
            if (until is not None and call >= until) or _NEVER != returned <= since:
                continue
            is_crashed = call < since or (until is not None and returned > until)
            if is_crashed and self._changes_nothing(number):
                continue
            chosen.append(number)
            returns.append(_NEVER if is_crashed else returned)
        columns = (
            [self.roles[n] for n in chosen],
            [self.items[n] for n in chosen],
            [self._calls[n] for n in chosen],
            returns,
        )
        try:
            with Watch() as watch:
                status, order, *stuck = self.run_native(columns, most, since != _ALWAYS, watch)
                self.note_stuck(chosen[stuck[0]] if stuck[0] >= 0 else -1)
        except LimitReached as why:
            raise self.stopped(why) from why
        culprit, latest = (_NEVER if n < 0 else returns[n] for n in stuck)
        match status:
            case "found":
                return self.accepted(chosen[n] for n in order)
            case "stuck":
                return _Exhausted(culprit, latest, since)
            case "tired":  # `Status::step_limit`
                return _StepLimit(culprit)
            case "declined":
                return Declined("too many operations are concurrent")
            case _:
                raise unexpected_status(status)

    def _changes_nothing(self, number: int) -> bool:
        is_take = self.roles[number] == TAKE
        return self.roles[number] == LOOK or (is_take and self.items[number] == NOTHING)

    def _first_without_place(self, found: _Exhausted) -> int:
        """Return the first response that cannot be linearized, or a later one if cheaper."""
        timed = zip(self._calls, self._returns, strict=True)
        ends = sorted(r for call, r in timed if r != _NEVER and call >= found.since)
        most, probes = _ALL, len(ends)
        if found.latest != _NEVER:  # that response suffices, so spend little on an earlier one
            most, probes = _EASY_MIN + _PROBE * len(ends), _PROBED_MAX // len(ends)
            ends = [r for r in ends if found.culprit <= r <= found.latest]
        guessed = len(ends) - 1 if found.culprit == _NEVER else bisect_left(ends, found.culprit)
        made = count()

        def is_stuck(at: int) -> bool:
            if next(made) < probes:
                probed = self._search(ends[at], found.since, most)
                if not isinstance(probed, _StepLimit):
                    return isinstance(probed, _Exhausted)
            raise LimitReached("locating the violation reached its limit")

        # These two usually decide.
        return ends[first_stuck(len(ends), [guessed - 1, guessed], is_stuck)]
