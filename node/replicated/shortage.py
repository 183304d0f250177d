"""Find out whether an update that ran out of memory on this member did so on all of them.

`[0] * 10**12` fails everywhere, and is then an exception like any other. But a member may also be the
only one that lacks the memory, and its object is then wrong. So it asks the others through the log:

    POLL     each member notes its version and the digest of its outcomes at this slot
    report   it proposes them, and the member that has asked compares them with its own

Invariant: until all other members have reported the same, nothing that depends on the object leaves this
member or is saved. A majority is not enough, because any member may have acknowledged the update.
"""

from collections.abc import Callable, Iterable
from typing import Final

POLL: Final = b"?"
"""A report begins with this too. Both are commands of no session."""


class Shortage:
    """What one member knows about the updates that have raised MemoryError."""

    def __init__(self, others: Callable[[], Iterable[int]]) -> None:
        self._others = others
        self._call = ""
        """The last update that has run out of memory here, until the others have confirmed that."""
        self._polled: tuple[int, int] | None = None
        """The version and the outcomes at the last poll, unless an update has failed since."""
        self._agreed: set[int] = set()
        """The members that have reported `_polled`."""
        self._unreported: tuple[int, int] | None = None
        self.needs_poll = False

    def begin(self, call: str) -> None:
        """Note that an update has raised MemoryError."""
        self._call, self._polled = call, None
        self._agreed.clear()
        self.needs_poll = True

    def forget(self) -> None:
        """Note that another member's snapshot has replaced the object."""
        self._call = ""

    def obstacle(self) -> str:
        """Return why the object must not be used yet, or an empty string."""
        if not self._call:
            return ""
        if silent := [member for member in self._others() if member not in self._agreed]:
            return (
                f"{self._call} ran out of memory, and member {silent[0]} has not yet confirmed that"
                " it did there too. If that member is down, start it or remove it"
            )
        self._call = ""
        return ""

    def take(self, body: bytes, version: int, outcomes: int) -> None:
        """Execute a poll or a report. Raises MemoryError if this member's object may be wrong."""
        if body == POLL:
            self._polled = self._unreported = version, outcomes
            self._agreed.clear()  # a member may have restarted with more memory
            self.needs_poll = False
            return
        member, its_version, its_outcomes = map(int, body.removeprefix(POLL).split())
        if not self.obstacle() or self._polled is None or its_version != self._polled[0]:
            return
        if its_outcomes != self._polled[1]:
            raise MemoryError(
                f"{self._call} ran out of memory on this member, but member {member} had other"
                " results. The data is intact. A restart repeats the call, so provide more memory"
            )
        self._agreed.add(member)

    def take_due(self, me: int) -> list[bytes]:
        """Return what this member must propose. If that is lost, another poll makes up for it."""
        due = []
        if self._unreported is not None:
            due.append(b"%b%d %d %d" % (POLL, me, *self._unreported))
        if self.needs_poll and self.obstacle():
            due.append(POLL)
        self._unreported, self.needs_poll = None, False
        return due
