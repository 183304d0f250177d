"""Save a member's object to a backup file, and prepare a new cluster to begin from such a file.

    backup ── decoded, its slots executed ──▶ initial snapshot ── founding ──▶ the snapshot of slot 1

An object may be much larger than a command, so it does not go through the log. Instead, every founder
starts with the same snapshot, which has neither the sessions nor the members of the old cluster.

Invariant: no replica votes in a cluster whose other founders began with another state. Founders compare
the checksums of their backups before any of them begins. A replica that was interrupted before it
began is recognized by its directory id, so that id changes whenever its initial snapshot does.
"""

from collections.abc import Iterable
from contextlib import closing
from functools import partial
from pathlib import Path

import trio

from gong.input_errors import InputError
from gong.node.backup_file import Writer
from gong.node.errors import ClassMismatch, ConfigError, NodeError, StorageError
from gong.node.object_backup import ObjectBackup, read_object, snapshot_of, write_object
from gong.node.replicated.calls import Calls
from gong.node.replicated.context import MethodContext
from gong.node.replicated.host import Host
from gong.node.replicated.machine import ObjectMachine
from gong.node.replicated.state import ObjectState
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.persistence.snapshots import INITIAL, INITIAL_SLOT
from gong.node.state_machine.sessions import Told
from gong.node.types import Query


async def save(host: Host, path: Path, *, overwrite: bool) -> None:
    """Write a backup that has every update which was acknowledged before this call."""
    await host.perform(b"", is_read=True)
    assert host.replica is not None
    slot = host.machine.executed_upto
    pieces = host.machine.copy_application()
    write = partial(_write, path, host.replica.config.cluster, slot, list(pieces))
    await trio.to_thread.run_sync(partial(write, overwrite=overwrite))


def _write(path: Path, cluster: str, slot: int, pieces: list[bytes], *, overwrite: bool) -> None:
    writer = Writer(path, overwrites=overwrite, option="overwrite=True")
    try:
        write_object(writer, ObjectBackup(cluster, slot, snapshot_of(slot, pieces)))
    finally:
        writer.abandon()


def prepare_founding(
    disk: Disk,
    journal: Path,
    calls: Calls,
    initial: object,
    backup: Path | None,
    *,
    release: int = 0,
    caches: Iterable[str] = (),
    context: MethodContext | None = None,
) -> str:
    """Prepare a directory whose journal has no records, and return a name for its initial state.

    This blocks, and raises ConfigError or StorageError.
    """
    if backup is None:
        set_initial_snapshot(disk, journal, b"")
        return "a new object"
    try:
        contents, checksum = read_object(backup)
    except InputError as error:
        raise ConfigError(f"restore: {error}") from None
    try:
        state = ObjectState(calls, release, declared_caches=caches, context=context)
        snapshot = _initial_snapshot(state, initial, contents)
    except NodeError as error:
        raise ConfigError(
            f"restore: {backup}: cannot be restored with this {calls.name}: {error}"
        ) from error
    set_initial_snapshot(disk, journal, snapshot)
    return f"the backup with the checksum {checksum[:16]}"


def set_initial_snapshot(disk: Disk, journal: Path, snapshot: bytes) -> None:
    """Replace the initial snapshot next to a journal without records. An empty one is removed."""
    directory = journal.parent
    path = journal.with_name(INITIAL)
    try:
        names = disk.names(directory)
        before = b""
        if INITIAL in names:
            with closing(disk.open(path)) as file:
                before = file.read()
        if before == snapshot and (INITIAL in names) == bool(snapshot):
            return
        disk.make_directory(directory)
        if journal.name in names:
            disk.remove(journal)  # it holds only the directory id
            disk.sync_directory(directory)
        if snapshot:
            with closing(disk.open(path)) as file:
                file.truncate(0)
                file.append(snapshot)
                file.sync()
        else:
            disk.remove(path)
        disk.sync_directory(directory)
    except OSError as error:
        raise StorageError(f"{path}: cannot be written: {error.strerror}") from error


def _initial_snapshot(state: ObjectState, initial: object, backup: ObjectBackup) -> bytes:
    state.before_restart = backup.outcomes
    machine = ObjectMachine(state, _NoMember())
    machine.before_restart = backup.digest
    if backup.snapshot:
        *_, decoded = machine.decode(backup.snapshot)
        assert decoded is not None
        machine.restore(decoded)
    releases = state.releases
    for commands in backup.slots:
        if releases.is_outdated and any(each.client and each.body for each in commands):
            raise _needs_release(releases.in_force)
        machine.execute_slot(machine.executed_upto + 1, commands)
    if releases.behind_at:
        raise _needs_release(releases.needed)
    state.check_is_related(initial)
    releases.restore(b"")  # any release can go on from an object without a log
    state.offers.forget()
    state.shortage.forget_members()
    return snapshot_of(INITIAL_SLOT, machine.copy_application())


def _needs_release(release: int) -> ClassMismatch:
    return ClassMismatch(f"it ends with calls that only release {release} may execute")


class _NoMember:
    """The observer of a machine that serves no calls."""

    def on_answer(self, answer: Told) -> None:
        pass

    def on_confirmed(self, query: Query) -> None:
        pass

    def on_restored(self) -> None:
        pass
