"""One replica's view of the shards: their members and leaders, and the messages queued for them.

Requests and responses to other shards are batched, and sent with the next `Ready`.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from gong.node.core.mdl.messages import Chain, Coordinate, Coordinated, ShardMessage, Tag
from gong.node.core.mdl.state import OrderedState
from gong.node.core.outbox import Outbox
from gong.node.dispatch import NO_TERM, Term
from gong.node.types import ReplicaId, ReplicaInfo


class Shards:
    """All shards of the cluster, including this replica's own."""

    def __init__(
        self,
        own: int,
        groups: Sequence[Sequence[ReplicaId | ReplicaInfo]],
        *,
        machine: OrderedState,
        outbox: Outbox[Any, Any],
        tags_max: int,
    ) -> None:
        """`groups` lists each shard's members. A message covers at most `tags_max` operations."""
        self.own: Final = own
        self._groups: Final = tuple(tuple(_number(each) for each in group) for group in groups)
        self._shard_of: Final = {
            member: number for number, group in enumerate(self._groups) for member in group
        }
        self._machine: Final = machine
        self._outbox: Final = outbox
        self._tags_max: Final = tags_max
        self.leaders: Final[dict[int, Term]] = {}
        """The highest known term of each other shard. It is only a hint for routing."""
        self._questions: Final[dict[int, dict[Tag, None]]] = {}
        """For each shard, the operations to ask about in the next `Coordinate`."""
        self._certain: Final[dict[ReplicaId, dict[Tag, Chain]]] = {}
        self._failed: Final[dict[ReplicaId, dict[Tag, None]]] = {}
        self._lost: Final[dict[int, None]] = {}
        """The shards that did not answer a request in time."""

    @property
    def count(self) -> int:
        """The number of shards."""
        return len(self._groups)

    @property
    def others(self) -> list[int]:
        """All shards except this replica's own."""
        return [shard for shard in range(len(self._groups)) if shard != self.own]

    def shard_of(self, replica: ReplicaId) -> int:
        """Return the shard of `replica`. An unknown replica can only have joined this shard."""
        return self._shard_of.get(replica, self.own)

    def is_believed(self, shard: int, term: Term) -> bool:
        """Whether messages from the leader of `term` on `shard` are still accepted.

        Before this shard tells a new leader that it knows no stamps for an operation, it fences off
        all earlier leaders, because their messages may still be in flight.
        """
        return term >= self._machine.fence(shard)

    def note_leader(self, shard: int, term: Term) -> bool:
        """Note that `shard` has a leader with `term`. Return True if that term is new."""
        before = self.leaders.get(shard, NO_TERM)
        self.leaders[shard] = max(term, before)
        return term > before

    # ── Immediate messages ───────────────────────────────────────────────────────────────────

    def send(self, to: Iterable[ReplicaId], message: ShardMessage) -> None:
        """Send a message to some replicas."""
        for replica in to:
            self._outbox.send(replica, message)

    def send_to_shard(self, shard: int, message: ShardMessage) -> None:
        """Send a message to all replicas of one shard."""
        self.send(self._groups[shard], message)

    # ── Batched messages ─────────────────────────────────────────────────────────────────────

    def ask(self, shard: int, tag: Tag, *, is_first: bool = True) -> None:
        """Ask whether an operation of `shard` is certain."""
        if not is_first:
            self._lost[shard] = None
        self._questions.setdefault(shard, {})[tag] = None

    def vouch(self, to: ReplicaId, chain: Chain) -> None:
        """Answer that an operation is certain."""
        self._certain.setdefault(to, {})[Tag(chain.token, chain.seq)] = chain

    def deny(self, to: ReplicaId, tag: Tag) -> None:
        """Answer that an operation has failed."""
        self._failed.setdefault(to, {})[tag] = None

    def flush(self, term: Term) -> None:
        """Send the batched messages, as the leader of `term`."""
        if not (self._questions or self._certain or self._failed):
            return
        for shard, tags in self._questions.items():
            for part in self.parts(list(tags)):
                self.send(self._replicas_to_ask(shard), Coordinate(self.own, tuple(part)))
        for replica in list(dict.fromkeys((*self._certain, *self._failed))):
            for certain in self.parts(list(self._certain.get(replica, {}).values())):
                self.send([replica], Coordinated(self.own, term, tuple(certain), ()))
            for failed in self.parts(list(self._failed.get(replica, {}))):
                self.send([replica], Coordinated(self.own, term, (), tuple(failed)))
        self.discard_unsent()

    def _replicas_to_ask(self, shard: int) -> Sequence[ReplicaId]:
        """Return the known leader of `shard`, or all its replicas if there is none or on retry."""
        leader = self.leaders.get(shard)
        if shard not in self._lost and leader is not None and leader[1] in self._groups[shard]:
            return (ReplicaId(leader[1]),)
        return self._groups[shard]

    def discard_unsent(self) -> None:
        """Discard the batched messages that have not been sent."""
        for collected in (self._questions, self._certain, self._failed, self._lost):
            collected.clear()

    def parts[Item](self, items: list[Item]) -> Iterator[list[Item]]:
        """Split `items` into lists that each fit into one message."""
        for first in range(0, len(items), self._tags_max):
            yield items[first : first + self._tags_max]


def _number(member: ReplicaId | ReplicaInfo) -> ReplicaId:
    return member.replica if isinstance(member, ReplicaInfo) else member
