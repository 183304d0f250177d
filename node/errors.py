"""The errors of replicas and the master, grouped by what a caller may conclude from them."""

from pathlib import Path

__all__ = [
    "ClassMismatch",
    "ClusterMismatch",
    "ConfigError",
    "CorruptRecord",
    "Damaged",
    "Diverged",
    "DoesNotRead",
    "ForeignBytes",
    "FrameTooLarge",
    "LinkReplaced",
    "MalformedFrame",
    "NoSpace",
    "NodeError",
    "NotEncodable",
    "NotTrusted",
    "OldCopy",
    "ProtocolViolation",
    "Removed",
    "SettingsDiffer",
    "StorageError",
    "TooManyConnections",
    "TooManyFiles",
    "TooMuchHeld",
    "TooSlow",
    "TurnedAway",
    "UnknownTag",
    "VersionMismatch",
    "WireError",
    "WrongPeer",
    "WrongPort",
]


class NodeError(Exception):
    """The base class of errors from which a replica cannot recover by itself."""


class ConfigError(NodeError):
    """The configuration is invalid. The message names the key, its value and the problem."""


class TurnedAway(ConfigError):
    """This replica cannot take part in its cluster in its current state.

    The other replicas continue, including those that run in the same process.
    """


class WireError(NodeError):
    """The other side of a connection broke the protocol or a limit. The connection is closed."""


class FrameTooLarge(WireError):
    """A frame announces more bytes than this connection accepts."""


class MalformedFrame(WireError):
    """A frame does not contain a valid message."""


class UnknownTag(MalformedFrame):
    """A frame names a message that this version does not know."""


class ForeignBytes(WireError):
    """The connection does not begin with gong's preface."""


class VersionMismatch(WireError):
    """The other side uses a different version of the wire protocol."""


class WrongPort(WireError):
    """A client connected to a peer port, or a peer connected to a client port."""


class ClusterMismatch(WireError):
    """The other side belongs to a different cluster."""


class WrongPeer(WireError):
    """The other replica is not accepted as a peer, or it meant to reach a different replica."""


class SettingsDiffer(WrongPeer):
    """The other replica has different values for settings on which safety depends."""

    def __init__(self, sender: int, reason: str) -> None:
        super().__init__(reason)
        self.sender = sender


class NotTrusted(WireError):
    """The two sides disagree about TLS or a certificate. An operator has to correct this."""

    def __init__(self, reason: str, source: str = "") -> None:
        super().__init__(reason)
        self.source = source
        """The host at the other end, if it is known."""


class TooSlow(WireError):
    """A hello or a frame did not arrive in time."""


class DoesNotRead(WireError):
    """The other side does not read the responses to its requests."""


class TooMuchHeld(WireError):
    """The connections together exceed a buffer limit, and this connection held the most."""


class TooManyConnections(WireError):
    """The limit on open connections has been reached."""


class TooManyFiles(TooManyConnections):
    """The remaining file descriptors are reserved for the disk and for links to other replicas."""


class LinkReplaced(WireError):
    """The same peer has opened a newer link."""


class StorageError(NodeError):
    """The disk failed. The replica stops, because it must not send votes that it cannot persist."""


class NoSpace(StorageError):
    """A write failed because the disk is full. Nothing depends on it, so it may be retried."""


class OldCopy(StorageError):
    """The data directory is an old copy: it lacks promises or votes that the replica has sent.

    The disk itself is working.
    """


class Damaged(StorageError):
    """Data that had been made durable is missing or damaged."""


class CorruptRecord(Damaged):
    """Durable bytes have changed. The replica refuses to start and leaves the file untouched."""

    def __init__(self, path: Path | str, offset: int, reason: str) -> None:
        super().__init__(f"{path}: damaged at byte {offset}: {reason}")
        self.path = path
        self.offset = offset
        self.reason = reason


class Removed(NodeError):
    """This replica was removed from the cluster and is no longer needed, so it may exit."""


class Diverged(NodeError):
    """This replica executed the same commands as the others but has a different state.

    It must not serve requests.
    """


class NotEncodable(NodeError, TypeError):
    """An argument, a result or the state of a replicated object has a value that cannot be encoded."""


class ClassMismatch(NodeError):
    """The data of a replicated object needs a method or a class that this member lacks or has changed."""


class ProtocolViolation(NodeError):
    """A peer contradicted itself, for example with two values for one ballot.

    The replica stops and keeps its data as evidence.
    """
