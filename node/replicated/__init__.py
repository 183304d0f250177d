"""An object of an ordinary class that several processes share. Start with `open_replicated`."""

from gong.node.errors import ClassMismatch, NotEncodable
from gong.node.replicated.bridged import BlockingMember
from gong.node.replicated.member import Lead, Member
from gong.node.replicated.opening import open_replicated
from gong.node.settings import Snapshots, Timing, Tls

__all__ = [
    "BlockingMember",
    "ClassMismatch",
    "Lead",
    "Member",
    "NotEncodable",
    "Snapshots",
    "Timing",
    "Tls",
    "open_replicated",
]
