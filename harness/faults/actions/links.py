"""Network faults: partitions, delays, resets, and packet loss, duplication and reordering."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import permutations
from random import Random
from typing import ClassVar, Final

import trio

from gong.harness.cluster.hooks import HookedNetwork
from gong.harness.cluster.network.interface import CLIENTS, Ability, Network, hits_of
from gong.harness.cluster.network.partitions import SHAPES, Cut, apart, cut_links
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.roles import layout_of
from gong.harness.faults.actions.partition_steps import describe_cuts
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Family, Fault, Need, Placement, Role
from gong.harness.formatting.plurals import count_of

SLOW_S: Final = 0.15
"""Half the election timeout of gong's replicas, and about a third of etcd's. Messages still arrive,
but timeouts become likely."""
JITTER_S: Final = 0.1
LAG_MAX_S: Final = 3.0
_LAG_STEP_S: Final = 0.04
"""A lag grows in steps that are much shorter than any election timeout."""
_CONNECTION_WAIT_S: Final = 2.0
"""How long a fault waits in a stack, whose services may open a connection for each request."""
_REQUEST_S: Final = 0.005
"""A new connection is hit at any moment within this time, during its first request."""
SHARE: Final = 0.2
"""The share of packets that are lost, duplicated or reordered. TCP still works at this rate, at a
tenth of its speed."""


def links_in_use(fault: Fault, cluster: ClusterControl) -> list[Cut]:
    """Return the fault's links in a stack, including those that only a connection has shown."""
    connected = getattr(cluster.network, "connected", ())
    links = (*fault.links, *(each for each in fault.possible_links if each in connected))
    finished = {
        node for link in links for node in link if node != CLIENTS and cluster.has_finished(node)
    }
    return [link for link in dict.fromkeys(links) if finished.isdisjoint(link)]


class Links(Fault):
    """The base class of network faults. By default, they change all links between nodes alike."""

    role, nodes_min = Role.BACKGROUND, 2
    affects, counts_traffic = "traffic", True
    family: Family = "network"
    marks_start = acts_on_links = True
    ability: ClassVar[Ability]
    """The ability that the network must have."""
    details: ClassVar[Mapping[str, object]] = {}

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "ability" in vars(cls) and "needs" not in vars(cls):
            cls.needs = (cls.ability,)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Change the links."""
        self._changed = _both_ways(links_in_use(self, cluster)) or [*permutations(cluster.nodes, 2)]
        await cluster.set_links(self._change_all, counts=self.ability)
        cluster.begin(*cluster.targets or _callers(self.links), details=self.details)

    def _change_all(self, network: Network) -> None:
        for link in self._changed:
            self._change(network, link)

    def _change(self, network: Network, link: Cut) -> None:
        raise NotImplementedError


class Partition(Links):
    """The base class of faults that cut links."""

    role, variant_of, family = Role.SPLIT, "partition", "partition"
    is_confined = True  # the progress check also looks at the links that were cut
    ability = Ability.CUT
    shapes: ClassVar[tuple[str, ...]]

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Cut the links of one shape."""
        if self.links:
            await self._cut_aimed_links(cluster, random)
            return
        shapes = [each for each in self.shapes if not cluster.leaves_out(f"partition-{each}")]
        shape = random.choice(shapes or self.shapes)
        target = cluster.host_of(cluster.targets[0]) if cluster.targets else None
        nodes = _nodes_to_split(shape, target, cluster, random)
        if len(nodes) == 2 and shape in {"ring", "bridge"}:  # these would cut no link
            shape = "one"
        if target is not None and target in nodes:
            cuts = _cuts_around(shape, target, nodes, random)
        elif shape == "clients":
            # Clients may send everything to a leader, and not notice another node's absence.
            cuts = SHAPES[shape]([*filter(cluster.leads, nodes)] or nodes, random)
        else:
            cuts = SHAPES[shape](nodes, random)
        hit = _worst_hit(cuts)
        if shape == "clients":
            cuts += apart(hit, [*{*cluster.nodes} - {*nodes}])
        elif target in hit and len(nodes) == 2 < len(cluster.nodes):
            hit = [node for node in hit if node == target]  # a primary and its standby
        elif shape == "half" and 2 * len(hit) < len(nodes):
            # The minority may lead other shards too, which fail over only if they lose it as well.
            spared = {*hit, *cluster.stats.replica_sets.routers}
            cuts = apart(hit, {*cluster.nodes} - spared)
        is_minority = len(hit) < len(nodes) and 2 * len(hit) < len(cluster.nodes)
        if shape in {"one", "half"} and is_minority:
            cluster.expect_failover(*hit)
        await cluster.set_links(partial(cut_links, cuts), counts=self.ability)
        if isinstance(cluster.network, HookedNetwork):
            cluster.stats.caveats["partition"] = (
                "gong cannot see the traffic of these servers, so it has not measured the effect "
                "of the adapter's `partition` hook"
            )
        cluster.begin(*hit, details=describe_cuts(cluster, shape, cuts))

    async def _cut_aimed_links(self, cluster: ClusterControl, random: Random) -> None:
        """Cut all links of one node, or of one pair of roles, or of one caller in that pair."""
        used = links_in_use(self, cluster)
        links = [link for link in used if self.shapes != ("clients",) or CLIENTS in link]
        if self.among or self.shapes == ("one",):
            linked = [node for node in cluster.nodes if any(node in link for link in links)]
            hit = [node for node in cluster.targets if node in linked] or random.sample(
                linked, min(1, len(linked))
            )
            links = [link for link in links if {*link} & {*hit}]
        else:
            hit, links = [], _some_links(links, cluster, random)
        if not links:
            cluster.stats.not_injected[self.name] = "its target has no such link"
            return
        cuts = _both_ways(links)
        if self.shapes == ("one-way",):
            cuts = random.choice((links, [(end, source) for source, end in links]))
        await cluster.set_links(partial(cut_links, cuts), counts=self.ability)
        cut = describe_cuts(cluster, "", cuts)["cut"]
        cluster.begin(*hit or _callers(links), details={"cut": cut})


def _nodes_to_split(
    shape: str, target: int | None, cluster: ClusterControl, random: Random
) -> list[int]:
    """Return the replicas. Routers are on the clients' side, and a majority is that of one shard."""
    declared = cluster.stats.replica_sets
    nodes = [node for node in cluster.nodes if node not in declared.routers]
    if declared.shards and shape in {"half", "ring", "bridge"}:
        member = target if target is not None and target in nodes else random.choice(nodes)
        replicas = declared.replicas(random.choice(declared.shards[member]))
        if len(replicas) > 2:
            return replicas
    return nodes if len(nodes) > 1 else cluster.nodes


def _some_links(links: Sequence[Cut], cluster: ClusterControl, random: Random) -> list[Cut]:
    """Choose one of the links, or all that connect the same two roles."""
    layout = layout_of(cluster.system, len(cluster.nodes))
    if not links:
        return []
    chosen = random.choice(links)
    if random.random() < 0.5:
        return [chosen]
    return [
        each for each in links if [*map(layout.role_of, each)] == [*map(layout.role_of, chosen)]
    ]


def _both_ways(links: Iterable[Cut]) -> list[Cut]:
    return list(dict.fromkeys(each for link in links for each in (link, (link[1], link[0]))))


def _callers(links: Iterable[Cut]) -> list[int]:
    """Return the nodes under which a report shows a fault of these links."""
    return sorted({end if source == CLIENTS else source for source, end in links})


class AnyPartition(Partition):
    """Partitions the nodes in a different shape each time."""

    name, shapes = "partition", tuple(shape for shape in SHAPES if shape != "clients")
    in_all = False  # `all` has each shape under its own name


class PartitionLeader(Partition):
    """Isolates the leader from the other nodes. Clients can still reach it."""

    shapes, role, needs = ("one",), Role.LEADER, (Need.LEADER, Ability.CUT)


class PartitionOne(Partition):
    """Isolates one node from the other nodes."""

    shapes, role = ("one",), Role.NODE
    placement = (Placement.ON_FOLLOWER,)


class PartitionHalf(Partition):
    """Splits the nodes into a majority and a minority."""

    shapes, nodes_min = ("half",), 4
    splits_replicas = True


class PartitionRing(Partition):
    """Lets each node reach a different majority."""

    shapes, role, nodes_min = ("ring",), Role.CLUSTER, 4
    splits_replicas = True


class PartitionBridge(Partition):
    """Splits the nodes into two groups, with one node that can reach both."""

    shapes, nodes_min = ("bridge",), 3
    splits_replicas = True


class PartitionStar(Partition):
    """Leaves only the links of one node, and isolates the leader, so that this node is elected."""

    nodes_min, splits_replicas = 3, True
    placement = (Placement.AFTER_CATCHING_UP,)
    in_all = is_confined = tests_failover = False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Cut all links that do not connect the target with a follower."""
        centre = cluster.host_of(
            cluster.targets[0] if cluster.targets else random.choice(cluster.nodes)
        )
        spared = (centre, *cluster.stats.replica_sets.routers)
        others = [node for node in cluster.nodes if node not in spared]
        cuts = [*permutations(others, 2), *apart([centre], [*filter(cluster.leads, others)])]
        cluster.expect_failover()
        await cluster.set_links(partial(cut_links, cuts), counts=self.ability)
        cluster.begin(*others, details=describe_cuts(cluster, "star", cuts))


class PartitionOneWay(Partition):
    """Lets one node send but not receive, or the reverse."""

    shapes = ("one-way",)


class PartitionClients(Partition):
    """Cuts the clients off from one node."""

    shapes, role, nodes_min = ("clients",), Role.CLUSTER, 1
    needs = (Need.CLIENT_LINKS, Ability.CUT)
    tests_failover = False


def _cuts_around(shape: str, node: int, nodes: Sequence[int], random: Random) -> list[Cut]:
    """Return the cuts of a shape in which `node` is among the nodes that are hit worst."""
    cuts = SHAPES[shape](nodes, random)
    hit = _worst_hit(cuts)
    swapped = {hit[0]: node, node: hit[0]} if hit else {}
    return sorted((swapped.get(source, source), swapped.get(end, end)) for source, end in cuts)


def _worst_hit(cuts: Sequence[Cut]) -> list[int]:
    """Return the nodes that lose the most links, such as the smaller side of a partition."""
    lost = Counter(end for cut in cuts for end in cut if end != CLIENTS)
    return sorted(node for node, links in lost.items() if links == max(lost.values()))


class Slow(Links):
    """Delays the traffic on all links between nodes by 150 to 250 ms."""

    ability = Ability.SLOW
    placement = (Placement.BEFORE_FAILOVER,)  # it keeps requests at every stage of replication
    details: ClassVar = {"delay_ms": SLOW_S * 1000, "jitter_ms": JITTER_S * 1000}

    def _change(self, network: Network, link: Cut) -> None:
        network.slow(*link, delay_s=SLOW_S, jitter_s=JITTER_S)


class Lag(Links):
    """Delays what one node receives from the others, by a time that grows to 3 s.

    Heartbeats keep arriving, so the node starts no election, and the others serve at full speed.
    The node falls behind, and resends the requests whose responses are late.
    """

    ability = Ability.SLOW
    placement = (Placement.LONG_BEFORE,)
    tests_failover = False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Let the target, by default a follower, fall behind."""
        nodes = self.among or _callers(self.links) or cluster.nodes
        shuffled = random.sample(nodes, len(nodes))
        follower = min(shuffled, key=cluster.leads)
        self._nodes = cluster.targets = [*map(cluster.host_of, cluster.targets)] or [follower]
        self._began, self._growing = trio.current_time(), trio.CancelScope()
        await super().inject(cluster, random)
        cluster.background.start_soon(self._grow, cluster)

    async def heal(self, cluster: ClusterControl) -> None:
        """Stop the growth, which in a strategy would outlast the step."""
        self._growing.cancel()

    async def _grow(self, cluster: ClusterControl) -> None:
        with self._growing:
            while trio.current_time() < self._began + LAG_MAX_S:
                await trio.sleep(_LAG_STEP_S)
                if not self._growing.cancel_called:
                    self._change_all(cluster.network)

    def _change(self, network: Network, link: Cut) -> None:
        if link[1] in self._nodes:
            network.slow(*link, delay_s=min(trio.current_time() - self._began, LAG_MAX_S))


class Break(Links):
    """Resets all open connections, including those of clients. New connections succeed."""

    ability = Ability.BREAK
    # Otherwise the kernel would deliver what nodes had sent before they were killed, and that would
    # tell the old leader about its successor.
    placement = (Placement.END_OF_PARTITION,)
    nodes_min = 1

    async def wait(self, cluster: ClusterControl) -> None:
        """Wait until many operations are in flight, so that clients retry."""
        await cluster.wait_in_flight()

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Reset the connections. That leaves no lasting state in the links."""
        await cluster.set_links(None, counts=self.ability)
        nodes, network = cluster.nodes, cluster.network
        links = links_in_use(self, cluster) or (
            *permutations(nodes, 2),
            *((CLIENTS, node) for node in nodes),
        )
        hits = hits_of(network, self.ability)

        def reset() -> int:
            for link in links:
                network.break_connections(*link)
            return hits_of(network, self.ability) - hits

        await _hit_connections(cluster, random, reset, may_wait=bool(self.links))
        cluster.begin(*_callers(self.links))


class HalfOpen(Links):
    """Lets open connections die in silence, as when a NAT forgets them. New connections succeed.

    While the fault lasts, all their packets are dropped. Afterwards, an end that sends data or a
    keepalive probe gets a reset, and an end that only reads learns nothing.
    """

    ability = Ability.BREAK
    needs = (Need.VIRTUAL_TIME, Ability.CUT, Ability.BREAK)
    placement = (Placement.OWN_RUNS,)
    affects, tests_failover = "connections", False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Hit the fault's links in a stack, and otherwise those between one node and its peers.

        gong's own clients are spared, because their timeouts say nothing about the system.
        """
        if self.links:
            links = [link for link in links_in_use(self, cluster) if CLIENTS not in link]
            hit = _callers(links)
        else:
            hit = [*map(cluster.host_of, cluster.targets[:1])] or [random.choice(cluster.nodes)]
            links = [(hit[0], peer) for peer in cluster.nodes if peer != hit[0]]
        if not links:
            cluster.stats.not_injected[self.name] = "it spares the connections of gong's clients"
            return
        count = await _hit_connections(
            cluster, random, partial(cluster.silence, links), may_wait=bool(self.links)
        )
        event = f"{count_of(count, 'connection')} died without a FIN or a reset"
        cluster.begin(*hit, details={"event": event})
        cluster.count_effect(count)


async def _hit_connections(
    cluster: ClusterControl, random: Random, hit: Callable[[], int], *, may_wait: bool
) -> int:
    """Return the number of connections that `hit` has found. If there is none, wait for one."""
    deadline = min(trio.current_time() + _CONNECTION_WAIT_S, cluster.deadline)
    while not (count := hit()) and may_wait and trio.current_time() < deadline:
        with trio.move_on_at(deadline):
            if isinstance(cluster.network, Proxies):
                await cluster.network.wait_connection()
            await trio.sleep(random.uniform(0, _REQUEST_S))
    return count


class _Packets(Links):
    shares: ClassVar[dict[str, float]]

    def _change(self, network: Network, link: Cut) -> None:
        network.disturb(link[0], link[1], **self.shares)


class Lose(_Packets):
    """Drops a fifth of the packets."""

    ability = Ability.LOSE
    shares: ClassVar = {"lose": SHARE}
    details = shares


class Duplicate(_Packets):
    """Delivers a fifth of the packets twice."""

    ability = Ability.DUPLICATE
    shares: ClassVar = {"duplicate": SHARE}
    details = shares


class Reorder(_Packets):
    """Delays a fifth of the packets so that later ones overtake them."""

    ability = Ability.REORDER
    shares: ClassVar = {"reorder": SHARE}
    details = shares
