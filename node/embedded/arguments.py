"""Check the arguments that `open_log` and `open_replicated` share."""

from collections.abc import Mapping
from typing import Final

from gong.node.config import REPLICA_ID_MAX
from gong.node.errors import ConfigError
from gong.node.types import Address

MEMBERS_MAX: Final = 15
NAME_BYTES_MAX: Final = 32


def member_addresses(members: object, me: int) -> dict[int, Address]:
    """Return the address of each member. Raises ConfigError."""
    addresses: dict[int, Address] = {}
    if not isinstance(members, Mapping) or not members or len(members) > MEMBERS_MAX:
        raise ConfigError(
            f"members: expected 1 to {MEMBERS_MAX} members, in the form {{1: 'HOST:PORT', …}}"
        )
    for number, text in members.items():
        if not isinstance(number, int) or not 0 < number <= REPLICA_ID_MAX:
            raise ConfigError(f"members: {number!r} is not an integer from 1 to {REPLICA_ID_MAX}")
        try:
            addresses[number] = Address.parse(str(text))
        except ValueError as why:
            raise ConfigError(f"members: {number}: {why}") from why
    if len(set(addresses.values())) < len(addresses):
        raise ConfigError(f"members: an address is used twice: {dict(members)}")
    if me not in addresses:
        raise ConfigError(f"me: {me!r} is not one of the members {sorted(addresses)}")
    return addresses


def check_timeout(timeout_s: object) -> None:
    """Raise ConfigError unless this can be the time limit of a call."""
    if not (isinstance(timeout_s, int | float) and timeout_s > 0):
        raise ConfigError(f"timeout_s: expected a number above 0, found {timeout_s!r:.80}")


def check_trust(trusted_network: object) -> None:
    """Raise ConfigError unless this is a boolean. The string "false" would open the ports."""
    if not isinstance(trusted_network, bool):
        raise ConfigError(f"trusted_network: expected True or False, found {trusted_network!r:.80}")


def check_name(name: object) -> None:
    """Raise ConfigError unless this can be the name of a cluster."""
    if not isinstance(name, str) or not name or len(name.encode()) > NAME_BYTES_MAX:
        raise ConfigError(f"name: expected 1 to {NAME_BYTES_MAX} bytes, found {name!r:.80}")
