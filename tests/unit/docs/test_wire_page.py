"""The page about the wire protocol prints frames: they are what is sent."""

import re
from typing import Any, Final

import msgspec
import pytest

from gong.node.core.ballot import Ballot
from gong.node.core.log import Noop
from gong.node.core.multipaxos.messages import Accept
from gong.node.types import ClientId, ReplicaId, RequestNumber
from gong.node.wire.codec import Codec
from gong.node.wire.framing import HEADER_BYTES, frame
from gong.node.wire.kv import Done, Put, encode_operation, encode_result
from gong.node.wire.messages import CLIENT_CODEC, FRAME_BYTES_MAX, ClientHello, Executed, Request
from gong.node.wire.preface import Speaker, preface
from tests.support.node.codecs import PEER_CODEC
from tests.support.paths import ROOT

PAGE: Final = (ROOT / "docs" / "internals" / "wire.md").read_text()

SESSION: Final = ClientId(1 << 20)
FIRST: Final = RequestNumber(1)

MESSAGES: Final[list[tuple[Codec[Any], object]]] = [
    (CLIENT_CODEC, ClientHello("demo")),
    (CLIENT_CODEC, Request(SESSION, FIRST, RequestNumber(0), encode_operation(Put("x", "1")))),
    (CLIENT_CODEC, Executed(SESSION, FIRST, encode_result(Done(None)))),
    (PEER_CODEC, Accept(Ballot(3, ReplicaId(1)), slot=7, value=Noop(), chosen_upto=6)),
]


def spaced(data: bytes) -> str:
    return data.hex(" ")


@pytest.mark.parametrize(("codec", "message"), MESSAGES, ids=lambda each: type(each).__name__)
def test_a_message_is_sent_as_the_page_prints_it(codec: Codec[Any], message: object) -> None:
    data = frame(codec.encode(message), FRAME_BYTES_MAX)
    length, payload = data[:HEADER_BYTES], data[HEADER_BYTES:]
    array = msgspec.msgpack.decode(payload)
    assert f"\n{message!r}\n{array!r}\n{spaced(length)} | {spaced(payload)}\n" in PAGE


def test_the_page_prints_no_other_frames() -> None:
    assert len(re.findall(r"^00 00 00 [0-9a-f]{2} \| ", PAGE, re.MULTILINE)) == len(MESSAGES)


def test_a_connection_begins_as_the_page_prints_it() -> None:
    (printed,) = re.findall(r"^89 .*$", PAGE, re.MULTILINE)
    assert re.findall(r"[0-9a-f]{2}", printed) == spaced(preface(Speaker.CLIENT)).split()
