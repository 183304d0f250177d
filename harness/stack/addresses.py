"""Give the roles of a stack the addresses that its application expects, such as `db:5432`.

In virtual time, the names of the Nth role resolve to 127.0.1.N. The supervisor leads connections to
that address to one of the role's nodes; see `harness/virtual/native/network_names.cpp`.
"""

import re
import socket
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from struct import pack
from typing import Final

import trio

from gong.harness.cluster.interface import MAIN, Node
from gong.harness.cluster.network.routed import RoutedProxies
from gong.harness.cluster.roles import Layout
from gong.harness.errors import InputError
from gong.harness.stack.deployment import Deployment, Part
from gong.harness.stack.private_files import PrivateFiles

_NAME_SERVER: Final = "127.0.0.11"
"""This is Docker's, which some configurations of nginx name."""
_LOCAL: Final = ("localhost", "host.docker.internal")
_UNKNOWN_MAX: Final = 5
_HEADER_BYTES: Final = 12
_IPV4_QUESTION: Final = b"\0\1\0\1"
_HOLDS_HOST: Final = re.compile(r"(?i)host|server|addr|broker|endpoint")


@dataclass(frozen=True, slots=True)
class Addresses:
    """The host names and the fixed ports of all roles."""

    hosts: Mapping[str, Sequence[str]]
    ports: Mapping[str, Mapping[int, str]]
    """For each role, the name of the port that each number stands for."""
    published: Mapping[int, tuple[str, int]]
    """For each port of localhost, a role and its fixed port."""

    def named_in(self, text: str, variable: str = "") -> list[str]:
        """Return the roles whose host name occurs as an address in a command or a variable."""
        found = re.findall(r"(?:^|[\s,=])([\w.-]+):\d+\b", text)
        found += re.findall(r"(?:://(?:[^/\s]*@)?|(?i:host|server)[= ]|tcp\()([\w.-]+)", text)
        found += [text] if _HOLDS_HOST.search(variable) else []
        return [role for role, names in self.hosts.items() if {*names} & {*found}]

    def called_in(self, text: str, variable: str = "") -> list[str]:
        """Like `named_in`, but add the roles that the text reaches through a port of localhost."""
        ports = map(int, re.findall(r"(?:://|@)(?:localhost|127\.0\.0\.1):(\d{1,5})", text))
        local = [self.published[port][0] for port in ports if port in self.published]
        return [*self.named_in(text, variable), *local]

    def local_address(self, role: str) -> str | None:
        """Return the address on localhost at which a developer would call the role, if any."""
        for port, (owner, fixed) in self.published.items():
            if owner == role and self.ports[role].get(fixed) == MAIN:
                return f"localhost:{port}"
        return None


def addresses_of(parts: Mapping[str, Part], deployment: Deployment) -> Addresses:
    """Return the addresses. A port that only one role has is also on localhost. Raises InputError."""
    hosts, ports = dict[str, list[str]](), dict[str, dict[int, str]]()
    for role, part in parts.items():
        for other in parts:
            if other != role and (both := {*part.hosts} & {other, *parts[other].hosts}):
                raise InputError(f"both {role} and {other} have the host name {min(both)}")
        hosts[role] = [*dict.fromkeys((role, *part.hosts, *deployment.hosts.get(role, ())))]
        ports[role] = {deployment.ports[role]: MAIN} if role in deployment.ports else {}
        ports[role] |= part.fixed_ports
    users = Counter(port for fixed in ports.values() for port in fixed)
    published = dict(deployment.published)
    for role, fixed in ports.items():
        for port in (each for each in fixed if users[each] == 1):
            published.setdefault(port, (role, port))
    return Addresses(hosts, ports, published)


class Resolver:
    """Makes the addresses work in one run, and learns which others the application has tried."""

    def __init__(self, addresses: Addresses, layout: Layout, network: RoutedProxies) -> None:
        self._addresses, self._layout, self._network = addresses, layout, network
        self._numbers = {role: number for number, role in enumerate(layout.roles, start=1)}
        self._known = dict.fromkeys(_LOCAL, "127.0.0.1")
        for role, names in addresses.hosts.items():
            for name in names:
                self._known.setdefault(name.lower(), f"127.0.1.{self._numbers[role]}")
        self._unknown: list[str] = []
        self._nodes: Sequence[Node] = ()

    def install(self, nodes: Sequence[Node], files: PrivateFiles) -> None:
        """Tell the supervisor and the programs about the addresses. Raises StartError."""
        self._nodes, layout, network = nodes, self._layout, self._network
        for role, host in self._numbers.items():
            for source in range(len(nodes) + 1):
                network.name_host(source, host, layout.partner(source, role))
            for number in layout.roles[role]:
                for fixed, name in self._addresses.ports[role].items():
                    network.move_port(number, fixed, nodes[number - 1].port(name))
        for port, (role, fixed) in self._addresses.published.items():
            network.publish_port(port, self._numbers[role], fixed)
        hosts, settings = Path("/etc/hosts"), Path("/etc/resolv.conf")
        lines = [f"{address} {name}" for name, address in self._known.items()]
        for line in hosts.read_text(errors="replace").splitlines() if hosts.exists() else ():
            words = [w for w in line.partition("#")[0].split() if w.lower() not in self._known]
            if len(words) > 1:  # Debian gives the machine's own name the address 127.0.1.1
                lines.append(" ".join(words).replace("127.0.1.", "127.0.0."))
        for path, text in (hosts, "\n".join(lines)), (settings, f"nameserver {_NAME_SERVER}"):
            if path.exists():
                files.cover(path, files.create(path.name, f"{text}\n".encode()))

    async def serve(self) -> None:
        """Answer DNS queries until this is cancelled."""
        with trio.socket.socket(type=socket.SOCK_DGRAM) as server:
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            await server.bind((_NAME_SERVER, 53))
            while True:
                query, sender = await server.recvfrom(512)
                await server.sendto(self._answer(query), sender)

    def _answer(self, query: bytes) -> bytes:
        """Return the response to a query; see RFC 1035, section 4.1."""
        labels, at = [], _HEADER_BYTES
        while at < len(query) and query[at]:
            labels.append(query[at + 1 : (at := at + 1 + query[at])])
        name = b".".join(labels).decode("ascii", "replace").lower()
        question, address, record = query[_HEADER_BYTES : at + 5], self._known.get(name), b""
        if address and question.endswith(_IPV4_QUESTION):
            record = pack("!H4sIH4s", 0xC00C, _IPV4_QUESTION, 600, 4, socket.inet_aton(address))
        elif question.endswith(_IPV4_QUESTION) and name not in self._unknown:
            self._unknown = [*self._unknown, name][:_UNKNOWN_MAX]
        flags = 0x8580 if address else 0x8583  # no error, or no such name
        return query[:2] + pack("!5H", flags, 1, bool(record), 0, 0) + question + record

    def dead_ends(self) -> Iterator[str]:
        """Describe the addresses that were tried, but at which nothing has ever listened."""
        layout, roles = self._layout, ["localhost", *self._numbers]
        for name in self._unknown:
            yield (
                f"a program looked up the host {name!r}, which is no role of the stack; give a "
                "role that name with `hosts`, or add a gong.Provider"
            )
        for node in self._nodes:
            ports = self._addresses.ports[role := layout.role_of(node.number)]
            used = [port for number, port in self._network.listening if number == node.number]
            if ports and used and role not in layout.dependencies and node.port() not in used:
                yield (
                    f"{role} listens on port {used[0]}, and not on {next(iter(ports))}; pass "
                    f"gong.Service(COMMAND, port={used[0]})"
                )
        own = {node.port() for node in self._nodes if layout.has_port(node.number)}
        found: dict[str, None] = {}
        for source, host, port in self._network.unanswered:
            listeners = {layout.role_of(n) for n, each in self._network.listening if each == port}
            was_open = roles[host] in listeners if host else listeners or port in own
            if not was_open and layout.role_of(source) not in layout.dependencies:
                caller = layout.role_of(source) if source else "a migration or a client"
                found[f"{caller} connected to {roles[host]}:{port}"] = None
        for attempt in [*found][:_UNKNOWN_MAX]:
            yield f"{attempt}, where no role listens; give a role that port with `port`"
