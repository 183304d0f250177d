"""Encode and decode messages as MessagePack arrays: a registered tag, followed by the fields.

   Accept(ballot=Ballot(3, 1), slot=7, value=Batch(commands=()), chosen_upto=6, configured_in=0)
   [21,                [3, 1],      7,       [33,           []],             6,               0]
    its tag

Encoding trusts the type checker. Decoding verifies every type, length and bound, and raises
`WireError` for any invalid input. It refuses the MessagePack types that gong does not use (maps,
floats and extensions).

There are two paths. Classes that occur in every operation are tagged msgspec Structs, which msgspec
encodes and decodes in C. All others are dataclasses, whose encoding and permitted field types
`gong.node.wire.shapes` defines.

Do not reword decoding errors, here or in `shapes`. They can become replicated state (see
`kv.decode_operation`), and other versions match on the text of `UnknownTag`.
"""

from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from gong.node.errors import MalformedFrame, UnknownTag
from gong.node.wire.shapes import Reader, Shapes, Value, Writer, found, is_struct

encode_struct: Final = msgspec.msgpack.Encoder().encode
"""Encodes a Struct, in the same way for every codec."""

DECODING_ERRORS: Final = (
    msgspec.DecodeError,  # includes a wrong type inside a Struct
    ValueError,
    RecursionError,
    MemoryError,
)


def joined(*registries: Mapping[int, type]) -> dict[int, type]:
    """Merge registries. Raises ValueError if they assign one tag to different classes."""
    tags: dict[int, type] = {}
    for tag, cls in ((tag, cls) for registry in registries for tag, cls in registry.items()):
        if tags.setdefault(tag, cls) is not cls:
            raise ValueError(f"tag {tag} is both {tags[tag].__name__} and {cls.__name__}")
    return tags


class Codec[MessageT]:
    """Encodes and decodes a set of tagged messages. It is immutable and thread-safe.

    The type parameter is the union of its messages, as in `Codec[Prepare | Promise]`. If a
    message's `__post_init__` raises ValueError, the message is refused as malformed.
    """

    def __init__(self, registry: Mapping[int, type[MessageT]]) -> None:
        tags: dict[type, int] = {cls: tag for tag, cls in registry.items()}
        assert len(tags) == len(registry), "a class is registered under two tags"
        self._names = {tag: cls.__name__ for tag, cls in registry.items()}
        self._writers: dict[type, Writer | None] = {}
        """None for the classes that msgspec encodes directly."""
        self._readers: dict[int, Reader] = {}
        self._structs: dict[int, msgspec.msgpack.Decoder[MessageT]] = {}
        compiled = Shapes(tags)
        for tag, cls in registry.items():
            shape = compiled.of_class(cls)
            self._readers[tag] = shape.read
            self._writers[cls] = None if is_struct(cls) else shape.write
            if is_struct(cls):
                self._structs[tag] = msgspec.msgpack.Decoder(cls)

    def encode(self, message: MessageT) -> bytes:
        """`message`, which must be of a registered class, as bytes."""
        writer = self._writers[type(message)]
        return encode_struct(message if writer is None else writer(message))

    def decode(self, data: bytes) -> MessageT:
        """Decode exactly one message. Raises MalformedFrame or UnknownTag."""
        # In an array of fewer than 16 items that starts with a tag below 128, the second byte is
        # the tag. The decoder verifies that the data really is such an array.
        decoder = self._structs.get(data[1]) if len(data) > 1 else None
        if decoder is not None:
            try:
                return decoder.decode(data)
            except DECODING_ERRORS as exc:
                raise self._malformed(data[1], exc) from exc
        return self._decode_by_shape(data)

    def decoder_of[StructT: msgspec.Struct](self, cls: type[StructT]) -> Callable[[bytes], StructT]:
        """Return a fast C decoder for one Struct.

        For any other input it raises one of `DECODING_ERRORS`, and the caller should fall back to
        `decode`.
        """
        assert self._writers[cls] is None, f"{cls.__name__} is not a Struct"
        return msgspec.msgpack.Decoder(cls).decode

    def _decode_by_shape(self, data: bytes) -> MessageT:
        try:
            raw: Value = msgspec.msgpack.decode(data)
        except DECODING_ERRORS as exc:
            raise MalformedFrame(f"not the MessagePack we speak: {exc}") from exc
        if type(raw) is not list or not raw or type(raw[0]) is not int:
            raise MalformedFrame(f"expected an array that starts with a tag, found {found(raw)}")
        tag = raw[0]
        read = self._readers.get(tag)
        if read is None:
            raise UnknownTag(f"tag {tag} is not one of {sorted(self._readers)}")
        try:
            message: MessageT = read(raw)
        except DECODING_ERRORS as exc:
            raise self._malformed(tag, exc) from exc
        return message

    def _malformed(self, tag: int, why: BaseException) -> MalformedFrame:
        return MalformedFrame(f"tag {tag} ({self._names[tag]}): {why}")
