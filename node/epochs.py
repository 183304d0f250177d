"""Store the epochs that the master assigns to leaders, durably and before they are published.

A leader is identified by its ballot, and a higher ballot gets the next epoch. The file is replaced
atomically (write a temporary file, sync, rename, sync the directory), so a crash leaves either the
old or the new version. Ballots grow for the lifetime of the cluster, and an epoch is never lower
than its ballot's round. If the file is lost, epochs therefore continue from about where they were.

Safety does not depend on epochs: acceptors compare only ballots.
"""

import os
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

import msgspec

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.errors import ConfigError, CorruptRecord, NoSpace, StorageError
from gong.node.runtime.persistence.disk import FULL
from gong.node.types import Natural, ReplicaId
from gong.node.wire.codec import DECODING_ERRORS

_OWNER_ONLY: Final = 0o600


@dataclass(frozen=True, slots=True)
class Epoch:
    """The epoch of one leader."""

    number: int = 0
    ballot: Ballot = NO_BALLOT
    leader: ReplicaId | None = None

    def after(self, ballot: Ballot, leader: ReplicaId) -> Epoch:
        """The epoch of the leader of `ballot`: this one, unless the ballot is higher."""
        if ballot <= self.ballot:
            return self
        return Epoch(max(self.number + 1, ballot.round), ballot, leader)


class _File(msgspec.Struct, forbid_unknown_fields=True):
    """The file's contents, stored as JSON so that operators can read them."""

    cluster: str
    epoch: Annotated[int, Natural]
    ballot_round: Annotated[int, Natural]
    ballot_replica: Annotated[int, Natural]
    leader: Annotated[int, Natural]


class EpochFile:
    """The file that stores the latest epoch. All methods block."""

    def __init__(self, path: Path, cluster: str) -> None:
        self._path = path
        self._cluster = cluster

    def load(self) -> Epoch:
        """Return the latest epoch, or epoch 0 without a file. Raises StorageError, ConfigError."""
        try:
            data = self._path.read_bytes()
        except FileNotFoundError:
            return Epoch()
        except OSError as error:
            raise StorageError(f"{self._path}: cannot be read: {error.strerror}") from error
        try:
            kept = msgspec.json.decode(data, type=_File)
        except DECODING_ERRORS as error:
            # The file is replaced atomically, so a crash cannot have caused this.
            raise CorruptRecord(self._path, 0, str(error)) from error
        if kept.cluster != self._cluster:
            raise ConfigError(
                f"{self._path}: holds the epoch of cluster {kept.cluster!r}, but the configuration"
                f" is for cluster {self._cluster!r}"
            )
        ballot = Ballot(kept.ballot_round, ReplicaId(kept.ballot_replica))
        return Epoch(kept.epoch, ballot, ReplicaId(kept.leader))

    def save(self, epoch: Epoch) -> None:
        """Replace the file durably. Raises StorageError, or NoSpace if the disk is full."""
        assert epoch.leader is not None
        kept = _File(
            self._cluster, epoch.number, epoch.ballot.round, epoch.ballot.replica, epoch.leader
        )
        directory, aside = self._path.parent, self._path.with_suffix(".new")
        try:
            directory.mkdir(parents=True, exist_ok=True)
            descriptor = os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, _OWNER_ONLY)
            with open(descriptor, "wb") as file:  # noqa: PTH123 - of a descriptor
                file.write(msgspec.json.encode(kept) + b"\n")
                file.flush()
                os.fsync(file.fileno())
            aside.replace(self._path)
            _sync_directory(directory)
            _sync_directory(directory.parent)
        except OSError as error:
            kind = NoSpace if error.errno in FULL else StorageError
            raise kind(f"{self._path}: cannot be written: {error.strerror}") from error


def _sync_directory(path: Path) -> None:
    """A new name is durable when the directory that holds it is."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
