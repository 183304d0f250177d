"""Store a replicated object in a backup file, and read it back, without knowing its class.

    {"gong-backup":2,"cluster":"object","protocol":"object","shards":1,"made":"2026-05-04T03:00:00Z"}
    {"shard":0,"slot":4210}
    ["snapshot","Z29uZy1zbmFwc2hvdAoA…"]     parts of a snapshot, in Base64
    ["slot","kZTOABAAAAEAxA…"]               after a rescue: the commands of each later slot
    ["outcomes","4096 7340032"]              after a rescue: what their replay must reach
    ["digest","4207 9437184"]                the same for the object
    {"keys":4,"sha256":"…"}

Only the class can execute a call, so the slots of a rescue are executed when the file is restored.
"""

from base64 import b64decode, b64encode
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec

from gong.input_errors import InputError
from gong.node.backup_file import OBJECT_VERSION, Writer, check, pairs
from gong.node.state_machine.snapshot import PIECE_BYTES, ApplicationPiece, write
from gong.node.types import Command

_COMMANDS: Final = msgspec.msgpack.Decoder(tuple[Command, ...])


@dataclass(frozen=True, slots=True)
class ObjectBackup:
    """The state of an object after `slot`."""

    cluster: str
    slot: int
    snapshot: bytes
    """The state before `slots`. It is empty if they begin with the first slot of the log."""
    slots: tuple[tuple[Command, ...], ...] = ()
    outcomes: tuple[int, int] = (0, 0)
    """A version, and the digest of the outcomes of all updates up to it; zeros if none is known."""
    digest: tuple[int, int] = (0, 0)
    """A slot, and the digest of the object after it; zeros if none is known."""


def snapshot_of(slot: int, pieces: Iterable[bytes]) -> bytes:
    """Return a snapshot with these pieces of an object, and with neither sessions nor members."""
    return b"".join(write(slot, map(ApplicationPiece, pieces)))


def write_object(writer: Writer, backup: ObjectBackup) -> None:
    """Write and finish a backup. Raises OSError or InputError."""
    writer.begin(cluster=backup.cluster, protocol="object", shards=1, version=OBJECT_VERSION)
    writer.begin_shard(0, backup.slot)
    for start in range(0, len(backup.snapshot), PIECE_BYTES):
        writer.add([("snapshot", _text(backup.snapshot[start : start + PIECE_BYTES]))])
    writer.add(("slot", _text(msgspec.msgpack.encode(commands))) for commands in backup.slots)
    for kind, numbers in (("outcomes", backup.outcomes), ("digest", backup.digest)):
        if any(numbers):
            writer.add([(kind, " ".join(map(str, numbers)))])
    writer.finish()


def read_object(path: Path) -> tuple[ObjectBackup, str]:
    """Return a verified backup and the checksum of its file. Raises InputError."""
    description = check(path)
    if not description.is_of_object:
        raise InputError(
            f"{path}: is a backup of a key-value store, not of a replicated object; use"
            " `gong admin restore`"
        )
    parts: list[bytes] = []
    slots: list[tuple[Command, ...]] = []
    checks = {"outcomes": (0, 0), "digest": (0, 0)}
    try:
        [(shard, _)] = description.shards
        for kind, text in pairs(path):
            if kind == "snapshot":
                parts.append(b64decode(text, validate=True))
            elif kind == "slot":
                slots.append(_COMMANDS.decode(b64decode(text, validate=True)))
            elif kind in checks:
                position, digest = map(int, text.split())
                checks[kind] = position, digest
            else:
                raise InputError(f"{path}: has a record of the unknown kind {kind!r:.40}")
    except (ValueError, msgspec.DecodeError) as error:
        raise InputError(f"{path}: has an invalid record: {error}") from error
    if not parts and not slots:
        raise InputError(f"{path}: holds no object")
    cluster, snapshot = description.header.cluster, b"".join(parts)
    backup = ObjectBackup(cluster, shard.slot, snapshot, tuple(slots), **checks)
    return backup, description.end.sha256


def _text(data: bytes) -> str:
    return b64encode(data).decode()
