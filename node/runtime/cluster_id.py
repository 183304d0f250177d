"""The rules for cluster ids: how an id is computed, which replicas belong to it, and refusals.

Every data directory has a random *token*. A cluster id is a hash of the members' tokens, so
replicas that compute it independently, or again after a crash, get the same id. A directory is in
one of three states:

    identified     It has the id.
    unidentified   It has only a token, because it predates cluster ids. It accepts an id only
                   if that id was computed from its token.
    blank          It is new in an existing cluster (a replaced disk, an added member). It copies
                   the id, or else the token, of the first peer of its shard that it meets.

The hash is the first 64 bits of SHA-256. If a disk is replaced just when the id is computed, two
replicas can see different tokens for it. Ids that share at least half of their tokens therefore
count as one cluster, and all replicas keep the smaller id.

Each shard has its own id. Where shards coordinate, a replica also remembers the id of each other
shard. See `docs/store/operating.md`.
"""

import time
from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime
from hashlib import sha256
from typing import Final

from gong.node.wire.messages import OTHER_CLUSTER, TOKENS_MAX, Affiliation, ClusterId

_ADVICE: Final = (
    "Check which data directory each replica was started with (data_dir). Both directories may "
    "hold acknowledged writes: if one is not wanted, move it aside and keep it"
)


def new_cluster_id(tokens: Iterable[int], *, now_s: int, is_migrated: bool) -> ClusterId:
    """The id of the cluster whose directories have these tokens; the members' tokens come first."""
    kept = tuple(sorted(list(dict.fromkeys(tokens))[:TOKENS_MAX]))
    digest = sha256(b"".join(token.to_bytes(8) for token in kept))
    return ClusterId(digest.hexdigest()[:16], now_s, is_migrated, kept)


def date_s() -> int:
    """The time of a founding that happens now."""
    return int(time.time())  # noqa: TID251 - a date for messages; safety does not depend on it


def is_same_cluster(one: ClusterId, other: ClusterId) -> bool:
    """Whether two ids name one cluster.

    They are normally equal. If a disk is replaced at the moment when the id is computed, two
    replicas can see different tokens for it. Their ids then share the other tokens, and both
    replicas go on with the smaller id.
    """
    shared = sum(token in other.tokens for token in one.tokens)
    return 2 * shared >= min(len(one.tokens), len(other.tokens))


def is_blank(affiliation: Affiliation) -> bool:
    """Whether a directory does not know yet which cluster it belongs to."""
    return affiliation.cluster_id is None and not affiliation.token


def belongs_to(cluster_id: ClusterId | None, affiliation: Affiliation) -> bool:
    """Whether a replica belongs to `cluster_id`, if there is one."""
    if cluster_id is None:
        return True
    if affiliation.cluster_id is not None:
        return is_same_cluster(cluster_id, affiliation.cluster_id)
    return affiliation.token in cluster_id.tokens


def may_link(ours: Affiliation, theirs: Affiliation, *, shard: int) -> bool:
    """Whether two replicas may exchange messages; `shard` is that of the other replica."""
    their_id = theirs.cluster_id
    if shard == ours.shard:
        if is_blank(ours) or is_blank(theirs):
            return True
        return belongs_to(ours.cluster_id, theirs) and belongs_to(their_id, ours)
    return (
        belongs_to(ours.expects, theirs)
        and belongs_to(theirs.expects, ours)
        and _was_founded_with_id(ours.cluster_id) == _was_founded_with_id(their_id)
    )


def learned(ours: Affiliation, theirs: Affiliation) -> Affiliation:
    """`ours` after it has met a replica of the same shard with which it may link."""
    if theirs.cluster_id is not None:
        return replace(ours, cluster_id=preferred(ours.cluster_id, theirs.cluster_id))
    return replace(ours, token=theirs.token) if is_blank(ours) else ours


def preferred(known: ClusterId | None, heard: ClusterId) -> ClusterId:
    """Which of two ids of one cluster all replicas keep; their clocks may also differ."""
    if known is None:
        return heard
    return min(known, heard, key=lambda each: (each.text, each.created_s, each.is_migrated))


def _was_founded_with_id(cluster_id: ClusterId | None) -> bool:
    return cluster_id is not None and not cluster_id.is_migrated


def refusal(ours: Affiliation, theirs: Affiliation) -> str:
    """Why two replicas do not link. The message is the same on both sides."""
    first, second = sorted((ours, theirs), key=lambda each: each.replica)
    return f"{OTHER_CLUSTER}: {describe(first)}, but {describe(second)}. {_ADVICE}"


def client_refusal(ours: Affiliation, expected: Affiliation) -> str:
    """Why a replica does not serve a client that first spoke with the replica `expected`."""
    return (
        f"{OTHER_CLUSTER}: this client first used replica {expected.replica} in "
        f"{expected.directory}, of {name_of(expected.cluster_id)}, but {describe(ours)}. Check "
        "which data directory the replicas were started with (data_dir). If the cluster was "
        "replaced on purpose, open a new client"
    )


def describe(affiliation: Affiliation) -> str:
    """A replica, its directory and its cluster, as a clause."""
    clause = (
        f"replica {affiliation.replica} in {affiliation.directory} belongs to "
        f"{name_of(affiliation.cluster_id)}"
    )
    if affiliation.expects is None:
        return clause
    return f"{clause} and knows the other shard as {name_of(affiliation.expects)}"


def name_of(cluster_id: ClusterId | None) -> str:
    """The id and the time of founding, for a message."""
    if cluster_id is None:
        return "a cluster without an id (founded by an older version)"
    when = datetime.fromtimestamp(cluster_id.created_s, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    origin = "founded by an older version before" if cluster_id.is_migrated else "founded"
    return f"cluster {cluster_id.text} ({origin} {when})"
