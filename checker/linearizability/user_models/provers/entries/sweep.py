"""Follow the contents that each entry can have, from one event to the next.

A *configuration* of an entry is its content, the pending calls that have changed it, and those that have *had their
turn*: that have changed it, or could have run at some moment without changing it. Each entry has its own
configurations. A pending call is tried with every combination of the contents of the entries that it reads, and
each entry then takes its part of the effect independently of the others.

Invariant: take any order of the calls so far that respects real time and gives the recorded results. What it does
to one entry is among that entry's configurations. The converse holds only if no call touches two entries. So an
entry without a configuration proves a violation, but a sweep that gets to the end proves nothing.

With n calls of unknown outcome, an entry can have 2^n sets of those that are used up. A sweep may *count* them instead:
it remembers only how many are, and lets any of them be the next. That adds configurations, so the invariant holds.
"""

from collections import deque
from collections.abc import Sequence
from math import inf
from typing import Final

from msgspec import Struct

from gong.checker.models.watching.entries import ABSENT, Content, Escape, Place
lazy from gong.checker.limits import spend
lazy from gong.checker.linearizability.user_models.provers.entries.calls import (
    ANY,
    Call,
    Event,
    Outcome,
)
lazy from gong.checker.models.watching.watcher import Watcher

_ATTEMPTS_MAX: Final = 40
"""How often one event may try a call. Two calls that compute each other's entries could go on for ever."""

_READ_MAX: Final = 200
"""A read with more combinations than this is left out, like one that escapes."""

_SETS_SHARE: Final = 10
"""One node may have a tenth of the configurations. Each new one is compared with all of them, which is quadratic."""

Moves = dict[Content, dict[Content, None]]
"""What one call can do to one entry: the contents after it, for each content before it or for `ANY`."""

type Node = tuple[Content, int]
"""A content, and the bits of the required calls that have changed the entry."""

type Edges = tuple[int, list[tuple[int, bool, Content]]]
"""From one content: the bits of the calls that can leave it as it is, and each change, with the call's bit and
whether that call is optional."""


class TooManyError(Exception):
    """The entries are not separate enough."""


class Stage(Struct):
    """One entry between two events of calls that touch it."""

    end: int
    """The number of the event that ends the stage."""
    ended: Call
    is_needed: bool
    """Whether that call must have had its turn. It need not if it can do without this entry."""
    bits: dict[Call, int]
    carried: int
    """The bits of the calls that had touched the entry before the stage."""
    nodes: list[Node]
    moves: list[tuple[int, bool, Moves]]


def edges_from(content: Content, moves: Sequence[tuple[int, bool, Moves]]) -> Edges:
    """Return what the calls can do to an entry with this content."""
    keeping, changes = 0, []
    for bit, is_optional, table in moves:
        for before in (content, ANY):
            for after in table.get(before, ()):
                if after != content:
                    changes.append((bit, is_optional, after))
                elif not is_optional:
                    keeping |= bit
    return keeping, changes


def add_minimal(masks: list[int], mask: int) -> bool:
    """Add a set of bits to a list of minimal ones. Return False if the list has a subset of it."""
    for other in masks:
        if not other & ~mask:
            return False
    masks[:] = [other for other in masks if mask & ~other]
    masks.append(mask)
    return True


class Entry:
    """The configurations of one entry. Each pending call that touches it has a bit."""

    def __init__(self, content: Content, named_max: float) -> None:
        self._named_max = named_max
        self.counted = 0
        """The bits of the optional calls, if there are too many to name. The lowest n stand for any n."""
        self.handicaps: dict[Node, list[int]] = {(content, 0): [0]}
        """For each node, the minimal sets of required calls that have not had their turn, together with optional
        calls that are used up. A configuration with a subset of these can do all that one with the set can."""
        self.bits: dict[Call, int] = {}
        self.moves: dict[Call, Moves] = {}
        self.readers: dict[Call, dict[Content, None]] = {}
        """The contents with which each call that reads the entry was last tried."""
        self.stages: list[Stage] = []
        self._replaced: list[tuple[int, bool, Moves]] = []
        self._carried = 0

    def contents_for(self, call: Call) -> dict[Content, None]:
        """Return the contents that the call can find. It does not find its own change."""
        bit = self.bits.get(call, 0)
        if not call.is_optional:
            return {content: None for content, changed in self.handicaps if not changed & bit}
        if bit & self.counted:
            counted, nodes = self.counted, self.handicaps.items()
            return {node[0]: None for node, masks in nodes for mask in masks if counted & ~mask}
        return {
            node[0]: None
            for node, masks in self.handicaps.items()
            if not masks[0] & bit or not all(mask & bit for mask in masks)
        }

    def offer(self, call: Call, moves: Moves) -> bool:
        """Say what a call can do now. Return whether that is news."""
        if call not in self.bits:
            taken = sum(self.bits.values())
            self.bits[call] = bit = ~taken & (taken + 1)
            if not call.is_optional:
                self.handicaps = {n: [m | bit for m in ms] for n, ms in self.handicaps.items()}
            elif (
                len(optional := [b for c, b in self.bits.items() if c.is_optional])
                > self._named_max
            ):
                self.counted = sum(optional)
        elif self.moves[call] == moves:
            return False
        else:
            self._replaced.append((self.bits[call], call.is_optional, self.moves[call]))
        self.moves[call] = moves
        return True

    def close(self, most: int) -> None:
        """Add the configurations that the pending calls lead to."""
        moves, known = self._current_moves(), dict[Content, Edges]()
        counted, lowest = self.counted, [0]
        while free := counted & ~lowest[-1]:
            lowest.append(lowest[-1] | free & -free)
        todo = deque(
            (node, mask & ~counted | lowest[(mask & counted).bit_count()])
            for node, masks in self.handicaps.items()
            for mask in masks
        )
        found: dict[Node, list[int]] = {}
        count = 0
        while todo:
            node, mask = todo.popleft()
            content, changed = node
            if (edges := known.get(content)) is None:
                keeping, changes = edges_from(content, moves)
                merged = ((counted if b & counted else b, o, a) for b, o, a in changes)
                edges = known[content] = (
                    keeping,
                    list(dict.fromkeys(merged)) if counted else changes,
                )
            mask &= ~edges[0]
            if (masks := found.get(node)) is None:
                found[node] = [mask]
            elif not add_minimal(masks, mask):
                continue
            count += 1
            if count > most or len(found[node]) > most // _SETS_SHARE:
                raise TooManyError
            for bit, is_optional, after in edges[1]:
                if is_optional:
                    if free := bit & ~mask:
                        todo.append(((after, changed), mask | free & -free))
                elif not changed & bit:
                    todo.appendleft(((after, changed | bit), mask & ~bit))
        spend(count * (2 + len(moves)))
        self.handicaps = found

    def end(self, call: Call, event: int, *, is_needed: bool) -> bool:
        """Forget a call. If it is needed, keep only the configurations in which it has had its turn.

        Return False, and change nothing, if there is none.
        """
        bit, kept = self.bits[call], dict[Node, list[int]]()
        for (content, changed), masks in self.handicaps.items():
            for mask in masks:
                if not (is_needed and mask & bit):
                    add_minimal(kept.setdefault((content, changed & ~bit), []), mask & ~bit)
        if not kept:
            return False
        moves, nodes = self._current_moves() + self._replaced, list(self.handicaps)
        self.stages.append(Stage(event, call, is_needed, self.bits, self._carried, nodes, moves))
        self.bits = {one: its for one, its in self.bits.items() if one is not call}
        del self.moves[call]
        self.handicaps, self._replaced, self._carried = kept, [], sum(self.bits.values())
        return True

    def _current_moves(self) -> list[tuple[int, bool, Moves]]:
        return [(self.bits[call], call.is_optional, moves) for call, moves in self.moves.items()]


class Stuck(Struct):
    """A call that cannot have returned its result."""

    call: Call
    places: list[Place]
    """The entries whose contents rule it out."""


class Sweep:
    """The configurations of all entries that calls have touched."""

    def __init__(self, watcher: Watcher, most: int, named_max: int | None = None) -> None:
        """`most` limits the configurations of one entry, and the combinations of contents for one call.

        If more than `named_max` optional calls touch an entry, they are counted. None of them may end then.
        """
        self.named_max: Final = named_max
        self._most = most
        self.watcher: Final = watcher
        self.entries: Final[dict[Place, Entry]] = {}
        self.touched: Final[dict[Call, dict[Place, Entry]]] = {}
        """The entries that each call has read or written in any attempt."""
        self.ignored: Final[dict[Call, None]] = {}
        """The reads that need too many entries."""
        self._needed: dict[Call, dict[Place, None]] = {}
        """The entries that a pending call has touched in every attempt that gave its result."""

    def advance(self, number: int, event: Event) -> Stuck | None:
        """Take in one event.

        Raises:
            Escape: a call that may change the object does not fit the layout.
            TooManyError: see there.
        """
        todo = dict.fromkeys(event.started)
        for call in todo:
            self.touched[call] = {}
        for _ in range(_ATTEMPTS_MAX):
            changed = dict.fromkeys(entry for call in todo for entry in self._try(call))
            todo = {}
            for entry in changed:
                entry.close(self._most)
                for reader, tried in entry.readers.items():
                    if reader not in todo and not entry.contents_for(reader).keys() <= tried.keys():
                        todo[reader] = None
            if not todo:
                return self._end(number, event.ended)
        raise TooManyError

    @property
    def has_counted(self) -> bool:
        """Whether the optional calls of some entry have been counted."""
        return any(entry.counted for entry in self.entries.values())

    def initial_of(self, place: Place) -> Content:
        """Return the content of an entry before the first call."""
        return self.watcher.initial.get(place, ABSENT)

    def _try(self, call: Call) -> list[Entry]:
        """Try a call with all contents, and return the entries for which that is news."""
        if call in self.ignored:
            return []
        offered: dict[Place, list[Content]] = {}

        def contents(place: Place) -> list[Content]:
            if place not in offered:
                entry = self._entry(call, place)
                entry.readers[call] = found = entry.contents_for(call)
                offered[place] = list(found)
            return offered[place]

        for entry in self.touched[call].values():
            entry.readers.pop(call, None)
        moves: dict[Place, Moves] = {}
        count = 0
        for count, outcome in enumerate(call.behaviour.outcomes(contents), start=1):
            if (count >= _READ_MAX or outcome.effect.escape is not None) and self._is_ignored(
                call, outcome, count
            ):
                return []
            if outcome.effect.fits:
                self._add(call, outcome, moves)
        spend(4 * count)
        entries = ((self._entry(call, place), table) for place, table in moves.items())
        return [entry for entry, table in entries if entry.offer(call, table)]

    def _is_ignored(self, call: Call, outcome: Outcome, count: int) -> bool:
        escape = outcome.effect.escape
        if (escape is not None or count == _READ_MAX) and self.watcher.is_read(
            call.behaviour.action
        ):
            self.ignored[call] = None
            self._needed[call] = {}
            return True
        if escape is not None:
            raise Escape(escape)
        if count > self._most:
            raise TooManyError
        return False

    def _add(self, call: Call, outcome: Outcome, moves: dict[Place, Moves]) -> None:
        for place, before, after in outcome.moves:
            moves.setdefault(place, {}).setdefault(before, {})[after] = None
        if not call.is_optional:
            needed = self._needed.get(call)
            self._needed[call] = {
                place: None for place, _, _ in outcome.moves if needed is None or place in needed
            }

    def _entry(self, call: Call, place: Place) -> Entry:
        if (entry := self.entries.get(place)) is None:
            named_max = inf if self.named_max is None else self.named_max
            entry = self.entries[place] = Entry(self.initial_of(place), named_max)
        self.touched[call][place] = entry
        return entry

    def _end(self, number: int, call: Call) -> Stuck | None:
        needed = self._needed.pop(call, None)
        if needed is None and not call.is_optional:
            return Stuck(call, list(self.touched[call]))
        for place, entry in self.touched[call].items():
            entry.readers.pop(call, None)
            is_needed = needed is not None and place in needed
            if call in entry.bits and not entry.end(call, number, is_needed=is_needed):
                return Stuck(call, [place])
        return None
