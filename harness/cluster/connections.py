"""Watch where the servers of a run in real time connect to.

A system that has `allow_outside`, as a stack does, is *confined*.

| A connection to | In a confined system | In another system |
|---|---|---|
| another node, without their link | is led over the link | is reported as a bypass |
| nothing that the test has started | is refused | is allowed |

In virtual time, the supervisor confines every system. A stack with containers has the same
private namespaces in real time.
"""

import errno
import os
import re
import socket
import sys
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final

import trio

from gong.findings import Finding, Kind
from gong.harness.cluster.keeper import children_of
from gong.harness.cluster.network.bypasses import ANY_NODE, bypasses_of
from gong.harness.cluster.network.direct import LOOPBACK
from gong.harness.cluster.network.interception import Attempt, intercept
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.network.namespaces import Namespaces
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.network.socket_tables import (
    EVERY_ADDRESS,
    Receiver,
    Table,
    address_text,
    all_receivers,
    full_name,
    receivers_of,
)
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.virtual.supervised import is_sandboxed
from gong.node.runtime.nursery import bare_errors

type OnRefusal = Callable[[int | None, str], None]
"""Is called with the node, unless it is a migration, and a message. The call has not returned yet."""

TRAFFIC: Final = "the traffic"
"""The subject of the gap that traffic leaves if it avoids a fault."""
ANYWHERE: Final = "*"
_OF_THE_MACHINE: Final = re.compile(
    r"(/var)?/run/(nscd|nslcd|systemd|dbus|avahi-daemon|samba|user/\d+/(bus|systemd))\b.*"
    r"|/var/lib/sss/.*|/dev/log"
)
"""The sockets through which programs look up users and hosts, and write the system's log."""
_DNS_PORT: Final = 53
_CLOSED_MAX: Final = 5
_EPHEMERAL_PORT_MIN: Final = 32768
_USE_NAMESPACES: Final = "pass --network namespaces or --virtual-time"


class _Watch:
    """The `Policy` of one cluster."""

    def __init__(
        self, cluster: SystemCluster, findings: list[Finding], on_refusal: OnRefusal
    ) -> None:
        self._cluster, self._findings, self._on_refusal = cluster, findings, on_refusal
        self._network, self._bypasses = cluster.network, bypasses_of(cluster.network)
        self._numbers = {place.name: place.number for place in cluster.places}
        self._allowed: Sequence[str] = getattr(cluster.system, "allow_outside", ())
        self._confines = hasattr(cluster.system, "allow_outside")
        # Without root, a namespace already keeps setuid programs from working.
        self.keeps_privileges = not (self._confines or isinstance(self._network, Namespaces))
        self.has_links = isinstance(self._network, Proxies | Namespaces) and len(self._numbers) > 1
        self._began_ns = cluster.logs.stat().st_mtime_ns
        self._owners: dict[tuple[str, int | None], int] = {}
        """The node that receives at an address, or `CLIENTS` if it is another allowed program."""

        self._closed: dict[int, str] = {}
        """The attempts at ports of this machine on which nothing listened."""

    def dead_ends(self) -> list[str]:
        """Describe the ports that were tried, but never reached."""
        reached = {*self._cluster.ports.values(), *(port for _, port in self._owners)}
        return [
            f"{attempt}, where nothing listens; a role has a fixed port only with --virtual-time"
            for port, attempt in self._closed.items()
            if port not in reached
        ]

    def logs(self) -> list[Path]:
        """Return the logs of the programs to watch. A dependency is trusted."""
        cluster, layout = self._cluster, self._cluster.layout
        if ANYWHERE in self._allowed or not (self._confines or self.has_links):
            return []
        nodes = [node for node in cluster.nodes if layout.role_of(node) not in layout.dependencies]
        return [cluster.logs / "migrate.log", *map(cluster.log_of, nodes)]

    def note_unwatched(self, why: str) -> None:
        risk = "reached servers outside the test" if self._confines else "bypassed the proxies"
        hint = f"gong cannot watch all connections, so they may have {risk}: {why}"
        is_relevant = self._confines or isinstance(self._network, Proxies)
        if is_relevant and Finding.hint(hint) not in self._findings:
            self._findings.append(Finding.hint(hint))

    async def decide(self, name: str, attempt: Attempt) -> int | None:
        source, network = self._numbers.get(name, CLIENTS), self._network
        host, port = attempt.host, attempt.port
        is_isolated = isinstance(network, Namespaces) and source != CLIENTS and host[0] != "/"
        if is_isolated or _OF_THE_MACHINE.fullmatch(host) or port == _DNS_PORT:
            return None
        is_loopback = host in {LOOPBACK, EVERY_ADDRESS[0]}
        proxies = network if is_loopback and isinstance(network, Proxies) else None
        if proxies and (route := proxies.route_at(f"{LOOPBACK}:{port}")):
            user, target, port = route
            if user == source:
                return None
        elif (owner := self._owner_of(attempt)) is None:
            return await self._confine(name, attempt) if self._confines else None
        else:
            target = owner
        if CLIENTS in {source, target} or source == target:
            return None
        if port is None:
            self._bypasses.note(source, target, f"the Unix socket {host}")
            return None
        if proxies and self._confines:
            with suppress(OSError):  # it is then reported as a bypass
                return attempt.redirect(await proxies.open_route(source, target, port))
        how = f"the address {address_text(host, attempt.port)} instead of its proxy"
        self._bypasses.note(source, target, how, _USE_NAMESPACES)
        return None

    def _owner_of(self, attempt: Attempt) -> int | None:
        """Return who receives at the address, or None if no process of the test does."""
        cluster, address, table = self._cluster, (attempt.host, attempt.port), _table_of(attempt)
        for (node, _), port in list(cluster.ports.items()):
            if address == (cluster.places[node - 1].host, port):
                return node
        if address not in self._owners and _may_be_own(attempt):
            for end in *cluster.nodes, CLIENTS:
                own = os.getpid()
                processes = [own, *children_of({own})] if end == CLIENTS else cluster.processes(end)
                if _is_received(attempt, receivers_of(processes, table)):
                    self._owners[address] = end
                    break
        return self._owners.get(address)

    async def _confine(self, name: str, attempt: Attempt) -> int | None:
        """Decide about an address at which no process of the test receives."""
        host, port = attempt.host, attempt.port
        for allowed in self._allowed:
            if await _matches(allowed, attempt):
                self._owners[host, port] = CLIENTS
                return None
        if host.startswith("/") and not _is_older(host, self._began_ns):
            return None  # it is missing, or a process of the test has renamed or left it
        # A service may wait for a port that is not open yet. It may also have opened just now.
        if _is_on_this_machine(attempt) and not _has_receiver(attempt):
            if port is not None and len(self._closed) < _CLOSED_MAX:
                self._closed.setdefault(port, f"{name} connected to {address_text(host, port)}")
            return errno.ECONNREFUSED
        if self._owner_of(attempt) is None:
            self._on_refusal(self._numbers.get(name), _refusal(name, attempt))
        return errno.ECONNREFUSED

    def note_datagram_sockets(self) -> None:
        """Note where the nodes receive datagrams, which can be sent without a `connect`."""
        for node in self._cluster.nodes:
            processes = self._cluster.processes(node)
            for path, _, is_stream in receivers_of(processes, "unix"):
                if not is_stream and path.startswith("/"):
                    self._bypasses.note(node, ANY_NODE, f"the Unix socket {path}")
            if isinstance(self._network, Proxies):
                for _, port, _ in receivers_of(processes, "udp"):
                    # With another port, an application usually sends metrics or looks up names.
                    if not self._confines or (port or 0) < _EPHEMERAL_PORT_MIN:
                        self._bypasses.note(node, ANY_NODE, f"UDP port {port}", _USE_NAMESPACES)


@asynccontextmanager
async def watching_connections(
    cluster: SystemCluster, findings: list[Finding], on_refusal: OnRefusal
) -> AsyncIterator[None]:
    """Watch the servers that start within the block, which stops them at its end.

    It adds hints to `findings`, and a gap for the traffic that has avoided a fault.
    """
    watch = _Watch(cluster, findings, on_refusal)
    with bare_errors():
        async with trio.open_nursery() as nursery:
            if (logs := watch.logs()) and sys.platform == "linux" and not is_sandboxed():
                await nursery.start(intercept, logs, watch)
            try:
                yield
            finally:
                if watch.has_links and not is_sandboxed():
                    watch.note_datagram_sockets()
                findings += map(Finding.hint, watch.dead_ends())
                bypasses = bypasses_of(cluster.network).describe([n.name for n in cluster.places])
                findings += (Finding.doubt(Kind.FAULT_GAP, each, TRAFFIC) for each in bypasses)
                with trio.CancelScope(shield=True):
                    await cluster.stop()
            nursery.cancel_scope.cancel()


def _table_of(attempt: Attempt) -> Table:
    return "unix" if attempt.port is None else "tcp"


def _is_received(attempt: Attempt, receivers: Iterable[Receiver]) -> bool:
    loopback, wildcards = ("::1", ["::"]) if ":" in attempt.host else (LOOPBACK, EVERY_ADDRESS)
    hosts = loopback if attempt.host in EVERY_ADDRESS else attempt.host, *wildcards
    return any(each.port == attempt.port and each.host in hosts for each in receivers)


def _has_receiver(attempt: Attempt) -> bool:
    """Return whether any process of this machine receives at the address."""
    found = all_receivers(os.getpid(), _table_of(attempt)).values()
    if attempt.port is None:  # the table has the names as their servers have spelled them
        return any(Path(each.host).name == Path(attempt.host).name for each in found)
    return _is_received(attempt, found)


def _may_be_own(attempt: Attempt) -> bool:
    """Return False if there is no need to search the processes of the test, which is slow."""
    if attempt.host.startswith("/"):
        return os.access(attempt.host, os.F_OK)
    return _is_on_this_machine(attempt) and _has_receiver(attempt)


def _is_older(path: str, time_ns: int) -> bool:
    with suppress(OSError):
        return Path(path).stat().st_mtime_ns <= time_ns
    return False


def _is_on_this_machine(attempt: Attempt) -> bool:
    host = attempt.host
    if attempt.port is None or host in EVERY_ADDRESS or ip_address(host).is_loopback:
        return True
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((host, attempt.port))  # this sends nothing, but chooses a source address
        return bool(probe.getsockname()[0] == host)
    return False


async def _matches(allowed: str, attempt: Attempt) -> bool:
    """Return whether an entry of a stack's `allow_outside` stands for the address."""
    if attempt.port is None:
        return full_name(attempt.thread, allowed) == attempt.host
    host, _, port = allowed.rpartition(":")
    if port != str(attempt.port) or host == ANYWHERE:
        return port == str(attempt.port)
    with suppress(OSError, UnicodeError):  # a name that has no address matches nothing
        found = await trio.socket.getaddrinfo(host.strip("[]"), None)
        return any(address[0] == attempt.host for *_, address in found)
    return False


def _refusal(name: str, attempt: Attempt) -> str:
    """Describe a refused connection. Values are left out, because they may contain passwords."""
    address, variables = address_text(attempt.host, attempt.port), []
    part = re.escape(str(attempt.port or Path(attempt.host).name))
    with suppress(OSError):  # the process has exited
        entries = os.fsdecode(Path(f"/proc/{attempt.thread}/environ").read_bytes()).split("\0")
        pattern = re.compile(rf"(\w+)=(.*[:=/])?{part}\b")
        variables = sorted(found[1] for found in map(pattern.match, entries) if found)
    origin = f" The address may come from {' or '.join(variables)}." if variables else ""
    return (
        f"{name} tried to connect to {address}, which is outside the test, and gong refused."
        f"{origin} Give it the address of a role, such as {{ROLE.url}} or {{ROLE.port}} in `env`, "
        f'or allow the server with gong.Stack(allow_outside=["{address}"])'
    )
