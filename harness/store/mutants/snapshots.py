"""Mutants whose snapshots are incomplete, mislabelled or not found by recovery."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from gong.harness.store.mutants.storage import MisleadingDisk
from gong.node.core.multipaxos import MultiPaxos
from gong.node.core.multipaxos.download import Downloader
from gong.node.core.multipaxos.messages import FetchChunk, RejoinReply
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.persistence.snapshots import PREFIX
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.state_machine.snapshot import Capture
from gong.node.types import ReplicaId


class DropsSessions(SessionedStateMachine):
    """A snapshot holds the application's state but no sessions."""

    def capture(self) -> Capture:
        """Capture the state without sessions."""
        return replace(super().capture(), sessions=())


class LabelsTooHigh(SessionedStateMachine):
    """A snapshot claims to include the slot after the last executed one."""

    def capture(self) -> Capture:
        """Capture the state with a label that makes recovery skip a slot."""
        captured = super().capture()
        return replace(captured, slot=captured.slot + 1)


class LabelsTooLow(SessionedStateMachine):
    """A snapshot says that its last slot is still to be executed."""

    def capture(self) -> Capture:
        """Capture the state with a label that makes recovery execute a slot twice."""
        captured = super().capture()
        return replace(captured, slot=captured.slot - 1)


class ForgetsRenames(MisleadingDisk):
    """A file that was renamed counts as durable under its new name at once."""

    def __init__(self, disk: Disk) -> None:
        super().__init__(disk)
        self._has_renamed = False

    def rename(self, path: Path, to: Path) -> None:
        """Rename a file."""
        self._disk.rename(path, to)
        self._has_renamed = True

    def sync_directory(self, path: Path) -> None:
        """Skip the first directory sync after a rename."""
        if not self._has_renamed:
            self._disk.sync_directory(path)
        self._has_renamed = False


class OldestWins(MisleadingDisk):
    """Old snapshots are never removed, and recovery finds the oldest."""

    def remove(self, path: Path) -> None:
        """Remove a file, unless it is a finished snapshot."""
        if not _is_finished(path.name):
            self._disk.remove(path)

    def names(self, path: Path) -> list[str]:
        """List the files, hiding all snapshots but the oldest."""
        names = self._disk.names(path)
        newer = [name for name in names if _is_finished(name)][1:]
        return [name for name in names if name not in newer]


def _is_finished(name: str) -> bool:
    return name.startswith(PREFIX) and name[len(PREFIX) :].isdigit()


class _Impatient(Downloader):
    _began_at = 0

    def requests(self, now: int) -> list[FetchChunk]:
        if self.download is not None and len(self.download) == self.download.chunk_bytes:
            self._began_at = now
        if now - self._began_at >= 10 * self._settings.election_timeout_ticks:
            self.download = None
        return super().requests(now)


class GivesUpOnSlowTransfers(MultiPaxos):
    """A download starts over after ten election timeouts, even while chunks are arriving."""

    def __init__(self, **arguments: Any) -> None:  # noqa: ANN401 - those of any core
        super().__init__(**arguments)
        self.catch_up.downloader = _Impatient(self.settings)


class VotesBeforeItHasLearned(MultiPaxos):
    """A replica that lost its disk votes as soon as all others have reported their promises."""

    def _on_rejoin_reply(self, sender: ReplicaId, reply: RejoinReply) -> None:
        super()._on_rejoin_reply(sender, reply)
        lost_disk = self.lost_disk
        if lost_disk is not None and lost_disk.floor is not None:
            lost_disk.goal = 0
            self._vote_again_when_caught_up(lost_disk)
