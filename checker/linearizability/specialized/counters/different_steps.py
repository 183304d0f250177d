"""Check counters whose adds have different amounts, all positive or all negative.

In general this contains subset sum: if all adds are concurrent, one read asks whether some subset
of them sums to its result. With many small amounts, however, many subsets do. Two methods decide
nearly all histories:

- Bounds. A read's result is at least the sum of the adds that precede it in real time, and at most
  the sum of the adds invoked before its response. It is also at least the result of any preceding
  read plus the adds that lie entirely between the two reads.
- An exact search (`gong.checker.linearizability.specialized.counters.rising_sums`).

If the native extension is missing or too many operations are concurrent for it, a heuristic replaces
the exact search (`gong.checker.linearizability.specialized.dive`). It defers each add until its own
response, or the response of a read that needs it. Because the sum only grows, reads with smaller
results go first. Among equal amounts it takes the earliest response. It prefers large amounts, because
small ones can form more sums later. Adds with unknown outcome could explain almost any read, but their
effect is permanent. Every later read also includes all adds that precede it, so the smallest slack of
any later read bounds their total so far.

The heuristic takes O(n log n), plus the sums tried for each read. Histories that it cannot decide
go to the general search.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Hashable, Iterator
from functools import partial
from itertools import accumulate, islice, pairwise
from typing import Final, Self

lazy from gong.checker.explain.findings import CounterDecreased, TooFewAdds, TooManyAdds, mention
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    Refuted,
    refuted,
    with_evidence,
)
lazy from gong.checker.linearizability.specialized.counters import rising_sums
lazy from gong.checker.linearizability.specialized.dive import dive
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.model import Model
lazy from gong.checker.models.counter import plain_sum
lazy from gong.history import Operation

_WAYS_MAX: Final = 20
"""The number of ways to form one sum that are tried."""

_RISE_MAX: Final = 100_000
"""The largest increase between two reads. The reachable sums are a bit set of this length."""


class DifferentSteps:
    """The engine for `counter` when the adds have different amounts."""

    name = "counter"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` by the bounds on each read, or by searching for a linearization."""
        amounts = [operation.value for operation in watched(part) if operation.f == "add"]
        if not all(isinstance(amount, int) for amount in (model.initial, *amounts)):
            return Declined("the amounts or the initial value are not integers")
        if not (all(a < 0 for a in amounts) or all(a > 0 for a in amounts)):
            return Declined("some adds are positive, and some are not")
        reads = (o.output for o in watched(part) if o.f == "read" and o.return_ is not None)
        if any(plain_sum(output) != output for output in reads):
            return Declined("a sum that was read is rounded")
        found = _beyond_bounds(part, model)
        if found is not None:
            return found
        sign = -1 if any(amount < 0 for amount in amounts) else 1
        answer = rising_sums.search_sums(part, model, sign)
        if not isinstance(answer, Declined):
            return answer
        known = _ReadBounds(part, sign, sign * model.initial)
        for known.is_great_first in (True, False):
            last = dive(part, _SumBranch(part, known, sign * model.initial))
            if last is not None:
                return Accepted([part[place].index for place in watched(last.order())])
        return Declined("adds of different numbers, and no order was found")


def _beyond_bounds(part: list[Operation], model: Model) -> Refuted | None:
    """Refute the history if a read's result is below its lower bound or above its upper bound."""
    events = [(operation.call, operation) for operation in watched(part)]
    events += [(o.return_, o) for o in watched(part) if o.return_ is not None]
    events.sort(key=lambda event: event[0])
    sign = -1 if any(o.f == "add" and o.value < 0 for o in part) else 1
    least = most = sign * model.initial
    seen = _LowerBound()
    surely: dict[int, tuple[int, int, Operation | None]] = {}
    for rank, operation in watched(events):
        is_call = rank == operation.call
        if operation.f == "add":
            most += sign * operation.value if is_call else 0
            if not is_call:
                least += sign * operation.value
                seen.add(operation.call, sign * operation.value)
        elif operation.return_ is None:
            continue
        elif is_call:
            surely[operation.index] = least, seen.most, seen.bounding_read
        else:
            answer = sign * operation.output
            there, since, before = surely.pop(operation.index)
            if answer < there:
                return with_evidence(
                    [operation], model, partial(_of_too_many, operation, part, model, sign)
                )
            if answer > most:
                return with_evidence(
                    [operation], model, partial(_of_too_few, operation, part, model, sign)
                )
            if before is not None and answer < since:
                return with_evidence(
                    [operation],
                    model,
                    partial(_of_going_back, operation, before, part, model, sign),
                )
            seen.read(operation, answer)
    return None


class _LowerBound:
    """A lower bound on the sum: a completed read's result plus the adds entirely after that read.

    If two reads give the same bound, only the earlier is kept, because more adds can follow it. The
    bounds of the stored reads therefore increase in response order.
    """

    def __init__(self) -> None:
        self.most = 0
        self._reads: list[Operation] = []
        self._ends: list[int] = []
        self._ahead: list[int] = []
        """For each stored read, how much its bound exceeds that of the previous read."""

    @property
    def bounding_read(self) -> Operation | None:
        """The read that gives the greatest bound, `most`."""
        return self._reads[-1] if self._reads else None

    def read(self, operation: Operation, answer: int) -> None:
        """Process the response of a read."""
        if not self._reads or answer > self.most:
            self._reads.append(operation)
            self._ends.append(end(operation))
            self._ahead.append(answer - self.most)
            self.most = answer

    def add(self, call: int, amount: int) -> None:
        """Process the response of an add, which raises the bounds of the reads that precede it."""
        at = bisect_left(self._ends, call)
        if at == 0:
            return
        last = at
        while last < len(self._ahead) and self._ahead[last] <= amount:
            amount -= self._ahead[last]
            last += 1
        del self._reads[at:last], self._ends[at:last], self._ahead[at:last]
        if at < len(self._ahead):
            self._ahead[at] -= amount
        else:
            self.most += amount


def _of_going_back(
    read: Operation, before: Operation, part: list[Operation], model: Model, sign: int
) -> Refuted:
    since = [
        o for o in watched(part) if o.f == "add" and o.call > end(before) and end(o) < read.call
    ]
    since.sort(key=lambda add: -sign * add.value)
    shown, total = 0, before.output
    while sign * total <= sign * read.output:
        total += since[shown].value
        shown += 1
    back = CounterDecreased(mention(read, model), mention(before, model), shown, total, sign < 0)
    return refuted("count went back", read, [before, *since[:shown]], back)


def _of_too_many(read: Operation, part: list[Operation], model: Model, sign: int) -> Refuted:
    returned = [o for o in watched(part) if o.f == "add" and end(o) < read.call]
    bound = model.initial + sum(add.value for add in returned)
    returned.sort(key=lambda add: -sign * add.value)
    shown, total = 0, model.initial
    while sign * total <= sign * read.output:
        total += returned[shown].value
        shown += 1
    found = TooManyAdds(mention(read, model), len(returned), bound, sign < 0)
    return refuted("too many adds", read, returned[:shown], found)


def _of_too_few(read: Operation, part: list[Operation], model: Model, sign: int) -> Refuted:
    called = [o for o in watched(part) if o.f == "add" and o.call < end(read)]
    bound = model.initial + sum(add.value for add in called)
    found = TooFewAdds(mention(read, model), len(called), bound, sign > 0)
    return refuted("too few adds", read, called if len(called) <= 8 else [], found)


class _ReadBounds:
    """Facts derived from all reads. The sum only grows, so it passes their results in order."""

    def __init__(self, part: list[Operation], sign: int, initial: int) -> None:
        self.sign = sign
        self.is_great_first = True
        """Whether large amounts are tried before small ones."""
        reads = [o for o in watched(part) if o.f == "read" and o.return_ is not None]
        called: dict[int, int] = {}
        for read in watched(reads):
            answer = sign * read.output
            called[answer] = max(called.get(answer, 0), read.call)
        self.sums = sorted(called)
        self.called = list(accumulate((called[answer] for answer in self.sums), max))
        """For each sum, the latest invocation of a read that returned at most that sum."""
        self.latest = [FOREVER] * len(part)
        """For each add, the smallest result of a read that it precedes, which must include it."""
        self._room: dict[int, list[int]] = {}
        events = [(read.call, sign * read.output, -1) for read in watched(reads)]
        events += [
            (o.return_, 0, place)
            for place, o in enumerate(watched(part))
            if o.f == "add" and o.return_ is not None
        ]
        events.sort(reverse=True)
        self._leeway: list[tuple[int, int]] = []
        """For each read, latest first, its negated invocation rank and the value of `leeway` there.
        """
        least = leeway = FOREVER
        surely = initial + sum(sign * part[place].value for _, _, place in events if place >= 0)
        for rank, answer, place in watched(events):
            if place < 0:
                least, leeway = min(least, answer), min(leeway, answer - surely)
                self._leeway.append((-rank, leeway))
            else:
                self.latest[place] = least
                surely -= sign * part[place].value

    def leeway(self, now: int) -> int:
        """Return the most that adds with unknown outcome can have contributed by rank `now`."""
        called_later = bisect_left(self._leeway, (-now,))
        return self._leeway[called_later - 1][1] if called_later else FOREVER

    def room(self, amount: int, first: int, most: int) -> int:
        """Return how many adds of `amount` fit between the reads from `sums[first]` to `most`."""
        if most == FOREVER:
            return FOREVER
        if amount not in self._room:
            gaps = ((b - a) // amount for a, b in pairwise(self.sums))
            self._room[amount] = [0, *accumulate(gaps)]
        room = self._room[amount]
        return room[max(first, bisect_left(self.sums, most))] - room[first]

    def due(self, amount: int, pending: list[tuple[int, int]], first: int) -> int:
        """Return how many of the pending adds do not fit after `sums[first]`."""
        most = 0
        for count, (_, place) in enumerate(pending, 1):
            most = max(most, count - self.room(amount, first, self.latest[place]))
        return most


_Done = tuple[int, "_Done | None"]
"""A linked list of the operations that have taken effect, latest first."""


class _SumBranch:
    """One branch of the heuristic search. A decreasing counter is negated so that it grows."""

    def __init__(self, part: list[Operation], known: _ReadBounds, total: int) -> None:
        self.part = part
        self.known = known
        self.sign = known.sign
        self.total = total
        self.adds: dict[int, list[tuple[int, int]]] = {}
        """For each amount, the pending adds with their response ranks."""
        self.crashed: dict[int, list[int]] = {}
        """For each amount, the adds with unknown outcome invoked so far. All branches share it."""
        self.left: dict[int, tuple[int, int]] = {}
        """For each amount, how many of those adds were invoked and how many have taken effect."""
        self.crashed_total = 0
        """The total of the adds with unknown outcome that have taken effect."""
        self.reads: list[tuple[int, int]] = []
        """The pending reads, sorted by result."""
        self.done: _Done | None = None
        """The operations that have taken effect."""

    def order(self) -> list[int]:
        """Return the operations that have taken effect, in order."""
        order: list[int] = []
        done = self.done
        while done is not None:
            place, done = done
            order.append(place)
        order.reverse()
        return order

    def call(self, place: int) -> bool:
        """Process an invocation. Return False for a read whose result has already been passed."""
        operation = self.part[place]
        if operation.f == "add":
            amount = self.sign * operation.value
            if operation.return_ is not None:
                insort(self.adds.setdefault(amount, []), (operation.return_, place))
                return True
            called, used = self.left.get(amount, (0, 0))
            crashed = self.crashed.setdefault(amount, [])
            if called == len(crashed):  # otherwise another branch has recorded it
                crashed.append(place)
            self.left[amount] = called + 1, used
        elif operation.return_ is not None:
            answer = self.sign * operation.output
            if answer <= self.total:
                self.do(place)
                return bool(answer == self.total)
            insort(self.reads, (answer, place))
        return True

    def is_settled(self, place: int) -> bool:
        """Return whether the operation has taken effect."""
        operation = self.part[place]
        if operation.f == "read":
            key, pending = (self.sign * operation.output, place), self.reads
        else:
            key, pending = (end(operation), place), self.adds[self.sign * operation.value]
        at = bisect_left(pending, key)
        return at == len(pending) or pending[at] != key

    def steps(self, place: int) -> Iterator[tuple[Self, bool]]:
        """Yield branches that apply the responding add, or first reach a pending read's result."""
        operation = self.part[place]
        alone = None
        if operation.f == "add":
            alone = self.copy()
            alone.add(self.sign * operation.value, 1)
            if not alone.has_room(end(operation)):
                alone = None
            elif alone.can_reach_next_read():
                yield alone, True
                alone = None
        if not self.reads:
            return
        for counts in islice(self.sums(self.reads[0][0]), _WAYS_MAX):
            play = self.copy()
            for amount, count in counts:
                play.add(amount, count)
            if play.has_room(end(operation)):
                yield play, play.is_settled(place)
        if alone is not None:
            yield alone, True

    def key(self) -> Hashable:
        """Return the sum and the pending adds.

        Unknown outcomes are ignored: enough usually remain.
        """
        adds = tuple(place for pending in self.adds.values() for _, place in pending)
        return self.total, frozenset(adds)

    def has_room(self, now: int) -> bool:
        """Return whether no read's result was skipped and the pending adds fit the later reads."""
        known = self.known
        first = bisect_left(known.sums, self.total)
        if first and known.called[first - 1] > now:
            return False
        if self.crashed_total > known.leeway(now):
            return False
        if self.reads and self.reads[0][0] < self.total:
            return False
        first = bisect_right(known.sums, self.total)
        if first == len(known.sums):
            return True
        left = known.sums[first] - self.total
        for amount, pending in self.adds.items():
            left -= amount * known.due(amount, pending, first)
        return left >= 0

    def can_reach_next_read(self) -> bool:
        """Return whether the pending adds can reach the result of the next pending read."""
        return not self.reads or next(self.sums(self.reads[0][0]), None) is not None

    def copy(self) -> Self:
        play = type(self)(self.part, self.known, self.total)
        play.adds = {amount: list(adds) for amount, adds in self.adds.items()}
        play.crashed = self.crashed
        play.left = dict(self.left)
        play.crashed_total = self.crashed_total
        play.reads = list(self.reads)
        play.done = self.done
        return play

    def do(self, place: int) -> None:
        self.done = place, self.done

    def add(self, amount: int, count: int) -> None:
        """Apply `count` adds of `amount`, earliest response first, then reads of the new sum."""
        pending = self.adds.get(amount, [])
        for _, place in pending[:count]:
            self.do(place)
        missing = count - len(pending)
        del pending[:count]
        if missing > 0:
            called, used = self.left[amount]
            for place in self.crashed[amount][used : used + missing]:
                self.do(place)
            self.left[amount] = called, used + missing
            self.crashed_total += amount * missing
        self.total += amount * count
        while self.reads and self.reads[0][0] == self.total:
            self.do(self.reads.pop(0)[1])

    def sums(self, wanted: int) -> Iterator[list[tuple[int, int]]]:
        """Yield the ways to reach `wanted` with pending adds, as lists of (amount, count)."""
        total = wanted - self.total
        if not 0 <= total <= _RISE_MAX:
            return
        needed: list[tuple[int, int]] = []
        there: list[tuple[int, int]] = []
        known = self.known
        first = bisect_left(known.sums, wanted)
        for amount in sorted({*self.adds, *self.left}, reverse=not known.is_great_first):
            pending = self.adds.get(amount, [])
            must = known.due(amount, pending, first)
            if must:
                needed.append((amount, must))
                total -= amount * must
            called, used = self.left.get(amount, (0, 0))
            count = min(len(pending) - must + called - used, total // amount)
            if count > 0:
                there.append((amount, count))
        if total < 0:
            return
        makes = [1]
        """`makes[i]` is the bit set of the sums that the first i amounts can form."""
        for amount, count in there:
            sums, left, some = makes[-1], count, 1
            while left:
                some = min(some, left)
                sums |= sums << amount * some
                left -= some
                some *= 2
            makes.append(sums & ((2 << total) - 1))
        for counts in _split(total, there, makes):
            yield [*needed, *counts]


def _split(
    total: int, there: list[tuple[int, int]], makes: list[int]
) -> Iterator[list[tuple[int, int]]]:
    """Yield the ways to form `total` as (amount, count) lists, choosing the last amount first."""
    if not makes[-1] >> total & 1:
        return

    def counts(left: int, amounts: int) -> Iterator[int]:
        """Yield each count of amount `amounts - 1` for which earlier amounts can form the rest."""
        amount, most = there[amounts - 1]
        for count in range(min(most, left // amount), -1, -1):
            if makes[amounts - 1] >> (left - amount * count) & 1:
                yield count

    if not there:
        yield []
        return
    chosen: list[tuple[int, int]] = []
    open_ = [(total, counts(total, len(there)))]
    while open_:
        left, ways = open_[-1]
        count = next(ways, None)
        if count is None:
            open_.pop()
            if chosen:
                chosen.pop()
            continue
        amounts = len(there) - len(open_)
        amount = there[amounts][0]
        chosen.append((amount, count))
        if amounts > 0:
            open_.append((left - amount * count, counts(left - amount * count, amounts)))
        else:
            yield [way for way in reversed(chosen) if way[1]]
            chosen.pop()
