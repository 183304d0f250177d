"""Verify a violation of an ordinary class by following each entry of its object: the rule `ENTRIES`.

For each entry, the verifier keeps a set of *cases*: a value, with the running calls that have changed the entry and
those that could have left it as it was. It runs each call with every combination of the values of the entries that
the call reads, so the cases include what any linearization does to the entry. If a call returns and no case of some
entry has it, or no combination gives its result, then there is no linearization.

If many calls with unknown outcomes touch an entry, the step may ask to *count* them. A case then says how many have
changed the entry, and not which. Any of them may change it again while that number is below theirs, which allows every
real order and some others.

Watching says which entries a call reads. The verifier does not believe that alone: it repeats every run on a plain
object of the class that has nothing but those entries, and the first run of each call also on one that has other
entries too. The result and all changes must be the same, and the method must have had no way to recognise a stand-in.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from math import inf
from typing import Final

from gong.checker.models.watching.entries import ABSENT, Content, Escape, Place
lazy from gong.checker.limits import spend
lazy from gong.checker.model import UNKNOWN
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.watching.watcher import Effect, Watcher, reject_false_marks
lazy from gong.checker.support.shrink_steps import Step
lazy from gong.checker.verifier.items import Item

_OTHERS_MAX: Final = 24
"""The number of other entries in the second plain object. They are those that were used last."""

_ROUNDS_MAX: Final = 100
"""How often a call is run again after another has started. Values can grow for ever as they go back and forth."""

_NONE: Final = frozenset[int]()

type Case = tuple[Content, frozenset[int], frozenset[int]]
"""A value, the calls that have changed the entry, and the required calls that have had no chance to run."""

Changes = dict[Content, dict[Content, None]]
"""The values that one call can leave in one entry, for each value that it can find."""

_UNSEEN = sentinel("_UNSEEN")
"""In `Changes`, the call overwrites the entry without reading it."""


class UnsoundError(Exception):
    """The step proves nothing. The message says why."""


class TooLargeError(Exception):
    """An entry has too many cases, or a call too many combinations."""


def refute(
    items: Sequence[Item], reads: Sequence[Item], model: ClassModel, step: Step, most: int
) -> None:
    """Return if `items` have no linearization, and the deleted `reads` change nothing.

    Raises:
        UnsoundError: that could not be shown.
        TooLargeError: see there.
        ModelError: a method that is marked with `read_only` changes the object.
        LimitReached: see `gong.checker.limits`.
    """
    assert step.layout is not None
    try:
        watcher = Watcher(model, step.layout)
    except Escape:
        raise UnsoundError("the layout does not fit the initial object") from None
    entries = _Entries(watcher, most, inf if step.named_max is None else step.named_max)
    moments: list[tuple[float, bool, Item]] = [(one.call, True, one) for one in items]
    moments += [(one.end, False, one) for _, _, one in moments if one.end != inf]
    for _, is_call, item in sorted(moments, key=lambda moment: moment[0]):
        if is_call:
            entries.start(item)
        elif not entries.finish(item):
            break
    else:
        raise UnsoundError("each entry by itself has a valid order")
    for item in reads:  # only now are all kinds of value known
        if not watcher.is_read(item.action):
            raise UnsoundError(f"operation {item.index} may change the object")
    calls = [(one, False) for one in items] + [(one, True) for one in reads]
    calls.sort(key=lambda pair: pair[0].end if pair[0].is_required else pair[0].call)
    reject_false_marks(model, ((one.action, is_deleted) for one, is_deleted in calls))


class _Running:
    """A call that has started and not returned."""

    def __init__(self, item: Item) -> None:
        self.item: Final = item
        self.runs: dict[tuple[Content, ...], Place | Effect] = {}
        """For the values that the call has read so far, the next entry that it reads, or else its effect."""
        self.tried: dict[Place, dict[Content, None]] = {}
        self.changes: dict[Place, Changes] = {}
        self.always: set[Place] | None = None
        """The entries that every run with the recorded result has touched, or None if there was no such run."""


class _Entries:
    def __init__(self, watcher: Watcher, most: int, named_max: float) -> None:
        self._watcher, self._most, self._named_max = watcher, most, named_max
        self._unknown: dict[Place, dict[int, None]] = {}
        """The calls with unknown outcomes that have touched each entry. None of them ever leaves."""
        self._cases: dict[Place, list[Case]] = {}
        """The entry that was used last comes last."""
        self._users: dict[Place, dict[int, _Running]] = {}
        self._running: dict[int, _Running] = {}
        self._places: dict[int, list[Place]] = {}

    def start(self, item: Item) -> None:
        """Add the cases that the call makes possible, also through the other running calls."""
        if item.action.output is UNKNOWN and self._watcher.model.is_observer(item.action):
            return
        self._running[item.index] = call = _Running(item)
        self._places[item.index] = []
        todo = {item.index: call}
        for _ in range(_ROUNDS_MAX):
            places = dict.fromkeys(place for one in todo.values() for place in self._run(one))
            todo = {}
            for place in places:
                self._saturate(place)
                for index, other in self._users[place].items():
                    tried = other.tried.get(place)
                    if tried is not None and not self._values(place, index).keys() <= tried.keys():
                        todo[index] = other
            if not todo:
                return
        raise TooLargeError

    def finish(self, item: Item) -> bool:
        """Keep the cases in which the call has run. Return False if an entry has none."""
        call, own = self._running.pop(item.index), {item.index}
        if call.always is None:
            return False
        for place in self._places.pop(item.index):
            del self._users[place][item.index]
            cases = self._cases.pop(place)
            if place in call.always:
                cases = [case for case in cases if item.index not in case[2]]
            if not cases:
                return False
            self._cases[place] = [(v, changed - own, late - own) for v, changed, late in cases]
        return True

    def _use(self, place: Place, call: _Running) -> None:
        index, users = call.item.index, self._users.setdefault(place, {})
        if place not in self._cases:
            self._cases[place] = [(self._watcher.initial.get(place, ABSENT), _NONE, _NONE)]
        if index not in users:
            users[index] = call
            self._places[index].append(place)
            if call.item.is_required:
                self._cases[place] = [(v, c, late | {index}) for v, c, late in self._cases[place]]

    def _values(self, place: Place, index: int) -> dict[Content, None]:
        """Return the values that an entry can have before this call."""
        needed = counted if index in (counted := self._counted(place)) else [index]
        cases = self._cases[place]
        return {value: None for value, changed, _ in cases if not changed.issuperset(needed)}

    def _counted(self, place: Place) -> list[int]:
        """Return the calls that are only counted. In a case, the first n of them stand for any n."""
        unknown = self._unknown.get(place, ())
        return list(unknown) if len(unknown) > self._named_max else []

    def _run(self, call: _Running) -> list[Place]:
        """Find what the call can do with the present values. Return the entries for which that has changed."""
        changes: dict[Place, Changes] = {}
        fixed = self._watcher.fixed
        for effect in self._effects(call):
            if not effect.fits:
                continue
            touched = [place for place in effect.reads | effect.writes if place not in fixed]
            call.always = set(touched) if call.always is None else call.always.intersection(touched)
            for place in touched:
                before = effect.reads.get(place, _UNSEEN)
                after = effect.writes.get(place, before)
                changes.setdefault(place, {}).setdefault(before, {})[after] = None
        news = [place for place in changes if changes[place] != call.changes.get(place)]
        call.changes = changes
        for place in news:
            self._use(place, call)
            if call.item.action.output is UNKNOWN and not call.item.is_required:
                self._unknown.setdefault(place, {})[call.item.index] = None
        return news

    def _effects(self, call: _Running) -> Iterator[Effect]:
        """Yield the effect for each combination of values."""
        call.tried = {}

        def values(place: Place) -> dict[Content, None]:
            if place not in call.tried:
                self._use(place, call)
                call.tried[place] = self._values(place, call.item.index)
            return call.tried[place]

        todo: list[tuple[Content, ...]] = [()]
        count = 0
        while todo:
            count += 1
            if count > self._most:
                raise TooLargeError
            read = todo.pop()
            if read not in call.runs:
                given = iter(read)
                self._watch(call, lambda place: next(given, next(iter(values(place)))))  # noqa: B023 - used at once
            following = call.runs[read]
            if isinstance(following, Effect):
                yield following
            else:
                todo += [(*read, value) for value in values(following)]
        spend(4 * count)

    def _watch(self, call: _Running, read: Callable[[Place], Content]) -> None:
        watcher, item = self._watcher, call.item
        effect = watcher.run_faithfully(item.action, read)
        different = f"operation {item.index} has another effect on the plain class"
        if effect is None:
            raise UnsoundError(different)
        if effect.escape is not None:
            raise UnsoundError(f"operation {item.index} uses more than single entries")
        is_same = True
        if not call.runs:
            latest = islice(reversed(self._cases.items()), _OTHERS_MAX)
            is_same = watcher.is_repeatable(item.action, effect, {p: c[-1][0] for p, c in latest})
        before: tuple[Content, ...] = ()
        for place, value in effect.reads.items():
            if place not in watcher.fixed:
                is_same &= call.runs.setdefault(before, place) == place
                before = (*before, value)
        if not is_same or call.runs.setdefault(before, effect) is not effect:
            raise UnsoundError(different)

    def _saturate(self, place: Place) -> None:
        """Let the running calls take effect on one entry, in all orders.

        Of two cases that differ only in their optional calls and late calls, one with subsets of both suffices.
        """
        counted, calls = self._counted(place), list[tuple[int, Changes]]()
        pooled: Changes = {}
        for index, call in self._users[place].items():
            if index in counted:
                for before, afters in call.changes.get(place, {}).items():
                    pooled.setdefault(before, {}).update(afters)
            elif place in call.changes:
                calls.append((index, call.changes[place]))
        required = {index for index, call in self._users[place].items() if call.item.is_required}
        best: dict[tuple[Content, frozenset[int]], list[Case]] = {}
        todo = [
            (
                value,
                changed.difference(counted).union(counted[: len(changed.intersection(counted))]),
                late,
            )
            for value, changed, late in self._cases[place]
        ]
        for value, changed, late in todo:  # the list grows meanwhile
            unused = [(index, pooled) for index in counted if index not in changed][:1]
            options = [
                (index, after)
                for index, changes in calls + unused
                if index not in changed
                for after in (*changes.get(value, ()), *changes.get(_UNSEEN, ()))
            ]
            left = late and late.difference([index for index, after in options if after == value])
            rivals = best.setdefault((value, changed & required), [])
            if any(c <= changed and others <= left for _, c, others in rivals):
                continue
            rivals[:] = [one for one in rivals if not (changed <= one[1] and left <= one[2])]
            rivals.append((value, changed, left))
            todo += [(a, changed | {i}, left - {i}) for i, a in options if a != value]
            if len(todo) > self._most:
                raise TooLargeError
        spend(len(todo) * (2 + len(calls)))
        self._cases[place] = [case for rivals in best.values() for case in rivals]
