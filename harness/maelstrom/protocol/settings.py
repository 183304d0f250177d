"""The settings of `gong maelstrom test`, which have the meanings and defaults of Maelstrom's."""

from typing import Annotated, Final

from msgspec import Meta, Struct

DEFAULT_NODES: Final = ("n1", "n2", "n3", "n4", "n5")
NODES_MAX: Final = 100

type _Count = Annotated[int, Meta(ge=1)]
type _Amount = Annotated[float, Meta(ge=0, le=1e9)]


class Settings(Struct, frozen=True, kw_only=True):
    """The settings of one test. The header of its history stores them."""

    command: tuple[str, ...]
    """The program of a node, followed by its arguments."""
    workload: str = "lin-kv"
    nodes: tuple[str, ...] = DEFAULT_NODES
    clients: int = 5
    rate: _Amount = 5.0
    """The number of requests per second over all clients. With 0, the clients send nothing."""
    time_limit_s: float = 60.0
    recovery_s: _Amount = 10.0
    """The pause between healing the cluster and the final reads, in workloads that have them."""
    latency_ms: _Amount = 0.0
    latency_distribution: str = "constant"
    topology: str = "grid"
    nemesis: tuple[str, ...] = ()
    nemesis_interval_s: float = 10.0
    """The mean length of a fault, and of the pause between two faults."""
    availability: Annotated[float, Meta(ge=0, le=1)] | None = None
    """The share of operations that must succeed."""
    consistency_models: tuple[str, ...] = ()
    """The guarantees to check. If there are none, the workload's default is checked."""
    key_count: _Count = 10
    max_txn_length: _Count = 4
    max_writes_per_key: _Count = 16
    cas_chains: bool = False
    """Whether lin-kv changes a key only with `cas` once it has a value. A write would repair a replica
    whose value has diverged."""
    log_stderr: bool = False
    log_net_send: bool = False
    log_net_recv: bool = False
