"""A map from strings to strings: get, put, cas, delete, append, and listing keys by prefix."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain, islice
from typing import Final, assert_never

from gong.node.errors import MalformedFrame, WireError
from gong.node.state_machine.digest import encoded, hashed, sum_of
from gong.node.state_machine.key_index import KeyIndex
from gong.node.state_machine.snapshot import PIECE_BYTES
from gong.node.types import WireStruct
from gong.node.wire.codec import Codec
from gong.node.wire.kv import (
    PAGE_KEYS_MAX,
    Append,
    Cas,
    Delete,
    Done,
    Get,
    Indexing,
    Invalid,
    ListKeys,
    Mismatch,
    Operation,
    Page,
    Put,
    Result,
    decode_listing,
    decode_operation,
    encode_listing,
    encode_result,
    may_be_get,
)

VALUE_CHARACTERS_MAX: Final = 1024 * 1024
"""Without a limit, appends could grow a value beyond the size of a frame. No replica could then
answer a get of it, and each one that tried would stop. At four bytes per character, this is half a
frame.
"""

PAGE_CHARACTERS_MAX: Final = 64 * 1024
"""The keys and values of one page together. A longer pair gets a page to itself."""

INDEXED_PER_QUERY: Final = 1000
"""How many keys one listing request adds to an incomplete index. This takes a few milliseconds."""


class Pairs(WireStruct, frozen=True, tag=1):
    """A piece of a snapshot: alternating keys and values."""

    texts: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Part:
    """A decoded piece of a snapshot."""

    values: dict[str, str]
    """The pairs of this piece, and of the others that were decoded with it."""
    digest: int
    """The digest of this piece alone."""


_PAIRS_AT_ONCE: Final = 500

_CODEC: Final[Codec[Pairs]] = Codec({1: Pairs})
_NOTHING_TO_SAY: Final = Done(None)
_DONE: Final = encode_result(_NOTHING_TO_SAY)
"""The result of most operations, encoded only once."""


class KeyValueStore:
    """The application that `gong node` replicates."""

    def __init__(self, value_characters_max: int = VALUE_CHARACTERS_MAX) -> None:
        """Replicas must agree on the limit. Only the simulator changes it."""
        self._characters_max = value_characters_max
        self._values: dict[str, str] = {}
        self._digest = 0
        """Updated with each change, while the strings are still in the CPU cache."""
        self._index: KeyIndex | None = None
        """Created by the first listing."""

    def execute(self, body: bytes) -> bytes:
        """Execute one operation. Bytes that cannot be decoded change nothing and give `Invalid`.

        Sessions store results, so the text of an `Invalid` is part of the digest. Replicas that
        word it differently would report each other as diverged.
        """
        try:
            operation = decode_operation(body)
        except WireError as error:
            return encode_result(Invalid(str(error)))
        result = self.apply(operation)
        return _DONE if result is _NOTHING_TO_SAY else encode_result(result)

    def query(self, body: bytes) -> bytes:
        """Answer a get or a listing, and refuse anything else."""
        if (listing := decode_listing(body)) is not None:
            return encode_listing(self._list(listing))
        try:
            operation = decode_operation(body)
        except WireError as error:
            return encode_result(Invalid(str(error)))
        if not isinstance(operation, Get):
            name = type(operation).__name__.lower()
            return encode_result(
                Invalid(f"{name} cannot be sent as a query, because it changes the state")
            )
        return encode_result(self.apply(operation))

    def _list(self, request: ListKeys) -> Page | Indexing:
        """Read one page. The work is bounded by the size of a page, not by the size of the map."""
        if self._index is None:
            self._index = KeyIndex(self._values)
        if self._index.build(INDEXED_PER_QUERY):
            return Indexing()
        # The smallest string that is greater than `after` is `after` followed by NUL.
        start = "" if request.after is None else request.after + "\0"
        limit = min(request.limit, PAGE_KEYS_MAX)
        pairs: list[tuple[str, str]] = []
        characters = 0
        for key in self._index.starting_at(max(start, request.prefix)):
            if not key.startswith(request.prefix):
                break
            value = self._values[key] if request.with_values else ""
            characters += len(key) + len(value)
            if pairs and (len(pairs) >= limit or characters > PAGE_CHARACTERS_MAX):
                return Page(tuple(pairs), has_more=True)
            pairs.append((key, value))
        return Page(tuple(pairs), has_more=False)

    def touches(self, body: bytes) -> tuple[str, bool] | None:
        """Return the key of an operation and whether it may change that key.

        Anything else gives None, including a listing. EPaxos makes such a query wait for every command
        that a majority knows of, which is what a read of many keys needs.
        """
        try:
            operation = decode_operation(body)
        except WireError:
            return None
        return operation.key, not isinstance(operation, Get)

    def rejection(self, body: bytes, ahead_bytes: int) -> str:
        """Return why `execute` may give `Invalid`; see `KeyedStateMachine.rejection`."""
        try:
            operation = decode_operation(body)
        except WireError as error:
            return str(error)
        if not isinstance(operation, Append):
            return ""
        # No command makes a value longer by more characters than the command has bytes.
        length = len(self._values.get(operation.key, "")) + ahead_bytes + len(operation.suffix)
        return self._too_long(length) if length > self._characters_max else ""

    def response_bytes(self, body: bytes, ahead_bytes: int = 0) -> int:
        """Estimate the size of the response to a get or a listing. Anything else gives 0."""
        if may_be_get(body):
            try:
                value = self._values.get(decode_operation(body).key, "")
            except WireError:
                return 0
            return ahead_bytes + (len(value) if value.isascii() else 4 * len(value))
        listing = decode_listing(body)
        if listing is None:
            return 0
        return VALUE_CHARACTERS_MAX if listing.with_values else PAGE_CHARACTERS_MAX

    def digest(self) -> int:
        """Return the sum of the hashes of all key-value pairs."""
        return self._digest

    def capture(self) -> dict[str, str]:
        """Return a shallow copy of the map, which takes 2 ms for 100,000 keys."""
        return dict(self._values)

    def encode(self, captured: dict[str, str]) -> Iterator[bytes]:
        """Encode alternating keys and values, in the order in which keys were first written."""
        pairs = iter(captured.items())
        # Take many pairs at a time, so that no Python code runs per key.
        while texts := tuple(chain.from_iterable(islice(pairs, _PAIRS_AT_ONCE))):
            if sum(map(len, texts)) <= PIECE_BYTES:
                yield _CODEC.encode(Pairs(texts))
            else:
                yield from _in_pieces(texts)

    def decode(self, pieces: Iterable[bytes]) -> Iterator[Part]:
        """Decode the pieces into one map, so that `restore` has nothing to merge."""
        values: dict[str, str] = {}
        for piece in pieces:
            texts = _CODEC.decode(piece).texts
            if len(texts) % 2:
                raise MalformedFrame("the snapshot contains a key without a value")
            pairs = list(zip(texts[::2], texts[1::2], strict=True))
            values.update(pairs)
            yield Part(values, sum_of(pairs))

    def restore(self, parts: Iterable[Part]) -> None:
        """Replace the map with the contents of `parts`, in order. It takes over the first map."""
        self._values = {}
        self._digest = 0
        self._index = None
        for part in parts:
            if not self._values:
                self._values = part.values
            elif part.values is not self._values:
                self._values.update(part.values)
            self._digest += part.digest

    def apply(self, operation: Operation) -> Result:
        """Execute one operation."""
        values = self._values
        key = operation.key
        value = values.get(key)
        match operation:
            # Put comes first, without a field pattern, which would double its cost.
            case Put():
                new: str | None = operation.value
            case Get():
                return Done(value)
            case Cas(_, old, new):
                if value != old:
                    return Mismatch()
            case Delete():
                new = None
            case Append(_, suffix):
                length = len(value or "") + len(suffix)
                if length > self._characters_max:
                    return Invalid(self._too_long(length))
                new = (value or "") + suffix
            case _:
                assert_never(operation)
        if value is not None:
            self._digest -= hashed(encoded((key, value)))
        if new is None:
            values.pop(key, None)
        else:
            values[key] = new
            self._digest += hashed(encoded((key, new)))
        if self._index is not None and (value is None or new is None):
            self._index.refresh(key)
        return _NOTHING_TO_SAY

    def _too_long(self, length: int) -> str:
        return f"{length} characters; {self._characters_max} are allowed"


def _in_pieces(texts: tuple[str, ...]) -> Iterator[bytes]:
    """Split keys and values that are too long for one piece."""
    first = size = 0
    for end in range(2, len(texts) + 1, 2):
        size += len(texts[end - 2]) + len(texts[end - 1])
        if size >= PIECE_BYTES or end == len(texts):
            yield _CODEC.encode(Pairs(texts[first:end]))
            first, size = end, 0
