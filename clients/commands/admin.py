"""`gong admin`: inspect a running cluster, or change its membership or leader.

Once a change has been requested, it may take effect whatever happens to the response, the master or
the leader. A refusal is therefore final only before that point. Afterwards the outcome is "done",
or "unknown" when the timeout expires.
"""

import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from math import inf
from typing import Final

import click
lazy import trio

from gong.clients.commands.backup import backup, describe, rescue, restore
from gong.clients.commands.cluster_options import (
    address_of,
    admin_options,
    options_of,
    shared_option,
)
from gong.clients.commands.health import health
from gong.clients.commands.relocate import check_placement, relocate
lazy from gong.clients.admin import compare_replicas
lazy from gong.clients.admin.cluster_status import View, all_to_json, all_to_lines, diagnose, look
lazy from gong.clients.admin.discovery import (
    Contact,
    Found,
    request_change,
    shard_at,
    status_of,
)
lazy from gong.clients.connection import CannotConnect
lazy from gong.command_line import ExitCode
lazy from gong.input_errors import InputError
lazy from gong.node.protocols import PROTOCOLS
lazy from gong.node.types import Address, ReplicaId, ReplicaInfo
lazy from gong.node.wire.messages import LEADS_NOT, AddRequest, RemoveRequest, StatusReply

_POLL_INTERVAL_S: Final = 0.1
_PROGRESS_INTERVAL_S: Final = 2.0
_CONTACT_S: Final = 2.0
"""How long a removal waits for a majority, because a new leader needs a moment to reach everyone."""
_COMPARISON_SHARE: Final = 0.8
"""The share of the timeout that a comparison may use. The rest is for reporting partial results."""

_JSON: Final = click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
_SHARD: Final = shared_option(
    "--shard",
    type=click.IntRange(min=0),
    metavar="N",
    help="The shard that add, remove or transfer changes.  [default: 0]",
)
_USE_A_BACKUP: Final = (
    "to use other replicas, restore a backup into a new cluster (gong admin backup, gong admin "
    "restore)"
)


class _Impossible(Exception):
    """The cluster refuses the requested change, or its protocol does not support it."""


@dataclass(slots=True)
class _Admin:
    """The cluster and the shard that a command works on."""

    contact: Contact
    shard: int = 0
    others: Contact | None = None
    """The replicas that have responded so far, in case the one the user named is being removed."""
    may_have_begun: bool = False
    """Whether a request for a change has been sent that the leader has not refused."""

    async def look(self) -> View:
        """Return the current state of the shard.

        Raises CannotConnect, or InputError if there is no such shard.
        """
        views = await self._look()
        self._check_shard(len(views))
        return views[self.shard]

    def _check_shard(self, count: int) -> None:
        if self.shard >= count:
            shards = "only shard 0" if count == 1 else f"shards 0 to {count - 1}"
            raise InputError(f"--shard: there is no shard {self.shard}; this cluster has {shards}")

    async def _look(self) -> tuple[View, ...]:
        try:
            views = await look(self.contact)
        except CannotConnect:
            if self.others is not None:
                with suppress(CannotConnect):
                    return await look(self.others)
            raise
        # A replica that is still starting reports no address.
        heard = [s.client_address for v in views for s in v.statuses.values() if s.client_address]
        if heard and not self.contact.is_master:
            self.others = Contact.of_replicas(map(Address.parse, heard))
        return views

    async def require_leader(self, consequence: str) -> Found:
        """Raise `_Impossible` if the protocol has no leader."""
        found = await self.contact.find()
        self._check_shard(len(found.shards))
        if found.protocol in PROTOCOLS:
            is_leaderless = not PROTOCOLS[found.protocol].has_leader
        else:  # Only the replicas can tell what a user's own protocol does.
            is_leaderless = (await self.look()).is_leaderless
        if is_leaderless:
            raise _Impossible(f"protocol {found.protocol} {consequence}")
        return found

    async def require_changeable_members(self) -> None:
        """Raise `_Impossible` if the membership is fixed."""
        found = await self.require_leader(f"has a fixed membership; {_USE_A_BACKUP}")
        protocol = PROTOCOLS.get(found.protocol)
        if protocol is not None and protocol.orders_sessions and len(found.shards) > 1:
            raise _Impossible(
                f"protocol {found.protocol} has a fixed membership when there are several "
                f"shards; {_USE_A_BACKUP}"
            )


@click.group("admin", epilog="Example: gong admin --endpoints 127.0.0.1:7412 status")
@admin_options
@_SHARD
def command() -> None:
    """Inspect, reconfigure and back up a cluster.

    The options below may come before or after a subcommand that uses them.

    \b
    Exit status:
      0    The command succeeded.
      1    The cluster refused the request or could not be reached.
      2    The command timed out. A requested change may still take effect.
      254  The arguments or an input file are invalid.
    """  # noqa: D301 - click reads the backspace


command.add_command(health)
command.add_command(backup)
command.add_command(describe)
command.add_command(restore)
command.add_command(rescue)
command.add_command(relocate)


@command.command("status", epilog="Example: gong admin status --endpoints 127.0.0.1:7412")
@_JSON
@admin_options
def status(*, as_json: bool) -> ExitCode:
    """Show the leader, the members and their progress.

    If the cluster has no majority or no leader, the last line says so. The exit status is 0 even
    then.
    """

    async def show(admin: _Admin) -> ExitCode:
        views = await look(admin.contact)
        click.echo(json.dumps(all_to_json(views)) if as_json else "\n".join(all_to_lines(views)))
        return ExitCode.VALID

    return _run(show)


@command.command("check", epilog="Example: gong admin check --endpoints 127.0.0.1:7412")
@_JSON
@admin_options
@click.pass_context
def check(context: click.Context, *, as_json: bool) -> ExitCode:
    """Check that all replicas have the same state.

    With several shards, this also checks that each key is stored in the shard that owns it. The
    cluster keeps serving requests during the check. The exit status is 0 if all is well, 1 if a
    replica differs, has diverged earlier or holds a misplaced key, and 2 if some replicas could not
    be checked.
    """

    async def compare(admin: _Admin) -> ExitCode:
        deadline = trio.current_time() + _COMPARISON_SHARE * context.obj.timeout_s
        views = await look(admin.contact)
        parts = 1 if len(views) == 1 else len(views) + 1  # the last part is for misplaced keys
        within_s = _COMPARISON_SHARE * context.obj.timeout_s / parts
        found = [await compare_replicas.compare(view, timeout_s=within_s) for view in views]
        codes = [one.exit_code for one in found]
        if len(found) == 1:
            result, lines = compare_replicas.to_json(found[0]), compare_replicas.to_lines(found[0])
        else:
            cluster = await admin.contact.find()
            placement = await check_placement(cluster, max(deadline - trio.current_time(), 0.1))
            codes.append(placement.exit_code)
            shards = [compare_replicas.to_json(one) for one in found]
            result = {"shards": shards, "misplaced": placement.to_json()}
            lines = [
                f"shard {shard}, {line}"
                for shard, one in enumerate(found)
                for line in compare_replicas.to_lines(one)
            ] + placement.to_lines()
        click.echo(json.dumps(result) if as_json else "\n".join(lines))
        return next(
            (c for c in (ExitCode.NOT_VALID, ExitCode.UNDECIDED) if c in codes), ExitCode.VALID
        )

    return _run(compare)


@command.command("add", epilog="Example: gong admin add 4 127.0.0.1:7442")
@click.argument("replica_id", metavar="ID", type=int)
@click.argument("address", metavar="HOST:PORT")
@admin_options
@_SHARD
def add(replica_id: int, address: str) -> ExitCode:
    """Add replica ID to the cluster.

    Start the replica first, with `gong node --join`. HOST:PORT is its client address.

    The membership is fixed with the protocols epaxos and spaxos, and with mdl on several shards.
    """
    number, new_address = ReplicaId(replica_id), address_of("HOST:PORT", address)

    async def change(admin: _Admin) -> ExitCode:
        with suppress(CannotConnect):  # `_change` reports this, after the address has been checked.
            await admin.require_changeable_members()
        try:
            found = await status_of(new_address)
        except CannotConnect as error:
            raise InputError(
                f"the new replica does not respond ({error}); start it first, with --join"
            ) from error
        if found.replica != number:
            raise InputError(f"{new_address} is replica {found.replica}, not replica {number}")
        if (shard := await shard_at(new_address)) not in (None, admin.shard):
            raise InputError(
                f"replica {number} is configured for shard {shard}, not shard {admin.shard}; "
                f"pass --shard {shard}"
            )
        info = ReplicaInfo(number, found.peer_address, found.client_address)
        return await _change(admin, AddRequest(info), number)

    return _run(change)


@command.command("remove", epilog="Example: gong admin remove 2")
@click.argument("replica_id", metavar="ID", type=int)
@click.option(
    "--force", is_flag=True, help="Remove it even if the others would have no live majority."
)
@admin_options
@_SHARD
def remove(replica_id: int, *, force: bool) -> ExitCode:
    """Remove replica ID from the cluster permanently.

    The replica exits as soon as the others no longer need it. Its ID cannot be used again.

    The membership is fixed with the protocols epaxos and spaxos, and with mdl on several shards.
    """
    number = ReplicaId(replica_id)

    async def change(admin: _Admin) -> ExitCode:
        await admin.require_changeable_members()
        if not force:
            await _require_majority_without(admin, number)
        return await _change(admin, RemoveRequest(number), number)

    return _run(change)


@command.command("transfer", epilog="Example: gong admin transfer 3")
@click.argument("replica_id", metavar="ID", type=int)
@admin_options
@_SHARD
def transfer(replica_id: int) -> ExitCode:
    """Transfer the leadership to replica ID.

    The command first waits until the replica responds and has caught up, because writes pause
    during a transfer.

    The protocols epaxos and spaxos have no leader, so they refuse this command.
    """
    number = ReplicaId(replica_id)

    async def until_it_leads(admin: _Admin) -> ExitCode:
        await admin.require_leader("has no leader, so there is no leadership to transfer")
        await _transfer(admin, number)
        click.echo(f"replica {number} leads")
        return ExitCode.VALID

    return _run(until_it_leads)


async def _require_majority_without(admin: _Admin, replica: ReplicaId) -> None:
    """Wait for a leader that could begin a removal. Raise `_Impossible` if it would stop the store."""
    deadline = inf
    while True:
        view = await admin.look()
        if view.leader is not None and _is_idle(view.leader):
            if not (problem := view.why_no_majority_without(replica)):
                return
            deadline = min(deadline, trio.current_time() + _CONTACT_S)
            if trio.current_time() >= deadline:
                raise _Impossible(
                    f"{problem}; repair or remove such replicas first, or pass --force"
                )
        await trio.sleep(_POLL_INTERVAL_S)


def _is_idle(leader: StatusReply) -> bool:
    return leader.is_settled and not leader.change


async def _change(
    admin: _Admin, request: AddRequest | RemoveRequest, replica: ReplicaId
) -> ExitCode:
    """Send a membership change to the current leader until it has settled."""
    is_added = isinstance(request, AddRequest)
    report_at = trio.current_time() + _PROGRESS_INTERVAL_S
    while True:
        view = await _look_again(admin)
        leader, problems = view.leader, view.problems_of(replica)
        if is_added and problems and trio.current_time() >= report_at:
            report_at = trio.current_time() + _PROGRESS_INTERVAL_S
            click.echo(f"gong: waiting for replica {replica}; {'; '.join(problems)}", err=True)
        if leader is not None and _is_idle(leader):
            is_member = any(info.replica == replica for info in leader.members)
            if admin.may_have_begun and is_member == is_added:
                break
            await _request(admin, leader, request)
        await trio.sleep(_POLL_INTERVAL_S)
    done = f"replica {replica} is {'a' if is_added else 'no longer a'} member"
    named = ", ".join(str(info.replica) for info in leader.members)
    click.echo(f"{done}; the members are {named}, since slot {leader.configured_in}")
    return ExitCode.VALID


async def _transfer(admin: _Admin, target: ReplicaId) -> None:
    """Wait until the target leads.

    A leader accepts no writes until the target has taken over, or for an election timeout. It is
    therefore asked only when the target can take over, and only once in each ballot.
    """
    asked: set[tuple[int, ReplicaId]] = set()
    previous_slot, said = inf, ""
    while True:
        view = await _look_again(admin)
        if (leader := view.leader) is not None:
            if leader.replica == target:
                return
            members = [info.replica for info in leader.members]
            if target not in members:
                named = ", ".join(map(str, members))
                raise _Impossible(f"replica {target} is not a member; the members are {named}")
            ballot = (leader.ballot_round, leader.ballot_replica)
            if problem := view.why_no_vote(target):
                if not asked and problem != said:
                    click.echo(f"gong: waiting, because {problem}", err=True)
                said = problem
            elif ballot not in asked:
                # Under load, even a target that keeps up has only what the leader had a moment ago.
                has_caught_up = view.statuses[target].chosen_upto >= previous_slot
                if has_caught_up and await _request(admin, leader, target):
                    asked.add(ballot)
            previous_slot = leader.chosen_upto
        await trio.sleep(_POLL_INTERVAL_S)


async def _request(
    admin: _Admin, leader: StatusReply, request: AddRequest | RemoveRequest | ReplicaId
) -> bool:
    """Send a request, and return whether the leader may have accepted it."""
    may_have_begun_earlier = admin.may_have_begun
    admin.may_have_begun = True  # the command may time out while it waits for the response
    reply = await request_change(Address.parse(leader.client_address), "", request)
    if reply is None or not reply.problem:
        return True
    admin.may_have_begun = may_have_begun_earlier
    if not admin.may_have_begun and LEADS_NOT not in reply.problem:
        raise _Impossible(reply.problem)  # another attempt would have no effect either
    return False


async def _look_again(admin: _Admin) -> View:
    """Like `look`, but tolerate an unreachable cluster once a change may have begun."""
    try:
        return await admin.look()
    except CannotConnect:
        if not admin.may_have_begun:
            raise
        return View((), {})


def _run(work: Callable[[_Admin], Awaitable[ExitCode]]) -> ExitCode:
    options = options_of(click.get_current_context())
    admin = _Admin(options.contact(), options.shard)

    async def within_time() -> ExitCode:
        with trio.move_on_after(options.timeout_s):
            return await work(admin)
        parts = [f"timed out after {options.timeout_s:g} s"]
        if problem := await diagnose(admin.contact):
            parts.append(problem)
        if admin.may_have_begun:
            parts.append("the change may still take effect, so check `gong admin status`")
        else:
            parts.append("nothing was changed" + ("" if problem else "; pass a longer --timeout"))
        click.echo(f"gong: unknown: {'; '.join(parts)}", err=True)
        return ExitCode.UNDECIDED

    try:
        return trio.run(within_time)
    except (CannotConnect, _Impossible) as error:
        click.echo(f"gong: not done: {error}", err=True)
        return ExitCode.NOT_VALID
