"""Load the configuration of a cluster: one TOML file, shared by all replicas and the master.

cluster = "demo"              # replicas and clients of another cluster are refused
data_dir = "/var/lib/gong"    # holds replica-<id>; absolute, relative to this file, or ~/…
protocol = "multipaxos"       # optional; a built-in protocol such as "mdl", or your own
coordination = "fast"         # optional, for mdl only; or "durable"
trusted_network = true        # optional: without [tls], servers may listen beyond loopback

[master]                      # optional
address = "127.0.0.1:7400"
listen = "0.0.0.0:7400"       # optional: the address to bind, if it differs from `address`

[[replica]]
id = 1
peer_address = "127.0.0.1:7411"
client_address = "127.0.0.1:7412"
peer_listen = "0.0.0.0:7411"  # optional, like the master's `listen`
client_listen = "0.0.0.0:7412"
shard = 0                     # optional; shards are numbered from 0 without gaps
process = 1                   # optional (default: the id); equal numbers share a process

[timing]                      # optional, as are all its keys
tick_ms = 10
election_timeout_ticks = 30
heartbeat_ticks = 5
batch_wait_ticks = 1          # how long a command may wait for a batch while others are in flight
lease_ticks = 0               # above 0, the leader serves reads without asking a quorum,
clock_drift_percent = 10      # which is safe as long as no clock drifts by more than this

[limits]                      # optional, as are all its keys: see `Limits`
connections_max = 1024

[snapshots]                   # optional, as are all its keys
slots = 200000
journal_bytes = 8388608
slots_kept = 1024

[tls]                         # optional: TLS 1.3 on all ports except metrics; see docs/store/tls.md
certificate = "tls/{server}.pem"  # {server} is replica-1, … or master
key = "tls/{server}.key"          # optional (default: the certificate file)
authority = "tls/authority.pem"   # the trusted certificate authority; same default
clients = "certificate"       # "tls": clients need no certificate; "any": nor do they need TLS

[[delay]]                     # optional, for measurements: see `node/delays.py`
between = [1, "clients"]
ms = 45.0
"""

import re
from pathlib import Path
from typing import Annotated, Any, Final, Literal

import msgspec

from gong.node.delays import Delay, End, delay_s, problem as delays_problem
from gong.node.errors import ConfigError
from gong.node.protocols import Protocol, UnknownProtocol, find_protocol, protocols_with
from gong.node.settings import FileName, Limits, Snapshots, Timing, Tls
from gong.node.tls.credentials import Credentials, Files
from gong.node.toml import read_toml
from gong.node.types import Address, ReplicaId, ReplicaInfo

REPLICA_ID_MAX: Final = 1023
"""The highest replica id. It also applies to replicas that are added later."""

_REPLICAS_MAX: Final = 15
"""Per shard. Beyond this, a round of messages costs more than the redundancy is worth."""

_REPLICAS_IN_ALL_MAX: Final = 60
"""Coordinating shards link every pair of replicas, and a peer port accepts 64 connections."""

Coordination = Literal["fast", "durable"]
"""When a shard may confirm an operation to its successor's shard: once decided, or once chosen."""


class ReplicaConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of one replica."""

    id: ReplicaId
    peer_address: Address
    client_address: Address
    peer_listen: Address | None = None
    """The address to bind for connections to `peer_address`. None means `peer_address` itself."""
    client_listen: Address | None = None
    metrics_address: Address | None = None
    shard: int = 0
    """The shard that the replica belongs to."""
    process: int | None = None
    """Replicas with the same number run in one process. None means the replica's id."""

    @property
    def has_one_port(self) -> bool:
        """Whether peers and clients use the same address, as in a replica inside an application."""
        return self.peer_address == self.client_address

    @property
    def host(self) -> int:
        """The number of its process."""
        return self.id if self.process is None else self.process


class ClusterConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration that all replicas of a cluster share."""

    cluster: str
    data_dir: Path
    replicas: tuple[ReplicaConfig, ...]
    """The replicas of all shards."""
    master: Address | None = None
    master_listen: Address | None = None
    """The address to bind for connections to `master`. None means `master` itself."""
    protocol: str = "multipaxos"
    """The name of the consensus protocol; see `gong.node.protocols`."""
    coordination: Coordination = "fast"
    timing: Timing = Timing()
    limits: Limits = Limits()
    snapshots: Snapshots = Snapshots()
    delays: tuple[Delay, ...] = ()
    """Per-link delays that override `timing.delay_ms`."""
    tls: Tls | None = None
    """None means that connections are not encrypted."""
    trusted_network: bool = False
    """Whether the user trusts every program that can reach a port."""
    initial_state: str = ""
    """While a cluster may be founded with data: a name for that data, on which founders must agree."""

    @property
    def rules(self) -> Protocol:
        """The protocol that `protocol` names."""
        return find_protocol(self.protocol)

    @property
    def may_leave_loopback(self) -> bool:
        """Whether a server may listen on an address that other machines can reach."""
        return self.tls is not None or self.trusted_network

    def delay_s(self, one: End, other: End) -> float:
        """Return the artificial one-way delay between two ends, which is normally 0."""
        return delay_s(self.delays, one, other, self.timing.delay_ms)

    @property
    def has_delays(self) -> bool:
        """Whether any link has an artificial delay."""
        return bool(self.delays or self.timing.delay_ms)

    @property
    def shards(self) -> tuple[tuple[ReplicaId, ...], ...]:
        """The replicas of each shard, in the order of the file."""
        groups: dict[int, list[ReplicaId]] = {}
        for member in self.replicas:
            groups.setdefault(member.shard, []).append(member.id)
        return tuple(tuple(groups[shard]) for shard in sorted(groups))

    def group(self, shard: int) -> tuple[ReplicaInfo, ...]:
        """Return the addresses of the replicas of one shard."""
        return tuple(_info(member) for member in self.replicas if member.shard == shard)

    def acquaintances(self, replica: ReplicaId) -> tuple[ReplicaInfo, ...]:
        """Return the peers of `replica` in other shards. It has none unless shards coordinate."""
        shard = self.replica(replica).shard
        if not self.rules.orders_sessions:
            return ()
        return tuple(_info(member) for member in self.replicas if member.shard != shard)

    def journal_owner(self, replica: ReplicaId) -> str:
        """Return the owner stored in a journal, so that another protocol or shard refuses it."""
        said = [self.rules.name] if self.rules.names_journals else []
        if len(self.shards) > 1:
            said.append(f"shard {self.replica(replica).shard} of {len(self.shards)}")
        return f"{self.cluster} ({', '.join(said)})" if said else self.cluster

    def hosted(self, process: int) -> tuple[ReplicaId, ...]:
        """The replicas of one process; raises ConfigError."""
        found = tuple(member.id for member in self.replicas if member.host == process)
        if found:
            return found
        if all(member.process is None for member in self.replicas):
            self.replica(ReplicaId(process))  # raises the more specific error
        known = ", ".join(map(str, dict.fromkeys(member.host for member in self.replicas)))
        raise ConfigError(f"no process has number {process}; the configuration defines {known}")

    def replica(self, replica: ReplicaId) -> ReplicaConfig:
        """Return the replica with this id. Raises ConfigError."""
        for member in self.replicas:
            if member.id == replica:
                return member
        known = ", ".join(str(member.id) for member in self.replicas)
        raise ConfigError(f"no replica has id {replica}; the configuration defines {known}")

    def journal_path(self, replica: ReplicaId) -> Path:
        """The file that holds a replica's hard state."""
        return self.data_dir / f"replica-{replica}" / "journal"

    def credentials(self, server: str) -> Credentials | None:
        """Load the TLS credentials of a replica or the master, if any. Raises ConfigError."""
        if self.tls is None:
            return None
        certificate, key, authority = (
            None if name is None else Path(name.replace("{server}", server))
            for name in (self.tls.certificate, self.tls.key, self.tls.authority)
        )
        assert certificate is not None
        return Credentials(
            Files(certificate, key, authority),
            cluster=self.cluster,
            server=server,
            clients=self.tls.clients,
        )

    def epoch_path(self, shard: int = 0) -> Path:
        """Return the file in which the master stores the latest epoch of a shard."""
        return self.data_dir / "master" / ("epoch" if shard == 0 else f"epoch-{shard}")


class _RawMaster(msgspec.Struct, forbid_unknown_fields=True):
    address: str
    listen: str | None = None


class _RawReplica(msgspec.Struct, forbid_unknown_fields=True):
    id: Annotated[int, msgspec.Meta(ge=1, le=REPLICA_ID_MAX)]
    peer_address: str
    client_address: str
    peer_listen: str | None = None
    client_listen: str | None = None
    metrics_address: str | None = None
    shard: Annotated[int, msgspec.Meta(ge=0, le=_REPLICAS_IN_ALL_MAX - 1)] = 0
    process: Annotated[int, msgspec.Meta(ge=1, le=REPLICA_ID_MAX)] | None = None


class _RawConfig(msgspec.Struct, forbid_unknown_fields=True):
    cluster: Annotated[str, msgspec.Meta(min_length=1, max_length=63)]
    # The journal's header has one byte for its length in UTF-8.
    data_dir: FileName
    replica: Annotated[
        list[_RawReplica], msgspec.Meta(min_length=1, max_length=_REPLICAS_IN_ALL_MAX)
    ]
    master: _RawMaster | None = None
    protocol: str = "multipaxos"
    coordination: Coordination | None = None
    timing: Timing = Timing()
    limits: Limits = Limits()
    snapshots: Snapshots = Snapshots()
    tls: Tls | None = None
    trusted_network: bool = False
    delay: tuple[Delay, ...] = ()


def load_config(path: Path) -> ClusterConfig:
    """Read and validate a configuration file; raises ConfigError with file, key, value, reason."""
    data = read_toml(path)
    try:
        raw = msgspec.convert(data, _RawConfig)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{path}: {_explain(str(error), data)}") from error
    return _validated(path, raw)


def _validated(path: Path, raw: _RawConfig) -> ClusterConfig:
    """Check what the types cannot: addresses parse, nothing is used twice, and timings fit."""
    places: dict[Address, str] = {}

    def parse(key: str, text: str) -> Address:
        try:
            return Address.parse(text)
        except ValueError as error:
            raise ConfigError(f"{path}: {key}: {error}") from error

    def listen(key: str, text: str | None) -> Address | None:
        # Listen addresses need not be unique, because they may be on different machines.
        return None if text is None else parse(key, text)

    def address(key: str, text: str) -> Address:
        parsed = parse(key, text)
        if parsed in places:
            raise ConfigError(f"{path}: {key}: {text!r} is already used by {places[parsed]}")
        places[parsed] = key
        return parsed

    master = None if raw.master is None else address("master.address", raw.master.address)
    replicas: dict[int, ReplicaConfig] = {}
    for place, member in enumerate(raw.replica):
        if member.id in replicas:
            raise ConfigError(f"{path}: replica[{place}].id: {member.id} is used twice")
        replicas[member.id] = ReplicaConfig(
            id=ReplicaId(member.id),
            peer_address=address(f"replica[{place}].peer_address", member.peer_address),
            client_address=address(f"replica[{place}].client_address", member.client_address),
            peer_listen=listen(f"replica[{place}].peer_listen", member.peer_listen),
            client_listen=listen(f"replica[{place}].client_listen", member.client_listen),
            metrics_address=None
            if member.metrics_address is None
            else address(f"replica[{place}].metrics_address", member.metrics_address),
            shard=member.shard,
            process=member.process,
        )
    if (problem := _layout_problem(raw) or delays_problem(raw.delay, replicas.keys())) is not None:
        raise ConfigError(f"{path}: {problem}")
    if (problem := timing_problem(raw.timing)) is not None:
        raise ConfigError(f"{path}: {problem}")
    if (problem := raw.limits.problem()) is not None:
        raise ConfigError(f"{path}: limits.{problem}")
    return ClusterConfig(
        cluster=raw.cluster,
        data_dir=_directory(path, raw.data_dir),
        replicas=tuple(replicas.values()),
        master=master,
        master_listen=None if raw.master is None else listen("master.listen", raw.master.listen),
        protocol=raw.protocol,
        coordination=raw.coordination or "fast",
        timing=raw.timing,
        limits=raw.limits,
        snapshots=raw.snapshots,
        delays=raw.delay,
        tls=None if raw.tls is None else _with_resolved_paths(path, raw.tls),
        trusted_network=raw.trusted_network,
    )


def timing_problem(timing: Timing) -> str | None:
    """Return the reason why these times are inconsistent, or None."""
    if timing.heartbeat_ticks * 2 > timing.election_timeout_ticks:
        return (
            f"timing.heartbeat_ticks: {timing.heartbeat_ticks} is more than half of"
            f" election_timeout_ticks ({timing.election_timeout_ticks}), so one lost heartbeat"
            " would depose the leader"
        )
    if timing.lease_ticks > timing.election_timeout_ticks:
        return (
            f"timing.lease_ticks: {timing.lease_ticks} is more than election_timeout_ticks"
            f" ({timing.election_timeout_ticks}), so the lease of a failed leader would block the"
            " next election"
        )
    return None


def _with_resolved_paths(path: Path, tls: Tls) -> Tls:
    """Return `tls` with its file names resolved against the configuration file's directory."""

    def place(name: str) -> str:
        return str(path.parent / Path(name).expanduser())

    return Tls(
        certificate=place(tls.certificate),
        key=tls.key and place(tls.key),
        authority=tls.authority and place(tls.authority),
        clients=tls.clients,
    )


def _directory(path: Path, text: str) -> Path:
    """Resolve `data_dir` against the configuration file and expand `~`. Raises ConfigError."""
    literal = path.parent / text
    # If a directory with a literal `~` in its name exists, it may hold data. Keep using it, so that
    # the replica does not start empty.
    if not text.startswith(("~", "$")) or literal.is_dir():
        return literal
    if text.startswith("$"):
        raise ConfigError(
            f"{path}: data_dir: {text!r}: environment variables are not expanded; write the path"
            " itself"
        )
    try:
        return Path(text).expanduser()
    except RuntimeError as error:
        raise ConfigError(f"{path}: data_dir: {text!r}: {error}") from error


def _layout_problem(raw: _RawConfig) -> str | None:
    """Return the reason why the shards, processes and protocol are incompatible, or None."""
    try:
        protocol = find_protocol(raw.protocol)
    except UnknownProtocol as why:
        return f"protocol: {why}"
    if raw.coordination is not None and "coordination" not in protocol.options:
        return (
            f"coordination: {raw.coordination!r} applies only to protocol"
            f" {protocols_with('coordination')}, but the protocol is {raw.protocol!r}"
        )
    sizes: dict[int, int] = {}
    places: dict[tuple[int, int], int] = {}
    for place, member in enumerate(raw.replica):
        sizes[member.shard] = sizes.get(member.shard, 0) + 1
        process = member.id if member.process is None else member.process
        other = places.setdefault((member.shard, process), member.id)
        if other != member.id:
            return (
                f"replica[{place}].process: process {process} already runs replica {other} of"
                f" shard {member.shard}; its failure would stop both replicas, so use another"
                " process"
            )
    for shard in range(max(sizes)):
        if shard not in sizes:
            return (
                f"replica: shard {shard} has no replicas, but shard {max(sizes)} exists; number"
                " the shards from 0 without gaps"
            )
    for shard, size in sizes.items():
        if size > _REPLICAS_MAX:
            return f"replica: shard {shard} has {size} replicas; the maximum is {_REPLICAS_MAX}"
    return None


def _info(member: ReplicaConfig) -> ReplicaInfo:
    return ReplicaInfo(member.id, str(member.peer_address), str(member.client_address))


def _explain(error: str, data: dict[str, Any]) -> str:
    """Turn msgspec's "reason - at `$.path`" into "path: value: reason"."""
    reason, _, where = error.partition(" - at ")
    key = where.strip("`").removeprefix("$.") or "the file"
    value: Any = data
    try:
        for part in re.findall(r"[^.\[\]]+", key):
            value = value[int(part)] if part.isdigit() else value[part]
    except KeyError, IndexError, TypeError:
        return f"{key}: {reason}"
    return f"{key}: {reason}" if isinstance(value, dict | list) else f"{key}: {value!r}: {reason}"
