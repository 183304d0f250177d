"""Add sessions and checkpoints to the object, and report to the local member what is executed.

The digest of an arbitrary object cannot be updated incrementally, and the members take their snapshots
at different slots. So the leader proposes a checkpoint from time to time, at which all members encode
their objects and compare the digests.
"""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, ClassVar, Final, Protocol

from gong.node.errors import NotEncodable
from gong.node.replicated.allowance import Allowance
from gong.node.replicated.releases import RELEASE, Releases
from gong.node.replicated.shortage import POLL
from gong.node.replicated.state import ObjectState
from gong.node.settings import Snapshots
from gong.node.state_machine.sessions import PLACES_PER_SLOT, SessionedStateMachine, Told
from gong.node.state_machine.snapshot import Capture, State
from gong.node.types import OPEN_SESSION, ClientId, Command, Configuration, Query, RequestNumber
from gong.node.wire.messages import FRAME_BYTES_MAX, Answer, Executed, Expired, Interrupted, Request

CHECKPOINT: Final = Command(ClientId(0), RequestNumber(1), RequestNumber(0), b"")
"""No session has this name, so the command changes nothing. A body is for `offers`, `shortage` or
`releases`.
"""

REPLAY_S: Final = 3.0
"""A snapshot is due once the calls since the last one took this long, because a restart repeats them.
This leaves a margin for a slower start, and for the calls that run while the snapshot is written.
"""
REPLAY_PER_ENCODING: Final = 4
"""For a very large object, the limit rises so that encoding takes at most a fifth of the time."""

DIGEST_FREE_S: Final = 0.0001
"""An object that is encoded within this time has its digest recorded after every slot, at any load.
That is less than a slot waits for the disk.
"""

_RECORD_BYTES: Final = 32
"""About what a command takes in the journal, in addition to its body."""

SESSIONS_MAX: Final = 256
"""Each start of a member or a client opens a session. The members must agree on this limit."""

OUTCOME_BYTES_MAX: Final = FRAME_BYTES_MAX - 1024
"""A longer outcome does not fit into a response, so a client gets an empty one instead."""
RESULT_TOO_LARGE: Final = (
    f"the method was executed, but its result has more than {OUTCOME_BYTES_MAX} bytes, which only a"
    " member that executes the call can receive"
)


class Observer(Protocol):
    """The local member. Its methods run in the driver's turn."""

    def on_answer(self, answer: Told) -> None:
        """Take the response to a command of any member."""

    def on_confirmed(self, query: Query) -> None:
        """Note that the state has every update that completed before `query` was made."""

    def on_restored(self) -> None:
        """Note that responses may have been skipped, as when a snapshot has replaced the state."""


class ObjectMachine(SessionedStateMachine):
    """The state machine of one member."""

    compared_behind: ClassVar[Command | None] = CHECKPOINT

    def __init__(
        self,
        state: ObjectState,
        observer: Observer,
        *,
        screen: Callable[[Request | Query], Answer | None] | None = None,
        is_recent: Callable[[int], bool] = lambda _slot: False,
        on_executed: Callable[[], None] = lambda: None,
        on_digest: Callable[[int, int], None] = lambda _slot, _digest: None,
    ) -> None:
        super().__init__(state, sessions_max=SESSIONS_MAX)
        self._state = state
        self._observer = observer
        self.screen = screen
        self._on_executed = on_executed
        """Called after each slot, and after a snapshot has replaced the state."""
        self._is_recent = is_recent
        """Whether a checkpoint is worth its cost. A member that catches up skips the old ones."""
        self._checkpoint = self._digest = 0
        self._replay_s = 0.0
        """The time that the slots since the last capture took."""
        self._failure: BaseException | None = None
        self._has_withheld = False
        """Whether the member has missed a response, because the object might have been wrong."""
        self.before_restart = (0, 0)
        """A slot and the digest that the previous process had after it, which a replay must reach."""
        self._on_digest = on_digest
        """Called with such a pair for the next process."""
        self._allowance = Allowance(DIGEST_FREE_S)
        self.is_replaying = False
        """Whether the member is still catching up after its start."""
        self._recorded_version = 0
        """The last version whose object a snapshot has supplied, or whose digest is on the disk."""
        self._captured_upto = 0
        self._sealed_upto = 0
        self._skipped_slots = self._skipped_bytes = 0
        """How much log an outdated member has after `executed_upto`."""
        self.has_peer_snapshot = False
        """Whether a recent snapshot has replaced the state while the member was behind."""

    @property
    def has_unchecked_calls(self) -> bool:
        """Whether the replay has gone beyond the last object that is known to be right."""
        return self.is_replaying and self._state.version != self._recorded_version

    @property
    def is_trusted(self) -> bool:
        """Whether the object is known to be right, so that it may be saved."""
        return self._state.is_trusted and not self.has_unchecked_calls and self._failure is None

    def end_replay(self) -> None:
        """Note that the replay has been checked as far as that is possible."""
        if self.is_replaying:
            self.is_replaying = False
            self._on_executed()

    def _unless_failed[T](self, work: Callable[..., T], *arguments: Any) -> T:  # noqa: ANN401
        """After a failure or Ctrl-C in the middle of a slot, never use the state again.

        Other tasks can run a turn of the driver before the cancellation reaches them. They could
        otherwise answer a read from half a slot, or save it as a snapshot.
        """
        if self._failure is not None:
            raise self._failure
        try:
            return work(*arguments)
        except NotEncodable:
            raise  # encoding changes nothing
        except BaseException as error:
            self._failure = error
            raise

    def execute_and_tell(
        self,
        slot: int,
        commands: tuple[Command, ...],
        tell: Callable[[Any], None],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> None:
        """Execute the next slot. Raises ClassMismatch or MemoryError."""
        shortage = self._state.shortage
        releases = self._state.releases

        def tell_both(answer: Told) -> None:
            if shortage.obstacle() and answer.client != CHECKPOINT.client:
                self._has_withheld = True  # the session keeps the result for a repetition
                tell(Interrupted(answer.client, answer.number, None, None))
                return
            self._end_withholding()
            self._observer.on_answer(answer)
            tell(_for_client(answer) if type(answer) is Executed else answer)

        if releases.is_outdated:
            # The callers learn that their sessions have ended, and so that these had no effect.
            first_session = releases.began_in * PLACES_PER_SLOT
            for command in commands:
                if command.number != OPEN_SESSION and command.client < first_session:
                    tell_both(Expired(command.client, command.number))
            self._skip(commands)
            return
        releases.note_sessions(slot, commands)
        special = [command for command in commands if command.client == CHECKPOINT.client]
        for command in special:
            if command.body:
                self._unless_failed(self._take, slot, command.body)
        has_calls = any(command.body and command.client in self._sessions for command in commands)
        if has_calls:
            releases.note_call(slot)
        if releases.behind_at:
            commands = tuple(special)
        elif has_calls:
            self._state.variables.before_calls(slot)
        began = time.monotonic()
        execute = super().execute_and_tell
        self._unless_failed(execute, slot, commands, tell_both, configuration, name)
        self._replay_s += time.monotonic() - began
        self._end_withholding()
        if not releases.behind_at:
            self._unless_failed(self._check_effect, slot, has_calls)
        if CHECKPOINT in special and self._is_recent(slot) and self._state.is_trusted:
            with suppress(NotEncodable):  # the state has raised its alarm, and this is no point
                self._digest = self._unless_failed(self._state.digest)
                self._checkpoint = slot
                self.record_digest()
        self._on_executed()

    def _skip(self, commands: tuple[Command, ...]) -> None:
        """Count a slot that an outdated member only stores."""
        self._skipped_slots += 1
        for command in commands:
            self._skipped_bytes += len(command.body) + _RECORD_BYTES
            if command.client == CHECKPOINT.client and command.body.startswith(RELEASE):
                self._state.releases.skip(command.body)

    def is_log_long(self, limits: Snapshots) -> bool:
        """Whether an outdated member should replace its log with the leader's snapshot.

        At twice the usual length, the leader has taken a newer snapshot for its own sake.
        """
        bytes_max = max(limits.journal_bytes, self._state.size)
        return self._skipped_slots >= 2 * limits.slots or self._skipped_bytes >= 2 * bytes_max

    def _check_effect(self, slot: int, has_calls: bool) -> None:
        """Compare a slot's effect with that before the restart, or record it before a caller resumes."""
        state = self._state
        if slot == self.before_restart[0]:
            self._check_replay()
        if not has_calls:
            return
        if difference := state.variables.after_calls(slot, is_trusted=self.is_trusted):
            raise state.mismatch(difference)
        if self.is_trusted and self._allowance.take(state.encoding_s):
            self.record_digest()

    def _check_replay(self) -> None:
        state = self._state
        if state.version == self._recorded_version:
            return  # no call was executed again
        try:
            digest = state.digest_quietly()
        except MemoryError:
            return  # the calls stay unchecked, and the next comparison raises the alarm
        except NotEncodable as error:
            raise state.mismatch(f"now give an object in which {error}") from None
        if digest != self.before_restart[1]:
            raise state.mismatch("give another object than before the restart")
        self._recorded_version = state.version

    def record_digest(self) -> None:
        """Pass the object's digest to `on_digest`, if an update has been executed since the last."""
        state = self._state
        if state.version == self._recorded_version or not self.is_trusted:
            return
        with suppress(NotEncodable, MemoryError):  # the next comparison raises the alarm
            digest = self._digest if self.point(1) else state.digest_quietly()
            self._on_digest(self.executed_upto, digest)
            self._recorded_version = state.version

    def _take(self, slot: int, body: bytes) -> None:
        """Execute a command of no session."""
        if body.startswith(RELEASE):
            if self._state.releases.take(slot, body):
                for session in list(self._sessions):
                    self._forget(session)
                self._replay_s = math.inf
            return
        if not body.startswith(POLL):
            offers = self._state.offers
            was_in_context = offers.is_in_context
            offers.take(body)
            if offers.is_in_context and not was_in_context and self._state.version:
                self._replay_s = math.inf  # the earlier calls may depend on the event loop
            return
        is_confirmed = self._state.shortage.take(slot, body, self._state.point)
        if is_confirmed:
            # A restart with more memory must not repeat the update, so a snapshot is due.
            self._replay_s = math.inf

    def _end_withholding(self) -> None:
        if self._has_withheld and not self._state.shortage.obstacle():
            self._has_withheld = False
            self._observer.on_restored()

    def read(self, query: Query) -> Executed:
        """Perform a client's read, or let the member perform those that waited for this query."""
        if problem := self._state.releases.obstacle():
            return Executed(query.client, query.number, self._state.rejection(problem))
        if problem := self._state.shortage.obstacle():
            self._has_withheld = True
            return Executed(query.client, query.number, self._state.rejection(problem))
        if query.body:
            return _for_client(self._unless_failed(super().read, query))
        self._unless_failed(self._observer.on_confirmed, query)
        return Executed(query.client, query.number, b"")

    def point(self, every: int) -> int:
        """Return the last slot if it had a checkpoint, or else 0."""
        return self._checkpoint if self._checkpoint == self.executed_upto else 0

    @property
    def next_point(self) -> int:
        """A new checkpoint is needed, because a read may have changed the object since the last."""
        return self.executed_upto + 1

    def digest(self) -> int:
        """Return the digest at the last checkpoint."""
        return self._digest

    @property
    def alarm(self) -> str:
        """Why the state cannot be saved. Each checkpoint finds out whether that still holds."""
        return self._state.alarm

    def why_outdated(self) -> str:
        """Name the two releases, if this member's is no longer in force."""
        releases = self._state.releases
        if not releases.is_outdated:
            return ""
        own = f"release {releases.own}" if releases.own else "no release"
        return (
            f"it is outdated, because it has {own} and the object has release {releases.in_force}"
        )

    def may_capture(self) -> bool:
        """Whether the replay has been checked, and there is no alarm."""
        return self.is_trusted and not self.alarm

    def want_snapshot(self, slot: int) -> None:
        """Make a snapshot due, if it would be the first that includes this slot."""
        if self._captured_upto < slot <= self.executed_upto:
            self._replay_s = math.inf

    def seal(self) -> None:
        """Replace the whole log with a snapshot, because a replay would give another object."""
        self._sealed_upto = self.executed_upto
        self.want_snapshot(self.executed_upto)

    @property
    def sealed_upto(self) -> int:
        """The last slot that a peer should get in a snapshot, rather than execute."""
        return max(self._sealed_upto, self._state.releases.began_in)

    @property
    def releases(self) -> Releases:
        """How the member's release relates to the log."""
        return self._state.releases

    def is_replay_slow(self) -> bool:
        """Whether a restart would spend too long on the slots since the last capture."""
        return self._replay_s > max(REPLAY_S, REPLAY_PER_ENCODING * self._state.encoding_s)

    def capture(self) -> Capture:
        """Capture the state. Raises NotEncodable."""
        captured = self._unless_failed(super().capture)
        self._replay_s = 0.0
        self._captured_upto = captured.slot
        return captured

    def copy_application(self) -> Iterator[bytes]:
        """Encode the object for a backup. Raises NotEncodable."""
        if problem := self._state.why_unusable():
            raise NotEncodable(problem)
        return super().copy_application()

    def restore(self, state: State) -> None:
        """Replace the state with that of a snapshot."""
        releases, offers = self._state.releases, self._state.offers
        was_behind = releases.behind_at > 0
        super().restore(state)
        # A snapshot without this member's announcement may be from the last stop of a peer that
        # has been upgraded since. Only a newer one shows that the old release still runs.
        is_recent = offers.is_joining or offers.release_of(offers.me) == releases.own
        self.has_peer_snapshot |= was_behind and is_recent
        self._recorded_version = self._state.version
        self._captured_upto = state.slot
        self._skipped_slots = self._skipped_bytes = 0
        self._replay_s = 0.0
        self._observer.on_restored()
        self._on_executed()


def _for_client(answer: Executed) -> Executed:
    if len(answer.body) <= OUTCOME_BYTES_MAX:
        return answer
    return Executed(answer.client, answer.number, b"")
