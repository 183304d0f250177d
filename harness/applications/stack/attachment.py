"""Describe how the roles of a Compose file are attached to its networks, and choose their addresses."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Interface, IPv4Network
from typing import Final

from gong.harness.errors import InputError, as_input_error

DEFAULT_NETWORK: Final = "default"
HOST_GATEWAY: Final = "host-gateway"
_POOL: Final = [
    *(IPv4Network(f"172.{second}.0.0/16") for second in range(18, 32)),
    *IPv4Network("192.168.0.0/16").subnets(new_prefix=20),
]
"""Docker takes the subnets of a project from these."""
_SPECIAL: Final = [*map(IPv4Network, ("0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3"))]

type Interfaces = Mapping[str, IPv4Interface]
"""The address of one node in each of its networks."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Attachment:
    """The networks of a role."""

    networks: Mapping[str, str] = field(default_factory=lambda: {DEFAULT_NETWORK: ""})
    """Its static address in each network, or "" if gong chooses one."""
    hostname: str = ""
    """By default, each node has its own name as its host name."""
    extra_hosts: Sequence[tuple[str, str]] = ()
    """Further entries of `/etc/hosts`: each a name, and an address or `HOST_GATEWAY`."""
    shares: str = ""
    """The role whose network namespace it uses, as with `network_mode: service:NAME`."""
    shares_localhost: bool = False
    """Whether, in virtual time, the ports of its localhost that it does not use lead to the published
    ports. Services from source are often configured for a developer's machine."""
    is_container: bool = True
    """If this is False, the role has its addresses, but runs in gong's own network namespace."""


@dataclass(frozen=True, slots=True)
class Assignment:
    """The addresses of a stack that has containers."""

    attachments: Mapping[str, Attachment]
    """This has every role."""
    gateways: Interfaces
    """The addresses of gong's own network namespace."""
    of_nodes: Mapping[str, Sequence[Interfaces]]
    """The addresses of each node of each role, unless the role shares those of another."""


def assign_addresses(
    counts: Mapping[str, int], attachments: Mapping[str, Attachment], subnets: Mapping[str, str]
) -> Assignment:
    """Give addresses to all nodes. A role without an attachment is in all networks.

    `counts` has the number of nodes of each role. Raises InputError.
    """
    given = {role: attachments[role] for role in counts if role in attachments}
    names = [*dict.fromkeys(name for each in given.values() for name in each.networks)]
    everywhere = Attachment(
        networks=dict.fromkeys(names or [DEFAULT_NETWORK], ""), is_container=False
    )
    complete = {role: given.get(role, everywhere) for role in counts}
    for role, attachment in complete.items():
        other = complete.get(attachment.shares)
        if attachment.shares and not (other and other.is_container and not other.shares):
            raise InputError(
                f"{role}: network_mode names {attachment.shares}; expected a service that runs as "
                "a container with a network of its own"
            )
    gateways = {}
    of_nodes = {role: [dict[str, IPv4Interface]() for _ in range(counts[role])] for role in counts}
    for name, subnet in _subnets([*everywhere.networks], subnets).items():
        members = {
            role: each.networks[name]
            for role, each in complete.items()
            if name in each.networks and not each.shares
        }
        static = _static_addresses(members, counts, name, subnet, is_declared=name in subnets)
        free = _free_addresses(name, subnet, taken=[*static.values()])
        gateways[name] = IPv4Interface((next(free), subnet.prefixlen))
        for role in members:
            for own in of_nodes[role]:
                own[name] = IPv4Interface((static.get(role) or next(free), subnet.prefixlen))
    return Assignment(complete, gateways, of_nodes)


def _subnets(names: Sequence[str], declared: Mapping[str, str]) -> dict[str, IPv4Network]:
    """Return the subnet of each network, in the order of `names`."""
    found: dict[str, IPv4Network] = {}
    for name in sorted(names, key=lambda each: each not in declared):
        used = [*found.values(), *_SPECIAL]
        if name not in declared:
            subnet = next((each for each in _POOL if not any(map(each.overlaps, used))), None)
            if subnet is None:
                raise InputError(f"no subnet is left for the network {name}; give it one in `ipam`")
        else:
            with as_input_error(ValueError, where=f"the subnet of the network {name}"):
                subnet = IPv4Network(declared[name], strict=False)
            if other := next(filter(subnet.overlaps, used), None):
                raise InputError(
                    f"the subnet {subnet} of the network {name} overlaps {other}; expected private "
                    "addresses that no other network has"
                )
        found[name] = subnet
    return {name: found[name] for name in names}


def _static_addresses(
    members: Mapping[str, str],
    counts: Mapping[str, int],
    network: str,
    subnet: IPv4Network,
    *,
    is_declared: bool,
) -> dict[str, IPv4Address]:
    owners: dict[IPv4Address, str] = {}
    for role in (each for each in members if members[each]):
        with as_input_error(ValueError, where=f"{role}: ipv4_address"):
            address = IPv4Address(members[role])
        if not is_declared:
            raise InputError(
                f"{role} has the address {address}, but the network {network} has no subnet; "
                "declare one in its `ipam`"
            )
        if not subnet.network_address < address < subnet.broadcast_address:
            raise InputError(f"{role} has the address {address}; expected a host of {subnet}")
        if counts[role] > 1:
            raise InputError(f"{role} has {counts[role]} instances, but the one address {address}")
        if address in owners:
            raise InputError(f"both {owners[address]} and {role} have the address {address}")
        owners[address] = role
    return {role: address for address, role in owners.items()}


def _free_addresses(
    network: str, subnet: IPv4Network, taken: Sequence[IPv4Address]
) -> Iterator[IPv4Address]:
    yield from (each for each in subnet.hosts() if each not in taken)
    raise InputError(f"the subnet {subnet} is too small for the members of the network {network}")
