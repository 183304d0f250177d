"""A key-value store for simulated shards, whose requests carry a tag from their client.

    body = session in the history (for a query, the process) u64, number u32, operation

The tags let the application report the shard's execution order, and the state that each query read,
under names that the protocol cannot alter. The number of executed operations is part of the state
and of snapshots.
"""

import struct
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from gong.harness.store.simulation.judging.orders import Execution, Tag
from gong.harness.store.simulation.judging.watching import CountingStore
from gong.node.errors import MalformedFrame

_TAG: Final = struct.Struct(">QI")
_PLACE: Final = struct.Struct(">Q")
_OF_PLACE, _OF_STORE = b"P", b"S"


def with_tag(tag: Tag, operation: bytes) -> bytes:
    """Return the request body for an encoded operation."""
    return _TAG.pack(*tag) + operation


class TaggedStore(CountingStore):
    """Reports each execution and each read, with its position in the shard's order."""

    def __init__(
        self,
        on_execution: Callable[[int, Execution], None],
        on_read: Callable[[int, Tag, bytes], None],
        value_max: int = 0,
    ) -> None:
        """`on_read` receives the execution count, the query's tag and its result."""
        super().__init__(value_max)
        self._place = 0
        """How many operations this state has executed."""
        self._on_execution = on_execution
        self._on_read = on_read

    def execute(self, body: bytes) -> bytes:
        """Execute a command and report it."""
        tag, operation = _untagged(body)
        result = super().execute(operation)
        self._on_execution(self._place, Execution(tag, operation, result))
        self._place += 1
        return result

    def query(self, body: bytes) -> bytes:
        """Answer a query and report it."""
        tag, operation = _untagged(body)
        result = super().query(operation)
        self._on_read(self._place, tag, result)
        return result

    def touches(self, body: bytes) -> tuple[str, bool] | None:
        """Return the key of a tagged operation."""
        return super().touches(body[_TAG.size :])

    def rejection(self, body: bytes, ahead_bytes: int) -> str:
        """Return why a tagged operation may be rejected."""
        return super().rejection(body[_TAG.size :], ahead_bytes)

    def response_bytes(self, body: bytes, ahead_bytes: int = 0) -> int:
        """Estimate the size of the response to a tagged operation."""
        return super().response_bytes(body[_TAG.size :], ahead_bytes)

    def capture(self) -> Any:  # noqa: ANN401 - for `encode`
        """Capture the number of executed operations and the map."""
        return self._place, super().capture()

    def encode(self, captured: Any) -> Iterator[bytes]:  # noqa: ANN401 - from `capture`
        """Encode the number of operations, followed by the map."""
        place, values = captured
        yield _OF_PLACE + _PLACE.pack(place)
        for piece in super().encode(values):
            yield _OF_STORE + piece

    def decode(self, pieces: Iterable[bytes]) -> Iterator[Any]:
        """Decode the number of operations, followed by the parts of the map."""
        for piece in pieces:
            if piece[:1] == _OF_PLACE and len(piece) == 1 + _PLACE.size:
                yield _PLACE.unpack_from(piece, 1)[0]
            elif piece[:1] == _OF_STORE:
                yield from super().decode([piece[1:]])
            else:
                raise MalformedFrame("expected an operation count or a part of a map")

    def restore(self, parts: Iterable[Any]) -> None:
        """Restore the map and the number of operations."""
        self._place, *maps = parts
        super().restore(maps)


def _untagged(body: bytes) -> tuple[Tag, bytes]:
    session, number = _TAG.unpack_from(body)
    return (session, number), body[_TAG.size :]
