"""The addresses of a host, modelled on Linux: which name reaches which listener.

    bound to       reached by
    0.0.0.0        every IPv4 address of the host: 127.0.0.1, and its name from anywhere
    ::             every IPv6 address: ::1, and its name (Trio makes such a listener IPv6-only)
    nothing        both of the above
    127.0.0.1      that address, from the same host only; likewise 127.0.0.2 and ::1
    localhost      127.0.0.1 and ::1
    its name       its name

A host has one external address for each IP version. The host's name stands for both.
"""

from ipaddress import IPv6Address, ip_address
from typing import Final, NamedTuple

ANY: Final = "*"
"""The `place` of a listener that accepts connections to every address of one IP version."""


class Address(NamedTuple):
    """An address to connect to or to listen on."""

    version: int
    """The IP version."""
    place: str
    """A loopback address, a host name, or `ANY`."""


_LOCALHOST: Final = (Address(4, "127.0.0.1"), Address(6, "::1"))
_EVERYWHERE: Final = (Address(4, ANY), Address(6, ANY))
_WILDCARDS: Final = dict(zip(_EVERYWHERE, ("0.0.0.0", "::"), strict=True))  # noqa: S104 - a name


def to_bind(name: str | None) -> tuple[Address, ...]:
    """Return the addresses on which a listener that is bound to `name` accepts connections."""
    return _EVERYWHERE if not name else _read(name)


def to_dial(name: str) -> tuple[Address, ...]:
    """Return the addresses that a connection to `name` tries, in order."""
    # Connecting to the wildcard address reaches the local host.
    local = {address.version: address for address in _LOCALHOST}
    return tuple(
        local[address.version] if address.place == ANY else address for address in _read(name)
    )


def is_own(address: Address) -> bool:
    """Whether the address always refers to the local host."""
    return address.place == ANY or address.place.startswith("127.") or address.place == "::1"


def describe(bound: tuple[Address, ...]) -> str:
    """Format the addresses for an error message."""
    places = [_WILDCARDS.get(address, address.place) for address in bound]
    return " and ".join(dict.fromkeys(places))


def accepts(bound: tuple[Address, ...], dialled: Address) -> bool:
    """Whether a listener at `bound` accepts a connection to `dialled`."""
    return dialled in bound or Address(dialled.version, ANY) in bound


def collide(bound: tuple[Address, ...], other: tuple[Address, ...]) -> bool:
    """Whether two listeners overlap, and so cannot share a port."""
    return any(accepts(bound, one) for one in other) or any(accepts(other, one) for one in bound)


def _read(name: str) -> tuple[Address, ...]:
    if name == "localhost":
        return _LOCALHOST
    try:
        literal = ip_address(name)
    except ValueError:
        return Address(4, name), Address(6, name)
    version = 6 if isinstance(literal, IPv6Address) else 4
    if literal.is_unspecified:
        return (Address(version, ANY),)
    return (Address(version, str(literal) if literal.is_loopback else name),)
