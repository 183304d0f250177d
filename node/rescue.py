"""Recover the state of a stopped replica from its disk, without the other replicas.

    journal, snapshot ── copied ──▶ core ──▶ the slots that it knows to be chosen
                                         ──▶ the later slots that it accepted, up to the first hole

If the replica accepted a slot but does not know that it was chosen, the outcome can no longer be
determined. The write may have been acknowledged, so it is included. Because that is a guess, only
an operator can start a rescue, for a cluster whose other replicas are permanently lost.
"""

import fcntl
import shutil
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any, Final, cast

import msgspec

from gong.input_errors import InputError
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.core.interface import Chosen, Core, Snapshot
from gong.node.core.multipaxos import MultiPaxos
from gong.node.object_backup import ObjectBackup
from gong.node.protocols.parts import CoreFactory
from gong.node.protocols.registry import OBJECT_PROTOCOL
from gong.node.runtime.bootstrap.recovery import read_back
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.persistence.journal import has_records, owner_of
from gong.node.runtime.protocol import protocol_of, settings_of
from gong.node.state_machine.interface import StateMachine
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import Address, ReplicaId, ReplicaInfo
lazy from gong.node.replicated.replay import ReplayFiles

_OF_OBJECT: Final = " (object)"
"""How `ClusterConfig.journal_owner` ends for a replicated object."""


def state_on_disk(
    config: ClusterConfig, replica: ReplicaId
) -> tuple[int, Iterator[Sequence[tuple[str, str]]]]:
    """Return the last recovered slot and all keys.

    Raises StorageError, or InputError if the data directory cannot be read.
    """
    journal = config.journal_path(replica)
    with _copied(journal, replica) as copy:
        owner = owner_of(OsDisk(), copy)
        if owner.endswith(_OF_OBJECT) and owner != config.journal_owner(replica):
            raise InputError(
                f"{journal}: belongs to a replicated object; pass --directory {config.data_dir}"
                " instead of --config"
            )
        machine, core, _ = _recovered(config, replica, copy)
    for chosen in _slots(core, machine.executed_upto):
        machine.execute_and_tell(
            chosen.slot, chosen.commands, lambda _: None, chosen.configuration, chosen.name
        )
    store = KeyValueStore()
    found = (list(part.values.items()) for part in store.decode(machine.copy_application()))
    return machine.executed_upto, found


def object_on_disk(
    directory: Path, member: ReplicaId
) -> tuple[ObjectBackup | None, tuple[ReplicaInfo, ...]]:
    """Return what a member has of a replicated object, if anything, and the members that it knew.

    Raises StorageError, Diverged, or InputError if the data directory cannot be read.
    """
    nowhere = Address("", 0)  # the journal has the addresses
    own = ReplicaConfig(id=member, peer_address=nowhere, client_address=nowhere)
    config = ClusterConfig(
        cluster="", data_dir=directory, replicas=(own,), protocol=OBJECT_PROTOCOL
    )
    journal = config.journal_path(member)
    with _copied(journal, member) as copy:
        if not has_records(OsDisk(), copy):
            return None, ()
        owner = owner_of(OsDisk(), copy)
        if owner and not owner.endswith(_OF_OBJECT):
            raise InputError(
                f"{journal}: belongs to the cluster {owner!r}, which is not a replicated object;"
                " for a key-value store, pass --config instead of --directory"
            )
        config = msgspec.structs.replace(config, cluster=owner.removesuffix(_OF_OBJECT))
        # The journal has the records of plain Multi-Paxos.
        unopened = SessionedStateMachine(cast("StateMachine", _Unopened()))
        machine, core, snapshot = _recovered(config, member, copy, MultiPaxos, unopened)
        image = b"" if snapshot is None else snapshot.image[0 : len(snapshot.image)]
        outcomes, digest = ReplayFiles(OsDisk(), copy.parent).load(has_journal=True)
    slots = tuple(chosen.commands for chosen in _slots(core, machine.executed_upto))
    members = core.status().configuration.replicas
    # Commands without a session or a body belong to the members, and are not calls.
    if not image and not any(each.client and each.body for slot in slots for each in slot):
        return None, members
    last = machine.executed_upto + len(slots)
    return ObjectBackup(config.cluster, last, image, slots, outcomes, digest), members


class _Unopened:
    """Stands in for an object whose class is not at hand, while its snapshot is verified."""

    def decode(self, pieces: Iterable[bytes]) -> Iterator[None]:
        return (None for _ in pieces)

    def restore(self, parts: Iterable[None]) -> None:
        pass


def _recovered(
    config: ClusterConfig,
    replica: ReplicaId,
    journal: Path,
    core: CoreFactory | None = None,
    machine: SessionedStateMachine | None = None,
) -> tuple[SessionedStateMachine, Core[Any, Any], Snapshot | None]:
    """Return a machine with the newest snapshot, a core with the journal, and that snapshot."""
    protocol, machine, make_core = protocol_of(config, replica, core, machine)
    group = config.group(config.replica(replica).shard)
    owner = config.journal_owner(replica)
    saved = read_back(OsDisk(), journal, owner, replica, machine, protocol=protocol, members=group)
    saved.journal.close()
    restored = make_core(
        replica=replica,
        members=group,
        settings=settings_of(config),
        random=Random(0),
        records=saved.records,
        snapshot=saved.snapshot,
    )
    return machine, restored, saved.snapshot


@contextmanager
def _copied(journal: Path, replica: ReplicaId) -> Iterator[Path]:
    """Copy a journal and its snapshots, since opening a journal repairs it. Raises InputError."""
    directory = journal.parent
    with ExitStack() as parts:
        try:
            file = parts.enter_context(journal.open("rb"))
            # a running replica locks it exclusively
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            # Avoid the system's temporary directory, which may be in memory or readable by other
            # users.
            folder = parts.enter_context(TemporaryDirectory(dir=directory.parent, prefix="rescue-"))
            for each in directory.iterdir():
                shutil.copyfile(each, Path(folder) / each.name)
        except FileNotFoundError as error:
            raise InputError(f"{error.filename}: no such file or directory") from error
        except BlockingIOError as error:
            raise InputError(f"replica {replica} is still running; stop it first") from error
        except OSError as error:
            raise InputError(
                f"{directory}: cannot make a temporary copy to read from: {error.strerror}"
            ) from error
        yield Path(folder) / journal.name


def _slots(core: Core[Any, Any], after: int) -> Iterator[Chosen]:
    """Yield the chosen slots after the snapshot and, for Multi-Paxos, the accepted ones that follow."""
    ready = core.take_ready()
    for chosen in () if ready is None else ready.chosen:
        after = chosen.slot
        yield chosen
    if type(core) is MultiPaxos:
        entries = core.log.entries(after + 1, core.log.accepted_upto)
        for slot, entry in enumerate(entries, start=after + 1):
            if entry.slot != slot:
                return  # the replica cannot execute past a hole
            yield Chosen(slot, entry.value.commands)
