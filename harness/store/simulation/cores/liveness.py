"""The liveness phase: heal only a quorum, and require all pending operations to finish.

A cluster without a quorum of intact disks is allowed to stay unavailable. A cluster with a quorum
of healthy replicas, reliable links and accurate clocks must make progress.
"""

from collections.abc import Callable
from typing import Final

from gong.harness.simulation.programs.rates import SECOND
from gong.harness.store.simulation.cores.cluster import Cluster
from gong.harness.store.simulation.cores.faults import Faults
from gong.harness.store.simulation.faults.members import lacks
from gong.harness.store.simulation.judging.outcome import FailureKind
from gong.harness.store.simulation.worlds.world import Host
from gong.node.types import ReplicaId

BOUND: Final = 20 * SECOND
"""The time limit. An election and a client's attempt take 0.3 s each, so this allows dozens."""

_TRANSFERS: Final = 4
"""A replica may have to finish an old snapshot, and then fetch a newer one over a busy link."""


def play_liveness_phase(cluster: Cluster, faults: Faults) -> None:
    """Heal a quorum, give each idle client a final read, and wait for all operations."""
    clients = cluster.simulated_clients
    clients.is_closed = True
    faults.end()
    quorum = _start_quorum(cluster, faults.configurations)
    if quorum is None:
        cluster.is_unavailable = True
        return
    _send_off(cluster, [member for member in cluster.members if member not in quorum])
    for client in clients.clients.values():
        if not client.is_crashed:
            client.is_patient = True
            if client.pending is None:
                clients.ask(client, clients.last_work(client))
    _wait(cluster, lambda: not clients.has_pending)
    if cluster.failure is None and clients.has_pending:
        _blame(cluster, quorum)
    orders = cluster.orders
    if cluster.failure is None and orders is not None:
        # An executed operation may have a predecessor that another shard is about to execute.
        cluster.loop.run_until(
            cluster.loop.now + BOUND,
            unless=lambda: cluster.failure is not None or orders.gap is None,
        )
    if cluster.failure is None and cluster.effects["slow-chunk"]:
        _await_transfers(cluster, quorum)


def _wait(cluster: Cluster, is_done: Callable[[], bool]) -> None:
    """Run until `is_done`, for at most `BOUND` and the time of a few slow transfers."""
    begun, allowed = cluster.loop.now, -1
    while allowed < cluster.transfer_time:  # the first transfer may begin only now
        allowed = cluster.transfer_time
        cluster.loop.run_until(
            begun + BOUND + _TRANSFERS * allowed,
            unless=lambda: cluster.failure is not None or is_done(),
        )


def _await_transfers(cluster: Cluster, quorum: list[ReplicaId]) -> None:
    """Require the healed members to catch up. Clients do not notice if one of them never does."""

    def executed(member: ReplicaId) -> int:
        machine = cluster.replicas[member].machine
        return 0 if machine is None else machine.executed_upto

    goals: dict[ReplicaId, int] = {}
    for group in cluster.groups:
        members = [member for member in quorum if member in group.invariants.newest]
        goals |= dict.fromkeys(members, max(map(executed, members), default=0))

    def lagging() -> list[ReplicaId]:
        return [m for m, goal in goals.items() if cluster.is_up(m) and executed(m) < goal]

    _wait(cluster, lambda: not lagging())
    if cluster.failure is None and (stuck := lagging()):
        cluster.fail(
            FailureKind.LIVENESS,
            "never catches up",
            f"replica {stuck[0]} has executed only {executed(stuck[0])} of {goals[stuck[0]]} "
            "slots, although there was time for several snapshot transfers",
        )


def _start_quorum(
    cluster: Cluster, configurations: list[tuple[ReplicaId, ...]]
) -> list[ReplicaId] | None:
    """Start a majority of each shard's members, or return None if that is impossible.

    During a membership change, each configuration needs a majority. The quorum is drawn at
    random, so that it does not always include the previous leader.
    """
    first = cluster.groups[0].members
    if cluster.world.is_founded and not cluster.is_bootstrapped:
        # Bootstrapping needs all members.
        for member in first:
            cluster.start(member)
        return list(first) if all(cluster.replicas[m].is_up for m in first) else None
    quorum: list[ReplicaId] = []
    for member in cluster.draws.stream("quorum").shuffled(cluster.members):
        if cluster.group_of(member).atlas.is_gone(member):
            continue  # it may be up, but would not start again
        if not any(lacks(members, quorum) and member in members for members in configurations):
            continue
        cluster.start(member)
        if cluster.replicas[member].is_up:
            quorum.append(member)
        if not any(lacks(members, quorum) for members in configurations):
            return quorum
    return None


def _send_off(cluster: Cluster, rest: list[ReplicaId]) -> None:
    """Make the other replicas deaf, mute or frozen, none of which may prevent progress."""
    others: list[Host] = [*cluster.members, *cluster.simulated_clients.clients]
    for member in rest:
        cluster.note(f"replica {member}", cluster.world.rest)
        cut: list[tuple[Host, Host]]
        match cluster.world.rest:
            case "deaf":
                cut = [(other, member) for other in others if other != member]
                cluster.start(member)
            case "mute":
                cut = [(member, other) for other in others if other != member]
                cluster.start(member)
            case _:
                cluster.replicas[member].freeze()
                continue
        cluster.links.cut(-member, "rest", cut)


def _blame(cluster: Cluster, quorum: list[ReplicaId]) -> None:
    stuck = [
        c for c in cluster.simulated_clients.clients.values() if c.pending and not c.is_crashed
    ]
    states = ", ".join(
        f"{member} {status.role.value} of {status.ballot} at slot {status.chosen_upto}"
        for member in sorted(quorum)
        if (status := cluster.status(member)) is not None
    )
    cluster.fail(
        FailureKind.LIVENESS,
        "stuck",
        f"{len(stuck)} clients are still waiting {BOUND // SECOND} s after a quorum was "
        f"healed (replicas {states}); client {stuck[0].number} is waiting for "
        f"{stuck[0].pending}",
    )
