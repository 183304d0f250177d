"""Track the leader of each shard by polling the status of every replica.

Two replicas may both believe that they are the leader. The one with the higher ballot counts.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

import trio

from gong.clients.connection import CannotConnect
from gong.clients.conversation import converse
from gong.harness.concurrency.waiting import disturbances, note_disturbance, notify, until
from gong.harness.virtual.supervised import is_supervised
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.types import ReplicaId
from gong.node.wire.messages import StatusReply, StatusRequest

POLL_INTERVAL_S: Final = 0.05
ANSWER_TIMEOUT_S: Final = 1.0
_QUIET_S: Final = 2.0
"""An election is usually over this long after its cause."""


@dataclass(slots=True)
class Seen:
    """The latest leader of one shard."""

    leader: ReplicaId | None = None
    """None until a leader is seen, and after the leader has been killed."""
    ballot: Ballot = NO_BALLOT


class Observer:
    """The latest status of every replica, and the leaders that were seen."""

    def __init__(
        self,
        config: ClusterConfig,
        on_leader: Callable[[ReplicaId, Ballot], None] = lambda _replica, _ballot: None,
    ) -> None:
        self._config = config
        self._on_leader = on_leader
        self._changed = trio.Event()
        self._waiting = 0
        self._disturbances, self._disturbed_at = -1, 0.0
        self._first_ids: dict[ReplicaId, ReplicaId] = {}
        """For each replica that has responded, the ID that the configuration has at its address."""
        self.statuses: dict[ReplicaId, StatusReply] = {}
        """The latest status of each replica that currently responds."""
        self.shards = tuple(Seen() for _ in config.shards)
        """The latest leader of each shard."""
        self.leader_changes = 0
        """The number of leaders seen, not counting the first leader of each shard."""

    @property
    def leader(self) -> ReplicaId | None:
        """The leader of shard 0, which is often the only shard."""
        return self.shards[0].leader

    @property
    def ballot(self) -> Ballot:
        """The ballot of the latest leader of shard 0."""
        return self.shards[0].ballot

    async def run(self) -> None:
        """Watch until cancelled."""
        async with trio.open_nursery() as watchers:
            for member in self._config.replicas:
                watchers.start_soon(self._watch, member)

    async def wait(self, condition: Callable[[], bool]) -> None:
        """Wait until `condition` holds, tested after each status. The caller sets a deadline."""
        self._waiting += 1
        notify()
        try:
            while not condition():
                await self._changed.wait()
        finally:
            self._waiting -= 1

    async def wait_leader(self, *, above: Ballot = NO_BALLOT, shard: int = 0) -> ReplicaId:
        """Wait for a leader of a shard with a ballot higher than `above`."""
        seen = self.shards[shard]
        await self.wait(lambda: seen.leader is not None and seen.ballot > above)
        assert seen.leader is not None
        return seen.leader

    def all_run(self) -> bool:
        """Whether every replica runs its protocol.

        A replica that is still finding its identity responds too, but without an incarnation. It
        will close its ports and open them again.
        """
        running = sum(bool(status.incarnation) for status in self.statuses.values())
        return running == len(self._config.replicas)

    def all_led(self) -> bool:
        """Whether every shard has a leader or, in a leaderless protocol, every replica runs."""
        if self._config.rules.has_leader:
            return all(seen.leader is not None for seen in self.shards)
        return self.all_run()

    def all_serve(self) -> bool:
        """Whether every replica responds and has caught up.

        A replica has caught up when it has executed all slots that its leader knows to be chosen
        or, in a leaderless protocol, that any replica knows to be chosen.
        """
        return all(map(self._serves, self.shards, self._config.shards))

    def _serves(self, seen: Seen, group: tuple[ReplicaId, ...]) -> bool:
        if not self._config.rules.has_leader:
            found = [self.statuses[replica] for replica in group if replica in self.statuses]
            upto = max((status.chosen_upto for status in found), default=0)
            return self.all_run() and all(s.executed_upto >= upto for s in found)
        leader = self.statuses.get(seen.leader) if seen.leader is not None else None
        return leader is not None and all(
            replica in self.statuses
            and self.statuses[replica].leader == leader.replica
            and self.statuses[replica].executed_upto >= leader.chosen_upto
            for replica in group
        )

    def forget(self, replica: ReplicaId) -> None:
        """Discard the status of a replica that has just been killed."""
        self.statuses.pop(replica, None)
        seen = self._seen(replica)
        if seen.leader == replica:
            seen.leader = None

    def _seen(self, replica: ReplicaId) -> Seen:
        return self.shards[self._config.replica(replica).shard]

    async def _watch(self, member: ReplicaConfig) -> None:
        address, name = member.client_address, self._config.cluster
        while True:
            try:
                async with converse(address, cluster=name, timeout_s=ANSWER_TIMEOUT_S) as replica:
                    while True:
                        status = await replica.ask(StatusRequest(), StatusReply)
                        self._on_status(self._with_first_ids(status, member.id))
                        await self._pause()
            except CannotConnect:
                self.statuses.pop(member.id, None)
                await self._pause()

    async def _pause(self) -> None:
        """In virtual time, where polls are expensive, ask seldom while nothing suggests a change."""
        await trio.sleep(POLL_INTERVAL_S)
        if (count := disturbances()) != self._disturbances:
            self._disturbances, self._disturbed_at = count, trio.current_time()
        if is_supervised() and trio.current_time() > self._disturbed_at + _QUIET_S:
            with trio.move_on_after(_QUIET_S):
                await until(lambda: self._waiting or disturbances() != count or not self.all_led())

    def _with_first_ids(self, status: StatusReply, first: ReplicaId) -> StatusReply:
        """Name each replica by the one that it has replaced, if any (see `membership`)."""
        self._first_ids[status.replica] = first
        leader = status.leader and self._first_ids.get(status.leader, status.leader)
        return replace(status, replica=first, leader=leader)

    def _on_status(self, status: StatusReply) -> None:
        self.statuses[status.replica] = status
        ballot = Ballot(status.ballot_round, status.ballot_replica)
        seen = self._seen(status.replica)
        if status.role == "leader" and ballot > seen.ballot:
            if seen.ballot != NO_BALLOT:
                self.leader_changes += 1
            seen.leader = status.replica
            seen.ballot = ballot
            self._on_leader(status.replica, ballot)
            note_disturbance()
        self._changed.set()
        self._changed = trio.Event()
