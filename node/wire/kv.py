"""Define the operations and results of the key-value store.

Consensus carries an operation as opaque bytes. Only the client that encodes it and the state
machine that executes it use this module. Keys and values are strings, and `None` means absent.
"""

from typing import Annotated, Any, Final

import msgspec

from gong.node.errors import MalformedFrame
from gong.node.types import Natural, WireStruct
from gong.node.wire.codec import DECODING_ERRORS, Codec, encode_struct


class Get(WireStruct, frozen=True, tag=1):
    """Read `key`."""

    key: str


class Put(WireStruct, frozen=True, tag=2):
    """Write `key`."""

    key: str
    value: str


class Cas(WireStruct, frozen=True, tag=3):
    """Write `new` if `key` holds `old`; `old` is None for a key that must be absent."""

    key: str
    old: str | None
    new: str


class Delete(WireStruct, frozen=True, tag=4):
    """Make `key` absent."""

    key: str


class Append(WireStruct, frozen=True, tag=5):
    """Append `suffix` to the value of `key`. An absent key counts as empty."""

    key: str
    suffix: str


Operation = Get | Put | Cas | Delete | Append


class Done(WireStruct, frozen=True, tag=16):
    """The operation took effect. For a get, `value` is the value that was read."""

    value: str | None


class Mismatch(WireStruct, frozen=True, tag=17):
    """A cas was executed, but found a value other than the expected one."""


class Invalid(WireStruct, frozen=True, tag=18):
    """The request is not a valid operation, or it exceeds a limit. It had no effect."""

    reason: str


Result = Done | Mismatch | Invalid

_CODEC: Final[Codec[Any]] = Codec(
    {1: Get, 2: Put, 3: Cas, 4: Delete, 5: Append, 16: Done, 17: Mismatch, 18: Invalid}
)


def encode_operation(operation: Operation) -> bytes:
    """Encode the body of a request."""
    return encode_struct(operation)


_OPERATIONS: Final[msgspec.msgpack.Decoder[Operation]] = msgspec.msgpack.Decoder(Operation)


def decode_operation(body: bytes) -> Operation:
    """Decode the body of a request. Raises `WireError`.

    The text of the error must never change. The state machine stores it in the session as an
    `Invalid` result, so it is part of the state digest, and replicas with different wording would
    report a divergence during a rolling upgrade.
    """
    try:
        return _OPERATIONS.decode(body)
    except DECODING_ERRORS:
        operation = _CODEC.decode(body)  # raises a more specific error
        if not isinstance(operation, Operation):
            raise MalformedFrame(f"{type(operation).__name__} is not an operation") from None
        return operation


def encode_result(result: Result) -> bytes:
    """Encode the body of a response."""
    return encode_struct(result)


def decode_result(body: bytes) -> Result:
    """Decode the body of a response. Raises `WireError`."""
    result = _CODEC.decode(body)
    if not isinstance(result, Result):
        raise MalformedFrame(f"{type(result).__name__} is not a result")
    return result


def is_invalid(result: bytes) -> bool:
    """Whether `result` is an encoded `Invalid`. The second byte of a body is its tag."""
    return result[1:2] == b"\x12"


def may_be_get(body: bytes) -> bool:
    """Whether `body` has the tag of a `Get`. This is much faster than decoding it."""
    return body[1:2] == b"\x01"


# ── Listing ──────────────────────────────────────────────────────────────────────────────────────
# A listing is a query and never a command, and its tags stay out of `_CODEC`. The result of a command is
# replicated state, including the text of an `Invalid`, so it must be the same in every version.


class ListKeys(WireStruct, frozen=True, tag=6):
    """Read the first keys that start with `prefix` and are greater than `after`."""

    prefix: str
    after: str | None
    limit: Annotated[int, Natural]
    """The replica may return fewer keys, and returns at least one if there is one."""
    with_values: bool


class Page(WireStruct, frozen=True, tag=19):
    """Keys in ascending order, all read from one state of one replica."""

    pairs: tuple[tuple[str, str], ...]
    """Each key with its value, or with the empty string if values were not requested."""
    has_more: bool


class Indexing(WireStruct, frozen=True, tag=20):
    """The replica is still sorting its keys. Each request advances that work, so send it again."""


PAGE_KEYS_MAX: Final = 1000

_LISTING: Final = msgspec.msgpack.Decoder(ListKeys)
_PAGES: Final[msgspec.msgpack.Decoder[Page | Indexing | Invalid]] = msgspec.msgpack.Decoder(
    Page | Indexing | Invalid
)


def encode_listing(message: ListKeys | Page | Indexing) -> bytes:
    """Encode the body of a listing request or response."""
    return encode_struct(message)


def decode_listing(body: bytes) -> ListKeys | None:
    """Return the listing request in `body`, or None if it holds anything else."""
    if (
        body[1:2] != b"\x06"
    ):  # The second byte is the tag. This spares a get the cost of an exception.
        return None
    try:
        return _LISTING.decode(body)
    except DECODING_ERRORS:
        return None


def decode_page(body: bytes) -> Page | Indexing | Invalid:
    """Decode the response to a listing request; raises `WireError`."""
    try:
        return _PAGES.decode(body)
    except DECODING_ERRORS as error:
        raise MalformedFrame(str(error)) from error
