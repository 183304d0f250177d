"""The snapshot format: what a snapshot contains, how it is written, and how it is checked.

    | header: magic, version, slot | piece | piece | … | end: 0, crc of all before |
    piece = length u32, payload      the members if they have changed, the sessions, any
                                     protocol-specific state, then the application's state

Equal states have equal bytes on every replica. Sessions are ordered by last use and keys by first
write, and the log determines both orders. The encoding therefore needs no sorting, which would
stall a replica with many keys. It also means that two replicas whose bytes differ after the same
slot have diverged.

A state may be large, so it is encoded in pieces, and the writer yields to other tasks between them.
What it encodes is a capture: a copy that is made in one step, and that later commands do not
change.
"""

import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Annotated, Any, Final, Protocol
from zlib import crc32

from gong.node.errors import MalformedFrame, WireError
from gong.node.types import ClientId, Configuration, RequestNumber
from gong.node.wire.codec import Codec

MAGIC: Final = b"gong-snapshot\n"
FORMAT_VERSION: Final = 1
PIECE_BYTES: Final = 64 * 1024
"""The approximate size of a piece, which is a millisecond's work. A single value may exceed it."""

_VERIFIED_BYTES: Final = 1024 * 1024

_HEADER: Final = struct.Struct(f">{len(MAGIC)}sHQ")
_LENGTH: Final = struct.Struct(">I")
_CRC: Final = struct.Struct(">I")


@dataclass(frozen=True, slots=True)
class KeptSession:
    """One session: the responses that its client has, and the results that it may still need."""

    client: ClientId
    answered: RequestNumber
    results: tuple[tuple[RequestNumber, bytes], ...]


@dataclass(frozen=True, slots=True)
class SessionsPiece:
    """Some sessions, least recently used first."""

    sessions: tuple[KeptSession, ...]


@dataclass(frozen=True, slots=True)
class ApplicationPiece:
    """A part of the application's state, which only the application can interpret."""

    body: bytes


@dataclass(frozen=True, slots=True)
class MembersPiece:
    """The members, if they have changed since the cluster was created."""

    configuration: Configuration


@dataclass(frozen=True, slots=True)
class KeptAnnounced:
    """An operation that is announced, and neither placed nor failed."""

    seq: RequestNumber
    after: Annotated[int, range(-1, 2**31 + 1)]
    body: bytes


@dataclass(frozen=True, slots=True)
class KeptOrder:
    """The mdl ordering state of one session."""

    client: ClientId
    token: int
    failed_from: RequestNumber | None
    announced: tuple[KeptAnnounced, ...]
    placed: tuple[tuple[RequestNumber, tuple[int, ...]], ...]
    """The placed operations, with their stamps."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OrderPiece:
    """The ordering state of an mdl shard: see `gong.node.state_machine.ordering`."""

    term: tuple[int, int]
    decisions: int
    clock: int
    fences: tuple[tuple[int, tuple[int, int]], ...]
    sessions: tuple[KeptOrder, ...]
    """Some of the sessions. Each group has its own piece, which repeats the other fields."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExecutedPiece:
    """The instances that EPaxos has executed: see `gong.node.state_machine.partial_order`."""

    upto: tuple[int, ...]
    """By row, the number up to which all instances were executed."""
    beyond: tuple[int, ...]
    """The instances beyond `upto` that were also executed."""
    before_upto: tuple[int, ...]
    """With `before_beyond`, the same information as of the last checkpoint."""
    before_beyond: tuple[int, ...]
    checkpoint: int
    checkpoints: int
    used_in: tuple[tuple[ClientId, int], ...]
    """Some of the sessions. Each group has its own piece, which repeats the other fields."""


_CODEC: Final[Codec[Any]] = Codec(
    {1: SessionsPiece, 2: ApplicationPiece, 3: MembersPiece, 4: OrderPiece, 5: ExecutedPiece}
)

OfOrder = OrderPiece | ExecutedPiece
"""The state that some protocols keep in addition to the sessions and the application."""

Piece = MembersPiece | SessionsPiece | OfOrder | ApplicationPiece


@dataclass(frozen=True, slots=True, kw_only=True)
class Capture:
    """A copy of the state at one moment, which later commands do not change."""

    slot: int
    configuration: Configuration | None
    sessions: tuple[KeptSession, ...]
    application: Any
    order: tuple[OfOrder, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class State:
    """A decoded snapshot, ready to replace the executed state."""

    slot: int
    configuration: Configuration | None
    """The result of the last membership change; None if there has been none."""
    sessions: tuple[KeptSession, ...]
    application: Any
    order: tuple[OfOrder, ...] = ()


def write(slot: int, pieces: Iterable[Piece]) -> Iterator[bytes]:
    """Yield the bytes of a snapshot, in parts to be concatenated."""
    data = _HEADER.pack(MAGIC, FORMAT_VERSION, slot)
    checksum = crc32(data)
    yield data
    for piece in pieces:
        payload = _CODEC.encode(piece)
        data = _LENGTH.pack(len(payload)) + payload
        checksum = crc32(data, checksum)
        yield data
    end = _LENGTH.pack(0)
    yield end + _CRC.pack(crc32(end, checksum))


class Bytes(Protocol):
    """Bytes that may be read from a file on demand."""

    def __len__(self) -> int:
        """Return the total size."""

    def __getitem__(self, part: slice, /) -> bytes:
        """Return a range of the bytes."""


def checksum_of(data: Bytes) -> int:
    """Return the CRC-32 of a whole valid snapshot, which follows from its last four bytes."""
    end = data[len(data) - _CRC.size :]
    return crc32(end, _CRC.unpack(end)[0])


class Reader:
    """Splits a snapshot into its pieces. Raises MalformedFrame for invalid bytes."""

    def __init__(self, data: Bytes) -> None:
        """Check the header."""
        if len(data) < _HEADER.size + _LENGTH.size + _CRC.size:
            raise MalformedFrame(f"not a snapshot: {len(data)} bytes are too few")
        magic, version, self.slot = _HEADER.unpack(data[: _HEADER.size])
        if magic != MAGIC:
            raise MalformedFrame("not a snapshot: the magic bytes are missing")
        if version != FORMAT_VERSION:
            raise MalformedFrame(
                f"snapshot version {version} is not supported; expected {FORMAT_VERSION}"
            )
        self._data = data

    def verify(self) -> Iterator[None]:
        """Verify the checksum, yielding after about each millisecond. Do this before `pieces`."""
        data, checksum = self._data, 0
        end = len(data) - _CRC.size
        for at in range(0, end, _VERIFIED_BYTES):
            checksum = crc32(data[at : min(at + _VERIFIED_BYTES, end)], checksum)
            yield
        if _CRC.pack(checksum) != data[end:]:
            raise MalformedFrame("its checksum does not match")

    def pieces(self) -> Iterator[Piece]:
        """Yield the decoded pieces in order."""
        data, at = self._data, _HEADER.size
        while True:
            (length,) = _LENGTH.unpack(data[at : at + _LENGTH.size])
            at += _LENGTH.size
            if length == 0:
                break
            if at + length + _LENGTH.size + _CRC.size > len(data):
                raise MalformedFrame("a piece extends past the end of the snapshot")
            try:
                yield _CODEC.decode(data[at : at + length])
            except WireError as error:
                raise MalformedFrame(f"at byte {at}: {error}") from error
            at += length
        if at + _CRC.size != len(data):
            raise MalformedFrame(
                f"{len(data) - at - _CRC.size} extra bytes follow the end of the snapshot"
            )
