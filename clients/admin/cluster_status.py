"""`gong admin status`: collect the status of every replica, and format it as a table or JSON."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import trio

from gong.clients.admin.discovery import ANSWER_TIMEOUT_S, Contact, status_of
from gong.clients.admin.errors import AdminError
from gong.clients.connection import CannotConnect, Distrust
from gong.clients.conversation import converse
from gong.node.protocols import PROTOCOLS
from gong.node.types import LOST_DISK, Address, ReplicaId, ReplicaInfo, Role, majority
from gong.node.wire.messages import (
    LOADING,
    ClusterReply,
    ClusterRequest,
    ConditionReply,
    ConditionRequest,
    LinkState,
    Located,
    ReadyReply,
    ReadyRequest,
    StatusReply,
    StatusRequest,
    is_too_old,
    too_old,
)


@dataclass(frozen=True, slots=True)
class View:
    """One shard, as the master and the replicas report it. Their reports may disagree."""

    replicas: tuple[ReplicaInfo, ...]
    """The members, or the replicas that have registered if the members are not known."""
    statuses: dict[ReplicaId, StatusReply]
    """The statuses of the replicas that responded."""
    not_heard: Mapping[ReplicaId, str] = field(default_factory=dict)
    """The replicas that this command or other replicas cannot reach, each with the reason."""
    protocol: str = ""
    conditions: Mapping[ReplicaId, ConditionReply] = field(default_factory=dict)
    """What impairs each replica. A replica that is starting or too old is missing."""
    obstacles: Mapping[ReplicaId, str] = field(default_factory=dict)
    """Why each replica that has started is not ready, or "" if it is."""

    @property
    def is_leaderless(self) -> bool:
        """Whether the protocol has no leader. The membership of such a protocol is fixed."""
        if self.protocol in PROTOCOLS:
            return not PROTOCOLS[self.protocol].has_leader
        return any(status.role == Role.EQUAL.value for status in self.statuses.values())

    @property
    def members(self) -> tuple[ReplicaInfo, ...]:
        """The current members, or nothing if no replica knows them."""
        if self.is_leaderless:  # Replicas do not report a fixed membership in their status.
            return self.replicas
        return self.newest.members if self.newest else ()

    @property
    def leader(self) -> StatusReply | None:
        """The replica with the highest ballot among those that claim to be the leader."""
        leading = [status for status in self.statuses.values() if status.role == "leader"]
        return max(
            leading, key=lambda status: (status.ballot_round, status.ballot_replica), default=None
        )

    @property
    def newest(self) -> StatusReply | None:
        """The replica that knows the most recent membership."""
        return max(
            self.statuses.values(),
            key=lambda status: (status.configured_in, bool(status.members), status.is_settled),
            default=None,
        )

    @property
    def problem(self) -> str:
        """Why the shard cannot serve requests, or "" if the statuses show no reason."""
        members = [info.replica for info in self.members or self.replicas]
        if not members:
            return "no replica has registered with the master"
        statuses = [self.statuses[replica] for replica in members if replica in self.statuses]
        voters = [status for status in statuses if _can_vote(status)]
        needed = majority(members)
        connected = [each for each in voters if 1 + len(_links(each, members)) >= needed]
        has_leader = any(status.leader is not None for status in connected)
        # Replicas that only this command cannot reach still count for a follower and its leader.
        if len(voters) < needed and not (has_leader and len(voters) == len(statuses)):
            return _no_majority(members, statuses)
        if not connected:
            return (
                f"no majority is connected: {needed} of the {len(members)} replicas must reach "
                "each other at their peer addresses"
            )
        if not has_leader and not self.is_leaderless:
            return "there is no leader, although a majority is connected"
        return self._why_no_writes(members) or self._why_none_is_ready(statuses)

    def _why_none_is_ready(self, statuses: Sequence[StatusReply]) -> str:
        if not all(self.obstacles.get(status.replica) for status in statuses):
            return ""
        replica = statuses[0].replica
        return f"no replica is ready; replica {replica}: {self.obstacles[replica]}"

    def _why_no_writes(self, members: Sequence[ReplicaId]) -> str:
        full = [
            each
            for each in members
            if each in self.conditions and self.conditions[each].is_disk_full
        ]
        if len(members) - len(full) >= majority(members):
            return ""
        return f"writes cannot succeed: the disk is full on {len(full)} of {len(members)} replicas"

    def problems_of(self, replica: ReplicaId) -> tuple[str, ...]:
        """Describe what impairs a replica or keeps it from being ready, unless its status says so."""
        problems = self.conditions[replica].problems if replica in self.conditions else ()
        obstacle = self.obstacles.get(replica)
        # A problem of the whole shard is reported once.
        if problems or not obstacle or self.problem or obstacle == self.statuses[replica].change:
            return problems
        return (f"it is not ready: {obstacle}",)

    def why_not_ready(self, replica: ReplicaId) -> str:
        """Explain why a replica cannot be reached or cannot serve, or return "" if it can."""
        obstacle = self.obstacles.get(replica)
        status = self.statuses.get(replica)
        if status is not None and not _can_vote(status):
            obstacle = status.change
        # A replica's own reason comes first, because it also explains why its peers miss it.
        if obstacle:
            return f"it is not ready: {obstacle}"
        if replica in self.not_heard:
            return f"it is unreachable: {self.not_heard[replica]}"
        return ""

    def why_no_vote(self, replica: ReplicaId) -> str:
        """Explain why the leader cannot count on a replica's vote, or return "" if it can."""
        leader, status = self.leader, self.statuses.get(replica)
        assert leader is not None
        if status is None:
            return f"replica {replica} does not respond"
        if status.change.startswith(LOST_DISK):
            return f"replica {replica} has lost its disk"
        if replica in self.conditions and self.conditions[replica].is_disk_full:
            return f"the disk of replica {replica} is full"
        is_linked = replica == leader.replica or _links(leader, [replica])
        if not is_linked or status.leader != leader.replica:
            return f"replica {replica} is not in contact with the leader"
        return ""

    def why_no_majority_without(self, removed: ReplicaId) -> str:
        """Explain why the other members would have no live majority, or return "" if they would."""
        assert self.leader is not None
        members = [info.replica for info in self.leader.members]
        others = [replica for replica in members if replica != removed]
        if removed not in members or not others:
            return ""  # the leader has a better reason to refuse
        problems = [problem for replica in others if (problem := self.why_no_vote(replica))]
        if len(others) - len(problems) > len(others) // 2:
            return ""
        return (
            f"without replica {removed}, the members {', '.join(map(str, others))} would have no "
            f"live majority, because {' and '.join(problems)}"
        )


def _can_vote(status: StatusReply) -> bool:
    """A replica that is still starting, or has diverged, reports a reason and no address."""
    is_unready = bool(status.change) and not status.client_address and not status.members
    return not is_unready and not status.change.startswith(LOST_DISK)


def _links(status: StatusReply, members: Sequence[ReplicaId]) -> list[ReplicaId]:
    """Return the members to which a replica is connected in both directions."""
    return [
        peer.replica
        for peer in status.peers
        if peer.replica in members and peer.is_sending and peer.is_receiving
    ]


def _no_majority(members: Sequence[ReplicaId], statuses: Sequence[StatusReply]) -> str:
    silent = [replica for replica in members if all(s.replica != replica for s in statuses)]
    reasons = [
        f"replica {each.replica} cannot vote ({each.change})"
        for each in statuses
        if not _can_vote(each)
    ]
    if len(silent) == 1:
        reasons.insert(0, f"replica {silent[0]} does not respond")
    elif silent:
        named = ", ".join(map(str, silent[:-1]))
        reasons.insert(0, f"replicas {named} and {silent[-1]} do not respond")
    return (
        f"no majority: {majority(members)} of the {len(members)} replicas are needed, but "
        f"{', and '.join(reasons)}"
    )


async def diagnose(contact: Contact) -> str:
    """Return why the cluster cannot serve, or "" if there is no known reason.

    A request that has timed out knows only the error of its last attempt, such as a refused
    connection to one replica. The statuses of all replicas show the cause.
    """
    try:
        views = await look(contact)
    except CannotConnect, AdminError:
        return ""  # the caller has an error of its own to report
    return "; ".join(
        view.problem if len(views) == 1 else f"shard {shard}: {view.problem}"
        for shard, view in enumerate(views)
        if view.problem
    )


def with_cause(error: str, problem: str) -> str:
    """Put the result of `diagnose` before the error that it explains."""
    return f"{problem} (last error: {error})" if problem else error


async def check_is_lost(shards: Iterable[Sequence[ReplicaInfo]]) -> None:
    """Raise AdminError if a shard has a leader, or has enough running replicas to elect one."""
    for group in shards:
        heard: list[StatusReply] = []
        for member in group:
            with suppress(CannotConnect):
                status = await status_of(Address.parse(member.client_address))
                # One that was restarted with an empty directory cannot help to elect a leader.
                if _can_vote(status) or status.change.startswith(LOADING):
                    heard.append(status)
        why = next((f"replica {s.replica} leads" for s in heard if s.role == Role.LEADER.value), "")
        if not why and 2 * len(heard) > len(group):
            why = f"{len(heard)} of {len(group)} replicas are running"
        if why:
            raise AdminError(
                f"{why}, so the majority is not lost; take a complete backup with `gong admin "
                f"--endpoints {heard[0].client_address} backup FILE`"
            )


async def look(contact: Contact) -> tuple[View, ...]:
    """Find the cluster, and request the status of every replica of every shard.

    Raises CannotConnect, or AdminError if the address belongs to something else.
    """
    found = await contact.find(includes_other_clusters=True)
    shards = enumerate(found.shards)
    return tuple([await _look_at(shard, located, found.protocol) for shard, located in shards])


async def _look_at(shard: int, located: Located, protocol: str) -> View:
    statuses: dict[ReplicaId, StatusReply] = {}
    replies: dict[ReplicaId, ClusterReply] = {}
    conditions: dict[ReplicaId, ConditionReply] = {}
    obstacles: dict[ReplicaId, str] = {}
    silent: dict[ReplicaId, str | Exception] = {}
    infos: dict[ReplicaId, ReplicaInfo] = {}
    asked: set[tuple[ReplicaId, str]] = set()

    async def ask(info: ReplicaInfo) -> None:
        try:
            address = Address.parse(info.client_address)
            async with converse(address, timeout_s=ANSWER_TIMEOUT_S) as replica:
                status = await replica.ask(StatusRequest(), StatusReply)
                if status.replica != info.replica:
                    silent[info.replica] = f"{address} is replica {status.replica}"
                    return
                statuses[status.replica] = status
                if status.change.startswith(LOADING):
                    return  # it would refuse other requests
                if is_too_old(status.version):
                    obstacles[status.replica] = too_old(status.replica)
                    return
                replies[status.replica] = await replica.ask(ClusterRequest(), ClusterReply)
                conditions[status.replica] = await replica.ask(ConditionRequest(), ConditionReply)
                ready = await replica.ask(ReadyRequest(), ReadyReply)
                obstacles[status.replica] = ready.obstacle
        except (CannotConnect, ValueError) as error:
            silent.setdefault(info.replica, error)

    to_ask = list(located.replicas)
    while to_ask:
        async with trio.open_nursery() as questions:
            for info in to_ask:
                infos.setdefault(info.replica, info)
                asked.add((info.replica, info.client_address))
                questions.start_soon(ask, info)
        # Configuration files may differ, so a replica may respond at another address.
        known = [info for reply in replies.values() for info in reply.shards[shard].replicas]
        known += [
            info
            for status in statuses.values()
            for info in status.members
            if info.replica not in infos
        ]
        to_ask = [
            info
            for info in {(info.replica, info.client_address): info for info in known}.values()
            if info.replica not in statuses and (info.replica, info.client_address) not in asked
        ]
    replicas = tuple(infos[replica] for replica in sorted(infos))
    unheard = _unheard(replicas, statuses, replies, silent)
    return View(replicas, statuses, unheard, protocol, conditions, obstacles)


def _unheard(
    replicas: Iterable[ReplicaInfo],
    statuses: Mapping[ReplicaId, StatusReply],
    replies: Mapping[ReplicaId, ClusterReply],
    silent: Mapping[ReplicaId, str | Exception],
) -> dict[ReplicaId, str]:
    """Return the replicas that this command or their peers cannot reach, with the reasons."""
    found: dict[ReplicaId, str] = {}
    for replica in [info.replica for info in replicas]:
        status = statuses.get(replica)
        if status is None:
            hears = [
                other
                for other, its in statuses.items()
                if any(peer.replica == replica and peer.is_receiving for peer in its.peers)
            ]
            why = silent.get(replica, "its address is not known")
            found[replica] = str(why)
            if hears and not isinstance(why, Distrust):
                found[replica] += (
                    f"; replica {hears[0]} is connected to it, so either its process is frozen or "
                    "its client_address is wrong"
                )
            continue
        reasons: dict[str, list[ReplicaId]] = {}
        for other, reply in replies.items():
            for link in reply.links:
                if link.replica == replica and (not link.is_open or link.refused_because):
                    reasons.setdefault(_why(link, status), []).append(other)
        if reasons and not status.change.startswith(LOADING):  # it opens its peer port later
            found[replica] = "; ".join(
                f"{' and '.join(f'replica {other}' for other in others)} cannot reach it at {why}"
                for why, others in reasons.items()
            )
    return found


def _why(link: LinkState, status: StatusReply) -> str:
    """Explain why a peer cannot reach a replica that responds to this command."""
    where = link.peer_address
    if status.peer_address not in {"", link.peer_address}:
        where += f", and its own file says {status.peer_address}"
    return f"{where}: {link.refused_because}" if link.refused_because else where


def to_json(view: View) -> dict[str, Any]:
    """Return what `--json` prints for one shard."""
    newest, leader = view.newest, view.leader
    members = [info.replica for info in view.members]
    return {
        "protocol": view.protocol,
        "leader": None if leader is None else leader.replica,
        "problem": view.problem,
        "members": members,
        "configured_in": 0 if newest is None else newest.configured_in,
        "is_settled": newest is None or newest.is_settled,
        "change": "" if leader is None else leader.change,
        "replicas": [
            _replica(info, view.statuses.get(info.replica), members)
            | {"not_heard": view.not_heard.get(info.replica, "")}
            | {"not_ready": view.obstacles.get(info.replica)}
            | _condition(view.statuses.get(info.replica), view.conditions.get(info.replica))
            for info in view.replicas
        ],
    }


def _replica(
    info: ReplicaInfo, status: StatusReply | None, members: list[ReplicaId]
) -> dict[str, Any]:
    details: dict[str, Any] = {
        "id": info.replica,
        "is_member": info.replica in members,
        "answers": status is not None,
        "peer_address": info.peer_address,
        "client_address": info.client_address,
    }
    if status is not None:
        details |= {
            "role": status.role,
            "ballot": f"{status.ballot_round}.{status.ballot_replica}",
            "chosen_upto": status.chosen_upto,
            "executed_upto": status.executed_upto,
            "elections": "" if status.role == "leader" else status.change,
        }
    return details


def _condition(status: StatusReply | None, condition: ConditionReply | None) -> dict[str, Any]:
    """Return the fields that are known. Those of a replica that has not reported them are null."""
    return {
        "is_loading": None if status is None else status.change.startswith(LOADING),
        "is_disk_full": None if condition is None else condition.is_disk_full,
        "lacks_snapshot_space": None if condition is None else condition.lacks_snapshot_space,
        "catching_up": None if condition is None else condition.lag,
    }


def to_lines(view: View) -> list[str]:
    """Format one shard as a table, followed by notes."""
    details = to_json(view)
    rows = [("id", "role", "ballot", "chosen", "executed", "client address", "peer address")]
    for each in details["replicas"]:
        role = "loading" if each["is_loading"] else each.get("role", "unreachable")
        is_outside = details["members"] and not each["is_member"]
        rows.append(
            (
                str(each["id"]),
                f"{role}, not a member" if is_outside else role,
                "-" if view.is_leaderless else each.get("ballot", ""),
                str(each.get("chosen_upto", "")),
                str(each.get("executed_upto", "")),
                each["client_address"],
                each["peer_address"],
            )
        )
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = [
        "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
        for row in rows
    ]
    if view.is_leaderless:
        lines.append(f"protocol {view.protocol} has no leader, and its membership is fixed")
    if details["configured_in"]:
        settled = "" if details["is_settled"] else ", and the previous members are still needed"
        lines.append(f"the membership changed in slot {details['configured_in']}{settled}")
    if details["change"]:
        lines.append(f"in progress: {details['change']}")
    lines += [
        f"replica {each['id']} is unreachable: {each['not_heard']}"
        for each in details["replicas"]
        if each["not_heard"]
    ]
    lines += [
        f"replica {each['id']}: {each['elections']}"
        for each in details["replicas"]
        if each.get("elections")
    ]
    lines += [
        f"replica {info.replica}: {problem}"
        for info in view.replicas
        for problem in view.problems_of(info.replica)
    ]
    return [*lines, view.problem] if view.problem else lines


def all_to_json(views: Sequence[View]) -> dict[str, Any]:
    """Return the JSON of the only shard, or of all shards in the field `shards`."""
    if len(views) == 1:
        return to_json(views[0])
    return {"shards": [to_json(view) for view in views]}


def all_to_lines(views: Sequence[View]) -> list[str]:
    """Format all shards, one after another."""
    if len(views) == 1:
        return to_lines(views[0])
    lines: list[str] = []
    for shard, view in enumerate(views):
        leader = view.leader
        led = "no leader" if leader is None else f"replica {leader.replica} leads"
        lines += [f"shard {shard}: {led}", *(f"  {line}" for line in to_lines(view))]
    return lines
