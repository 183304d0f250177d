"""Connect to the hosts of a run, and cut the links between them with nftables.

A host drops the packets that arrive from the addresses in a set, in a table of gong's own. The
elements of the set expire unless gong renews them, so the kernel ends a partition even if gong and
the supervisor are both gone.
"""

import re
import socket
from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

import trio

from gong.harness.cluster.hosts import shell as shells
from gong.harness.cluster.hosts.host import Host, examine
from gong.harness.cluster.hosts.shell import HostError, Shell
from gong.harness.cluster.hosts.transport import HostName, Transport
from gong.harness.cluster.network.direct import Direct
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.node.runtime.nursery import bare_errors

NO_CLIENT_LINKS: Final = "on other hosts, gong cuts only the links between nodes"
_SSH_PORT: Final = 22
_RENEWALS: Final = 5
"""How often a partition is renewed within the time after which it would expire."""


class HostNetwork(Direct):
    """The real network between the hosts. Node n runs on the nth host. Created by `open_hosts`."""

    def __init__(self, hosts: Sequence[Host], troubled: trio.Event) -> None:
        self.hosts = dict(enumerate(hosts, start=1))
        self.troubled = troubled
        """Set when `problems` has its first entry."""
        self.why_no_cuts = "gong has not checked whether the hosts allow it"
        self._sources: dict[int, set[int]] = {}
        """For each node, the nodes whose packets it must drop."""
        self._changed: set[int] = set()
        self._dropped = dict.fromkeys(self.hosts, 0)
        self._senders = {node: _senders(host, hosts) for node, host in self.hosts.items()}

    @property
    def problems(self) -> list[str]:
        """Descriptions of the hosts that were lost, or on which a fault or the clean-up failed."""
        return [host.shell.problem for host in self.hosts.values() if host.shell.problem]

    def host(self, node: int) -> str:
        """Return the address of the node's host."""
        return self.hosts[node].address

    def way(self, source: int, target: int, port: int) -> str:
        """Return the address of the port itself."""
        return f"{self.host(target)}:{port}"

    async def enable_cuts(self) -> None:
        """Add `Ability.CUT` if every host allows it, and otherwise set `why_no_cuts`."""
        self.why_no_cuts = await self._check_cuts()
        if not self.why_no_cuts:
            self.abilities = frozenset({Ability.CUT})

    async def _check_cuts(self) -> str:
        addresses = [host.address for host in self.hosts.values()]
        for host in self.hosts.values():
            if addresses.count(host.address) > 1:
                return f"partitions need an address for each node, but several have {host.address}"
            if _is_local(host.address):
                return (
                    f"host {host.shell.host} is the machine that runs gong, so a partition would "
                    "also cut off the clients"
                )
            try:
                await host.shell.ask("firewall", self._rules(host, addresses), "--check")
            except HostError as error:
                return f"partitions need nftables, as root or through `sudo -n nft`; {error}"
        return ""

    def cut(self, source: int, target: int) -> None:
        """Have the target's host drop the source's packets. See `settle`."""
        if CLIENTS in (source, target) or self.why_no_cuts:
            raise NotImplementedError(self.why_no_cuts or NO_CLIENT_LINKS)
        self._sources.setdefault(target, set()).add(source)
        self._change([target])

    def heal(self) -> None:
        """Have all hosts accept all packets again. See `settle`."""
        self._change(self._sources)
        self._sources = {}

    def _change(self, nodes: Collection[int]) -> None:
        """Apply the changes soon and together, so that a link that is cut again never opens."""
        if nodes and not self._changed:
            trio.lowlevel.current_trio_token().run_sync_soon(self._apply)
        self._changed.update(nodes)

    def _apply(self) -> None:
        changed, self._changed = self._changed, set()
        for node in sorted(changed):
            host = self.hosts[node]
            sources = sorted({a for n in self._sources.get(node, ()) for a in self._senders[n]})
            rules = self._rules(host, sources)
            host.shell.submit("set_rules", rules, then=partial(self._count, node))

    def renew(self) -> None:
        """Send the current cuts to the hosts, which answer with the number of dropped packets."""
        self._changed.update(self._sources)
        self._apply()

    def _count(self, node: int, output: Sequence[str]) -> None:
        if found := re.search(r"packets (\d+)", "\n".join(output)):
            self._dropped[node] = int(found[1])
        self.hits = sum(self._dropped.values())

    def _rules(self, host: Host, sources: Sequence[str]) -> str:
        """Return one transaction that makes the host drop packets from exactly these addresses."""
        table = f"inet gong_{host.shell.token}"
        # One host may be the jump host through which gong reaches another, so SSH always passes.
        ports = sorted({_SSH_PORT, *(each.ssh_port or _SSH_PORT for each in self.hosts.values())})
        ssh = f"{{ {', '.join(map(str, ports))} }}"
        expiry = f"timeout {shells.SILENCE_S}s"
        return "\n".join(
            (
                f"add table {table}",
                f"add counter {table} dropped",
                f"add set {table} sources {{ type ipv4_addr; flags timeout; }}",
                f"add chain {table} input {{ type filter hook input priority -10; }}",
                f"flush set {table} sources",
                f"flush chain {table} input",
                f"add rule {table} input tcp dport {ssh} accept",
                f"add rule {table} input tcp sport {ssh} accept",
                f"add rule {table} input ip saddr @sources counter name dropped drop",
                *(f"add element {table} sources {{ {source} {expiry} }}" for source in sources),
            )
        )


def _senders(host: Host, hosts: Sequence[Host]) -> set[str]:
    """Return the source addresses that identify a host.

    An address that another host or gong's machine has too, such as that of docker0, identifies none.
    """
    own = host.addresses.difference(*(each.addresses for each in hosts if each is not host))
    return {host.address, *(a for a in own if not a.startswith("127.") and not _is_local(a))}


def _is_local(address: str) -> bool:
    """Return whether the address belongs to this machine. No packet is sent."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((address, _SSH_PORT))
        except OSError:
            return False
        return bool(probe.getsockname()[0] == address)


@asynccontextmanager
async def open_hosts(
    names: Sequence[HostName], transport: Transport, *, wants_cuts: bool
) -> AsyncIterator[HostNetwork]:
    """Connect to all hosts, or raise HostError. Leaving the block cleans up every host.

    Only with `wants_cuts` does gong run nft, and sudo, on the hosts.
    """
    troubled = trio.Event()
    connections = [Shell(each.name, transport.shell(each.name), troubled.set) for each in names]
    with bare_errors():
        async with trio.open_nursery() as nursery:
            try:
                for shell in connections:
                    nursery.start_soon(shell.run)
                hosts = [await examine(*pair) for pair in zip(connections, names, strict=True)]
                network = HostNetwork(hosts, troubled)
                if wants_cuts:
                    await network.enable_cuts()
                nursery.start_soon(_keep_renewing, network)
                try:
                    yield network
                finally:
                    network.heal()  # so that nothing is renewed after the clean-up
                    network.renew()
            finally:
                for shell in connections:
                    shell.close()
                nursery.cancel_scope.cancel()


async def _keep_renewing(network: HostNetwork) -> None:
    while True:
        await trio.sleep(shells.SILENCE_S / _RENEWALS)
        network.renew()
