"""A list of events, ordered by moment, that supports fast insertion in the middle."""

from typing import Final

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.specialized.collections.lifetimes import ItemEvent

_WORD: Final = 512
"""The moments per word of the bitmap, chosen so that a lookup examines only a few words."""


class _Marks:
    """A set of moments with fast predecessor lookup, stored as a two-level bitmap."""

    def __init__(self, length: int) -> None:
        self._words = [0] * (length // _WORD + 1)
        self._used = 0

    def add(self, moment: int) -> None:
        word, bit = divmod(moment, _WORD)
        self._words[word] |= 1 << bit
        self._used |= 1 << word

    def before(self, moment: int) -> int | None:
        """Return the greatest member below `moment`, or None."""
        word, bit = divmod(moment, _WORD)
        low = self._words[word] & ((1 << bit) - 1)
        if not low:
            used = self._used & ((1 << word) - 1)
            if not used:
                return None
            word = used.bit_length() - 1
            low = self._words[word]
        return word * _WORD + low.bit_length() - 1


class EventList:
    """A linked list of events, indexed by moment."""

    def __init__(self, length: int) -> None:
        self._length = length
        self._marks = _Marks(length)
        self._events: list[tuple[int, ItemEvent | None]] = [(-1, None)]
        """The events and their moments in insertion order. The first entry is a sentinel."""
        self._following = [-1]
        self._last_at: dict[int, int] = {}
        """The last event at each moment."""

    def append(self, moment: int, event: ItemEvent) -> None:
        """Add an event at the end. Use this only on a line that was built by appending."""
        self.insert(moment + 1, [(moment, event)])

    def around(self, first: int, last: int) -> tuple[int, int]:
        """Return the moments of the events around [first, last), which must contain no event."""
        place = self._place(first)
        following = self._following[place]
        high = self._length if following == -1 else self._events[following][0]
        assert high >= last
        return self._events[place][0], high

    def insert(self, first: int, placed: list[tuple[int, ItemEvent]]) -> None:
        """Insert `placed`, in order, after the last event whose moment is below `first`."""
        place = self._place(first)
        after = self._following[place]
        limit = self._length if after == -1 else self._events[after][0]
        for moment, event in placed:
            number = len(self._events)
            self._events.append((moment, event))
            self._following[place] = number
            self._following.append(after)
            if moment < limit:
                self._marks.add(moment)
                self._last_at[moment] = number
            place = number

    def _place(self, moment: int) -> int:
        before = self._marks.before(moment)
        return 0 if before is None else self._last_at[before]

    def with_bursts(self, bursts: list[tuple[int, list[ItemEvent]]]) -> list[ItemEvent]:
        """Return all events in order, with each burst after the last event up to its moment."""
        order: list[ItemEvent] = []
        number, done = self._following[0], 0
        for _ in watched(self._events[1:]):
            moment, event = self._events[number]
            while done < len(bursts) and bursts[done][0] < moment:
                order += bursts[done][1]
                done += 1
            assert event is not None
            order.append(event)
            number = self._following[number]
        for _, events in watched(bursts[done:]):
            order += events
        return order
