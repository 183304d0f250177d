"""What replicas of all protocols that come with gong say and write."""

from typing import Any, Final

from gong.node.protocols.mdl import MDL
from gong.node.wire.codec import Codec

PEER_CODEC: Final[Codec[Any]] = MDL.peer_codec
RECORD_CODEC: Final[Codec[Any]] = MDL.record_codec
