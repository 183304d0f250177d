"""Choose the clients for the final reads of an adapter's nodes, and read one node with them."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.phases.adapter_clients import Clients, concurrency_of
from gong.harness.run.phases.final_reader import FinalReader
from gong.harness.run.phases.responses import Responses
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.workloads import Played, Workload

LIMITED_PAUSE_S: Final = 1.0
"""The pause after a refusal by a system that may limit its rate. Most such limits are per second."""
_READ_S: Final = 0.1
"""The additional time for each final read. It is a guess; most reads take about 1 ms."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Readers:
    """One client for each node that is read, and what it may expect of that node."""

    clients: Sequence[Client]
    limit_s: float
    """The time in which a node has to serve all reads."""
    patience_s: float
    """For how long data may be missing, apart from the time for which clients back off."""
    has_secondaries: Callable[[], bool]
    """Says whether some node may refuse reads by design. The reads themselves may show that."""
    blamed: Callable[[Client], str]
    """Names the node that has not served a client."""

    @property
    def have_defects(self) -> bool:
        """Whether a client has met a bug in the adapter, for which the nodes are not to blame."""
        return any(client.defects for client in self.clients)


def choose_readers(
    cluster: SystemCluster,
    context: RunContext,
    topology: Topology,
    clients: Clients,
    service: Service,
    *,
    keys: int,
) -> Readers:
    """Return the readers for a load that has used so many keys."""
    places, serving_s = (
        topology.final_places(cluster),
        topology.heal_limits(cluster.system).serving_s,
    )
    first = concurrency_of(context.options) - len(places)
    return Readers(
        clients=[clients.create(first + number, place) for number, place in enumerate(places)],
        limit_s=serving_s + context.fault_stats.backoff_s + keys * _READ_S,
        patience_s=max(serving_s, cluster.system.settle_s),
        has_secondaries=partial(topology.has_secondaries, service, len(places)),
        blamed=topology.blamed,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeReads:
    """The final reads of one node."""

    workload: Workload
    keys: Sequence[object]
    held: Mapping[int, Sequence[object]]
    """The keys of each node, if the system has shards."""
    write_once: Collection[object]
    helpers: Sequence[Client]
    """There are many write-once keys, so the node's clients of the load share them."""
    responses: Responses
    reader: FinalReader

    def with_keys(self, clients: Sequence[Client]) -> list[Client]:
        """Leave out the clients of the nodes that hold none of the keys."""
        return [each for each in clients if self._keys_of(each) or not self.keys]

    async def read(self, client: Client, *, counts_retries: bool = True) -> Played:
        """Read each key of a client's node once."""
        keys, final = self._keys_of(client), self.workload.final
        busy = [key for key in keys if key not in self.write_once]
        once = [key for key in keys if key in self.write_once]
        play = partial(self.reader.play, counts_retries=counts_retries)
        worker = partial(self.responses.worker, is_final=True)
        async with closing_all([client]):
            played = await play(final(busy), worker(client))
        if not once or played.ok < played.failed + played.unknown:
            return played
        async with closing_all(sharing := self._sharing_with(client)):
            return await play(final(once), *map(worker, sharing))

    def _keys_of(self, client: Client) -> Sequence[object]:
        return self.held.get(client.node.number, self.keys)

    def _sharing_with(self, client: Client) -> list[Client]:
        """Return the clients that share a client's reads. Together they would exceed a rate limit."""
        helpers = self.helpers if client.pause_s < LIMITED_PAUSE_S else ()
        return [each for each in helpers if each.node.number == client.node.number] or [client]
