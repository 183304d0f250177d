"""Repeat the outages from which a service never had to recover, because gong restarted it later.

A worker that never reconnects to its queue would otherwise pass whenever a later fault killed it.
Only what the run has already done to a link is done again.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import trio

from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.roles import Layout, Link
from gong.harness.errors import StartError
from gong.harness.faults.interface import Cluster
from gong.harness.faults.traits import Need, Traits
from gong.harness.run.phases.adapter_healing import wait_healthy
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.timeline.faults import Fault, faults_of
from gong.harness.workloads import Workload
from gong.history import load
from gong.history.analysis import NS_PER_S

_RESTARTING: Final = frozenset({Need.KILL, Need.TERMINATE, Need.DISK})
_LENGTH_MAX_S: Final = 10.0


@dataclass(slots=True)
class Outages:
    """What to do again. The numbers are seconds."""

    paused: dict[int, float] = field(default_factory=dict)
    cut: dict[Link, float] = field(default_factory=dict)
    reset: dict[Link, float] = field(default_factory=dict)
    killed: dict[int, float] = field(default_factory=dict)

    def describe(self, layout: Layout) -> str:
        """List the outages, or return "" if there are none."""

        def name(hit: int | Link) -> str:
            return (
                layout.names[hit - 1]
                if isinstance(hit, int)
                else "-".join(map(layout.role_of, hit))
            )

        parts = {
            "paused": self.paused,
            "cut": self.cut,
            "reset": self.reset,
            "restarted": self.killed,
        }
        named = {verb: dict.fromkeys(map(name, hit)) for verb, hit in parts.items() if hit}  # type: ignore[call-overload]
        return "; ".join(f"{verb} {', '.join(names)}" for verb, names in named.items())

    async def repeat(self, cluster: Cluster) -> None:
        """Cause the outages in a healed cluster, and end them. Raises StartError."""
        network = cluster.network
        assert network is not None
        for node in filter(cluster.is_up, self.paused):
            cluster.pause(node)
        for link in self.cut:
            network.cut(*link)
            network.cut(*reversed(link))
        await trio.sleep(max((*self.paused.values(), *self.cut.values()), default=0))
        for node in self.paused:
            cluster.resume(node)
        if self.cut:
            network.heal()
        for link in self.reset:
            network.break_connections(*link)
        for node in filter(cluster.is_up, self.killed):
            cluster.kill(node)
            await cluster.settle()
            await trio.sleep(self.killed[node])
            await cluster.start(node)


def masked_outages(
    layout: Layout,
    faults: Sequence[Fault],
    traits: Mapping[str, Traits | type[Traits]],
    connected: Iterable[Link] = (),
) -> Outages:
    """Return the outages of each link that came before a fault that may have restarted its caller."""
    outages, names = Outages(), layout.names
    restarts = [each for each in faults if _RESTARTING & {*traits.get(each.name, Traits).needs}]
    # A role comes before those that it calls, so that no restart masks a repeated outage.
    order = [node for stage in layout.stages for role in stage for node in layout.roles[role]]
    for link in sorted({*layout.links, *connected}, key=lambda link: (-order.index(link[1]), link)):
        source, target = link
        if source == CLIENTS:
            continue
        caller, callee = names[source - 1], names[target - 1]
        last = max((each.start for each in restarts if caller in each.nodes), default=0)
        for fault in sorted(faults, key=lambda each: each.end - each.start):  # the longest wins
            if fault.start >= last:
                continue
            kind = traits.get(fault.name, Traits)
            seconds = min((fault.end - fault.start) / NS_PER_S, _LENGTH_MAX_S)
            is_of_callee = callee in fault.nodes and caller not in fault.nodes
            is_aimed = link in (*kind.links, *kind.possible_links)
            if is_of_callee and fault.is_crash:
                outages.killed[target] = seconds
            elif is_of_callee and fault.is_pause:
                outages.paused[target] = seconds
            elif f"{caller}→{callee}" in fault.value.get("cut", ()):
                outages.cut[link] = seconds
            elif Ability.BREAK in kind.needs and is_aimed and caller in fault.nodes:
                outages.reset[link] = 0
    return outages


async def repeat_masked_outages(
    cluster: SystemCluster, context: RunContext, topology: Topology, workload: Workload
) -> str | None:
    """Repeat the masked outages of the run so far. Return the problem if a node does not come back."""
    layout, network = cluster.layout, cluster.network
    faults = faults_of(load(context.directory.history))
    stored = network.connected & {*layout.possible_links} if isinstance(network, Proxies) else ()
    outages = masked_outages(layout, faults, context.fault_stats.traits, stored)
    if not (described := outages.describe(layout)):
        return None
    context.recorder.annotate("nemesis", "repeat-outages", {"outages": described})
    context.remarks.note(
        "A restart can hide that a service never reconnects, so gong repeated these outages "
        f"after healing: {described}."
    )
    try:
        await outages.repeat(cluster)
    except StartError as error:
        return str(error)
    return await wait_healthy(cluster, context, topology, workload)
