"""Check the arguments of `open_replicated`, and run the member's replica during its block."""

import atexit
import os
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from functools import cache, partial
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple

import msgspec
import trio

from gong.methods import signature_of
from gong.node.bridge.thread import opener_context
from gong.node.config import ClusterConfig, ReplicaConfig, timing_problem
from gong.node.embedded.arguments import check_name, check_timeout, check_trust, member_addresses
from gong.node.errors import ClassMismatch, ConfigError, Diverged, NodeError, NotEncodable, Removed
from gong.node.outcomes import Rejected
from gong.node.protocols.registry import OBJECT_PROTOCOL
from gong.node.replicated.backup import prepare_founding, set_initial_snapshot
from gong.node.replicated.bridged import bridged_member
from gong.node.replicated.calls import CREATE, Calls
from gong.node.replicated.context import MethodContext
from gong.node.replicated.host import NOT_DETERMINISTIC, Host
from gong.node.replicated.member import Member
from gong.node.replicated.outside import screen
from gong.node.replicated.replay import ReplayMismatch
from gong.node.replicated.starting import WrongRelease
from gong.node.replicated.state import UnsafeChange
from gong.node.replicated.values import encode
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.bootstrap.newcomer import check_is_new
from gong.node.runtime.bootstrap.starting import load_remembered, with_repair_advice
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.network.loopback import confine_replicas
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.persistence.journal import has_records
from gong.node.runtime.replica import open_replica
from gong.node.settings import Snapshots, Timing, Tls
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import COMMAND_BYTES_MAX

_REMEDY: Final = "Pass tls=…, or trusted_network=True if you trust every program on the network"


@bridged_member
@asynccontextmanager
async def open_replicated(
    kind: type,
    members: Mapping[int, str],
    *,
    me: int,
    directory: str | Path,
    name: str = "object",
    timing: Timing = Timing(),  # noqa: B008 - it is frozen
    snapshots: Snapshots = Snapshots(journal_bytes=2 * 1024 * 1024),  # noqa: B008 - it is frozen
    timeout_s: float = 5.0,
    join: str | bool | None = False,
    restore: str | Path | None = None,
    tls: Tls | None = None,
    trusted_network: bool = False,
    listen: str | None = None,
    metrics: str | None = None,
    types: Iterable[type] = (),
    release: int | None = None,
    caches: Collection[str] = (),
) -> AsyncIterator[Member]:
    """Run one member of a replicated object during an `async with` or a plain `with` block.

    A member without data first asks all the others whether the object exists. The block runs during
    that time, and calls wait.

    Args:
        kind: An ordinary class with deterministic methods. The object starts as `kind()`.
        members: The address of each member as HOST:PORT, by its id. After the first start, or with
            `join`, only this member's is needed.
        me: The id of this member.
        directory: Where this member stores its data.
        name: The name of the cluster. Members with another name are refused.
        timing: The timing of heartbeats and elections.
        snapshots: When a snapshot replaces the log.
        timeout_s: The time limit of each call, including its retries.
        join: The address of any member of a running cluster, as HOST:PORT. The block begins once
            this process has been added to it. With True, `gong admin add` has to add the process.
        restore: A backup with which a new cluster begins. All of its members need the same file. A
            member of an existing cluster ignores it.
        tls: The certificates, with which the members and `gong admin` authenticate each other.
        trusted_network: Whether the member may listen beyond loopback without `tls`.
        listen: The address to bind, if it is not this member's address in `members`.
        metrics: The address at which to serve Prometheus metrics and health probes.
        types: Classes of values that the module of `kind` neither defines nor imports by name.
        release: A positive number that you raise whenever the meaning of an update changes. A call
            is executed only by the release under which it was logged.
        caches: The names of variables outside the instance that methods may change, and on which no
            result depends. A change of any other variable raises the alarm.

    Raises:
        ConfigError: An argument is invalid, or an address cannot be bound.
        StorageError: The disk failed or cannot be trusted.
        NotEncodable: The object holds a value that cannot be encoded.
        ClassMismatch: This member lacks a method or a class, its replay gives another result or
            object, or the data needs another release.
        Diverged: This member's object differs from that of a majority.
        Removed: This member was removed from the cluster.
    """
    replicas = _replicas(members, me, _address("listen", listen), _address("metrics", metrics))
    config = _config(name, directory, replicas, timing=timing, snapshots=snapshots, tls=tls)
    config = msgspec.structs.replace(config, trusted_network=trusted_network)
    _check(config, timeout_s, release)
    config = await confine_replicas(config, [me], _REMEDY)
    calls, start = Calls(kind, types), _first_start(join, restore)
    running = _Running(
        calls, config, ReplicaId(me), start, timeout_s=timeout_s, release=release, caches=caches
    )
    async with running.open():
        yield Member(running.host, me)


class _FirstStart(NamedTuple):
    """What a member does if its directory is empty."""

    contact: Address | None
    """The member through which it joins."""
    waits_to_be_added: bool
    backup: Path | None


def _first_start(join: str | bool | None, restore: str | Path | None) -> _FirstStart:
    contact = None if isinstance(join, bool) else _address("join", join)
    if join and restore is not None:
        raise ConfigError("join and restore cannot be combined: only a new cluster is restored")
    return _FirstStart(contact, join is True, None if restore is None else Path(restore).absolute())


class _Running:
    """The task that runs the replica."""

    def __init__(
        self,
        calls: Calls,
        config: ClusterConfig,
        me: ReplicaId,
        start: _FirstStart,
        *,
        timeout_s: float,
        release: int | None,
        caches: Collection[str],
    ) -> None:
        self._caches = _names(caches)
        self._random = Random()  # system-seeded, so that incarnations differ
        self._context = MethodContext(opener_context())
        self.host = Host(
            calls,
            _initial(calls, self._context),
            self._random,
            config,
            me=me,
            screen=screen,
            timeout_s=timeout_s,
            release=release or 0,
            caches=self._caches,
            context=self._context,
        )
        self._config = config
        self._me = me
        self._start = start
        self._membership = self.host.membership
        self._asking = trio.CancelScope()
        self._told_to_stop = trio.Event()
        self._owner: int | None = os.getpid()
        """The process that has yet to save the member's last state."""

    @asynccontextmanager
    async def open(self) -> AsyncIterator[None]:
        """Run the replica during a block."""
        error = None
        with bare_errors(NodeError, MemoryError):
            async with trio.open_nursery() as tasks:
                await tasks.start(self.run)
                try:
                    yield
                except (Exception, SystemExit) as raised:
                    error = raised  # it is raised as it is, after the lead has been handed over
                finally:
                    self.stop()
        if error is not None:
            raise error

    def stop(self) -> None:
        self.host.close()
        self._asking.cancel()
        self._told_to_stop.set()

    async def run(self, task_status: trio.TaskStatus[None]) -> None:
        try:
            await self._run_with_advice(task_status)
        except NodeError as error:
            self.host.close(error)
            raise
        finally:
            self.host.close()
            self.host.files.close()
            atexit.unregister(self._save_last)

    async def _run_with_advice(self, task_status: trio.TaskStatus[None]) -> None:
        try:
            with (
                with_repair_advice(self._config, self._me),
                self._as_removal(),
                bare_errors(NodeError, MemoryError),
            ):
                async with trio.open_nursery() as timers:
                    timers.start_soon(self.host.run)
                    timers.start_soon(self.host.forwarder.run)
                    await self._serve(cache(task_status.started))
                    timers.cancel_scope.cancel()
        except Removed:
            self._membership.has_left = True
            if not self._membership.leaving:
                raise
        except Diverged as error:
            raise Diverged(f"{NOT_DETERMINISTIC}. A comparison found that {error}") from None
        except ReplayMismatch as error:
            raise ClassMismatch(f"{error}. {self._how_to_change()}") from None
        except (UnsafeChange, WrongRelease) as error:
            raise ClassMismatch(f"{error}. The data is intact") from None
        except ClassMismatch as error:
            advice = "Its data is intact, so start it again with a class that has what is missing"
            raise ClassMismatch(f"{error}. {advice}") from error.__cause__

    def _how_to_change(self) -> str:
        releases = self.host.state.releases
        previous = releases.in_force or 1
        advice = (
            "The data is intact. To apply a change only to later calls, first run the previous"
            f" class with release={previous} on all members, and then the new class with"
            f' release={previous + 1}. If the class has not changed, see "A replay differs" in'
            " the manual"
        )
        variables = self.host.state.variables
        unsaved = variables.unsaved()
        return f"{advice}. {variables.how_to_declare(unsaved)}" if unsaved else advice

    def _save_last(self) -> None:
        if self.host.replica is None:  # it was cancelled while it opened its ports
            return
        if self._owner == os.getpid():  # a forked child inherits the handlers of `atexit`
            self._owner = None
            self.host.save_last()

    @contextmanager
    def _as_removal(self) -> Iterator[None]:
        """The slots after a member's removal may have calls that only the others can execute."""
        try:
            yield
        except ClassMismatch:
            configuration = self.host.machine.configuration
            if configuration is None or self._me not in configuration.removed:
                raise
            raise Removed(f"member {self._me} was removed from the cluster") from None

    async def _serve(self, started: Callable[[], None]) -> None:
        config = self._config
        me = self._me
        disk = OsDisk()
        identity = None
        joins = False
        with self._asking:
            has_journal = await trio.to_thread.run_sync(has_records, disk, config.journal_path(me))
            if not has_journal:  # otherwise the journal says what this member is
                config, identity = await self._find_identity(started)
                joins = identity is None
        if self._asking.cancelled_caught:
            return
        self.host.machine.is_replaying = not isinstance(identity, Founder)
        async with open_replica(
            config,
            me,
            random=self._random,
            core=partial(self.host.make_core, has_journal=has_journal),
            machine=self.host.machine,
            identity=identity,
            joins=joins,
            remembered=await load_remembered(config, me),
            why_not_serving=self.host.obstacle,
            on_compared=self.host.on_compared,
            on_stopped=self._save_last,
        ) as replica:
            self.host.begin(replica)
            # If a signal handler calls `sys.exit` while Trio waits, Trio abandons all tasks.
            atexit.register(self._save_last)
            if self._start.contact is not None and identity is None:
                await self._membership.join(replica, self._start.contact)
            started()
            await self._told_to_stop.wait()

    async def _find_identity(
        self, started: Callable[[], None]
    ) -> tuple[ClusterConfig, Founder | LostItsDisk | None]:
        """Return the members and the identity of a member without data. It is None for a new one."""
        config = self._config
        me = self._me
        disk = OsDisk()
        start = self._start
        journal = config.journal_path(me)
        is_new = start.waits_to_be_added
        if start.contact is not None:
            config, is_member = await self._membership.survey(start.contact)
            is_new = not is_member
        calls, initial = self.host.calls, self.host.initial
        release = self.host.state.releases.own
        prepare = partial(
            prepare_founding, release=release, caches=self._caches, context=self._context
        )
        initial_state = await trio.to_thread.run_sync(
            prepare, disk, journal, calls, initial, start.backup
        )
        if is_new:
            await check_is_new(config, me)
            return config, None
        founding = msgspec.structs.replace(config, initial_state=initial_state)
        identity = await find_identity(
            founding, me, disk, self._random, on_asking=lambda _: started()
        )
        if not isinstance(identity, Founder):
            await trio.to_thread.run_sync(set_initial_snapshot, disk, journal, b"")
        return config, identity


def _initial(calls: Calls, context: MethodContext) -> object:
    """Create the initial object, and check that it can go through the log."""
    try:
        signature_of(calls.kind.__init__).bind(None)  # type: ignore[misc]
    except TypeError as error:
        advice = "give each parameter a default, or pass the arguments in a subclass's __init__"
        raise ConfigError(f"{calls.name}(): {error}; {advice}") from None
    initial = context.construct(calls.kind)
    try:
        encode(calls.classes, [initial], ("self",))
        calls.encode(CREATE, (initial,), {})
    except NotEncodable as error:
        raise NotEncodable(f"{calls.name} cannot be replicated: {error}") from None
    except Rejected:
        raise ConfigError(
            f"a new {calls.name} has more than {COMMAND_BYTES_MAX} bytes; fill it in a method"
        ) from None
    return initial


def _config(
    name: str,
    directory: str | Path,
    replicas: tuple[ReplicaConfig, ...],
    *,
    timing: Timing,
    snapshots: Snapshots,
    tls: Tls | None,
) -> ClusterConfig:
    check_name(name)
    return ClusterConfig(
        cluster=name,
        data_dir=Path(directory).absolute(),
        replicas=replicas,
        protocol=OBJECT_PROTOCOL,
        timing=_checked("timing", timing, Timing),
        snapshots=_checked("snapshots", snapshots, Snapshots),
        tls=None if tls is None else _absolute(_checked("tls", tls, Tls)),
    )


def _replicas(
    members: Mapping[int, str], me: int, listen: Address | None, metrics: Address | None
) -> tuple[ReplicaConfig, ...]:
    return tuple(
        ReplicaConfig(
            id=ReplicaId(number),
            peer_address=address,
            client_address=address,
            peer_listen=listen if number == me else None,
            client_listen=listen if number == me else None,
            metrics_address=metrics if number == me else None,
        )
        for number, address in sorted(member_addresses(members, me).items())
    )


def _names(caches: object) -> list[str]:
    if isinstance(caches, Collection) and not isinstance(caches, str):
        names = [name for name in caches if isinstance(name, str)]
        if len(names) == len(caches):
            return names
    raise ConfigError(f'caches: expected a list of names, such as ["SEEN"], found {caches!r:.80}')


def _address(name: str, text: str | None) -> Address | None:
    try:
        return None if text is None else Address.parse(str(text))
    except ValueError as error:
        raise ConfigError(f"{name}: {error}") from None


def _checked(name: str, value: object, kind: type[msgspec.Struct]) -> Any:  # noqa: ANN401 - a `kind`
    """Apply the bounds that the same table has in a configuration file. Paths become strings."""
    if not isinstance(value, kind):
        raise ConfigError(
            f"{name}: expected a gong.node.replicated.{kind.__name__}, found {value!r:.80}"
        )
    try:
        return msgspec.convert(msgspec.to_builtins(value, enc_hook=str), kind)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{name}: {error}") from None


def _absolute(tls: Tls) -> Tls:
    """The files are read again for each connection, and the application may change its directory."""
    names = {field: getattr(tls, field) for field in ("certificate", "key", "authority")}
    paths = {field: str(Path(name).absolute()) for field, name in names.items() if name}
    return msgspec.structs.replace(tls, **paths)


def _check(config: ClusterConfig, timeout_s: object, release: object) -> None:
    if release is not None and (type(release) is not int or not 0 < release < 1 << 63):
        raise ConfigError(f"release: expected a positive 64-bit integer, found {release!r:.80}")
    check_timeout(timeout_s)
    check_trust(config.trusted_network)
    if (problem := timing_problem(config.timing)) is not None:
        raise ConfigError(problem)
    if config.tls is not None and config.tls.clients != "certificate":
        raise ConfigError(
            "tls: clients must be 'certificate', because they use the same port as the members"
        )
