"""Run one server process in the foreground until a signal, or the end of its stdin, stops it.

SIGTERM, SIGINT or SIGHUP starts a clean shutdown, which syncs the journal and closes the ports. A
further SIGTERM or SIGINT ends the process at once, and the replica recovers as from any crash.
The process also exits if it has not finished after `STOP_TIMEOUT_S`, so that a hung disk does not
keep a supervisor waiting.
"""

import gc
import logging
import os
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from random import Random
from typing import Final

import msgspec
import trio

from gong.node.config import ClusterConfig, load_config
from gong.node.errors import ConfigError, Diverged, NodeError
from gong.node.failpoints import listen_to_environment
from gong.node.master import open_master
from gong.node.runtime.bootstrap import diverged
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.bootstrap.newcomer import check_is_new
from gong.node.runtime.bootstrap.starting import load_remembered, with_repair_advice
from gong.node.runtime.descriptors import check_room_for, raise_limit
from gong.node.runtime.hosting import open_process
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.logs import log_to_stderr, logger
from gong.node.runtime.network.loopback import IN_COMMAND, confine_master, confine_replicas
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.persistence.journal import has_records
from gong.node.runtime.replica import Replica, open_replica
from gong.node.simplesvr import open_simplesvr, read_config
from gong.node.tuning import tuned_scheduling
from gong.node.types import Address, ReplicaId

_log = logger("process")

STOP_TIMEOUT_S: Final = 10.0
"""Far longer than an fsync, and about as long as supervisors wait before they send SIGKILL."""

UNFINISHED: Final = 1
"""The exit status after an incomplete shutdown. It is the same as for a disk failure."""

COLLECT_AFTER: Final = 50_000
"""The net number of allocated objects that triggers a garbage collection."""


def run_process(
    config_path: Path,
    process: int,
    *,
    until_stdin_closes: bool,
    lost_disk: bool = False,
    joins: bool = False,
    metrics: str | None = None,
    log_format: str = "text",
    trusted_network: bool = False,
) -> None:
    """Run the replicas of one process, usually one, until SIGTERM, SIGINT or a failure.

    Raises NodeError. If `GONG_FAILPOINT` is set, the process kills itself at that failpoint; see
    `gong.node.failpoints`.
    """
    listen_to_environment()
    config = _load(config_path, trusted_network=trusted_network)
    hosted = config.hosted(process)
    if metrics is not None:
        config = _with_metrics(config, hosted, metrics)
    config = trio.run(confine_replicas, config, hosted, IN_COMMAND)
    told = trio.Event()

    @asynccontextmanager
    async def open_one(replica: ReplicaId) -> AsyncIterator[Replica | None]:
        found = _Identity(config, replica)
        # With --join or --lost-disk, the operator has already stated the replica's identity.
        if not (joins or lost_disk) and not await found.is_found_before(told):
            yield None  # other replicas of this process may still have work to finish
            return
        has_begun = False
        try:
            async with open_replica(
                config,
                replica,
                random=Random(),  # system-seeded, so that replicas get different timeouts
                identity=found.identity,
                lost_disk=lost_disk,
                joins=joins,
                remembered=await load_remembered(config, replica),
            ) as opened:
                has_begun = True
                yield opened
        except Diverged as error:
            await diverged.say_so(config, replica, error, told)
            if not has_begun:
                yield None

    server: AbstractAsyncContextManager[object]
    if len(hosted) == 1:
        name = f"replica {hosted[0]}"
        server = open_one(hosted[0])
    else:
        named = ", ".join(map(str, hosted))
        name = f"process {process} with replicas {named}"
        server = open_process(hosted, open_one)
    log_to_stderr(log_format, f"replica-{hosted[0]}" if len(hosted) == 1 else f"process-{process}")
    _log_access_policy(config)
    raise_limit()
    check_room_for(config.limits.connections_max * len(hosted))
    for replica in hosted:
        if joins and not has_records(OsDisk(), config.journal_path(replica)):
            trio.run(check_is_new, config, replica)
    name = f"{name} of {config.cluster}"
    with with_repair_advice(config, hosted[0]):
        serve(server, name, until_stdin_closes=until_stdin_closes, told=told)


class _Identity:
    """Determines the identity of a replica, which may have no journal.

    Each replica does this independently while the other replicas of its process serve, because
    replicas in other processes may be waiting for their responses.
    """

    def __init__(self, config: ClusterConfig, replica: ReplicaId) -> None:
        self._config = config
        self._replica = replica
        self.identity: Founder | LostItsDisk | None = None

    async def is_found_before(self, told: trio.Event) -> bool:
        """Ask the peers if the disk has no journal. Return False if `told` is set first."""
        is_found = False
        async with trio.open_nursery() as finding:

            async def find() -> None:
                nonlocal is_found
                self.identity = await find_identity(self._config, self._replica, OsDisk(), Random())
                is_found = True
                finding.cancel_scope.cancel()

            finding.start_soon(find)
            await told.wait()
            finding.cancel_scope.cancel()
        return is_found


def run_master(
    config_path: Path,
    *,
    until_stdin_closes: bool,
    log_format: str = "text",
    trusted_network: bool = False,
) -> None:
    """Serve as the master until SIGTERM, SIGINT or a failure; raises NodeError."""
    config = trio.run(confine_master, _load(config_path, trusted_network=trusted_network))
    log_to_stderr(log_format, "master")
    _log_access_policy(config)
    raise_limit()
    check_room_for(config.limits.connections_max)
    name = f"master of {config.cluster}"
    serve(open_master(config), name, until_stdin_closes=until_stdin_closes)


def _load(path: Path, *, trusted_network: bool) -> ClusterConfig:
    config = load_config(path)
    return msgspec.structs.replace(config, trusted_network=True) if trusted_network else config


def _log_access_policy(config: ClusterConfig) -> None:
    if config.tls is None:
        _log.info(
            "%s accepts any connection to its ports, because its configuration has no [tls] table",
            config.cluster,
        )
    elif config.tls.clients != "certificate":
        _log.info(
            "%s accepts any connection to its client ports, because clients need no certificate",
            config.cluster,
        )


def run_simplesvr(
    config_path: Path, address: Address, *, until_stdin_closes: bool, trusted_network: bool = False
) -> None:
    """Serve lines until SIGTERM, SIGINT or a failure; raises NodeError."""
    config = read_config(config_path)
    config.trusted_network |= trusted_network
    log_to_stderr("text", f"simplesvr-{config.selfid}")
    raise_limit()
    name = f"simplesvr {config.selfid} at {address}"
    serve(open_simplesvr(config, address), name, until_stdin_closes=until_stdin_closes)


def _with_metrics(config: ClusterConfig, hosted: tuple[ReplicaId, ...], text: str) -> ClusterConfig:
    """Return `config` with the metrics address from the command line."""
    if len(hosted) > 1:
        raise ConfigError(
            f"--metrics: this process runs {len(hosted)} replicas; set a metrics_address for each"
            " of them in the configuration file instead"
        )
    try:
        address = Address.parse(text)
    except ValueError as error:
        raise ConfigError(f"--metrics: {error}") from error
    members = [
        msgspec.structs.replace(member, metrics_address=address)
        if member.id == hosted[0]
        else member
        for member in config.replicas
    ]
    return msgspec.structs.replace(config, replicas=tuple(members))


def serve(
    server: AbstractAsyncContextManager[object],
    name: str,
    *,
    until_stdin_closes: bool,
    told: trio.Event | None = None,
) -> None:
    """Run `server`. `told` is set on a stop request, even while the server is still opening."""
    # A replica keeps many objects without reference cycles, so frequent collections find nothing.
    # The objects that exist now stay alive until the process exits.
    gc.freeze()
    gc.set_threshold(COLLECT_AFTER, 10, 10)
    with tuned_scheduling(), bare_errors(NodeError):
        trio.run(
            _serve_until_told,
            server,
            name,
            until_stdin_closes,
            trio.Event() if told is None else told,
        )


async def _serve_until_told(
    server: AbstractAsyncContextManager[object],
    name: str,
    until_stdin_closes: bool,
    told: trio.Event,
) -> None:
    hangup = [signal.SIGHUP] * (signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN)  # see nohup
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT, *hangup) as signals:
        async with trio.open_nursery() as watchers:
            watchers.start_soon(_watch_signals, signals, told)
            if until_stdin_closes:
                watchers.start_soon(_watch_stdin, told)
            async with server:
                if not told.is_set():
                    _log.info("%s serves", name)
                await told.wait()
                watchers.start_soon(_exit_after_timeout, name)
            watchers.cancel_scope.cancel()
    _log.info("%s stopped", name)


async def _watch_signals(signals: AsyncIterator[int], told: trio.Event) -> None:
    async for number in signals:
        _log.info("received %s", signal.Signals(number).name)
        if told.is_set() and number != signal.SIGHUP:  # a terminal that closes may send it twice
            _log.warning("received a second stop request; exiting immediately")
            signal.signal(number, signal.SIG_DFL)
            os.kill(os.getpid(), number)
        told.set()


async def _watch_stdin(told: trio.Event) -> None:
    """Stop when stdin closes. That happens however the parent dies, so no server is orphaned."""
    async with trio.lowlevel.FdStream(os.dup(sys.stdin.fileno())) as stdin:
        while await stdin.receive_some(1024):
            pass
    _log.info("stdin closed")
    told.set()


async def _exit_after_timeout(name: str) -> None:
    """Exit after `STOP_TIMEOUT_S`. Only a thread blocked in the kernel can take that long."""
    await trio.sleep(STOP_TIMEOUT_S)
    _log.error(
        "%s did not shut down within %s s; exiting as if it had crashed", name, STOP_TIMEOUT_S
    )
    logging.shutdown()
    os._exit(UNFINISHED)
