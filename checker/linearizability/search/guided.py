"""Look for an order of an *additive* object, whose operations change its state by fixed amounts.

Bank accounts, stock levels and counters are additive. After a burst of timeouts, the exhaustive
search calls the model for every subset of the operations with unknown outcome. Here each state gets
a linear fingerprint instead, so that the native search can find the right subset by adding integers
(`native/search/guided.hpp`).

The model declares nothing for this: the amounts are measured by calling `step`. A wrong measurement
can only hide an order, because the search replays each step against the model.
"""

from collections.abc import Iterator
from functools import lru_cache
from hashlib import blake2b
from statistics import median
from typing import Final

from msgspec import Struct

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import Watch, spend, watched
lazy from gong.checker.linearizability.search.lowering import OBSERVER, SLICE, Lowered
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.model import State
lazy from gong.checker.support.native_part import native_part
lazy from gong.checker.support.records import field_names, fields_of
lazy from gong.checker.values import Token

_MASK: Final = 2**64 - 1

_SAMPLES: Final = 32
"""The number of observed states in which an action may be tried to measure its amount."""

_AGREEING: Final = 3
"""The number of equal measurements after which an action counts as additive."""

_PATIENCE: Final = 5_000
_PATIENCE_MAX: Final = 300_000_000
"""The number of subsets that are tried without progress. The maximum takes several seconds.

`_PATIENCE` is multiplied by the numbers of completed operations and of unknown outcomes. If there are
few, the exhaustive search is likely to finish, so it starts sooner.
"""


class Guide(Struct, frozen=True):
    """The fingerprints of an additive object. The lists are indexed by class."""

    changes: list[int]
    """What the action adds to the fingerprint, or 0 if it changes nothing."""
    is_anchor: list[int]
    """1 if the action's result reveals the whole state."""
    wanted: list[int]
    """The fingerprint of that state."""


class AdditiveSearch:
    """The guided search of one object. It gives up at once if the object is not additive."""

    def __init__(self, problem: Problem, lowered: Lowered) -> None:
        self._problem, self._lowered = problem, lowered
        self.reached = 0
        """The first response that the search did not get past."""

    def slices(self) -> Iterator[SearchAccepted | None]:
        """Measure the amounts, and search until the patience runs out."""
        problem, lowered = self._problem, self._lowered
        if not lowered.live_count or (guide := guide_of(problem.table, lowered)) is None:
            return
        live = lowered.live_count
        patience = min(_PATIENCE_MAX, _PATIENCE * live * (1 + len(lowered.classes) - live))
        search = native_part("GuidedSearch")(
            live, lowered.classes, lowered.arrivals, guide.changes, guide.is_anchor, guide.wanted,
            _times(problem), fingerprint(problem.table.states[0]), patience,
        )  # fmt: skip
        has_ended = False
        while not has_ended:
            yield None
            try:
                with Watch(counts_steps=False) as watch:
                    has_ended, work_ns = search.advance(watch, 1000 * SLICE, problem.table.step)
            finally:
                self.reached = search.reached
            spend(work_ns // 1000 + 1)
        if self.reached == live:
            yield SearchAccepted(search.order())


def guide_of(table: TransitionTable, lowered: Lowered) -> Guide | None:
    """Measure the amounts of all actions. Return None if the object is not additive.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    if table.model.nondeterministic:
        return None
    # A guess may not be a state of the model at all, so guesses stay out of the search's table.
    declared, table = table.states, TransitionTable(table.model, table.actions, table.observers)
    revealed = []
    for kind, state in enumerate(watched(lowered.only_in)):
        if state < 0:
            revealed.append(_guessed(table, kind))
        else:
            revealed.append(table.number(declared[state]) if lowered.targets[kind] == state else -1)
    seen = list(dict.fromkeys(state for state in revealed if state >= 0))
    if not seen:
        return None
    samples = [*seen[:: max(1, len(seen) // _SAMPLES)], 0]
    changes = []
    for kind, state in enumerate(watched(revealed)):
        is_idle = state >= 0 or lowered.kinds[kind] == OBSERVER
        change = 0 if is_idle else _change(table, kind, samples)
        if change is None:
            return None
        changes.append(change)
    wanted = [fingerprint(table.states[state]) if state >= 0 else 0 for state in watched(revealed)]
    return Guide(changes, [int(state >= 0) for state in revealed], wanted)


def _times(problem: Problem) -> list[float]:
    """Return the time of each call since the first, in units of the median latency."""
    operations = problem.operations
    took = [o.return_time - o.call_time for o in watched(operations) if o.return_time is not None]
    unit = median(took) if took else 0
    first = min(operation.call_time for operation in watched(operations))
    return [(operation.call_time - first) / (unit or 1) for operation in watched(operations)]


def fingerprint(state: State) -> int:
    """Hash a state to 64 bits, such that changing a number in it by an amount adds a constant."""
    return _weighted(state) * _weight("scale") & _MASK


def _weighted(part: State) -> int:
    """Tuples are vectors, a pair of a name and a value is an entry of a map, and sets are sums."""
    if isinstance(part, int):
        return part
    if isinstance(part, Token):
        return _weighted(part.content)
    if isinstance(part, frozenset):
        return sum(_entry(item) for item in part)
    if not isinstance(part, tuple) and (fields := fields_of(part)) is not None:
        part = tuple(fields.values())
    if not isinstance(part, tuple):
        return _weight(repr(part))
    return sum(
        _entry(item) if _is_pair(item) and isinstance(item[0], str) else _at(place, item)
        for place, item in enumerate(part)
    )


def _is_pair(item: State) -> bool:
    return isinstance(item, tuple) and len(item) == 2


def _entry(item: State) -> int:
    return _at(repr(item[0]), item[1]) if _is_pair(item) else _hashed(repr(item))


def _at(place: int | str, item: State) -> int:
    return _weight(place) * _weighted(item)


def _hashed(name: int | str) -> int:
    """Unlike `hash`, this is the same in every process."""
    return int.from_bytes(blake2b(ascii(name).encode(), digest_size=8).digest()) | 1


_weight: Final = lru_cache(maxsize=4096)(_hashed)


def _guessed(table: TransitionTable, kind: int) -> int:
    """Return the state that a read returned, or -1 for any other action.

    If the model has no `only_in`, the result itself may be the state. That guess is tested, and a
    model that fails on it has merely been given something that is not one of its states.
    """
    output = table.actions[kind].output
    initial = table.states[0]
    if (names := field_names(type(initial))) is not None and isinstance(output, list | dict):
        fields = output if isinstance(output, dict) else dict(zip(names, output, strict=False))
        output = type(initial)(**fields) if fields.keys() == set(names) else None
    elif isinstance(initial, tuple) and isinstance(output, list | dict):
        output = tuple(sorted(output.items(), key=repr) if isinstance(output, dict) else output)
    if type(output) is not type(initial):
        return -1
    try:
        state = table.number(output)
        is_read = table.step(state, kind) == state
        return state if is_read and (state == 0 or table.step(0, kind) == IMPOSSIBLE) else -1
    except ModelError:
        return -1


def _change(table: TransitionTable, kind: int, samples: list[int]) -> int | None:
    """Return what an action adds to the fingerprint, or None if that depends on the state."""
    found: list[int] = []
    for state in samples:
        try:
            after = table.step(state, kind)
        except ModelError:
            return None  # the search reports it if the history can reach that state
        if after in (IMPOSSIBLE, state):
            continue
        found.append(fingerprint(table.states[after]) - fingerprint(table.states[state]) & _MASK)
        if found[-1] != found[0]:
            return None
        if len(found) == _AGREEING:
            break
    return found[0] if found else 0
