"""Check each key of a user's model by itself, if its source proves that each call touches only one key.

Such keys are separate objects, so the history has an order if and only if each key has one (locality: Herlihy & Wing
1990, theorem 1). No verdict rests on this module alone. The merged order is replayed on the whole model, and a
violation begins with the rule `VALUES`, which the verifier checks.

The live search first goes through all keys, but only as far as the earliest response at which it has been stuck. The
violation that is reported is therefore usually the first, as it is without the split.
"""

from bisect import bisect_left
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.budget import Meter
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.search.causes import explain_briefly
lazy from gong.checker.linearizability.search.lowering import NativeSearch
lazy from gong.checker.linearizability.search.prepare import Problem, restricted
lazy from gong.checker.linearizability.search.turns import Result
lazy from gong.checker.linearizability.search.wing_gong import (
    SearchAccepted,
    SearchStopped,
    SearchStuck,
)
lazy from gong.checker.linearizability.user_models.finders.live.search import LiveSearch
lazy from gong.checker.linearizability.user_models.provers.nearby import Nearby
lazy from gong.checker.linearizability.witness import interleave
lazy from gong.checker.models.locality import Key, Locality
lazy from gong.checker.rows import field, picked
lazy from gong.checker.support.progress import note_reached
lazy from gong.checker.support.shrink_steps import Rule, Step

_OPERATIONS_MIN: Final = 100
"""A search of a shorter history is quick anyway, and explains more."""

_BUNDLE: Final = 200
"""The live search takes rare keys together, about this many operations at once, because each start copies the object."""

_Numbers = list[int]
"""Some operations of the whole problem, in ascending order."""


def independent_keys(problem: Problem) -> list[_Numbers] | None:
    """Return the operations of each key, or None if the history is not worth splitting or cannot be split."""
    if len(problem.rows) < _OPERATIONS_MIN:
        return None
    model, actions = problem.table.model, problem.table.actions
    kinds = list(dict.fromkeys(problem.classes))
    live = problem.classes[: problem.live_count]
    samples = {actions[kind].f: actions[kind] for kind in live}  # these rule out most models
    if None in (Locality(model, samples.values()).keys or [None]):
        return None
    keys = Locality(model, (actions[kind] for kind in kinds)).keys
    if keys is None:
        return None
    key_of, parts = dict(zip(kinds, keys, strict=True)), dict[Key | None, _Numbers]()
    for number, kind in enumerate(watched(problem.classes)):
        parts.setdefault(key_of[kind], []).append(number)
    # A call without a key changes nothing, so no order needs one whose outcome is unknown.
    if None in parts and parts.pop(None)[0] < problem.live_count:
        return None
    return list(parts.values()) if len(parts) > 1 else None


class Split:
    """The search of one object by its keys."""

    def __init__(self, problem: Problem, keys: list[_Numbers]) -> None:
        self._problem, self._keys = problem, keys
        self._orders: list[_Numbers] = []
        self._placed = 0
        self._left: list[_Numbers] = []
        """The keys without an order, the likeliest to have a violation first."""
        self._ordered = problem.live_count
        """The first response that the live search has not got past."""

    def run(
        self,
        native: NativeSearch | None,
        meter: Meter,
        search: Callable[[Problem, Meter], Result | SearchStopped],
    ) -> SearchAccepted | Refuted | SearchStopped:
        """Decide the object. `search` decides a key that the live search has left."""
        try:
            if found := self._search_live(native) or self._search_left(meter, search):
                return found
            calls = field(self._problem.rows, "call")
            return SearchAccepted(interleave((one, picked(calls, one)) for one in self._orders))
        except LimitReached as why:
            return SearchStopped(str(why), len(self._problem.rows))

    def _search_live(self, native: NativeSearch | None) -> Refuted | None:
        refuted = None
        for bundle in _bundles(self._keys):
            numbers = sorted(number for key in bundle for number in key)
            part = restricted(self._problem, numbers)
            live = LiveSearch(part, Nearby(native, part).refute)
            until = bisect_left(numbers, self._ordered)
            found = live.run(until)
            if isinstance(found, SearchAccepted):
                self._keep(numbers, found)
                continue
            self._left += bundle
            if live.reached < until:
                self._ordered = stuck = numbers[live.reached]
                self._left.insert(0, self._left.pop(_place_of(stuck, bundle) - len(bundle)))
            refuted = found or refuted
        return refuted

    def _search_left(
        self, meter: Meter, search: Callable[[Problem, Meter], Result | SearchStopped]
    ) -> Refuted | SearchStopped | None:
        """Give each key half of the remaining time, and what is left then to those that have used up theirs."""
        share, stopped = Meter(meter.as_budget()), list[tuple[_Numbers, SearchStopped]]()
        for todo in (self._left, (numbers for numbers, _ in stopped)):
            keys, earlier = list(todo), stopped[:1]
            stopped.clear()
            for position, numbers in enumerate(keys):
                if (why := meter.exhausted()) is not None:
                    return self._stopped(why, [*earlier, *stopped], is_only=False)
                part = restricted(self._problem, numbers)
                share.share(min(2, len(keys) - position))
                found = _within(share, part, search)
                if isinstance(found, SearchAccepted):
                    self._keep(numbers, found)
                elif isinstance(found, SearchStopped):
                    stopped.append((numbers, found))
                else:
                    return _on_whole_object(found, part)
            if not stopped or meter.exhausted() is not None:
                break
        if not stopped:
            return None
        return self._stopped(stopped[0][1].why, stopped, is_only=len(stopped) == 1)

    def _keep(self, numbers: _Numbers, found: SearchAccepted) -> None:
        self._orders.append([numbers[one] for one in found.order])
        self._placed += len(found.order)
        note_reached(self._placed)

    def _stopped(
        self, why: str, stopped: list[tuple[_Numbers, SearchStopped]], *, is_only: bool
    ) -> SearchStopped:
        """Name a response before which all keys have an order. `is_only` says that one key is left."""
        if not stopped:
            return SearchStopped(why, self._ordered)
        numbers, found = next((one for one in stopped if one[1].suspicion), stopped[0])
        event = numbers[found.event] if is_only and found.event < len(numbers) else self._ordered
        return structs.replace(found, why=why, event=event)


def _bundles(keys: list[_Numbers]) -> list[list[_Numbers]]:
    """Keys that begin at the same time get different bundles, so that few operations of a bundle overlap."""
    rare = [key for key in keys if len(key) < _BUNDLE]
    count = min(len(rare), -(-sum(map(len, rare)) // _BUNDLE))
    return [[key] for key in keys if len(key) >= _BUNDLE] + [rare[n::count] for n in range(count)]


def _place_of(number: int, keys: list[_Numbers]) -> int:
    return next(place for place, key in enumerate(keys) if number in key)


def _within(
    meter: Meter, part: Problem, search: Callable[[Problem, Meter], Result | SearchStopped]
) -> Result | SearchStopped:
    try:
        with limited(meter):
            return search(part, meter)
    except LimitReached as why:
        return SearchStopped(str(why), 0)


def _on_whole_object(found: SearchStuck | Refuted, part: Problem) -> Refuted:
    """Add the step that deletes the other keys."""
    values = Step(rule=Rule.VALUES, keep=tuple(sorted(field(part.rows, "index"))))
    if isinstance(found, SearchStuck):  # its states lack the other keys, so they are not shown
        found = explain_briefly(part, SearchStuck(found.event, []))
    proof = found.counterexample
    if proof.steps:
        proof = replace(proof, steps=(proof.steps[0], values, *proof.steps[1:]))
    elif values not in proof.window:
        window = proof.window or (Step(rule=Rule.UNTIL, operation=proof.operation),)
        proof = replace(proof, window=(values, *window))
    return structs.replace(found, counterexample=proof)
