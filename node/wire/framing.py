"""Frames on a byte stream: four bytes that say how long, then that many bytes.

    00 00 00 05 | h e l l o | 00 00 00 02 | h i | 00 00 …
    '- length -' '- payload -'

Nothing here reads or writes a stream, as in h11: bytes go in with `receive_data()`, frames come out of
`next_frame()`. Call it until it says None before giving more data; then what is kept is bounded by
one frame and one chunk, because the announced length is compared with the limit as soon as its four
bytes are there, before anything is kept for that frame.
"""

import struct
from collections.abc import Iterable
from typing import Final

from gong.node.errors import FrameTooLarge
from gong.node.native_part import with_native_twin

_LENGTH: Final = struct.Struct(">I")
HEADER_BYTES: Final = _LENGTH.size


@with_native_twin
def frame(payload: bytes, limit: int) -> bytes:
    """Put the length in front of `payload`; longer than `limit` raises FrameTooLarge."""
    length = len(payload)
    if length > limit:
        raise FrameTooLarge(f"a payload of {length} bytes; a frame may hold {limit}")
    return _LENGTH.pack(length) + payload


@with_native_twin
class FrameDecoder:
    """Cuts a byte stream into frames. After FrameTooLarge it raises the same again, for good."""

    def __init__(self, frame_bytes_max: int) -> None:
        assert 0 <= frame_bytes_max < 1 << 32
        self._frame_bytes_max = frame_bytes_max
        self._buffer: bytes | bytearray = b""
        # The last chunk itself, as long as every one before it ended with a frame.
        self._start = 0
        # Where the next frame starts. Frames are taken by moving this, and the bytes before it
        # are dropped once per chunk, so that a thousand frames in a chunk are not a thousand moves.
        self._refusal: str | None = None
        self.incomplete_bytes = 0
        """Bytes kept that are not yet a frame; at end of stream, more than 0 means it was cut short."""

    def allow(self, frame_bytes_max: int) -> None:
        """Another limit from the next frame on: who has said who it is may say more."""
        assert 0 <= frame_bytes_max < 1 << 32
        self._frame_bytes_max = frame_bytes_max

    def clear(self) -> None:
        """Forget what arrived: nobody will ask for it."""
        self._buffer = b""
        self._start = self.incomplete_bytes = 0

    def receive_data(self, data: bytes) -> int:
        """Keep what arrived; `next_frame()` hands it out. Returns `incomplete_bytes`."""
        if self._refusal is not None:
            raise FrameTooLarge(self._refusal)
        if not self.incomplete_bytes:
            self._buffer = data
        else:
            if isinstance(self._buffer, bytes):
                self._buffer = bytearray(memoryview(self._buffer)[self._start :])
            else:
                del self._buffer[: self._start]
            self._buffer += data
        self._start = 0
        self.incomplete_bytes += len(data)
        return self.incomplete_bytes

    def frames(self, data: bytes, /) -> Iterable[bytes]:
        """Keep what arrived, and hand out the payloads of all complete frames; take them all."""
        payload = self.lone_frame(data)
        if payload is not None:
            return (payload,)
        self.receive_data(data)
        return iter(self.next_frame, None)

    def lone_frame(self, data: bytes, /) -> bytes | None:
        """The payload, if `data` is the next frame and no more, as in any conversation of questions and answers.

        Otherwise None, and nothing of `data` is kept.
        """
        length = len(data) - HEADER_BYTES
        if (
            not self.incomplete_bytes
            and 0 <= length <= self._frame_bytes_max
            and _LENGTH.unpack_from(data)[0] == length
            and self._refusal is None
        ):
            return data[HEADER_BYTES:]
        return None

    def next_frame(self) -> bytes | None:
        """The payload of the next complete frame, or None until more data arrives."""
        if self.incomplete_bytes < HEADER_BYTES:
            if self._refusal is not None:  # which has left nothing here
                raise FrameTooLarge(self._refusal)
            return None
        buffer = self._buffer
        (length,) = _LENGTH.unpack_from(buffer, self._start)
        if length > self._frame_bytes_max:
            self._refusal = (
                f"a frame announces {length} bytes; the limit is {self._frame_bytes_max}"
            )
            self.clear()
            raise FrameTooLarge(self._refusal)
        rest = self.incomplete_bytes - HEADER_BYTES - length
        if rest < 0:
            return None
        self.incomplete_bytes = rest
        start = self._start + HEADER_BYTES
        end = self._start = start + length
        return buffer[start:end] if type(buffer) is bytes else bytes(memoryview(buffer)[start:end])
