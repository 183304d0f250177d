"""Build a linearization from the versions. The caller replays it, so it may be wrong.

The versions order the writes, and every other operation takes the earliest position that its result and
real time allow. Only two things are guessed, both greedily: which write with unknown outcome made a
version that no write returned, and which one made a cas fail although no client saw its version. If
the former is a cas, the version that it expected may be unseen too, and then needs a write of its own.
"""

from bisect import bisect_right, insort
from collections import deque
from collections.abc import Hashable, Iterable, Iterator
from heapq import heappop, heappush
from itertools import accumulate, chain
from math import inf
from operator import attrgetter, itemgetter

lazy from gong.checker.limits import check_limits, watched
lazy from gong.checker.linearizability.versioned.versions import ANY, Versions, written_by
lazy from gong.checker.values import token
lazy from gong.history import Operation, Outcome
lazy from gong.history.operation import READS


class _NoOrder(Exception):
    """The greedy choices lead to no order."""


def find_order(versions: Versions) -> list[Operation] | None:
    """Return the most plausible order of the object's operations, or None."""
    try:
        return None if versions.conflict else _Order(versions).build()
    except _NoOrder:
        return None


class _Unknown:
    """The writes with unknown outcome that are not used yet."""

    def __init__(self, versions: Versions) -> None:
        self._writes: dict[Hashable, list[Operation]] = {}
        """By key, expected version (None for a put) and value, in the order of their calls."""
        self._used: set[int] = set()
        self._expected: dict[Hashable, list[int]] = {}
        """By key and value, the versions that a cas expected, in order."""
        for write in watched(versions.unknown):
            expected = versions.expected(write) if write.f == "cas" else None
            for value in (written_by(write), ANY):
                self._writes.setdefault((token(write.key), expected, value), []).append(write)
                if expected is not None:
                    insort(self._expected.setdefault((token(write.key), value), []), expected)

    def expected_between(self, key: Hashable, value: Hashable, low: int, high: int) -> list[int]:
        """Return the versions strictly between two others from which a cas writes `value`."""
        expected = self._expected.get((key, value), [])
        return expected[bisect_right(expected, low) : bisect_right(expected, high - 1)]

    def candidates(
        self,
        key: Hashable,
        bases: Iterable[int | None],
        value: Hashable,
        deadline: int,
        *,
        earliest: bool,
    ) -> Iterator[Operation]:
        """Yield a write of `value`, called before `deadline`, for each expected version or None.

        Each is the earliest or the latest of its kind.
        """
        for expected in bases:
            writes = self._writes.get((key, expected, value), [])
            count = bisect_right(writes, deadline, key=lambda write: write.call)
            for left in range(count, 0, -1):
                place = 0 if earliest else left - 1
                if writes[place].index not in self._used:
                    yield writes[place]
                    break
                del writes[place]

    def use(self, write: Operation) -> None:
        self._used.add(write.index)


class _Order:
    def __init__(self, versions: Versions) -> None:
        self._versions = versions.fork()
        self._unknown = _Unknown(versions)
        self._writers = self._versions.writers
        self._positions: dict[int, int] = {}
        """The position of each operation that has been called, by its index."""
        self._last_seen: dict[tuple[Hashable, int], int] = {}
        """The highest position at which a get saw each version of each key."""
        self._calls = [operation.call for operation in versions.by_call]
        self._limits: list[float] = []
        """For each operation by call, the lowest `Versions.limit` from that operation on."""

    def build(self) -> list[Operation]:
        versions = self._versions
        done = [o for o in versions.by_call if o.outcome is Outcome.OK]
        by_return = sorted(done, key=attrgetter("return_"))
        self._find_writers(by_return)
        self._sweep(by_return)
        positions = self._positions
        placed = [(version, -inf, write) for version, write in self._writers.items()]
        placed += ((positions[o.index], o.call, o) for o in done if _is_observation(o))
        placed.sort(key=itemgetter(0, 1))
        return [operation for _, _, operation in placed]

    def _find_writers(self, by_return: list[Operation]) -> None:
        """Choose a write for each version without one, first for the versions whose value is known."""
        versions = self._versions
        if not (unwritten := versions.unwritten()):
            return
        least = {o.index: low for o, low in zip(versions.by_call, versions.least, strict=True)}
        reached = list(accumulate((least[o.index] for o in watched(by_return)), max))
        likely = (self._suggested(o, least[o.index]) for o in watched(by_return))
        suggested = list(accumulate(likely, max))

        def deadline(positions: list[int], version: int) -> int:
            proof = by_return[min(bisect_right(positions, version - 1), len(by_return) - 1)]
            return proof.return_ or 0

        wanted: list[tuple[bool, int, Hashable, Hashable]] = []
        for version in unwritten:
            claim = versions.claims.get(version)
            key, value = (claim.key, claim.value) if claim else (token(by_return[0].key), ANY)
            heappush(wanted, (value is ANY, version, key, value))
        while wanted:
            check_limits()
            _, version, key, value = heappop(wanted)
            previous = versions.previous_on(key, version)
            unseen = self._unknown.expected_between(key, value, previous, version)
            bases = previous, None, *(one for one in unseen if one not in versions.claims)
            # The latest write that is early enough leaves the earlier ones for other versions.
            find = self._unknown.candidates
            writes = chain(
                find(key, bases, value, deadline(suggested, version), earliest=False),
                find(key, bases, value, deadline(reached, version), earliest=value is ANY),
            )
            if (write := next(writes, None)) is None:
                raise _NoOrder
            self._unknown.use(write)
            self._writers[version] = write
            if write.f == "cas" and (expected := versions.expected(write)) != previous:
                versions.guess(expected, write)
                heappush(wanted, (True, expected, key, ANY))

    def _suggested(self, operation: Operation, least: int) -> int:
        """Return the likely position after an operation. A failed cas suggests the next version."""
        if operation.output is not False:
            return least
        following = self._versions.next_on(token(operation.key), self._versions.expected(operation))
        return least if following == inf else int(following)

    def _sweep(self, by_return: list[Operation]) -> None:
        """Give each operation its position, in the order of time."""
        versions, positions = self._versions, self._positions
        made = {write.index: version for version, write in self._writers.items()}
        limits = [
            versions.limit(o, least) if o.outcome is Outcome.OK else made.get(o.index, inf)
            for o, least in zip(watched(versions.by_call), versions.least, strict=True)
        ]
        self._limits = [*reversed(list(accumulate(reversed(limits), min))), inf]
        returns, floor = deque(by_return), versions.first
        for operation, least, limit in zip(
            watched(versions.by_call), versions.least, limits, strict=True
        ):
            while returns and (returns[0].return_ or 0) < operation.call:
                floor = max(floor, self._returned(returns.popleft()))
            if floor >= limit:
                raise _NoOrder
            position = positions[operation.index] = max(floor, least)
            if operation.f in READS and operation.outcome is Outcome.OK:
                self._last_seen[token(operation.key), least] = position
        for operation in watched(returns):
            self._returned(operation)

    def _returned(self, operation: Operation) -> int:
        """Return the final position of an operation. A failed cas may have to wait for a write."""
        position = self._positions[operation.index]
        if operation.output is not False:
            return position
        key, expected = token(operation.key), self._versions.expected(operation)
        if position >= expected and self._versions.exists(key, expected):
            position = max(position, self._replacement(operation, key, expected))
            self._positions[operation.index] = position
        return position

    def _replacement(self, mismatch: Operation, key: Hashable, expected: int) -> int:
        """Return a version that replaced `expected` in time for the cas to fail."""
        end = mismatch.return_ or 0
        limit = self._limits[bisect_right(self._calls, end)]
        known = self._versions.next_on(key, expected)
        if known < limit:
            return int(known)
        seen = self._last_seen.get((key, expected), expected)
        for write in self._unknown.candidates(key, (expected, None), ANY, end, earliest=True):
            version = max(seen, self._positions[write.index]) + 1
            while version in self._writers:
                version += 1
            if version < limit:
                self._unknown.use(write)
                self._writers[version] = write
                self._versions.guess(version, write)
                return version
        raise _NoOrder


def _is_observation(operation: Operation) -> bool:
    return operation.f in READS or operation.output is False
