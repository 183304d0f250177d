"""The preface: the first eight bytes of a connection, which name the protocol and the speaker.

   89 67 6e 67 | 00 05   | 01   | 00
   magic       | version | role | flags

The preface precedes the first frame and never changes its layout, so two versions with different
framing or encoding can still report a version mismatch. The first byte is not ASCII, so a browser
or a user of `nc` is recognised immediately.
"""

import enum
import struct
from typing import Final

from gong.node.errors import ForeignBytes, NotTrusted, VersionMismatch, WrongPort

PROTOCOL_VERSION: Final = 5
"""Incremented whenever the meaning of a frame changes. Both sides must have the same value."""

_MAGIC: Final = b"\x89gng"
_TLS: Final = b"\x16\x03"
"""The first bytes of a handshake in every version of TLS."""
_PREFACE: Final = struct.Struct(">4sHBB")
PREFACE_BYTES: Final = _PREFACE.size
_READS_AFFILIATIONS: Final = 1
_IS_OPERATOR: Final = 2
_READS_EVICTIONS: Final = 4
_IS_RECENT_PEER: Final = 8
"""The sender is a replica of a version after 0.10.0."""


class Speaker(enum.IntEnum):
    """The kind of program that opened the connection, which determines the permitted messages."""

    CLIENT = 1
    """A client, to a replica or to the master."""
    PEER = 2
    """A replica, to another replica."""
    MEMBER = 3
    """A replica, to the master."""


def preface(
    speaker: Speaker,
    *,
    reads_affiliations: bool = False,
    is_operator: bool = False,
    reads_evictions: bool = False,
) -> bytes:
    """What `speaker` sends first. The receiver ignores a flag that it does not know.

    `reads_affiliations` asks for cluster ids. `is_operator` asks for one of the connections that are
    reserved for inspecting and administering a cluster. `reads_evictions` asks for `Evicted` instead
    of `Expired`.
    """
    flags = _READS_AFFILIATIONS if reads_affiliations else 0
    flags |= _IS_OPERATOR if is_operator else 0
    flags |= _READS_EVICTIONS if reads_evictions else 0
    flags |= _IS_RECENT_PEER if speaker is Speaker.PEER else 0
    return _PREFACE.pack(_MAGIC, PROTOCOL_VERSION, speaker, flags)


def asks_for_affiliations(data: bytes) -> bool:
    """Whether the sender of this preface can read an `Affiliation`."""
    return bool(data[PREFACE_BYTES - 1] & _READS_AFFILIATIONS)


def asks_for_evictions(data: bytes) -> bool:
    """Whether the sender of this preface understands `Evicted`."""
    return bool(data[PREFACE_BYTES - 1] & _READS_EVICTIONS)


def is_from_peer(data: bytes) -> bool:
    """Whether these first bytes of a connection claim to come from another replica."""
    return len(data) >= PREFACE_BYTES and _PREFACE.unpack_from(data)[2] == Speaker.PEER


def is_from_recent_peer(data: bytes) -> bool:
    """Whether the sender of this preface is a replica of a version after 0.10.0."""
    return bool(data[PREFACE_BYTES - 1] & _IS_RECENT_PEER)


def is_from_operator(data: bytes) -> bool:
    """Whether the sender of this preface may use a reserved connection."""
    return bool(data[PREFACE_BYTES - 1] & _IS_OPERATOR)


def check_preface(data: bytes, *expected: Speaker) -> Speaker:
    """Validate a preface and return its speaker. Raises WireError unless it is `expected`."""
    assert len(data) == PREFACE_BYTES, len(data)
    magic, version, role, _ = _PREFACE.unpack(data)
    if data.startswith(_TLS):
        raise NotTrusted("this port does not use TLS, but the other side started a TLS handshake")
    if magic != _MAGIC:
        raise ForeignBytes(f"not gong's protocol: the connection begins with {data!r}")
    if version != PROTOCOL_VERSION:
        raise VersionMismatch(
            f"the connection uses protocol version {version}, but this side uses version"
            f" {PROTOCOL_VERSION}"
        )
    if role not in expected:
        names = " or ".join(speaker.name.lower() for speaker in expected)
        found = f"a {Speaker(role).name.lower()}" if role in _ROLES else f"role {role}"
        raise WrongPort(f"this port is for a {names}, but {found} connected to it")
    return Speaker(role)


_ROLES: Final = tuple(Speaker)
