"""Decide before a run whether an adapter can run on the given hosts, and with which faults."""

import trio

from gong.harness.cluster.hosts.network import NO_CLIENT_LINKS, open_hosts
from gong.harness.cluster.hosts.shell import HostError
from gong.harness.cluster.hosts.transport import HostName, Transport
from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import Ability
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.fault import Lacks, Need


def count_nodes(system: System, hosts: int, nodes: int | None) -> int:
    """Return the number of nodes. Raises InputError if the adapter cannot use that many hosts."""
    if not system.implements("command"):
        raise InputError("the adapter has no `command`, so gong has no server to start on a host")
    if system.implements("streams") or system.implements("network"):
        raise InputError("this system exchanges its messages through gong, so it runs only locally")
    if not system.runs_remotely:
        raise InputError(
            "this adapter prepares its servers with programs on this machine, so it runs only "
            "locally"
        )
    if not hosts:
        raise InputError("expected at least one host")
    if nodes is None and system.nodes == 1 and hosts > 1:
        # Unrelated servers would look like a cluster that loses writes.
        raise InputError(f"the adapter runs a single node, so expected one host, but got {hosts}")
    if nodes not in (None, hosts):
        raise InputError(f"expected one host for each of the {nodes} nodes, but got {hosts}")
    return hosts


def lacks_of_hosts(hosts: tuple[HostName, ...], transport: Transport, *, wants_cuts: bool) -> Lacks:
    """Connect to the hosts, and return what they cannot provide for faults. Raises InputError."""

    async def why_no_cuts() -> str:
        async with open_hosts(hosts, transport, wants_cuts=wants_cuts) as network:
            return network.why_no_cuts

    provided = {Need.LEADER, Need.KILL, Need.PAUSE, Need.CHILDREN}
    reason = "on other hosts, gong injects only kills, pauses and partitions; run without --hosts"
    lacks = {need: reason for need in (*Need, *Ability) if need not in provided}
    lacks[Need.CLIENT_LINKS] = NO_CLIENT_LINKS
    with as_input_error(HostError):
        lacks[Ability.CUT] = trio.run(why_no_cuts)
    return {need: why for need, why in lacks.items() if why}
