"""Let only one release of the application execute each call.

The log says which release is in force. The first member with a newer release proposes `_Begin`, once
it has shown that it can load the object. That also ends all sessions, so a call that was made for the
old release, and is logged later, has no effect. A member whose release is not in force still votes:

    outdated   Its release is older. It executes nothing after `_Begin`, and forwards its calls. To
               bound its log, it stores the leader's snapshots without decoding their objects. It
               goes on from its last snapshot when it has been upgraded.
    behind     Its release is newer, and it has met a call of the older one. It skips all calls until
               it has the snapshot of a member that has executed that call.

If all members stop under load, the log can end with calls that were accepted but never executed. After
the upgrade, all members are then behind at the same slot. Each proposes `_Unexecuted`, provided that
its old release stopped with a snapshot of all that it had executed. If all do, no caller can have had a
result, so the new release begins without those calls.

A majority of statements is not enough, because the missing member may have acknowledged the calls. But a
member reveals nothing between its `absent` and its `back` (see `shortage`). `_Excusing` therefore does
without the members whose absence began before the first of the calls, and lasts until the statement is
executed. If such a member has executed the calls, it discards them like any other that is behind.

Release 0 stands for none. Any release executes its calls, subject to the checks in `replay`.

Invariant: `_Record` depends only on the log.
"""

from collections.abc import Callable, Sequence
from typing import Final

import msgspec

from gong.node.types import OPEN_SESSION, Command

RELEASE: Final = b"#"
"""The beginning of this module's commands, which belong to no session."""


class _Begin(msgspec.Struct, frozen=True, tag="begin"):
    release: int


class _Unexecuted(msgspec.Struct, frozen=True, tag="unexecuted"):
    """A member's statement that it has never executed the calls from `slot` on."""

    member: int
    release: int
    slot: int
    members: tuple[int, ...]
    opened_in: int
    """A new session voids the statement, since the member may have returned to its old release."""


class _Excusing(_Unexecuted, frozen=True, tag="excusing"):
    """The same, but it does not wait for absent members."""


class _Record(msgspec.Struct):
    release: int = 0
    began_in: int = 0
    opened_in: int = 0
    """The last slot that opened a session or began a release."""
    statements: dict[int, _Unexecuted | _Excusing] = {}


_decode: Final = msgspec.json.Decoder(_Begin | _Unexecuted | _Excusing).decode


class Releases:
    """Compares one member's release with the one that is in force."""

    def __init__(self, own: int, is_excused: Callable[[int, int], bool]) -> None:
        self.own: Final = own
        self._is_excused = is_excused
        """Whether a member cannot have revealed the calls from a slot on."""
        self._record = _Record()
        self.behind_at = 0
        """The first slot whose calls this member has skipped, or 0."""
        self.needed = 0
        """The release that can execute that slot."""
        self._proposed = 0
        """The highest release that an outdated member has seen in the slots that it skips."""
        self.cleanly_stopped = 0
        """A release that has saved all that it ever executed on this member, or 0."""

    @property
    def in_force(self) -> int:
        """The release that executes the next call."""
        return self._record.release

    @property
    def began_in(self) -> int:
        """The slot in which that release began."""
        return self._record.began_in

    @property
    def is_outdated(self) -> bool:
        """Whether a newer release than this member's is in force."""
        return self.own < self._record.release

    @property
    def is_stalled(self) -> bool:
        """Whether this member has stopped executing calls."""
        return self.is_outdated or self.behind_at > 0

    def obstacle(self) -> str:
        """Return why this member's release cannot serve calls, or an empty string."""
        if self.behind_at:
            return (
                f"the log has calls of release {self.needed}, which release {self.own} must not"
                " execute, and this member has no snapshot with them. If no other member has one,"
                f" run release {self.needed} on one member until it is ready and has no alarm, and"
                " stop it cleanly"
            )
        if self._record.release in (0, self.own):
            return ""
        if not self.is_outdated:
            return f"release {self.own} has not begun yet"
        own = f"release={self.own}" if self.own else "no release"
        newest = max(self.in_force, self._proposed)
        return (
            f"the object has moved to release {newest}, but this member has {own}. Upgrade it. To"
            f" roll back instead, first run a member with release {newest}, because no other can"
            " save its calls in a snapshot. While that member runs, restart the others one at a"
            f" time with the older class and release={newest + 1}, and restart that member last"
        )

    # ── Executing ────────────────────────────────────────────────────────────────────────────

    def note_sessions(self, slot: int, commands: Sequence[Command]) -> None:
        """Look at a slot before any of its commands is executed."""
        if self.in_force and any(command.number == OPEN_SESSION for command in commands):
            self._record.opened_in = slot
            self._record.statements.clear()

    def note_call(self, slot: int) -> None:
        """Fall behind, unless this member may execute a call in this slot."""
        if 0 < self.in_force < self.own:
            self._fall_behind(slot)

    def _fall_behind(self, slot: int) -> None:
        if not self.behind_at:
            self.behind_at = slot
            self.needed = self.in_force

    def take(self, slot: int, body: bytes) -> bool:
        """Execute a command, and return whether a release has begun."""
        command = _decode(body.removeprefix(RELEASE))
        if isinstance(command, _Begin):
            begins = command.release > self.in_force
        else:
            begins = self._is_unanimous(command)
        if not begins:
            return False
        self._record = _Record(command.release, began_in=slot, opened_in=slot)
        if isinstance(command, _Unexecuted):
            if self.behind_at == command.slot:
                self.behind_at = 0
            else:  # this member has not skipped exactly the calls that were dropped
                self._fall_behind(slot)
        return True

    def skip(self, body: bytes) -> None:
        """Look at a command that an outdated member skips. Its advice must name an unused release."""
        self._proposed = max(self._proposed, _decode(body.removeprefix(RELEASE)).release)

    def _is_unanimous(self, statement: _Unexecuted) -> bool:
        if statement.opened_in != self._record.opened_in:
            return False
        statements = self._record.statements
        statements[statement.member] = statement
        missing = [
            member
            for member in statement.members
            if statements.get(member) != msgspec.structs.replace(statement, member=member)
        ]
        if isinstance(statement, _Excusing):
            return all(self._is_excused(member, statement.slot) for member in missing)
        return not missing

    # ── Proposing ────────────────────────────────────────────────────────────────────────────

    def beginning(self) -> bytes | None:
        """Return the command that puts this member's release in force, if that is newer."""
        if self.own <= self.in_force:
            return None
        return RELEASE + msgspec.json.encode(_Begin(self.own))

    @property
    def can_vouch(self) -> bool:
        """Whether this member has certainly never executed the calls that it has skipped.

        Only the calls of the release in force can be dropped. A member that returns to an older
        release is outdated, so it saves those calls without the session that voids its statement.
        """
        return self.behind_at > self.began_in and self.cleanly_stopped == self.needed

    def statement(self, me: int, members: Sequence[int]) -> bytes | None:
        """Return this member's `_Unexecuted`, if it is true and the log lacks it."""
        record = self._record
        lacks_member = any(self._is_excused(it, self.behind_at) for it in members if it != me)
        kind = _Excusing if lacks_member else _Unexecuted
        statement = kind(me, self.own, self.behind_at, tuple(members), record.opened_in)
        if not self.can_vouch or record.statements.get(me) == statement:
            return None
        return RELEASE + msgspec.json.encode(statement)

    # ── Snapshots ────────────────────────────────────────────────────────────────────────────

    def save(self) -> bytes:
        """Return what a snapshot must keep, which may be nothing."""
        return msgspec.json.encode(self._record) if self.in_force else b""

    def is_newer(self, data: bytes) -> bool:
        """Whether a newer release than this member's was in force when `save` returned `data`."""
        return _record_of(data).release > self.own

    def restore(self, data: bytes) -> None:
        """Take what `save` has returned. A member that is behind takes no snapshot."""
        self._record = _record_of(data)
        self.behind_at = 0


def _record_of(data: bytes) -> _Record:
    return msgspec.json.decode(data or b"{}", type=_Record)
