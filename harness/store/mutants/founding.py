"""Mutants that trust an empty directory, a configuration file or an old copy without checking."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any

import trio

from gong.node.core.multipaxos import MultiPaxos
from gong.node.core.records import BeginRecord
from gong.node.errors import OldCopy
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.identity import Founder, Identity, Stranger, judge
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.heard_states import HeardStates
from gong.node.runtime.network.settings_check import difference
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import HardState, IdentityReply, Introduction, SharedSetting


def content_with_a_majority(
    replica: ReplicaId,
    directory_id: int,
    named: tuple[ReplicaId, ...],
    replies: Mapping[ReplicaId, IdentityReply],
) -> Identity:
    """Assume that replicas which do not reply would agree with the majority."""
    if len(replies) + 1 > len(named) // 2:
        silent = {other: replace(next(iter(replies.values())), replica=other) for other in named}
        del silent[replica]
        replies = silent | dict(replies)
    return judge(replica, directory_id, named, replies)


def blind_to_directory_ids(
    replica: ReplicaId,
    directory_id: int,
    named: tuple[ReplicaId, ...],
    replies: Mapping[ReplicaId, IdentityReply],
) -> Identity:
    """Assume that a peer which knows this replica also knows its current directory."""
    known = {
        other: replace(reply, your_directory_id=directory_id) for other, reply in replies.items()
    }
    return judge(replica, directory_id, named, known)


def believes_its_file(
    replica: ReplicaId,
    directory_id: int,
    named: tuple[ReplicaId, ...],
    replies: Mapping[ReplicaId, IdentityReply],
) -> Identity:
    """Let a non-member bootstrap a cluster with the replicas in its configuration file."""
    found = judge(replica, directory_id, named, replies)
    return Founder() if isinstance(found, Stranger) else found


class FileOverJournal(MultiPaxos):
    """Takes the members from the configuration file instead of the journal."""

    def __init__(self, *, records: Iterable[Any] = (), **named: Any) -> None:  # noqa: ANN401
        kept = [each for each in records if not isinstance(each, BeginRecord) or not each.members]
        super().__init__(records=kept, **named)


class Forgetful(HeardStates):
    """Does not remember the hard state that peers have revealed."""

    def contradiction(self, introduction: Introduction) -> str:
        """Never report a contradiction."""
        return ""


class ForgetsItself(Remembered):
    """Assumes that its data directory holds everything that it has ever promised."""

    def check(
        self,
        vouches: Mapping[type, Callable[[Any], HardState]],
        hard_state: HardState | None,
        way_back: str,
    ) -> None:
        """Never report a contradiction."""
        with suppress(OldCopy):
            super().check(vouches, hard_state, way_back)


def indifferent(
    ours: Iterable[SharedSetting], sender: int, theirs: Iterable[SharedSetting]
) -> str | None:
    """Ignore all differences between the replicas' settings."""
    return None


def blind_to_protocols(
    ours: Iterable[SharedSetting], sender: int, theirs: Iterable[SharedSetting]
) -> str | None:
    """Assume that every peer uses the same protocol."""
    return difference(ours, sender, [each for each in theirs if each.name != "protocol"])


def trusts_the_name(ours: object, theirs: object, *, shard: int) -> bool:
    """Any replica whose cluster has the same name is accepted."""
    return True


async def sends_away(
    connection: Connection, leader: Address, cluster: str, credentials: object, ours: object
) -> bool:
    """Never forward a client's requests. The client only learns which replica is the leader."""
    await trio.lowlevel.checkpoint()
    return False
