"""Join a cluster through one of its members, and remove members, as `gong admin` does.

    any member ── its status ──▶ the leader ── AddRequest | RemoveRequest ──▶ the log

The leader makes one change at a time, and may be replaced meanwhile. So a request is repeated whenever
the leader is idle and the change has not happened. The log then holds the members and their addresses.
"""

from collections.abc import Iterable
from typing import Final, Protocol

import msgspec
import trio

from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.core.multipaxos.reconfiguration import named, obstacle_to_adding
from gong.node.errors import ConfigError, WireError
from gong.node.outcomes import Indeterminate, Rejected
from gong.node.runtime.bootstrap.newcomer import TIMEOUT_S
from gong.node.runtime.network.peer_probe import ask, ask_identity
from gong.node.runtime.replica import Replica
from gong.node.tls.names import replica_name
from gong.node.types import (
    LOST_DISK,
    Address,
    Configuration,
    ReplicaId,
    ReplicaInfo,
    Role,
    majority,
)
from gong.node.wire.messages import (
    AddRequest,
    ChangeReply,
    Goodbye,
    IdentityReply,
    RemoveRequest,
    StatusReply,
    StatusRequest,
)

POLL_S: Final = 0.1
UNHEARD_S: Final = 30.0
"""How long a newcomer waits to hear from a leader. While it catches up, it waits without a limit."""

_UNREACHABLE: Final = (OSError, trio.BrokenResourceError, trio.TooSlowError, WireError)


class Hosting(Protocol):
    """What runs the member's replica."""

    is_closed: bool

    @property
    def replica(self) -> Replica | None:
        """The replica, once it has started."""


class Membership:
    """The changes of the members that one member requests."""

    def __init__(
        self, host: Hosting, config: ClusterConfig, me: ReplicaId, timeout_s: float
    ) -> None:
        self._host = host
        self._config = config
        self._me = me
        self._timeout_s = timeout_s
        address = str(config.replica(me).peer_address)
        self._own = ReplicaInfo(me, address, address)
        self.credentials: Final = config.credentials(replica_name(me))
        self._problem = "no member has responded"
        """Why the last attempt failed, for messages."""
        self.leaving = 0
        """The number of calls of `remove` that wait for the removal of this member."""
        self.has_left = False
        """Whether the replica has stopped because it was removed."""

    # ── Joining ──────────────────────────────────────────────────────────────────────────────

    async def survey(self, contact: Address) -> tuple[ClusterConfig, bool]:
        """Return the configuration with all members, and whether this one is among them already.

        Raises ConfigError if it cannot join.
        """
        if str(contact) == self._own.peer_address:
            raise ConfigError(f"join: {contact} is this member's own address; expected another's")
        found = None
        with trio.move_on_after(self._timeout_s):
            while (found := await self._configuration(contact)) is None:  # noqa: ASYNC110
                await trio.sleep(POLL_S)
        if found is None:
            raise ConfigError(
                f"join: found no leader through {contact} within {self._timeout_s:g} s:"
                f" {self._problem}"
            )
        self._check_may_join(found)
        known = {replica.id: replica for replica in self._config.replicas}
        for info in found.replicas:
            address = Address.parse(info.peer_address)
            other = ReplicaConfig(id=info.replica, peer_address=address, client_address=address)
            known.setdefault(info.replica, other)
        replicas = tuple(known[number] for number in sorted(known))
        return msgspec.structs.replace(self._config, replicas=replicas), self._me in found.members

    async def _configuration(self, contact: Address) -> Configuration | None:
        """Ask the leader as a peer, so that it also checks this member's settings."""
        if (leader := await self._find_leader([str(contact)])) is None:
            return None
        address = Address.parse(leader.peer_address)
        try:
            with trio.fail_after(TIMEOUT_S):
                reply, _ = await ask_identity(
                    self._config,
                    self._me,
                    leader.replica,
                    address,
                    directory_id=0,
                    credentials=self.credentials,
                )
        except _UNREACHABLE as error:
            self._note(address, error)
            return None
        if isinstance(reply, IdentityReply) and reply.members:
            return Configuration(reply.configured_in, reply.members, reply.removed)
        self._problem = f"{address}: {reply.reason if isinstance(reply, Goodbye) else reply}"
        return None

    def _check_may_join(self, configuration: Configuration) -> None:
        if self._own in configuration.replicas:
            return
        if problem := obstacle_to_adding(self._own, configuration):
            raise ConfigError(f"join: {problem}")

    async def join(self, replica: Replica, contact: Address) -> None:
        """Wait until this member has been added, which includes catching up. Raises ConfigError."""
        if self._me in replica.configuration.members:
            return  # a restart must not depend on the others
        heard_at = trio.current_time()
        has_asked = False
        while True:
            own = replica.status()
            if self._me in _ids(own) and own.is_settled:
                return
            leader = await self._find_leader(
                [str(contact), *replica.peers.client_addresses.values()]
            )
            if leader is not None and _is_idle(leader) and self._me not in _ids(leader):
                self._check_may_join(Configuration(leader.configured_in, leader.members))
                reply = await self._ask(leader.client_address, AddRequest(self._own), ChangeReply)
                if reply is not None:
                    has_asked = has_asked or not reply.problem
                    self._problem = reply.problem or (
                        f"the leader does not reach this member at {self._own.peer_address}"
                    )
            waits_its_turn = leader is not None and not _is_idle(leader) and not has_asked
            if own.leader is not None or waits_its_turn:
                heard_at = trio.current_time()
            elif trio.current_time() > heard_at + UNHEARD_S:
                raise ConfigError(f"join: gave up after {UNHEARD_S:g} s: {self._problem}")
            await trio.sleep(POLL_S)

    # ── Removing ─────────────────────────────────────────────────────────────────────────────

    async def remove(self, member: ReplicaId) -> None:
        """Remove a member, and wait until it is not needed. Raises Rejected or Indeterminate."""
        removal = _Removal(member)
        is_leaving = member == self._me
        if is_leaving:
            self.leaving += 1
        try:
            with trio.move_on_after(self._timeout_s):
                while not await self._advance(removal):  # noqa: ASYNC110
                    await trio.sleep(POLL_S)
                return
        finally:
            if is_leaving:
                self.leaving -= 1
        raise removal.error(f"it did not complete within {self._timeout_s:g} s: {removal.problem}")

    async def _advance(self, removal: _Removal) -> bool:
        """Take the next step, and return whether the removal is complete."""
        member, replica = removal.member, self._host.replica
        if member == self._me and self.has_left:
            return True
        if self._host.is_closed:
            raise removal.error("this member has stopped")
        if replica is None:
            return False
        own = replica.status()
        if member in replica.configuration.removed:
            removal.may_have_begun = True
            removal.problem = "the remaining members have not yet chosen a slot without it"
            return member != self._me and own.is_settled
        addresses = replica.peers.client_addresses
        if own.leader not in addresses:
            return False
        leader = await self._status(addresses[own.leader])
        if leader is None or leader.role != Role.LEADER.value:
            return False
        if not _is_idle(leader) or leader.configured_in != own.configured_in:
            removal.problem = f"a change of the members is in progress: {leader.change}"
            return False
        others = [info.replica for info in leader.members if info.replica != member]
        if member not in _ids(leader):
            raise removal.error(f"it is not a member; the members are {named(_ids(leader))}")
        if not others:
            raise removal.error("it is the only member")
        voters = await self._voters(
            leader, [addresses[each] for each in others if each in addresses]
        )
        if voters < majority(others):
            removal.problem = (
                f"only {voters} of the other members ({named(tuple(others))}) can vote, which is"
                " not a majority; repair or remove the others first"
            )
            return False
        before = removal.may_have_begun
        removal.may_have_begun = True
        reply = await self._ask(addresses[own.leader], RemoveRequest(member), ChangeReply)
        removal.problem = "the leader has not completed it"
        if reply is not None and reply.problem:
            removal.may_have_begun = before
            removal.problem = reply.problem
        return False

    async def _voters(self, leader: StatusReply, addresses: list[str]) -> int:
        """Count the members at these addresses that follow `leader`, up to a majority of them."""
        voters: list[str] = []

        async def count(address: str) -> None:
            status = await self._status(address)
            if status and status.leader == leader.replica and not _has_lost_its_disk(status):
                voters.append(address)
            if 2 * len(voters) > len(leader.members) - 1:
                asking.cancel_scope.cancel()

        async with trio.open_nursery() as asking:
            for address in addresses:
                asking.start_soon(count, address)
        return len(voters)

    # ── Asking other members ─────────────────────────────────────────────────────────────────

    async def _find_leader(self, addresses: Iterable[str]) -> StatusReply | None:
        """Ask these members and the ones that they name, each once, until one of them leads."""
        waiting = list(addresses)
        asked = {self._own.client_address}
        problem = self._problem
        while waiting:
            if (address := waiting.pop(0)) in asked:
                continue
            asked.add(address)
            if (status := await self._status(address)) is None:
                continue
            if status.role == Role.LEADER.value:
                self._problem = problem  # a follower on the way is not what has failed
                return status
            self._problem = f"{address}: {status.change or 'it does not lead'}"
            for info in status.members:
                if (
                    info.replica == status.leader
                    and info.client_address == self._own.client_address
                ):
                    self._problem = (
                        f"{info.client_address} is already used by replica {info.replica}"
                    )
                place = 0 if info.replica == status.leader else len(waiting)
                waiting.insert(place, info.client_address)
        return None

    async def _status(self, address: str) -> StatusReply | None:
        return await self._ask(address, StatusRequest(), StatusReply)

    async def _ask[T](self, address: str, request: object, kind: type[T]) -> T | None:
        """Return the response, or None if there is none."""
        cluster = self._config.cluster
        try:
            with trio.fail_after(TIMEOUT_S):
                return await ask(Address.parse(address), cluster, self.credentials, request, kind)
        except _UNREACHABLE as error:
            self._note(address, error)
            return None

    def _note(self, address: object, error: Exception) -> None:
        self._problem = f"{address}: {str(error) or 'it does not respond'}"


class _Removal:
    """The progress of one call of `remove`."""

    def __init__(self, member: ReplicaId) -> None:
        self.member = member
        self.may_have_begun = False
        """Whether a request was sent that the leader has not refused."""
        self.problem = "this member reaches no leader"

    def error(self, reason: str) -> Rejected | Indeterminate:
        if self.may_have_begun:
            return Indeterminate(f"member {self.member} may still be removed: {reason}")
        return Rejected(f"member {self.member} was not removed: {reason}")


def _ids(status: StatusReply) -> tuple[ReplicaId, ...]:
    return tuple(info.replica for info in status.members)


def _is_idle(leader: StatusReply) -> bool:
    return leader.is_settled and not leader.change


def _has_lost_its_disk(status: StatusReply) -> bool:
    return status.change.startswith(LOST_DISK)
