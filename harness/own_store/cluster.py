"""A local cluster: replicas and a master as processes, with ports, data directories and logs.

    async with open_cluster(...) as cluster:      leaving kills whatever still runs
        await cluster.start_all()
        cluster.kill(leader)                      SIGKILL, now
        await cluster.start(leader)               restart with the same journal

With several shards, each process runs one replica of every shard. Starting or killing a replica
then starts or kills the whole process.

Each process has a pipe as its stdin and stops when the pipe closes, so the servers end even if
the harness is killed.
"""

import os
import subprocess
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from signal import SIGCONT
from typing import Final

import msgspec
import trio

from gong.clients.connection import CannotConnect, ask_status
from gong.clients.trust import speaking_tls
from gong.harness.cluster.network.interface import CLIENTS, Network
from gong.harness.cluster.network.ports import free_ports
from gong.harness.errors import StartError as StartError  # noqa: PLC0414 - adapters import it here
from gong.harness.own_store.certificates import make_certificates
from gong.node.config import ClusterConfig, load_config
from gong.node.settings import Timing
from gong.node.tls.names import MASTER, replica_name
from gong.node.types import Address, ReplicaId

START_TIMEOUT_S: Final = 60.0
"""Enough for a Python process on a busy machine. A start usually takes well under a second."""
STOP_TIMEOUT_S: Final = 5.0
_DEFAULTS: Final = Timing()

_TLS: Final = """
[tls]
certificate = "tls/{server}.pem"
key = "tls/{server}.key"
authority = "tls/authority.pem"
"""


@dataclass(slots=True)
class Server:
    """One server process, running or not."""

    name: str
    arguments: list[str]
    log: Path
    inside: tuple[str, ...] = ()
    """The command prefix that runs the process in its own network namespace."""
    process: trio.Process | None = None
    ended: list[trio.Process] = field(default_factory=list)
    """Processes that have ended or been killed, but have not been reaped yet."""
    may_exit: bool = False
    environment: Mapping[str, str] = field(default_factory=dict)


class LocalCluster:
    """A master and the replicas of all shards on this machine. Create it with `open_cluster`."""

    def __init__(
        self,
        config: ClusterConfig,
        config_path: Path,
        logs: Path,
        *,
        seen_by: Mapping[int, Path] | None = None,
        network: Network | None = None,
    ) -> None:
        """Describe the processes without starting them.

        If there is a `network`, `seen_by` gives the configuration file of each process and of the
        clients.
        """
        self.config = config
        seen_by = seen_by or {}
        self._for_clients = load_config(seen_by[CLIENTS]) if seen_by else config
        self.replicas = tuple(member.id for member in config.replicas)
        self.processes = tuple(dict.fromkeys(member.host for member in config.replicas))
        self._processes = {
            number: _process(config, seen_by.get(number, config_path), logs, number)
            for number in self.processes
        }
        for number, server in self._processes.items():
            server.inside = () if network is None else network.inside(number)
        self._servers = {member.id: self._processes[member.host] for member in config.replicas}
        self._master = Server(
            "master",
            ["master", "--config", str(seen_by.get(CLIENTS, config_path))],
            logs / "master.log",
        )
        self.unexpected_ends: list[str] = []
        """A message for each server that exited unexpectedly."""

    @property
    def client_addresses(self) -> tuple[Address, ...]:
        """Where clients reach the replicas of the only shard."""
        (addresses,) = self.shards
        return addresses

    @property
    def shards(self) -> tuple[tuple[Address, ...], ...]:
        """Where clients reach the replicas of each shard."""
        return tuple(
            tuple(self._for_clients.replica(replica).client_address for replica in group)
            for group in self.config.shards
        )

    def process_of(self, replica: ReplicaId) -> int:
        """Return the number of the process that runs `replica`."""
        return self.config.replica(replica).host

    def beside(self, replica: ReplicaId) -> tuple[ReplicaId, ...]:
        """Return all replicas in the process of `replica`, including itself."""
        return self.config.hosted(self.process_of(replica))

    def log_of(self, replica: ReplicaId) -> Path:
        """Return the log file of the replica's process."""
        return self._servers[replica].log

    def is_up(self, replica: ReplicaId) -> bool:
        """Whether the replica's process is running. It may still be starting."""
        return self._servers[replica].process is not None

    async def start_all(self) -> None:
        """Start master and replicas, and wait until each answers; raises StartError."""
        await self._launch(self._master)
        await self.start(*self.replicas)

    async def start(self, *replicas: ReplicaId, options: Sequence[str] = ()) -> None:
        """Start replicas that are down, and wait until each responds. Raises StartError.

        `options` are extra arguments for `gong node`, and apply to this incarnation only.
        """
        for process in dict.fromkeys(map(self.process_of, replicas)):
            await self._launch(self._processes[process], options)
        for replica in replicas:
            await self._wait_up(replica)

    def pid(self, replica: ReplicaId) -> int:
        """Return the process id of a running replica."""
        process = self._servers[replica].process
        assert process is not None, f"replica {replica} is not running"
        return process.pid

    @property
    def pids(self) -> dict[int, int]:
        """The ids of all running processes, by process number."""
        return {
            number: server.process.pid
            for number, server in self._processes.items()
            if server.process is not None
        }

    def kill(self, replica: ReplicaId) -> None:
        """Send SIGKILL to the replica's process, without waiting for it to exit."""
        self._kill(self._servers[replica])

    async def kill_master(self) -> None:
        """Send SIGKILL to the master. The replicas must keep working without it."""
        self._kill(self._master)

    def _kill(self, server: Server) -> None:
        process = server.process
        assert process is not None, f"{server.name} is not running"
        if process.poll() is not None:
            self._note_unexpected_end(server, process)
        process.kill()
        server.ended.append(process)
        server.process = None

    def set_environment(self, replica: ReplicaId, variables: Mapping[str, str]) -> None:
        """Add these environment variables whenever the replica's process is started."""
        self._servers[replica].environment = variables

    def allow_exit(self, replica: ReplicaId, *, is_allowed: bool) -> None:
        """Set whether an exit of the replica's process is expected."""
        self._servers[replica].may_exit = is_allowed

    def check_alive(self) -> None:
        """Record the servers that have exited unexpectedly."""
        for server in (self._master, *self._processes.values()):
            if server.process is not None and server.process.poll() is not None:
                self._note_unexpected_end(server, server.process)
                server.ended.append(server.process)
                server.process = None

    def _note_unexpected_end(self, server: Server, process: trio.Process) -> None:
        if server.may_exit:
            return
        self.unexpected_ends.append(
            f"{server.name} exited unexpectedly with status {process.returncode}: "
            f"{_last_line(server.log)}"
        )

    async def _launch(self, server: Server, options: Sequence[str] = ()) -> None:
        assert server.process is None, f"{server.name} is already running"
        await _reap(server)  # the previous process holds the journal's lock until it has exited
        options = (*server.arguments, *options, "--until-stdin-closes")
        command = [*server.inside, sys.executable, "-P", "-m", "gong", *options]
        with server.log.open("ab") as log:
            # Use a new session, so that only the harness receives Ctrl-C from the terminal.
            server.process = await trio.lowlevel.open_process(
                command,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                start_new_session=True,
                env={**os.environ, "PYTHONHASHSEED": "random", **server.environment},
            )

    async def _wait_up(self, replica: ReplicaId) -> None:
        server = self._servers[replica]
        address = self.config.replica(replica).client_address
        with trio.move_on_after(START_TIMEOUT_S):
            while server.process is not None and server.process.poll() is None:
                try:
                    await ask_status(address, self.config.cluster, timeout_s=1.0)
                except CannotConnect:
                    await trio.sleep(0.02)
                else:
                    return
        raise StartError(f"{server.name} did not start: {_last_line(server.log)}")

    async def stop(self) -> None:
        """Terminate all servers, kill any that do not exit in time, and reap them."""
        self.check_alive()
        servers = (self._master, *self._processes.values())
        running = [server.process for server in servers if server.process is not None]
        for process in running:
            process.send_signal(SIGCONT)  # a paused process cannot handle SIGTERM
            process.terminate()
        with trio.move_on_after(STOP_TIMEOUT_S):
            for process in running:
                await process.wait()
        for server in servers:
            if server.process is not None:
                server.process.kill()  # no effect if it has already exited
                server.ended.append(server.process)
                server.process = None
            await _reap(server)


@asynccontextmanager
async def open_cluster(
    *,
    replicas: int,
    shards: int = 1,
    protocol: str = "multipaxos",
    coordination: str | None = None,
    directory: Path,
    cluster: str,
    random: Random,
    timing: Timing = _DEFAULTS,
    metrics: bool = False,
    settings: str = "",
    network: Network | None = None,
    tls: bool = False,
) -> AsyncIterator[LocalCluster]:
    """Write the configuration of a cluster to `directory`, without starting any process.

    `replicas` is the number of replicas per shard, and also the number of processes. With
    `metrics`, each replica gets a metrics port. `settings` is TOML that is appended to the
    configuration. With a `network`, replicas and clients communicate over its links. With `tls`,
    the cluster uses TLS, and so do by default all clients that are opened within the block.

    Leaving the block ends every process, even after an error or a cancellation. The directories
    `data` and `logs` are kept.
    """
    logs = directory / "logs"
    logs.mkdir(parents=True, exist_ok=True)
    config_path = directory / "cluster.toml"
    ports = free_ports((3 if metrics else 2) * replicas * shards + 1, random)
    head = [f'cluster = "{cluster}"', 'data_dir = "data"', f'protocol = "{protocol}"']
    if coordination is not None:
        head.append(f'coordination = "{coordination}"')
    parts = _Parts(replicas, shards, ports, timing, has_metrics=metrics, network=network)
    own: AbstractContextManager[None] = nullcontext()
    if tls:
        settings += _TLS
        servers = (MASTER, *(replica_name(n + 1) for n in range(replicas * shards)))
        own = speaking_tls(
            await trio.to_thread.run_sync(
                make_certificates, config_path.with_name("tls"), cluster, servers
            )
        )
    config_path.write_text("\n".join(head) + parts.text() + settings)
    seen_by = {}
    if network is not None:
        for number in range(CLIENTS, replicas + 1):
            path = directory / f"cluster-{f'seen-by-{number}' if number else 'clients'}.toml"
            path.write_text("\n".join(head) + parts.text(seen_by=number) + settings)
            seen_by[number] = path.resolve()
    local = LocalCluster(
        load_config(config_path), config_path.resolve(), logs, seen_by=seen_by, network=network
    )
    try:
        with own:
            yield local
    finally:
        with trio.CancelScope(shield=True):  # bounded: stop() kills after STOP_TIMEOUT_S
            await local.stop()


async def _reap(server: Server) -> None:
    """Wait for killed processes, so that no zombie, lock or pipe of theirs is left."""
    while server.ended:
        process = server.ended.pop()
        await process.wait()
        if process.stdin is not None:
            await process.stdin.aclose()


def _process(config: ClusterConfig, config_path: Path, logs: Path, number: int) -> Server:
    hosted = config.hosted(number)
    name = f"replica-{hosted[0]}" if len(hosted) == 1 else f"process-{number}"
    arguments = ["node", "--config", str(config_path), "--id", str(number)]
    return Server(name, arguments, logs / f"{name}.log")


class _Parts:
    """The sections of a configuration file that describe the master and the replicas."""

    def __init__(
        self,
        replicas: int,
        shards: int,
        ports: list[int],
        timing: Timing,
        *,
        has_metrics: bool,
        network: Network | None,
    ) -> None:
        self._network = network
        self._replicas = replicas
        self._shards = shards
        self._timing = timing
        self._master, *ports = reversed(ports)
        each = 3 if has_metrics else 2
        self._ports = [ports[at : at + each] for at in range(0, each * replicas * shards, each)]

    def text(self, *, seen_by: int | None = None) -> str:
        """Return the TOML, with the addresses at which `seen_by` reaches the other processes."""
        network = self._network
        lines = [
            "",
            "[master]",
            f'address = "127.0.0.1:{self._master}"',
            "",
            "[timing]",
            *(f"{name} = {value}" for name, value in msgspec.structs.asdict(self._timing).items()),
        ]
        for place, (peer, client, *metrics) in enumerate(self._ports):
            process = place % self._replicas + 1
            host = "127.0.0.1" if network is None else network.host(process)
            peer_address, client_address = f"{host}:{peer}", f"{host}:{client}"
            listens = []
            if network is not None and seen_by is not None:
                listens = [f'client_listen = "{client_address}"']
                client_address = network.way(CLIENTS, process, client)
                if seen_by not in {CLIENTS, process}:
                    peer_address = network.way(seen_by, process, peer)
            lines += [
                "",
                "[[replica]]",
                f"id = {place + 1}",
                f'peer_address = "{peer_address}"',
                f'client_address = "{client_address}"',
                *listens,
            ]
            if self._shards > 1:
                lines += [f"shard = {place // self._replicas}", f"process = {process}"]
            lines += [f'metrics_address = "{host}:{port}"' for port in metrics]
        return "\n".join(lines) + "\n"


def _last_line(log: Path) -> str:
    lines = log.read_text(errors="replace").strip().splitlines()
    return lines[-1] if lines else "its log is empty"
