"""Check sets that are read whole, by deriving precedence constraints between reads and changes.

A read shows whether each element was present. If the changes (adds and removes) of an element have
only one possible order, that places the read between two of them. Together with real time, these
constraints are exact: any order that satisfies them produces every result, and such an order exists
iff they are acyclic. Apart from the reads, the elements are independent (Herlihy and Wing 1990,
theorem 1).

The changes of an element have only one possible order if:

- it is only added: at most one add can succeed, and among adds with unknown outcome the first is
  enough;
- it is only removed, for the same reason;
- no two adds are concurrent and no two removes are, because adds and removes must alternate. An add
  with unknown outcome is concurrent with all later ones.

Otherwise, or if a long observer fits between several pairs of changes, the constraints are necessary
but not sufficient. A cycle still refutes the history, and a linearization is sought heuristically. An
observer with a choice stays where the other constraints put it, and moves to the nearest valid position
if that one is invalid. If this fails, `gong.checker.linearizability.specialized.set.schedule` tries
another heuristic, and if that fails too, the history is declined.

Most elements do not change during a given read, and are compared with the expected contents in one
set operation. Only the others are examined individually. The cost is O(n log n), plus the total
length of all reads, plus the number of changes concurrent with each read.
"""

from bisect import bisect_left
from collections.abc import Hashable
from heapq import heapify, heappop, heappush
from itertools import accumulate, pairwise
from typing import Final

from msgspec import Struct

lazy from gong.checker.explain.findings import Element
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.linearizability.specialized.set.evidence import (
    Link,
    elements_of,
    kind_of,
    of_cycle,
    of_element,
    of_repetition,
    uses_of,
)
lazy from gong.checker.linearizability.specialized.set.schedule import schedule
lazy from gong.checker.linearizability.specialized.toggles import ToggleKind, decide
lazy from gong.checker.model import Model
lazy from gong.checker.values import token
lazy from gong.history import Operation

_LOOKED_AT_MAX: Final = 1_000_000
"""The limit on elements times reads examined individually: about a second and 100 MB."""

_ROUNDS_MAX: Final = 20
"""The number of rounds of moving observers. Each costs one sort, or more if it finds a cycle."""

_FLIPS_MAX: Final = 3
"""The number of times that one observer may move to the other side of a pair of changes."""


class SetReads:
    """The engine for `set` with reads of the whole set."""

    name = "set"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if each element's changes have one possible order, and otherwise try to."""
        return _SetCheck(part, model).decide()


class _Timeline(Struct, eq=False, gc=False):
    """The changes of one element, in the only possible order."""

    was_there: bool
    changes: list[int]
    """The changes, as positions in the object's history. Each one toggles the element."""
    calls: list[int]
    """The earliest rank at which each change can take effect, non-decreasing."""
    ends: list[int]
    """The latest rank at which each change can take effect, non-decreasing."""

    def is_there_after(self, changes: int) -> bool:
        """Return whether the element is present after that many changes."""
        return self.was_there is (changes % 2 == 0)


class _Choice(Struct, gc=False):
    """An observer that may follow anywhere from `first` to `last` changes of an element."""

    place: int
    element: Hashable
    is_there: bool
    """Whether it saw the element."""
    first: int
    last: int


class _Contradiction(Exception):
    """The operations on one element have no linearization."""

    def __init__(self, element: Hashable) -> None:
        super().__init__(element)
        self.element = element


class _SetCheck:
    def __init__(self, part: list[Operation], model: Model) -> None:
        self._part = part
        self._model = model
        self._initial: frozenset[Hashable] = frozenset(model.initial)
        self._kinds: list[ToggleKind | None] = [
            None if operation.f == "read" else kind_of(operation) for operation in watched(part)
        ]
        """The kind of each operation; None for a read, or a `contains` with unknown outcome."""
        self._elements: list[Hashable] = [token(operation.value) for operation in watched(part)]
        self._timelines: dict[Hashable, _Timeline] = {}
        self._left_out: set[int] = set()
        """The positions of the operations with unknown outcome that are assumed to have no effect.
        """
        self._links: dict[int, list[Link]] = {}
        """Maps an operation's position to the operations that must precede it."""
        self._tangled: dict[Hashable, None] = {}
        """Elements whose changes have several possible orders."""
        self._open: list[_Choice] = []
        """Observers that fit between several pairs of changes."""
        self._last_cycle: list[Link] = []
        self._is_partial = False
        """Whether the links alone are insufficient to guarantee a valid order."""
        self._seen: set[Hashable] = set()
        """The elements that some operation observed as present."""
        self._changing: dict[Hashable, int] = {}
        """The number of changes in flight for each element that has any."""
        self._there: set[Hashable] = set(self._initial)
        """The elements that are present and have no change in flight."""
        self._changed: list[tuple[int, Hashable]] = []
        """The response rank and the element of each completed change."""

    def decide(self) -> Accepted | Refuted | Declined:
        part, model = self._part, self._model
        for read in watched(part):
            if read.f == "read" and read.return_ is not None:
                elements = elements_of(read.output)
                if len(elements) < len(read.output):
                    return of_repetition(read, model)
                self._seen |= elements
        try:
            self._order_changes()
            self._sweep()
        except _Contradiction as found:
            return of_element(part, model, found.element)
        order: list[int] | Refuted | Declined | None = self._order()
        if isinstance(order, list) and self._is_partial:
            settled = None if self._tangled else self._settle(order)
            order = settled or schedule(part, self._initial)
        if order is None:
            return Declined("an element's changes are concurrent with other changes or with reads")
        return self._accepted(order) if isinstance(order, list) else order

    def _accepted(self, order: list[int]) -> Accepted:
        return Accepted([self._part[place].index for place in watched(order)])

    # Order the changes of each element.

    def _order_changes(self) -> None:
        changes: dict[Hashable, tuple[list[int], list[int]]] = {}
        for place, kind in enumerate(watched(self._kinds)):
            if kind is ToggleKind.IS_UP:
                self._seen.add(self._elements[place])
            elif kind is ToggleKind.UP or kind is ToggleKind.DOWN:
                both = changes.setdefault(self._elements[place], ([], []))
                both[kind is ToggleKind.DOWN].append(place)
        for element, (ups, downs) in watched(changes.items()):
            first, second = (downs, ups) if element in self._initial else (ups, downs)
            for _ in range(2):
                second = self._without_idle(second, len(first))
                first = self._without_idle(first, len(second) + 1)
            if not first and not second:
                continue  # all had unknown outcomes, and none can have taken effect
            if not second:
                self._add_timeline(element, self._only_one(element, first))
            elif not first or (self._are_sequential(first) and self._are_sequential(second)):
                self._add_timeline(element, self._alternating(element, first, second))
            else:
                self._tangled[element] = None
        if self._tangled:
            self._is_partial = True
            self._check_ambiguous_elements()

    def _without_idle(self, places: list[int], most: int) -> list[int]:
        """Keep at most `most` changes by dropping the latest ones with unknown outcome."""
        if len(places) <= most:
            return places
        part = self._part
        done = [place for place in places if part[place].return_ is not None]
        crashed = [place for place in places if part[place].return_ is None]
        crashed.sort(key=lambda place: part[place].call)
        left = max(0, most - len(done))
        self._left_out.update(crashed[left:])
        return sorted([*done, *crashed[:left]])

    def _only_one(self, element: Hashable, places: list[int]) -> list[int]:
        """Choose among changes that nothing undoes, of which only one can have taken effect."""
        if len(places) == 1 and self._part[places[0]].return_ is not None:
            return places
        done = [place for place in places if self._part[place].return_ is not None]
        if len(done) > 1:
            raise _Contradiction(element)
        if not done and (element in self._seen or element in self._initial):
            done = [min(places, key=lambda place: self._part[place].call)]
        self._left_out.update(place for place in places if place not in done)
        return done

    def _are_sequential(self, places: list[int]) -> bool:
        places.sort(key=lambda place: self._part[place].call)
        return all(end(self._part[one]) < self._part[next_].call for one, next_ in pairwise(places))

    def _alternating(self, element: Hashable, first: list[int], second: list[int]) -> list[int]:
        changes: list[int] = []
        turns = (first, second)
        while len(changes) // 2 < len(turns[len(changes) % 2]):
            changes.append(turns[len(changes) % 2][len(changes) // 2])
        beyond = set(first).union(second).difference(changes)
        if any(self._part[place].return_ is not None for place in beyond):
            raise _Contradiction(element)
        self._left_out |= beyond
        return changes

    def _add_timeline(self, element: Hashable, changes: list[int]) -> None:
        part = self._part
        if len(changes) == 1:  # the common case
            only = part[changes[0]]
            was_there = element in self._initial
            self._timelines[element] = _Timeline(was_there, changes, [only.call], [end(only)])
            return
        for one, following in pairwise(changes):
            if end(part[one]) > part[following].call:
                self._link(one, following, element)
        calls = list(accumulate((part[place].call for place in changes), max))
        ends = list(accumulate((end(part[place]) for place in reversed(changes)), min))[::-1]
        if any(call > last for call, last in zip(calls, ends, strict=True)):
            raise _Contradiction(element)
        self._timelines[element] = _Timeline(element in self._initial, changes, calls, ends)

    def _check_ambiguous_elements(self) -> None:
        """Check each element with several possible orders separately. This can only refute."""
        self._there.difference_update(self._tangled)
        if len(self._tangled) * self._kinds.count(None) > _LOOKED_AT_MAX:
            return
        for element, uses in watched(uses_of(self._part, self._tangled).items()):
            is_up, thing = element in self._initial, Element(element)
            if isinstance(decide(uses, is_up=is_up, model=self._model, thing=thing), Refuted):
                raise _Contradiction(element)

    # Place the observers between the changes.

    def _sweep(self) -> None:
        """Scan the history in time order, and place each observer at its response."""
        part = self._part
        events = [(o.call, place) for place, o in enumerate(part) if place not in self._left_out]
        events += [
            (o.return_, place) for _, place in events if (o := part[place]).return_ is not None
        ]
        events.sort()
        for rank, place in watched(events):
            kind, element = self._kinds[place], self._elements[place]
            is_call = rank == part[place].call
            if kind is not None and element in self._tangled:
                continue
            if kind is ToggleKind.UP or kind is ToggleKind.DOWN:
                if is_call:
                    self._changing[element] = self._changing.get(element, 0) + 1
                    self._there.discard(element)
                else:
                    self._end_change(element, rank)
            elif is_call:
                continue
            elif part[place].f == "read":
                self._place_read(place)
            elif kind is not None:
                self._place(place, element, is_there=kind is ToggleKind.IS_UP)

    def _end_change(self, element: Hashable, rank: int) -> None:
        self._changed.append((rank, element))
        self._changing[element] -= 1
        if not self._changing[element]:
            del self._changing[element]
            timeline = self._timelines[element]
            if timeline.is_there_after(bisect_left(timeline.ends, rank + 1)):
                self._there.add(element)

    def _place_read(self, place: int) -> None:
        read = self._part[place]
        seen = elements_of(read.output)
        seen.difference_update(self._tangled)
        unsure = dict.fromkeys(self._changing)
        for rank, element in reversed(self._changed):
            if rank < read.call:
                break
            unsure[element] = None
        wrong = (seen ^ self._there) - unsure.keys()
        if wrong:
            raise _Contradiction(min(wrong, key=repr))  # a deterministic choice
        for element in unsure:
            self._place(place, element, is_there=element in seen)

    def _place(self, place: int, element: Hashable, *, is_there: bool) -> None:
        """Place an observer between two changes of the element."""
        operation, timeline = self._part[place], self._timelines.get(element)
        if timeline is None:
            if is_there is not (element in self._initial):
                raise _Contradiction(element)
            return
        first = bisect_left(timeline.ends, operation.call)
        last = bisect_left(timeline.calls, end(operation))
        if timeline.is_there_after(first) is not is_there:
            first += 1
        if first > last:
            raise _Contradiction(element)
        if first + 2 <= last:
            self._open.append(_Choice(place, element, is_there, first, last))
            self._is_partial = True
            return
        self._put(place, element, timeline, first)
        while first > 0 and timeline.ends[first - 1] == FOREVER:
            # An observed change with unknown outcome took effect by now, so treat it as completed.
            first -= 1
            timeline.ends[first] = end(operation)
            if self._part[timeline.changes[first]].return_ is None:
                self._end_change(element, end(operation))

    def _put(self, place: int, element: Hashable, timeline: _Timeline, after: int) -> None:
        """Constrain the observer to follow exactly `after` changes of the element."""
        operation = self._part[place]
        if after > 0 and timeline.ends[after - 1] > operation.call:
            self._link(timeline.changes[after - 1], place, element)
        if after < len(timeline.changes) and timeline.calls[after] < end(operation):
            self._link(place, timeline.changes[after], element)

    def _link(self, before: int, after: int, element: Hashable) -> None:
        self._links.setdefault(after, []).append(Link(before, element))

    # Order all operations.

    def _order(self) -> list[int] | Refuted | Declined:
        """Sort the operations topologically by the links and real time, or report a cycle."""
        part, links = self._part, self._links
        waits = [0] * len(part)
        followers: dict[int, list[int]] = {}
        for after, found in links.items():
            waits[after] = len(found)
            for link in found:
                followers.setdefault(link.before, []).append(after)
        places = [
            place
            for place, operation in enumerate(watched(part))
            if place not in self._left_out
            and (operation.return_ is not None or operation.f in ("add", "remove"))
        ]
        is_done = [True] * len(part)
        for place in places:
            is_done[place] = False
        ready = [(part[place].call, place) for place in places if not waits[place]]
        heapify(ready)
        returns = sorted((end(part[place]), place) for place in places)
        order: list[int] = []
        first = 0
        for _ in watched(range(len(places))):
            while is_done[returns[first][1]]:
                first += 1
            if not ready or ready[0][0] > returns[first][0]:
                cycle = self._last_cycle = self._cycle(returns[first][1], is_done)
                return of_cycle(part, self._model, cycle)
            place = heappop(ready)[1]
            is_done[place] = True
            order.append(place)
            for after in followers.get(place, ()):
                waits[after] -= 1
                if not waits[after]:
                    heappush(ready, (part[after].call, after))
        return order

    def _settle(self, order: list[int]) -> list[int] | None:
        """Repair `order` by moving each observer that has a choice and is in an invalid position.

        If that creates a cycle, one such observer on the cycle moves to the other side.
        """
        certain = {after: tuple(links) for after, links in watched(self._links.items())}
        chosen: dict[int, int] = {}
        """For each choice made, the number of changes that the observer follows."""
        by_use = {(one.place, one.element): n for n, one in enumerate(watched(self._open))}
        flipped: dict[int, int] = {}
        for _ in range(_ROUNDS_MAX):
            moved = self._misplaced(order, chosen)
            if not moved:
                return order
            chosen.update(moved)
            while True:
                self._links = {after: list(links) for after, links in watched(certain.items())}
                for number, after in watched(chosen.items()):
                    one = self._open[number]
                    self._put(one.place, one.element, self._timelines[one.element], after)
                found = self._order()
                if isinstance(found, list):
                    break
                in_cycle = self._in_cycle(by_use).intersection(chosen)
                if not in_cycle:
                    return None
                number = min(in_cycle, key=lambda number: (flipped.get(number, 0), number))
                flipped[number] = flipped.get(number, 0) + 1
                if flipped[number] > _FLIPS_MAX:
                    return None
                one, after = self._open[number], chosen[number]
                chosen[number] = after - 2 if after - 2 >= one.first else after + 2
                if chosen[number] > one.last:
                    return None
            order = found
        return None

    def _in_cycle(self, by_use: dict[tuple[int, Hashable], int]) -> set[int]:
        """Return the choices that may have caused the last cycle."""
        cycle = self._last_cycle
        uses = {
            (place, element)
            for at, link in enumerate(cycle)
            for place in (link.before, cycle[at - 1].before)
            for element in (link.element, cycle[at - 1].element)
        }
        return {by_use[use] for use in uses if use in by_use}

    def _misplaced(self, order: list[int], chosen: dict[int, int]) -> dict[int, int]:
        """Map each misplaced observer's choice to the number of changes that it should follow."""
        at = {place: position for position, place in enumerate(watched(order))}
        moved: dict[int, int] = {}
        for number, one in enumerate(watched(self._open)):
            if number in chosen:
                continue
            timeline, here = self._timelines[one.element], at[one.place]
            changes = [at[place] for place in timeline.changes]
            before = bisect_left(changes, here)
            if timeline.is_there_after(before) is one.is_there:
                continue
            ways = [n for n in (before - 1, before + 1) if one.first <= n <= one.last]
            # Move the observer before the previous change or after the next, whichever is nearer.
            moved[number] = min(ways, key=lambda n: abs(here - changes[min(n, before)]))
        return moved

    def _cycle(self, stuck: int, is_done: list[bool]) -> list[Link]:
        """Return a cycle of constraints among the operations that are not yet ordered.

        `stuck` has the earliest response among them. Following its predecessors leads back to
        itself, or to an operation that it precedes in real time.
        """
        way = self._path_back(stuck, end(self._part[stuck]), is_done)
        visited: set[int] = set()
        while way is None:  # the cycle lies further back, among the predecessors
            visited.add(stuck)
            stuck = next(link.before for link in self._links[stuck] if not is_done[link.before])
            if stuck in visited:
                way = self._path_back(stuck, FOREVER, is_done)
        return way

    def _path_back(self, stuck: int, last: int, is_done: list[bool]) -> list[Link] | None:
        """Return the shortest path to `stuck` from itself or an operation invoked after `last`."""
        found: dict[int, Link] = {}
        """Maps an operation to the next one on the path to `stuck`, and the element linking them.
        """
        todo = [stuck]
        for place in todo:
            for link in self._links.get(place, ()):
                if is_done[link.before] or link.before in found:
                    continue
                found[link.before] = Link(place, link.element)
                if link.before == stuck or self._part[link.before].call > last:
                    return _cycle_through(link.before, stuck, found)
                todo.append(link.before)
        return None


def _cycle_through(place: int, stuck: int, found: dict[int, Link]) -> list[Link]:
    """Return the cycle through `place` and `stuck`. Each link's element leads to the next link."""
    way = []
    while True:
        following = found[place]
        way.append(Link(place, following.element))
        place = following.before
        if place == stuck:
            return way if way[0].before == stuck else [*way, Link(stuck, None)]
