"""Keep a server without TLS on loopback, unless the user has declared the network trusted.

Any program that reaches a port without TLS can read and change the data and the membership. A server
calls this module before it touches its directory, so a refusal changes no data.

The functions return the numeric address that they have checked, and the server binds exactly that. A
name is therefore not resolved twice, and `listening` does not fall back to all interfaces.
"""

import socket
from collections.abc import Collection
from ipaddress import ip_address
from typing import Final

import trio
from msgspec.structs import replace

from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.errors import ConfigError
from gong.node.runtime.network.listening import cannot_listen
from gong.node.types import Address

IN_COMMAND: Final = (
    "Add a [tls] table to the cluster's file. If you trust every program on the network, pass"
    " --trusted-network or set trusted_network = true in that file instead"
)


async def on_loopback(address: Address, remedy: str) -> Address:
    """Return the loopback address that `address` stands for. Raises ConfigError with `remedy`."""
    try:
        found = await trio.socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    except socket.gaierror as error:
        raise cannot_listen(address, error) from error
    hosts = [ip_address(place[0]) for *_, place in found]
    if not all(host.is_loopback for host in hosts):
        raise ConfigError(
            f"refusing to listen on {address} without TLS: it is not a loopback address, and gong"
            f" cannot authenticate the programs that connect. {remedy}"
        )
    # `localhost` may also stand for ::1 on a machine without IPv6.
    return Address(str(min(hosts, key=lambda host: host.version)), address.port)


async def confine_replicas(
    config: ClusterConfig, replicas: Collection[int], remedy: str
) -> ClusterConfig:
    """Return the configuration with which these replicas may listen. Raises ConfigError."""
    if config.may_leave_loopback:
        return config
    members = [await _confined(it, remedy) if it.id in replicas else it for it in config.replicas]
    return replace(config, replicas=tuple(members))


async def confine_master(config: ClusterConfig) -> ClusterConfig:
    """Return the configuration with which the master may listen. Raises ConfigError."""
    if config.may_leave_loopback or config.master is None:
        return config
    address = await on_loopback(config.master_listen or config.master, IN_COMMAND)
    return replace(config, master_listen=address)


async def _confined(own: ReplicaConfig, remedy: str) -> ReplicaConfig:
    return replace(
        own,
        peer_listen=await on_loopback(own.peer_listen or own.peer_address, remedy),
        client_listen=await on_loopback(own.client_listen or own.client_address, remedy),
        metrics_address=own.metrics_address and await on_loopback(own.metrics_address, remedy),
    )
