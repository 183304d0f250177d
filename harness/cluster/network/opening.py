"""Open a network of any kind."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from random import Random
from typing import Literal

from gong.harness.cluster.network.direct import Direct
from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.network.namespaces import open_namespaces
from gong.harness.cluster.network.proxies import Proxies, open_proxies
from gong.harness.cluster.network.routed import RoutedProxies
from gong.harness.virtual.supervisor import is_supervised
from gong.node.runtime.nursery import bare_errors

Kind = Literal["direct", "proxies", "namespaces"]


@asynccontextmanager
async def open_network(kind: Kind, *, nodes: int, random: Random) -> AsyncIterator[Network]:
    """Open a network between nodes 1 to `nodes` and the clients.

    Raises CannotIsolate if this machine does not allow it. Leaving the block closes the network, so
    stop the servers first.
    """
    with bare_errors():  # unwraps exception groups, mainly for errors from the caller's block
        match kind:
            case "direct":
                yield Direct()
            case "proxies":
                routing = RoutedProxies if is_supervised() else Proxies
                async with open_proxies(nodes, random, routing) as proxies:
                    yield proxies
            case "namespaces":
                async with open_namespaces(nodes, random) as namespaces:
                    yield namespaces
