"""`gong admin backup`, `describe`, `restore` and `rescue`: the commands for backup files.

The logic is in `gong.clients.admin` and `gong.node.rescue`.
"""

import json
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import click
lazy import trio

from gong.clients.commands.cluster_options import admin_options, options_of, shared_option
lazy from gong.clients.admin.cluster_status import check_is_lost, diagnose, with_cause
lazy from gong.clients.admin.discovery import Contact, Found
lazy from gong.clients.admin.restore import NotRestored, check_is_new, holds, put_all
lazy from gong.clients.admin.shard_copy import copying
lazy from gong.clients.connection import CannotConnect
lazy from gong.command_line import ExitCode
lazy from gong.input_errors import InputError, as_input_error
lazy from gong.node.backup_file import Description, Writer, check
lazy from gong.node.config import load_config
lazy from gong.node.errors import ConfigError, NodeError
lazy from gong.node.object_backup import ObjectBackup, snapshot_of, write_object
lazy from gong.node.protocols.registry import OBJECT_PROTOCOL
lazy from gong.node.rescue import object_on_disk, state_on_disk
lazy from gong.node.types import Address, ReplicaId

_RETRY_S: Final = 0.2
_FILE: Final = click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
_OVERWRITE: Final = click.option("--overwrite", is_flag=True, help="Replace FILE if it exists.")


@click.command("backup", epilog="Example: gong admin backup monday.gong --master 127.0.0.1:7400")
@_FILE
@_OVERWRITE
@admin_options
@click.pass_context
def backup(context: click.Context, file: Path, *, overwrite: bool) -> ExitCode:
    """Save all keys of a running cluster, or its replicated object, to FILE.

    The backup contains every write that was acknowledged before the command started. The cluster
    keeps serving requests meanwhile.
    """
    options = options_of(context)
    contact = options.contact()

    async def take() -> ExitCode:
        with _writing(file, overwrites=overwrite) as writer:
            found = await _named(await contact.find())
            if found.protocol == OBJECT_PROTOCOL:
                _finish_object(file, writer, await _copy_object(found, options.timeout_s))
                return ExitCode.VALID
            writer.begin(cluster=found.cluster, protocol=found.protocol, shards=len(found.shards))
            # Start every copy before reading any, so that they are as close in time as possible.
            async with AsyncExitStack() as copies:
                begun = [
                    await copies.enter_async_context(
                        copying(located.replicas, timeout_s=options.timeout_s)
                    )
                    for located in found.shards
                ]
                for shard, copy in enumerate(begun):
                    writer.begin_shard(shard, copy.slot)
                    async for some in copy.pieces():
                        writer.add(some)
            _finish(file, writer, [copy.slot for copy in begun])
        return ExitCode.VALID

    return _run(take, contact)


async def _copy_object(found: Found, timeout_s: float) -> ObjectBackup:
    """Copy an object from its leader, and start again if that fails midway."""
    deadline = trio.current_time() + timeout_s
    while True:
        try:
            left_s = max(deadline - trio.current_time(), _RETRY_S)
            async with copying(found.shards[0].replicas, timeout_s=left_s) as copy:
                pieces = [piece async for piece in copy.encoded()]
            return ObjectBackup(found.cluster, copy.slot, snapshot_of(copy.slot, pieces))
        except CannotConnect:
            if trio.current_time() + _RETRY_S >= deadline:
                raise
        await trio.sleep(_RETRY_S)


@click.command("describe", epilog="Example: gong admin describe monday.gong")
@_FILE
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
def describe(file: Path, *, as_json: bool) -> ExitCode:
    """Verify the backup FILE and show what it contains.

    This needs no cluster. The exit status is 254 if FILE is damaged, truncated or not a backup.
    """
    description = check(file)
    click.echo(json.dumps(_to_json(description)) if as_json else "\n".join(_to_lines(description)))
    return ExitCode.VALID


def _to_json(description: Description) -> dict[str, object]:
    header, has_keys = description.header, not description.is_of_object
    return {
        "cluster": header.cluster,
        "protocol": header.protocol,
        "created": header.made,
        "format_version": header.version,
        "bytes": description.size_bytes,
        "keys": description.end.keys if has_keys else None,
        "shards": [
            {"shard": shard.shard, "slot": shard.slot, "keys": keys if has_keys else None}
            for shard, keys in description.shards
        ],
        "sha256": description.end.sha256,
    }


def _to_lines(description: Description) -> list[str]:
    header = description.header
    contents = [("keys", str(description.end.keys))]
    for shard, keys in description.shards:
        state = f"the state after slot {shard.slot}"
        contents.append((f"shard {shard.shard}", f"{_keys(keys)}, {state}"))
        if description.is_of_object:
            contents = [("object", state)]
    rows = [
        ("cluster", header.cluster),
        ("protocol", header.protocol),
        ("created", header.made),
        ("format", f"version {header.version}"),
        ("size", f"{description.size_bytes} bytes"),
        *contents,
        ("sha256", f"{description.end.sha256} (verified)"),
    ]
    return [f"{name:<9} {text if text.isprintable() else repr(text)}" for name, text in rows]


@click.command("restore", epilog="Example: gong admin restore monday.gong --config new.toml")
@_FILE
@click.option(
    "--continue",
    "continues",
    is_flag=True,
    help="Resume an interrupted restore. The cluster may already hold keys from FILE.",
)
@admin_options
@click.pass_context
def restore(context: click.Context, file: Path, *, continues: bool) -> ExitCode:
    """Restore the backup FILE into a new, empty cluster.

    The cluster must be running, and no other client may write to it during the restore. At the end,
    the command reads all keys back and compares them with FILE.
    """
    options = options_of(context)
    description = check(file)
    if description.is_of_object:
        raise InputError(
            f"{file}: is a backup of a replicated object; start the members of a new cluster with"
            f" gong.open_replicated(…, restore={str(file)!r})"
        )
    contact = options.contact()

    async def put_back() -> ExitCode:
        try:
            found = await contact.find()
        except CannotConnect as error:
            raise CannotConnect(f"the new cluster must be running: {error}") from error
        await check_is_new(found, file, options.timeout_s, continues=continues)
        await put_all(found, file, options.timeout_s)
        if not await holds(found, file, options.timeout_s):
            click.echo(
                f"gong: the cluster differs from {file}, because another client wrote to it "
                "during the restore; start again with a new cluster",
                err=True,
            )
            return ExitCode.NOT_VALID
        header, keys = description.header, _keys(description.end.keys)
        click.echo(f"restored {keys} of {header.cluster or 'a cluster'}, backed up {header.made}")
        return ExitCode.VALID

    return _run(put_back, contact)


@click.command("rescue", epilog="Example: gong admin rescue last.gong --config cluster.toml --id 3")
@_FILE
@_OVERWRITE
@shared_option(
    "--config",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="The configuration file of a key-value store.",
)
@click.option(
    "--directory",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="For a replicated object, instead of --config: the `directory` of the member.",
)
@click.option(
    "--id",
    "replicas",
    type=int,
    multiple=True,
    required=True,
    help="A replica whose data directory is on this machine. Pass one for each shard.",
)
@click.pass_context
def rescue(
    context: click.Context,
    file: Path,
    directory: Path | None,
    replicas: Sequence[int],
    *,
    overwrite: bool,
) -> ExitCode:
    """Make a backup from the disk of a stopped replica.

    Use this when a majority of the replicas is permanently lost. Writes that only the lost replicas
    had are missing from FILE, even if they were acknowledged. The data directory is not changed.
    """
    # With TLS, running replicas respond only to a client that has certificates.
    config = options_of(context).config
    if directory is not None:
        if config is not None:
            raise InputError("--config and --directory cannot be combined; pass one of them")
        if len(replicas) != 1:
            raise InputError("--id: pass exactly one replica")
        member = ReplicaId(replicas[0])
        return _run(partial(_rescue_object, file, directory, member, overwrite=overwrite))
    if config is None:
        raise InputError(
            "--config is missing; pass the configuration file of the cluster, or --directory for"
            " a replicated object"
        )
    with as_input_error(ConfigError):
        cluster = load_config(config)
    with as_input_error(ConfigError, where="--id"):
        chosen = {cluster.replica(ReplicaId(one)).shard: ReplicaId(one) for one in replicas}
    if len(chosen) != len(replicas) or len(chosen) != len(cluster.shards):
        shards = len(cluster.shards)
        raise InputError(
            "--id: pass exactly one replica"
            if shards == 1
            else f"--id: this cluster has {shards} shards; pass one replica of each"
        )

    async def take() -> ExitCode:
        await check_is_lost(map(cluster.group, range(len(cluster.shards))))
        with _writing(file, overwrites=overwrite) as writer:
            writer.begin(
                cluster=cluster.cluster, protocol=cluster.protocol, shards=len(cluster.shards)
            )
            slots = []
            for shard in sorted(chosen):
                slot, pieces = state_on_disk(cluster, chosen[shard])
                slots.append(slot)
                writer.begin_shard(shard, slot)
                for some in pieces:
                    writer.add(some)
            if not writer.keys:
                raise _Broken(f"the data directory holds no key, so {file} was not written")
            _finish(file, writer, slots)
        return ExitCode.VALID

    return _run(take)


async def _rescue_object(
    file: Path, directory: Path, member: ReplicaId, *, overwrite: bool
) -> ExitCode:
    with _writing(file, overwrites=overwrite) as writer:
        backup, members = object_on_disk(directory, member)
        await check_is_lost([members])
        if backup is None:
            raise _Broken(f"member {member} never received the object, so {file} was not written")
        _finish_object(file, writer, backup)
    return ExitCode.VALID


def _finish_object(file: Path, writer: Writer, backup: ObjectBackup) -> None:
    write_object(writer, backup)
    click.echo(f"{file}: the object of cluster {backup.cluster!r} after slot {backup.slot}")


async def _named(found: Found) -> Found:
    """Add the name of the cluster, which only the replicas report."""
    if found.cluster:
        return found
    infos = [info for located in found.shards for info in located.replicas]
    if not infos:
        raise CannotConnect("no replica has registered with the master")
    replicas = Contact.of_replicas(Address.parse(info.client_address) for info in infos)
    return replace(found, cluster=(await replicas.find()).cluster)


def _finish(file: Path, writer: Writer, slots: Sequence[int]) -> None:
    end = writer.finish()
    by_shard = ", ".join(f"{slot} of shard {shard}" for shard, slot in enumerate(slots))
    slot = f"slot {slots[0]}" if len(slots) == 1 else f"slots {by_shard}"
    click.echo(f"{file}: {_keys(end.keys)}, the state after {slot}")


def _keys(count: int) -> str:
    return "1 key" if count == 1 else f"{count} keys"


@contextmanager
def _writing(file: Path, *, overwrites: bool) -> Iterator[Writer]:
    """Write a backup, and remove the partial file if that fails. Raises InputError."""
    try:
        writer = Writer(file, overwrites=overwrites)
        try:
            yield writer
        finally:
            writer.abandon()
    except OSError as error:
        raise _Broken(f"{file}: {error.strerror}; it was not written") from error


class _Broken(Exception):
    """The backup file could not be written, or there was nothing to save."""


def _run(work: Callable[[], Awaitable[ExitCode]], contact: Contact | None = None) -> ExitCode:
    """Run a command. If it fails because of the cluster at `contact`, look for the cause."""
    try:
        return trio.run(work)
    except (CannotConnect, NotRestored) as error:
        problem = trio.run(diagnose, contact) if contact else ""
        message = with_cause(str(error), problem)
    except (NodeError, _Broken) as error:
        message = str(error)
    click.echo(f"gong: not done: {message}", err=True)
    return ExitCode.NOT_VALID
