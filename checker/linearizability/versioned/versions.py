"""What the operations on one object say about its versions. The offsets of a log count as versions.

At any moment, the object's *position* is the version of its latest write. A completed operation confines
the position at which it takes effect. A write of version 7 needs a position below 7 and leaves the
position 7. A get that returned version 7 needs a position from 7 up to the next version of its key.
"""

from bisect import bisect_right, insort
from collections.abc import Hashable, Sequence
from copy import copy
from math import inf
from operator import attrgetter
from typing import Final

from msgspec import Struct

from gong.checker.models.offset_log import OffsetLog
from gong.checker.models.versioned_store import VersionedStore
lazy from gong.checker.limits import watched
lazy from gong.checker.values import token
lazy from gong.history import Operation, Outcome
lazy from gong.history.operation import READS

VersionedModel = VersionedStore | OffsetLog

ANY = sentinel("ANY")
"""The value of a version that is known only because a cas found it."""


class VersionClaim(Struct, frozen=True, gc=False):
    """An operation's statement that a version exists, and holds this value on this key."""

    key: Hashable
    value: Hashable
    by: Operation


class Versions:
    """The index of one object's operations, none of which failed."""

    def __init__(self, part: Sequence[Operation], model: VersionedModel) -> None:
        self.model: Final = model
        self.first: Final = model.first_version
        self._log: Final = model if isinstance(model, OffsetLog) else None
        self.is_log: Final = self._log is not None
        self.by_call: Final = sorted(part, key=attrgetter("call"))
        self.writers: dict[int, Operation] = {}
        """The completed write of each version that has one."""
        self.claims: dict[int, VersionClaim] = {}
        """The best claim of each version: its writer's, or else the first one with a value."""
        self.conflict: tuple[int, Operation, Operation] | None = None
        """A version about which two operations disagree."""
        self.least: list[int] = []
        """For each operation of `by_call`, the lowest position that the object can have after it."""
        self.unknown: list[Operation] = []
        """The writes with unknown outcome, in the order of their calls."""
        for operation in watched(self.by_call):
            if operation.outcome is Outcome.OK:
                self.least.append(self._take(operation))
                continue
            self.least.append(self.first)
            if operation.f not in READS:
                self.unknown.append(operation)
        self.of_key: dict[Hashable, list[int]] = {}
        """The claimed versions of each key, in order."""
        for version in watched(sorted(self.claims)):
            self.of_key.setdefault(self.claims[version].key, []).append(version)

    def _take(self, operation: Operation) -> int:
        """Record the claims of a completed operation, and return the lowest position after it."""
        key, output, is_read = token(operation.key), operation.output, operation.f in READS
        if is_read and self._log is not None:
            start = self._log.start_of(operation.value)
            for offset, value in enumerate(output or (), start):
                self._claim(offset, VersionClaim(key, token(value), operation))
            return start + len(output) - 1 if output else self.first
        if is_read:
            if not output or output[1] is None:
                return self.first
            self._claim(output[1], VersionClaim(key, token(output[0]), operation))
            return int(output[1])
        if output is False:
            return self.first
        if operation.f == "cas":
            self._claim(self.expected(operation), VersionClaim(key, ANY, operation))
        claim = VersionClaim(key, written_by(operation), operation)
        self._claim(output, claim)
        if (other := self.writers.setdefault(output, operation)) is not operation:
            self.conflict = self.conflict or (output, other, operation)
        else:
            self.claims[output] = claim
        return int(output)

    def _claim(self, version: int, claim: VersionClaim) -> None:
        if version == self.first:
            return
        known = self.claims.setdefault(version, claim)
        if known is claim:
            return
        values_agree = known.value == claim.value or ANY in (known.value, claim.value)
        if known.key != claim.key or not values_agree:
            self.conflict = self.conflict or (version, known.by, claim.by)
        elif known.value is ANY:
            self.claims[version] = claim

    def fork(self) -> Versions:
        """Return a copy, to which `guess` can add without changing this index."""
        other = copy(self)
        other.writers, other.claims = dict(self.writers), dict(self.claims)
        other.of_key = {key: list(known) for key, known in self.of_key.items()}
        return other

    def guess(self, version: int, by: Operation) -> None:
        """Add a version that no completed operation showed, on the key of `by`."""
        key = token(by.key)
        self.claims[version] = VersionClaim(key, ANY, by)
        insort(self.of_key.setdefault(key, []), version)

    def expected(self, cas: Operation) -> int:
        """Return the version that a cas expected."""
        version: int | None = cas.value[0]
        return self.first if version is None else version

    def next_on(self, key: Hashable, version: int) -> float:
        """Return the lowest known version of the key above `version`, or infinity."""
        known = self.of_key.get(key, ())
        place = bisect_right(known, version)
        return known[place] if place < len(known) else inf

    def previous_on(self, key: Hashable, version: int) -> int:
        """Return the highest known version of the key below `version`."""
        known = self.of_key.get(key, ())
        place = bisect_right(known, version - 1)
        return known[place - 1] if place else self.first

    def exists(self, key: Hashable, version: int) -> bool:
        """Return whether the key is known to have had this version."""
        claim = self.claims.get(version)
        return version == self.first or (claim is not None and claim.key == key)

    def limit(self, operation: Operation, least: int) -> float:
        """Return a version that cannot exist yet when this completed operation takes effect."""
        if operation.f not in READS:
            return inf if operation.output is False else least
        if self._log is not None:
            return self._log.start_of(operation.value) + len(operation.output or ())
        return self.next_on(token(operation.key), least)

    def unwritten(self) -> Sequence[int]:
        """Return the versions that only writes with unknown outcome can have made, in order.

        In a log, these include the offsets that nobody saw. Of those, the result has at most one more
        than there are appends to fill them.
        """
        versions = self.claims.keys() - self.writers.keys()
        if self.is_log and self.claims:
            end = min(max(self.claims), self.first + len(self.claims) + len(self.unknown) + 2)
            versions |= set(range(self.first + 1, end)) - self.claims.keys()
        return sorted(versions)


def written_by(write: Operation) -> Hashable:
    """Return the token of the value that a put, a cas or an append writes."""
    return token(write.value[1] if write.f == "cas" else write.value)
