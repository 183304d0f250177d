"""Sessions for EPaxos, whose replicas agree only on the order of conflicting commands.

Two commands conflict if they touch the same key and one of them changes it, if they belong to the
same session, or if one is a checkpoint. Each session and each key therefore has the same state on
all replicas. State that spans sessions does not, such as which session was used least recently.
Eviction is therefore decided at a checkpoint: a command that conflicts with everything, so that all
replicas have executed the same set of commands before it.
"""

from collections.abc import Callable
from typing import ClassVar

from gong.node.instances import CHECKPOINT, NOBODY, InstanceSet, Touched
from gong.node.marks import sometimes
from gong.node.state_machine.interface import KeyedStateMachine
from gong.node.state_machine.sessions import (
    PLACES_PER_SLOT,
    RESULT_BYTES_MAX,
    SESSIONS_A_PIECE,
    SESSIONS_MAX,
    Session,
    SessionedStateMachine,
    Told,
)
from gong.node.state_machine.snapshot import ExecutedPiece, State
from gong.node.types import OPEN_SESSION, ClientId, Command, Configuration
from gong.node.wire.messages import Executed, Expired, Opened

_FORGOTTEN = sometimes("a checkpoint evicts sessions")


class PartialOrderStateMachine(SessionedStateMachine):
    """Executes each command of each session once, and evicts sessions only at checkpoints."""

    compared_behind: ClassVar[Command | None] = CHECKPOINT
    point_unit = "checkpoint"

    def __init__(
        self,
        inner: KeyedStateMachine,
        *,
        sessions_max: int = SESSIONS_MAX,
        result_bytes_max: int = RESULT_BYTES_MAX,
    ) -> None:
        super().__init__(inner, sessions_max=sessions_max, result_bytes_max=result_bytes_max)
        self._keyed = inner
        self.executed = InstanceSet()
        self.before = InstanceSet()
        """The instances executed up to and including the last checkpoint."""
        self.checkpoint = 0
        """The instance of the last checkpoint; 0 if there has been none."""
        self.checkpoints = 0
        """The number of checkpoints executed."""
        self._is_at_checkpoint = False
        """Whether nothing has been executed since the last checkpoint."""
        self._used_in: dict[ClientId, int] = {}
        """For each session, the value of `checkpoints` when it was last used."""

    # ── What a core asks ─────────────────────────────────────────────────────────────────────

    @property
    def is_crowded(self) -> bool:
        """Whether a checkpoint is needed in order to evict sessions."""
        return (
            len(self._sessions) > self._sessions_max or self._result_bytes > self._result_bytes_max
        )

    def touched(self, instance: int, commands: tuple[Command, ...]) -> Touched | None:
        """Return what these commands touch when proposed in `instance`; None means everything."""
        touched: Touched = {}
        for place, command in enumerate(commands):
            if command.client == NOBODY and command.number != OPEN_SESSION:
                return None
            if command.number == OPEN_SESSION:
                touched[instance * PLACES_PER_SLOT + place] = True  # the new session's name
                continue
            touched[command.client] = True
            found = self._keyed.touches(command.body)
            if found is not None:
                key, changes = found
                touched[key] = changes or touched.get(key, False)
        return touched

    def asked_about(self, body: bytes) -> Touched | None:
        """Return what a query touches. None means everything, so it waits for all commands."""
        found = self._keyed.touches(body)
        return None if found is None else {found[0]: False}

    # ── Commands ─────────────────────────────────────────────────────────────────────────────

    def execute_and_tell(
        self,
        slot: int,
        commands: tuple[Command, ...],
        tell: Callable[[Told], None],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> None:
        """Execute the commands of the instance `name`, which is next in this replica's order."""
        assert name is not None, "an instance has a name"
        self.executed.add(name)
        if not commands:
            return  # a no-op is recorded as executed, but takes no position
        self._is_at_checkpoint = False
        super().execute_and_tell(slot, commands, tell, configuration, name)

    def _execute(self, name: int, place: int, command: Command) -> Opened | Executed | Expired:
        if command.client == NOBODY and command.number != OPEN_SESSION:
            self._pass_checkpoint(name)
            return Expired(command.client, command.number)
        answer = super()._execute(name, place, command)
        if command.client in self._sessions:
            self._used_in[command.client] = self.checkpoints
        return answer

    def _open(self, name: ClientId, nonce: ClientId) -> Opened:
        self._begin_session(name)
        self._used_in[name] = self.checkpoints
        return Opened(nonce, name)

    def _make_room_for_results(self) -> None:
        """Do nothing, because sessions are evicted only at checkpoints."""

    def _forget(self, name: ClientId) -> None:
        super()._forget(name)
        del self._used_in[name]

    def _pass_checkpoint(self, name: int) -> None:
        """Evict sessions that exceed the limits, exactly as every replica does at this point."""
        self.checkpoint = name
        self.checkpoints += 1
        self._is_at_checkpoint = True
        self.before = self.executed.copy()
        if not self.is_crowded:
            return
        _FORGOTTEN.hit()
        oldest_first = sorted(self._sessions, key=lambda each: (self._used_in[each], each))
        for client in oldest_first[: max(0, len(self._sessions) - self._sessions_max)]:
            self._forget(client)
        while self._result_bytes > self._result_bytes_max:
            sizes = self._sessions
            self._forget(max(sizes, key=lambda each: (sizes[each].result_bytes, each)))

    # ── Digests ──────────────────────────────────────────────────────────────────────────────

    def point(self, every: int) -> int:
        """Return the checkpoint's number if the state is at one, or else 0. All of them count."""
        return self.checkpoints if self._is_at_checkpoint else 0

    @property
    def next_point(self) -> int:
        """The number of the next checkpoint, or of the last if nothing was executed since."""
        return self.checkpoints + (not self._is_at_checkpoint)

    def _remembered(self, client: ClientId, session: Session) -> tuple[object, ...]:
        return *super()._remembered(client, session), self._used_in[client]

    def _remembered_beside(self) -> object:
        """Return None, because replicas do not agree on an order of the sessions."""
        return None

    # ── Snapshots ────────────────────────────────────────────────────────────────────────────

    def _capture_order(self) -> tuple[ExecutedPiece, ...]:
        used = tuple(self._used_in.items())
        return tuple(
            ExecutedPiece(
                upto=tuple(self.executed.upto),
                beyond=tuple(self.executed.beyond),
                before_upto=tuple(self.before.upto),
                before_beyond=tuple(self.before.beyond),
                checkpoint=self.checkpoint,
                checkpoints=self.checkpoints,
                used_in=used[first : first + SESSIONS_A_PIECE],
            )
            for first in range(0, max(1, len(used)), SESSIONS_A_PIECE)
        )

    def restore(self, state: State) -> None:
        """Replace the current state with `state`, as if its instances had been executed here."""
        super().restore(state)
        self.executed, self.before = InstanceSet(), InstanceSet()
        self.checkpoint = self.checkpoints = 0
        self._is_at_checkpoint = False
        self._used_in = {}
        for piece in state.order:
            assert isinstance(piece, ExecutedPiece), piece
            self.executed = InstanceSet(piece.upto, piece.beyond)
            self.before = InstanceSet(piece.before_upto, piece.before_beyond)
            self.checkpoint, self.checkpoints = piece.checkpoint, piece.checkpoints
            self._used_in.update(piece.used_in)
