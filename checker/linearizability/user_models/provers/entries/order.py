"""Search for an order of the whole object, and take only steps after which each entry can get to the end.

If no call touches two entries, this search never goes back. It is free to miss an order, and what it finds is
replayed. Calls take effect just in time, as in `gong.checker.linearizability.search.wing_gong`.
"""

from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from msgspec import Struct

lazy from gong.checker.limits import spend
lazy from gong.checker.linearizability.user_models.provers.entries.calls import Call, Event
lazy from gong.checker.linearizability.user_models.provers.entries.outlook import Outlook
lazy from gong.checker.linearizability.user_models.provers.entries.sweep import Sweep
lazy from gong.checker.models.classes.model import is_match
lazy from gong.checker.models.classes.snapshots import Snapshot, restored, snapshot
lazy from gong.checker.models.watching.entries import ABSENT, Content, Place

_STEP_WORK: Final = 40


class _Step(Struct):
    call: Call
    undo: dict[Place, Content]
    """The earlier contents of the entries that the call has changed."""
    replaces: _Step | None
    """The earlier step in which the same call could have run without changing anything."""
    after: Snapshot | None = None
    """The plain object after the step, if a read of many entries has needed it."""


class OrderSearch:
    """A depth-first search, which changes one state and undoes the changes."""

    def __init__(self, sweep: Sweep, events: Sequence[Event]) -> None:
        self._sweep, self._events = sweep, events
        self._outlooks = {place: Outlook(place, one) for place, one in sweep.entries.items()}
        self._pending: list[list[Call]] = []
        pending: list[Call] = []
        for event in events:
            self._pending.append(pending := pending + event.started)
            pending = [one for one in pending if one is not event.ended]
        self._state, self._hash = dict(sweep.watcher.initial), 0
        self._path: list[_Step] = []
        self._placed: dict[Call, _Step] = {}
        self._writes: dict[Call, dict[Place, Content]] = {}
        self._visited: set[Hashable] = set()
        self._misfits: set[tuple[Call, int]] = set()
        self.reached = 0
        """The number of the last event that the search has got to."""

    def steps(self) -> Iterator[list[int] | None]:
        """Yield None after each step, and at last the indices of an order. End without one if there is none."""
        self._place_reads(self._pending[0])
        stack = [self._moves(0)]
        while stack:
            spend(_STEP_WORK)
            event = next(stack[-1], None)
            if event is None:
                stack.pop()
            elif event == len(self._events):
                yield [s.call.operation.index for s in self._path if self._placed[s.call] is s]
                return
            else:
                self.reached = max(self.reached, event)
                stack.append(self._moves(event))
            yield None

    def _moves(self, event: int) -> Iterator[int]:
        """Make each move in turn, yield the event after it, and undo it."""
        pending, ended = self._pending[event], self._events[event].ended
        marks = bytes([(one in self._placed) + (one in self._writes) for one in pending])
        if (name := (event, self._hash, marks)) in self._visited:
            return
        self._visited.add(name)
        length = len(self._path)
        if (ended.is_optional or ended in self._placed) and self._is_viable(event + 1, ended):
            if event + 1 < len(self._events):
                self._place_reads(self._events[event + 1].started)
            yield event + 1
            self._undo(length)
            if ended in self._writes:
                return  # the other calls can as well take effect later
        for call in self._candidates(pending, ended):
            if call not in self._writes and self._apply(call):
                self._place_reads(pending)
                if self._is_viable(event, call):
                    yield event
                self._undo(length)

    def _candidates(self, pending: list[Call], ended: Call) -> Iterator[Call]:
        """Yield the call that ends, and then those that may have to precede it, the optional ones last."""
        yield ended
        touched, ignored = self._sweep.touched, self._sweep.ignored
        others = [one for one in pending if one is not ended and one not in ignored]
        related = others
        if all(one in self._placed or one.is_optional for one in pending if one in ignored):
            places, related = set(touched[ended]), []
            while linked := [one for one in others if not places.isdisjoint(touched[one])]:
                related += linked
                others = [one for one in others if one not in linked]
                places.update(*(touched[one] for one in linked))
        yield from sorted(related, key=lambda one: (one.is_optional, one.operation.return_ or 0))

    def _is_viable(self, event: int, call: Call) -> bool:
        return all(
            self._outlooks[place].allows(
                event, self._state.get(place, ABSENT), self._placed, self._writes
            )
            for place in self._sweep.touched[call]
        )

    def _changes(self, call: Call) -> dict[Place, Content] | None:
        """Return what a call would change, or None if it would not give its result."""
        if call in self._sweep.ignored:
            return {} if not call.is_optional and self._fits_plain_object(call) else None
        effect, state = call.behaviour.outcome_in(self._state).effect, self._state
        if not effect.fits:
            return None
        return {p: one for p, one in effect.writes.items() if state.get(p, ABSENT) != one}

    def _apply(self, call: Call) -> bool:
        if changes := self._changes(call):
            self._push(call, changes)
        return bool(changes)

    def _place_reads(self, calls: list[Call]) -> None:
        """Place the calls that change nothing here. Each may still move to a place at which it does."""
        for call in calls:
            if not call.is_optional and call not in self._placed and self._changes(call) == {}:
                self._push(call, {})

    def _push(self, call: Call, changes: dict[Place, Content]) -> None:
        step = _Step(call, self._change(changes), self._placed.get(call))
        self._path.append(step)
        self._placed[call] = step
        if changes:
            self._writes[call] = changes

    def _undo(self, length: int) -> None:
        while len(self._path) > length:
            step = self._path.pop()
            self._change(step.undo)
            self._writes.pop(step.call, None)
            if step.replaces is None:
                del self._placed[step.call]
            else:
                self._placed[step.call] = step.replaces

    def _change(self, changes: dict[Place, Content]) -> dict[Place, Content]:
        before = {place: self._state.get(place, ABSENT) for place in changes}
        for place, content in changes.items():
            self._hash ^= _hash_of(place, before[place]) ^ _hash_of(place, content)
        self._state.update(changes)
        return before

    def _fits_plain_object(self, call: Call) -> bool:
        """Run a read of many entries on the plain object, which also has their order and the tallies."""
        if (call, self._hash) in self._misfits:
            return False
        model, action, start = self._sweep.watcher.model, call.behaviour.action, len(self._path)
        while start and self._path[start - 1].after is None:
            start -= 1
        state = self._path[start - 1].after if start else model.created
        assert state is not None
        spend(_STEP_WORK + len(state.data) // 10 + 10 * (len(self._path) - start))
        value = restored(state)
        for step in self._path[start:]:
            model.call(value, step.call.behaviour.action)
        if start < len(self._path):
            self._path[-1].after = snapshot(value)
        if is_match(model.call(value, action), action.output):
            return True
        self._misfits.add((call, self._hash))
        return False


def _hash_of(place: Place, content: Content) -> int:
    """Return a hash whose bits are mixed well. Those of tuples of small numbers would often cancel out."""
    return hash(f"{hash(place)} {content if type(content) is int else hash(content)}")
