"""Commands that wait for a place, and for each other.

They wait while a place is open, but at most until the next tick, so that what arrives meanwhile shares a place and an
fsync: what Nagle's algorithm does for small packets (RFC 896). When a place is decided its clients are answered, and most
ask again: the next one waits for those, too, for as long as the driver sees that more comes.
"""

from collections import deque
from collections.abc import Iterable
from operator import attrgetter
from typing import Final

from gong.node.core.settings import Settings
from gong.node.types import ClientId, Command, RequestNumber

BATCH_WAIT_MAX: Final = 64
"""Among so many commands a place costs each of them little: no more are waited for."""

_BODY: Final = attrgetter("body")


class Batching:
    """Commands without a place: certainly not proposed yet."""

    def __init__(self, now: int) -> None:
        self.pending: deque[Command] = deque()
        self._pending_since = now
        """The tick at which the first of them came."""
        self._batch_wait = 0
        """Commands in the place that was decided last and those that waited then, together."""

    def add(self, command: Command, now: int) -> None:
        """One more command waits."""
        if not self.pending:
            self._pending_since = now
        self.pending.append(command)

    def lacks_others(self, settings: Settings) -> bool:
        """Whether fewer wait than could come soon."""
        return (
            0 < len(self.pending) < min(self._batch_wait, BATCH_WAIT_MAX)
            and settings.batch_wait_ticks > 0
        )

    def withdraw(self, requests: Iterable[tuple[ClientId, RequestNumber]]) -> list[Command]:
        """Drop those of `requests` that wait, and return them."""
        gone = frozenset(requests)
        withdrawn = [each for each in self.pending if (each.client, each.number) in gone]
        if withdrawn:
            self.pending = deque(c for c in self.pending if (c.client, c.number) not in gone)
        return withdrawn

    def may_go(self, settings: Settings, now: int, *, others: int) -> bool:
        """Whether it is time for another place, while so many are open."""
        if not self.pending or others >= settings.slots_in_flight_max:
            return False
        return (
            not others
            or len(self.pending) >= settings.batch_commands_max
            or now - self._pending_since >= settings.batch_wait_ticks
        )

    def on_answered(self, commands: int) -> None:
        """So many clients are answered now, and may ask again."""
        self._batch_wait = commands + len(self.pending)

    def take(self, *, commands_max: int, bytes_max: int) -> tuple[Command, ...]:
        """Commands for one place, in their order; at least one."""
        assert self.pending
        if (
            len(self.pending) <= commands_max
            and sum(map(len, map(_BODY, self.pending))) <= bytes_max
        ):
            whole = tuple(self.pending)
            self.pending.clear()
            return whole
        commands: list[Command] = []
        size = 0
        while self.pending and len(commands) < commands_max:
            size += len(self.pending[0].body)
            if commands and size > bytes_max:
                break
            commands.append(self.pending.popleft())
        return tuple(commands)
