"""Describe how a container is attached to the networks of its Compose file."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

DEFAULT_NETWORK: Final = "default"


@dataclass(frozen=True, slots=True, kw_only=True)
class Membership:
    """The place of a role in one network."""

    address: str = ""
    """Its static IPv4 address. By default, gong chooses one."""
    aliases: Sequence[str] = ()
    """The further names under which the other members find it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Attachment:
    """The networks of a role."""

    networks: Mapping[str, Membership] = field(
        default_factory=lambda: {DEFAULT_NETWORK: Membership()}
    )
    """This is empty for `network_mode: none`."""
    hostname: str = ""
    """By default, each node has its own name as its host name."""
    extra_hosts: Sequence[tuple[str, str]] = ()
    """Further entries of `/etc/hosts`: each a name, and an address or `host-gateway`."""
    shares: str = ""
    """The role whose network namespace it uses, as with `network_mode: service:NAME`."""
    is_container: bool = True
    """If this is False, the role has its addresses, but runs in gong's own network namespace."""
