"""Give the roles of a stack the addresses that its application expects, such as `db:5432`.

In virtual time, the names of the Nth role resolve to 127.0.1.N. The supervisor leads connections to
that address to one of the role's nodes; see `harness/virtual/native/network/names.cpp`.

In a stack that has containers, each node has an address of its own instead, as under Compose; see
`gong.harness.cluster.network.hub`.
"""

import re
import socket
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import trio

from gong.harness.applications.stack import names
from gong.harness.applications.stack.attachment import HOST_GATEWAY, Assignment, assign_addresses
from gong.harness.applications.stack.deployment import Deployment, Part
from gong.harness.applications.stack.private_files import PrivateFiles
from gong.harness.applications.stack.service import Service
from gong.harness.cluster.interface import MAIN, Node
from gong.harness.cluster.network.addressed import AddressedProxies
from gong.harness.cluster.network.bypasses import ANY_NODE
from gong.harness.cluster.network.direct import LOOPBACK
from gong.harness.cluster.network.hub import Plan
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.network.routed import RoutedProxies
from gong.harness.cluster.roles import Layout
from gong.harness.errors import InputError

_MACHINE: Final = "host.docker.internal"
_HOLDS_HOST: Final = re.compile(r"(?i)host|server|addr|broker|endpoint")


@dataclass(frozen=True, slots=True)
class Addresses:
    """The host names and the fixed ports of all roles."""

    hosts: Mapping[str, Sequence[str]]
    ports: Mapping[str, Mapping[int, str]]
    """For each role, the name of the port that each number stands for."""
    published: Mapping[int, tuple[str, int]]
    """For each port of localhost, a role and its fixed port."""
    assignment: Assignment | None = None
    """The addresses of the nodes, if they belong to the networks of a Compose file."""
    services: Collection[str] = ()
    """The roles that bind their fixed ports. gong tells a dependency which port to bind."""
    numbered: Mapping[str, str] = field(default_factory=dict)
    """For each role, what precedes the number of a node in its container's name."""

    def plan(self, layout: Layout, *, moves_ports: bool) -> Plan | None:
        """Return the plan of the containers' network, if there are any.

        Without `moves_ports`, a service outside the containers listens on its fixed ports itself.
        """
        if (assignment := self.assignment) is None:
            return None
        addresses = {CLIENTS: [*assignment.gateways.values()]}
        containers, ports = dict[int, int](), dict[tuple[int, str], int]()
        for role, attachment in assignment.attachments.items():
            for node, own in zip(layout.roles[role], assignment.of_nodes[role], strict=True):
                addresses[node] = [*own.values()]
                if attachment.is_container:
                    containers[node] = layout.partner(node, attachment.shares or role)
                if attachment.is_container or (role in self.services and not moves_ports):
                    ports |= {(node, name): port for port, name in self.ports[role].items()}
        return Plan(addresses=addresses, containers=containers, ports=ports)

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
    assignment, attachments = None, deployment.attachments
    if any(role in parts for role in attachments):
        counts = {role: part.count for role, part in parts.items()}
        assignment = assign_addresses(counts, attachments, deployment.subnets)
    services = [role for role, part in parts.items() if isinstance(part, Service)]
    return Addresses(hosts, ports, published, assignment, services, deployment.numbered)


class Resolver:
    """Makes the addresses work in one run, and learns which others the application has tried."""

    def __init__(self, addresses: Addresses, layout: Layout, network: AddressedProxies) -> None:
        self._addresses, self._layout, self._network = addresses, layout, network
        self._plan = network.hub.plan if network.hub else None
        self._containers = self._plan.containers if self._plan else {}
        self._numbers = {role: number for number, role in enumerate(layout.roles, start=1)}
        self._names = {end: self._names_for(end) for end in (CLIENTS, *self._containers)}
        self._unknown: list[str] = []
        self._nodes: Sequence[Node] = ()

    def _names_for(self, end: int) -> names.Names:
        """Return the host names as a container sees them, or as all other processes do."""
        plan, assignment, layout = self._plan, self._addresses.assignment, self._layout
        known = {"localhost": [LOOPBACK]}
        if plan is None or assignment is None:
            known[_MACHINE] = [LOOPBACK]
            for role, hosts in self._addresses.hosts.items():
                for name in hosts:
                    known.setdefault(name.lower(), [f"127.0.1.{self._numbers[role]}"])
            return known
        gateway = (plan.address_of(CLIENTS, seen_by=end) if end != CLIENTS else None) or LOOPBACK
        if end != CLIENTS:
            attachment = assignment.attachments[layout.role_of(end)]
            known["localhost"].append("::1")
            known[(attachment.hostname or layout.names[end - 1]).lower()] = [plan.host(end)]
            for name, address in attachment.extra_hosts:
                added = gateway if address == HOST_GATEWAY else address
                known.setdefault(name.lower(), []).append(added)
        shared = {_MACHINE: [gateway]}
        for role, nodes in layout.roles.items():
            # Most programs try the first address first, and the layout has a link to that node.
            for node in dict.fromkeys((layout.partner(end, role), *nodes)):
                if not (found := plan.address_of(node, seen_by=end)):
                    continue
                hosts = [layout.names[node - 1], *self._addresses.hosts[role]]
                if prefix := self._addresses.numbered.get(role):
                    hosts.append(f"{prefix}{nodes.index(node) + 1}")
                for name in dict.fromkeys(map(str.lower, hosts)):
                    shared.setdefault(name, []).append(found)
        return known | {name: each for name, each in shared.items() if name not in known}

    def install(self, nodes: Sequence[Node], files: PrivateFiles) -> None:
        """Tell the network and the programs about the addresses. Raises StartError."""
        self._nodes, layout, network = nodes, self._layout, self._network
        for role, host in self._numbers.items():
            for source in range(len(nodes) + 1):
                network.name_host(source, host, layout.partner(source, role))
            for number in (each for each in layout.roles[role] if each not in self._containers):
                for fixed, name in self._addresses.ports[role].items():
                    network.move_port(number, fixed, nodes[number - 1].port(name))
        for port, (role, fixed) in self._addresses.published.items():
            network.publish_port(port, self._numbers[role], fixed)
        if (assignment := self._addresses.assignment) and isinstance(network, RoutedProxies):
            for node, place in self._containers.items():
                if assignment.attachments[layout.role_of(node)].shares_localhost:
                    network.share_localhost(place)
        for path, replacement in self.create_files(CLIENTS, files).items():
            if path.exists():
                files.cover(path, replacement)

    def create_files(self, end: int, files: PrivateFiles) -> dict[Path, Path]:
        """Return what replaces the hosts file and the resolver's settings for an end."""
        known = self._names.get(end, self._names[CLIENTS])
        hosts = names.hosts_file(known)
        if end not in self._containers:
            hosts += "".join(names.other_hosts_of_machine(known))
        texts = {names.HOSTS: hosts, names.SETTINGS: f"nameserver {names.NAME_SERVER}\n"}
        return {
            path: files.create(f"{path.name}-{end}", text.encode()) for path, text in texts.items()
        }

    async def serve(self, task_status: trio.TaskStatus[None]) -> None:
        """Answer DNS queries in each network namespace until this is cancelled."""
        hub = self._network.hub
        async with trio.open_nursery() as servers:
            for end in dict.fromkeys((CLIENTS, *self._containers.values())):
                kind = socket.AF_INET, socket.SOCK_DGRAM
                unbound = hub.open_socket(end, *kind) if hub else socket.socket(*kind)
                servers.start_soon(names.serve_names, unbound, self._names[end], self._unknown)
            task_status.started()

    def dead_ends(self, left_out: Collection[str] = ()) -> Iterator[str]:
        """Describe the addresses that were tried, but at which nothing has ever listened."""
        for name in self._unknown:
            if name in self._names[CLIENTS]:
                yield f"a container looked up the host {name!r}, but shares no network with it"
            elif name in left_out:
                yield (
                    f"a program looked up the host {name!r}, but gong has left that service out; "
                    f'pass kinds={{"{name}": "service"}} to run it'
                )
            else:
                yield (
                    f"a program looked up the host {name!r}, which is no role of the stack; give a "
                    "role that name with `hosts`, or add a gong.Provider"
                )
        attempts = dict.fromkeys((*self._other_ports(), *self._unanswered(), *self._refused()))
        yield from [*attempts][: names.UNKNOWN_MAX]

    def _other_ports(self) -> Iterator[str]:
        """Describe the nodes that do not listen where gong expects them."""
        layout, network = self._layout, self._network
        for node in self._nodes:
            ports = self._addresses.ports[role := layout.role_of(node.number)]
            end = self._containers.get(node.number, node.number)
            used = [port for number, port in network.listening if number == end]
            if not ports or node.port() in used:
                continue
            private = [port for number, port in network.listening_privately if number == end]
            if node.port() in private:
                yield _only_on_localhost(role, node.port())
            elif node.number in self._containers and used + private:
                yield (
                    f"{role} listens on port {(used + private)[0]}, and not on {node.port()}, "
                    "which its `ports`, `expose` or callers name"
                    f'; if gong has chosen the wrong one, pass ports={{"{role}": PORT}}'
                )
            elif used and role not in layout.dependencies:
                yield (
                    f"{role} listens on port {used[0]}, and not on {next(iter(ports))}; pass "
                    f"gong.Service(COMMAND, port={used[0]})"
                )

    def _unanswered(self) -> Iterator[str]:
        """Describe the connections to loopback addresses of gong's own namespace."""
        layout, roles = self._layout, ["localhost", *self._numbers]
        own = {node.port() for node in self._nodes if layout.has_port(node.number)}
        for source, host, port in self._network.unanswered:
            listeners = {layout.role_of(n) for n, each in self._network.listening if each == port}
            was_open = roles[host] in listeners if host else listeners or port in own
            if not was_open and layout.role_of(source) not in layout.dependencies:
                caller = layout.role_of(source) if source else "a migration or a client"
                yield (
                    f"{caller} connected to {roles[host]}:{port}, where no role listens; give a "
                    "role that port with `port`"
                )

    def _refused(self) -> Iterator[str]:
        """Describe the connections of containers, and those to them."""
        layout, network, containers = self._layout, self._network, self._containers
        for source, target, address in network.refused:
            caller, callee = layout.role_of(source), layout.role_of(target)
            port = int(address.rpartition(":")[2])
            is_moved = target not in containers and port in self._addresses.ports.get(callee, ())
            if (target, port) in network.listening or is_moved or caller in layout.dependencies:
                continue
            if target == ANY_NODE:
                yield f"{caller} connected to {address}, which is in none of its networks"
            elif (target, port) in network.listening_privately:
                if source != target:
                    yield _only_on_localhost(callee, port)
            elif source == target:
                yield (
                    f"{caller} connected to {address} in its own container, where nothing listens; "
                    "a container reaches another by its name"
                )
            else:
                host = _MACHINE if target == CLIENTS else callee
                yield f"{caller} connected to {host}:{port}, where nothing listens"


def _only_on_localhost(role: str, port: int) -> str:
    return (
        f"{role} listens on port {port} only at its own localhost, which nothing outside its "
        "container can reach; make it listen on 0.0.0.0"
    )
