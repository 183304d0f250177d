"""A local cluster: replicas and a master as processes, with ports, data directories and logs.

    async with open_cluster(...) as cluster:      leaving kills whatever still runs
        await cluster.start_all()
        cluster.kill(leader)                      SIGKILL, now
        await cluster.start(leader)               restart with the same journal

With several shards, each process runs one replica of every shard. Starting or killing a replica
then starts or kills the whole process.
"""

import os
import re
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from functools import partial
from pathlib import Path
from random import Random
from typing import Final

import msgspec
import trio

from gong.clients.connection import CannotConnect, ask_status
from gong.clients.trust import speaking_tls
from gong.harness.cluster.network.interface import CLIENTS, Network
from gong.harness.cluster.network.ports import free_ports
from gong.harness.cluster.processes import Member, Supervisor
from gong.harness.cluster.servers import Launch, LocalServer
from gong.harness.errors import StartError as StartError  # noqa: PLC0414 - adapters import it here
from gong.harness.store.certificates import make_certificates
from gong.node.config import ClusterConfig, load_config
from gong.node.settings import Timing
from gong.node.tls.names import MASTER, replica_name
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import LOADING

START_TIMEOUT_S: Final = 60.0
"""Enough for a Python process on a busy machine. A start usually takes well under a second."""
MASTER_NODE: Final = 0
"""The number under which the cluster supervises its master."""
_DEFAULTS: Final = Timing()

_TLS: Final = """
[tls]
certificate = "tls/{server}.pem"
key = "tls/{server}.key"
authority = "tls/authority.pem"
"""


class LocalCluster(Supervisor):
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
        self._logs = logs
        self.ids = {replica: replica for replica in self.replicas}
        """The current replica ID of each node. A node gets a new one whenever it rejoins."""
        self._configs: dict[int, Path] = {}
        """The configuration file of the master and of each process."""
        self._options: dict[int, Sequence[str]] = {}
        """More arguments for the next start of a process."""
        members: dict[int, Member] = {}
        for process in (MASTER_NODE, *dict.fromkeys(each.host for each in config.replicas)):
            self._configs[process] = seen_by.get(process, config_path)
            name = "master"
            if hosted := () if process == MASTER_NODE else config.hosted(process):
                name = f"replica-{hosted[0]}" if len(hosted) == 1 else f"process-{process}"
            inside = network.inside(process) if network and hosted else ()
            server = LocalServer(partial(self._describe, process), logs / f"{name}.log", inside)
            members |= dict.fromkeys(hosted or [MASTER_NODE], Member(name, server))
        super().__init__(members, start_timeout_s=START_TIMEOUT_S)

    async def _describe(self, process: int, **_: bool) -> Launch:
        arguments = ["master"]
        if process != MASTER_NODE:
            number = self.ids.get(ReplicaId(process), process)
            arguments = ["node", "--id", str(number), *self._options.pop(process, ())]
        arguments += ["--config", str(self._configs[process])]
        environment = {**os.environ, "PYTHONHASHSEED": "random"}
        return Launch([sys.executable, "-P", "-m", "gong", *arguments], environment)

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

    def log_of(self, node: int) -> Path:
        """Return the log file of the replica's process."""
        return self._logs / f"{self._members[node].name}.log"

    async def start_all(self) -> None:
        """Start master and replicas, and wait until each replica responds; raises StartError."""
        await self.launch(MASTER_NODE)
        await self.start(*self.replicas)

    async def start(self, *nodes: int, grace_s: float = 0.0, options: Sequence[str] = ()) -> None:
        """Start replicas that are down, and wait until each responds. Raises StartError.

        `options` are extra arguments for `gong node`, and apply to this incarnation only.
        """
        self._options |= {self.process_of(ReplicaId(node)): options for node in nodes}
        await super().start(*nodes, grace_s=grace_s)

    async def start_newcomer(self, node: ReplicaId) -> None:
        """Replace a removed replica with one that has a new ID and no data, unless it is joining."""
        assert len(self.config.shards) == 1, "the process runs other replicas too"
        member, data = self._members[node], self.config.journal_path(node).parent
        if not member.is_joining:
            await self._erase(node, data)
            new = self.ids[node] = ReplicaId(max(self.ids.values()) + 1)
            self.config.journal_path(new).parent.symlink_to(
                data.name
            )  # a disk may be mounted there
            ids, old = iter(self.ids.values()), self._configs[node]
            text = re.sub(r"(?m)^id = \d+$", lambda _: f"id = {next(ids)}", old.read_text())
            self._configs[node] = old.with_name(f"cluster-seen-by-{new}.toml")
            self._configs[node].write_text(text)
            member.is_joining = True
        if not member.is_up:
            await self.start(node, options=["--join"])

    async def _is_ready(self, node: int) -> bool:
        address = self.config.replica(ReplicaId(node)).client_address
        try:
            status = await ask_status(address, self.config.cluster, timeout_s=1.0)
        except CannotConnect:
            return False
        return not status.change.startswith(LOADING)

    def pid(self, replica: ReplicaId) -> int:
        """Return the process ID of a running replica."""
        return self.processes(replica)[0]

    @property
    def pids(self) -> dict[int, int]:
        """The IDs of all running processes, by process number."""
        return {self.process_of(r): pid for r in self.replicas for pid in self.processes(r)[:1]}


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
    if network is not None:  # the nodes may have namespaces of their own
        head.append("trusted_network = true")
    sections = partial(_sections, replicas, shards, ports, timing, network=network)
    own: AbstractContextManager[None] = nullcontext()
    if tls:
        settings += _TLS
        servers = (MASTER, *(replica_name(n + 1) for n in range(replicas * shards)))
        own = speaking_tls(
            await trio.to_thread.run_sync(
                make_certificates, config_path.with_name("tls"), cluster, servers
            )
        )
    config_path.write_text("\n".join(head) + sections() + settings)
    seen_by = {}
    if network is not None:
        for number in range(CLIENTS, replicas + 1):
            path = directory / f"cluster-{f'seen-by-{number}' if number else 'clients'}.toml"
            path.write_text("\n".join(head) + sections(seen_by=number) + settings)
            seen_by[number] = path.resolve()
    local = LocalCluster(
        load_config(config_path), config_path.resolve(), logs, seen_by=seen_by, network=network
    )
    try:
        with own:
            yield local
    finally:
        with trio.CancelScope(shield=True):  # each server's close is bounded
            await local.stop()


def _sections(
    replicas: int,
    shards: int,
    ports: list[int],
    timing: Timing,
    *,
    network: Network | None,
    seen_by: int | None = None,
) -> str:
    """Return the TOML for the master and the replicas, with the addresses that `seen_by` uses."""
    master, *others = reversed(ports)
    each = len(others) // (replicas * shards)  # a third port is for metrics
    by_replica = [others[at : at + each] for at in range(0, len(others), each)]
    lines = [
        "",
        "[master]",
        f'address = "127.0.0.1:{master}"',
        "",
        "[timing]",
        *(f"{name} = {value}" for name, value in msgspec.structs.asdict(timing).items()),
    ]
    for place, (peer, client, *metrics) in enumerate(by_replica):
        process = place % replicas + 1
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
        if shards > 1:
            lines += [f"shard = {place // replicas}", f"process = {process}"]
        lines += [f'metrics_address = "{host}:{port}"' for port in metrics]
    return "\n".join(lines) + "\n"
