"""What gong finds out about a host when it connects: its address, and the ports that are in use."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from gong.harness.cluster.hosts.shell import HostError, Shell
from gong.harness.cluster.hosts.transport import HostName

_LOOPBACKS: Final = ("0100007F", "00000000000000000000000001000000")
"""127.0.0.1 and ::1, as /proc/net/tcp shows them on a little-endian machine."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Host:
    """A host that is ready to run a node."""

    shell: Shell
    scratch: str
    """The directory on the host that holds all of the node's files."""
    address: str
    """The IPv4 address on which the node listens."""
    addresses: frozenset[str]
    """All its IPv4 addresses. The kernel may send the node's packets from any of them."""
    ssh_port: int | None
    used_ports: frozenset[int]


async def examine(shell: Shell, wanted: HostName) -> Host:
    """Create the scratch directory on a host, and choose its address. Raises HostError."""
    *_, scratch = await shell.ask("begin")
    connection = "".join(await shell.ask("ssh_connection")).split()
    ssh_address, ssh_port = connection[2:] if len(connection) == 4 else (None, None)
    routes = await shell.ask("routes")
    own = [line.split()[-1] for line, kind in pairwise(routes) if "/32 host LOCAL" in kind]
    return Host(
        shell=shell,
        scratch=scratch,
        address=choose_address(wanted, list(dict.fromkeys(own)), ssh_address),
        addresses=frozenset(own),
        ssh_port=int(ssh_port) if ssh_port else None,
        used_ports=frozenset(await listeners(shell)),
    )


def choose_address(wanted: HostName, own: Sequence[str], ssh_address: str | None) -> str:
    """Return the address for a node, among the host's `own` addresses. Raises HostError."""
    public = [address for address in own if not address.startswith("127.")]
    found = f"its IPv4 addresses are {', '.join(own) or 'unknown'}"
    if wanted.address is not None:
        if wanted.address in own:
            return wanted.address
        raise HostError(f"host {wanted.name} does not have the address {wanted.address}; {found}")
    for address in (ssh_address, wanted.name):
        if address in public:
            return address
    if len(public) == 1:
        return public[0]
    raise HostError(
        f"write {wanted.name}=ADDRESS to say on which address the node on host {wanted.name} "
        f"listens; {found}"
    )


async def listeners(shell: Shell) -> dict[int, bool]:
    """Return the host's listening TCP ports, each with whether it is bound to loopback only."""
    ports: dict[int, bool] = {}
    for line in await shell.ask("listeners"):
        address, _, digits = line.split()[1].partition(":")
        port = int(digits, 16)
        ports[port] = ports.get(port, True) and address in _LOOPBACKS
    return ports
