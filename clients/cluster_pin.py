"""Pin a client to the first cluster that it contacts, even if another takes over its addresses."""

from gong.node.wire.framing import frame
from gong.node.wire.messages import (
    CLIENT_CODEC,
    FRAME_BYTES_MAX,
    Affiliation,
    ClientHello,
    ForwardHello,
)
from gong.node.wire.preface import Speaker, preface


class ClusterPin:
    """The first cluster id that a client received from one shard."""

    def __init__(self) -> None:
        self._first: Affiliation | None = None

    def greeting(self, hello: ClientHello | ForwardHello) -> bytes:
        """Return the first bytes to send. A replica of another cluster reads nothing after them."""
        messages = (hello,) if self._first is None else (hello, self._first)
        frames = (frame(CLIENT_CODEC.encode(message), FRAME_BYTES_MAX) for message in messages)
        first = preface(Speaker.CLIENT, reads_affiliations=True, reads_evictions=True)
        return first + b"".join(frames)

    def remember(self, affiliation: Affiliation) -> None:
        """Remember the cluster id that a replica reported, unless one is already pinned."""
        if self._first is None and affiliation.cluster_id is not None:
            self._first = affiliation
