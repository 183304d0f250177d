"""Decide the identity of a replica without a journal from the other replicas' replies.

The configuration file lists the intended members, but only the other replicas know whether this
replica has promised or voted before and then lost its disk. It therefore generates a *directory
id*, makes it durable, and asks them all:

   no journal ── IdentityRequest, id ──▶ every other replica ── IdentityReply ──▶ judge

- No replica has a journal. The cluster has never served, so this replica founds it and records the
  directory ids of the others.
- A replica has begun to serve, and knows this same directory id. This is equivalent: it heard from
  this replica before it began.
- A replica has begun, and knows a different id for this one. This replica lost its disk, and must
  recover before it votes.
- A replica has begun, and this replica is not a member. It must be added first.
- A replica lost its disk after it began. It no longer knows the founders' ids, so the replies of
  other replicas that have begun are used instead.
- A replica does not reply. This replica waits.

A majority of replies is not enough. Suppose that replicas 1 and 2 have served and 3 was never
started. If 2 is wiped and 1 is down, then 2 and 3 are an empty majority, and would found a cluster
without the data on 1. etcd instead relies on a flag that declares the cluster new, which tends to
stay in the unit file forever. Requiring all machines for the first start is a smaller price.

A replica that has voted never becomes a founder. Suppose that it voted with an earlier directory,
and that the vote counted in a quorum. As long as fewer than a majority of disks are lost, one
member of that quorum still has its journal. That member began before the new id was generated, so
it knows a different id or none, and its reply is among those awaited. Only replies to the new id
count, because each request uses a connection that was opened after the id became durable.

A restart changes nothing, because the id is kept until the journal has records. A replica that
never voted may be mistaken for one that lost its disk. It then recovers first, which is always
safe.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from gong.node.core.interface import Status
from gong.node.types import ReplicaId, ReplicaInfo
from gong.node.wire.messages import ClusterId, IdentityReply


@dataclass(frozen=True, slots=True)
class Founder:
    """A member from the first slot on, of a cluster that has never served."""

    directory_ids: tuple[tuple[ReplicaId, int], ...] = ()
    """The directory ids of the other members that have no journal yet."""
    creates_id: bool = True
    """Whether the members compute the cluster id: none has begun yet, and all support ids."""
    cluster_id: ClusterId | None = None
    """Otherwise, the id of the members that have begun, if they have one."""


@dataclass(frozen=True, slots=True)
class LostItsDisk:
    """A member that no longer knows what it has promised."""

    members: tuple[ReplicaInfo, ...]
    """The members, according to the replicas that still have their disks."""


@dataclass(frozen=True, slots=True)
class Stranger:
    """A replica that is not a member, although its configuration file lists it."""

    reason: str
    knows: ReplicaId | None = None
    """A member that could add it, or None if it was removed and can never return."""


@dataclass(frozen=True, slots=True)
class Unknown:
    """The replies so far are not conclusive."""

    reason: str


Identity = Founder | LostItsDisk | Stranger | Unknown


def judge(
    replica: ReplicaId,
    directory_id: int,
    named: tuple[ReplicaId, ...],
    replies: Mapping[ReplicaId, IdentityReply],
) -> Identity:
    """Decide the identity of `replica`. `named` lists the configured replicas, including itself.

    `directory_id` is 0 if the directory shows that there was once a journal.
    """
    begun = [reply for reply in replies.values() if is_witness(reply)]
    if all(_began_with(reply, directory_id, named) for reply in begun):
        return _decide_founding(replica, directory_id, named, replies)
    newest = max(begun, key=_configuration_slot)
    if replica in newest.removed:
        return Stranger(
            f"replica {replica} was removed from this cluster, according to replica"
            f" {newest.replica}; a new replica needs an unused id"
        )
    knowing = [reply for reply in begun if replica in _numbers(reply)]
    if knowing:
        return LostItsDisk(max(knowing, key=_configuration_slot).members)
    return Stranger(
        f"replica {replica} is in its configuration file but is not a member of this cluster: the"
        f" members are {listed(_numbers(newest))}, according to replica {newest.replica}",
        newest.replica,
    )


def tell(
    status: Status, began_with: tuple[ReplicaInfo, ...], your_directory_id: int
) -> IdentityReply:
    """Build the reply of a replica with this `status` to an identity request.

    `began_with` are the members in its journal. `your_directory_id` is the directory id that it has
    recorded for the requester.
    """
    configuration = status.configuration
    return IdentityReply(
        replica=status.replica,
        directory_id=0,
        # A core whose members are fixed has no configuration.
        members=configuration.replicas or began_with,
        configured_in=configuration.slot,
        removed=configuration.removed,
        your_directory_id=your_directory_id,
        is_rejoining=status.is_rejoining,
    )


def is_witness(reply: IdentityReply) -> bool:
    """Return whether the sender has begun to serve and knows with whom. Such a reply is final."""
    return bool(reply.members) and not reply.directory_id and not _has_forgotten(reply)


def _has_forgotten(reply: IdentityReply) -> bool:
    """Return whether the sender lost its disk, and with it the founders' directory ids.

    This is false once the sender has learned of a later membership change.
    """
    return reply.is_rejoining and not reply.configured_in


def _decide_founding(
    replica: ReplicaId,
    directory_id: int,
    named: tuple[ReplicaId, ...],
    replies: Mapping[ReplicaId, IdentityReply],
) -> Founder | Unknown:
    """Decide the case in which no replica is known to have served without this directory."""
    forgetful = [reply.replica for reply in replies.values() if _has_forgotten(reply)]
    if forgetful and not any(map(is_witness, replies.values())):
        # They may have been the only replicas that knew that the cluster had data.
        return Unknown(
            "no member that still has its disk has answered "
            f"(disk lost at {_describe_replicas(forgetful)})"
        )
    for reply in replies.values():
        if reply.replica in forgetful:
            continue
        if not reply.members:
            return Unknown(f"replica {reply.replica} does not know who the members are")
        if _numbers(reply) != named:
            return Unknown(
                f"the configuration of replica {reply.replica} lists replicas"
                f" {listed(_numbers(reply))}, but this replica's configuration lists"
                f" {listed(named)}"
            )
    silent = [other for other in named if other != replica and other not in replies]
    if silent:
        return Unknown(f"no answer from {_describe_replicas(silent)}")
    if not directory_id:
        return Unknown("its journal is lost, and none of the replicas that answered has a journal")
    return Founder(
        tuple((other, reply.directory_id) for other, reply in replies.items() if reply.directory_id)
    )


def _began_with(reply: IdentityReply, directory_id: int, named: tuple[ReplicaId, ...]) -> bool:
    """Return whether the sender began to serve with this same directory id and these members."""
    is_known = reply.your_directory_id == directory_id != 0
    return is_known and reply.configured_in == 0 and _numbers(reply) == named


def _configuration_slot(reply: IdentityReply) -> int:
    return reply.configured_in


def _numbers(reply: IdentityReply) -> tuple[ReplicaId, ...]:
    return tuple(sorted(info.replica for info in reply.members))


def _describe_replicas(replicas: list[ReplicaId]) -> str:
    return f"replica{'s' * (len(replicas) > 1)} {listed(replicas)}"


def listed(replicas: Iterable[ReplicaId]) -> str:
    """Format replica ids for a message."""
    return ", ".join(map(str, replicas))
