"""Create the clients of an adapter for the phases of one load."""

from collections.abc import Sequence
from typing import Final

from gong.harness.cluster.clients import Client
from gong.harness.cluster.interface import Node
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.planning.options import RunOptions
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.timeline.client_errors import Tracebacks
from gong.harness.workloads.per_client import STANDBYS_PER_NODE

UNUSED_PROCESS: Final = 2**31 - 1
"""A process number that no client has."""


def concurrency_of(options: RunOptions) -> int:
    """Return the number of clients: the regular ones, and each node's standbys and final reader."""
    return options.clients + options.nodes * (STANDBYS_PER_NODE + 1)


class Clients:
    """Numbers the clients, and collects the bugs that they meet. The caller closes each client."""

    def __init__(
        self,
        cluster: SystemCluster,
        context: RunContext,
        topology: Topology,
        processes: range | None = None,
    ) -> None:
        """Several loads on one cluster start their `processes` apart."""
        self.tracebacks: Final = Tracebacks()
        self.system: Final = cluster.system
        self._cluster, self._recorder = cluster, context.recorder
        self._processes = processes or range(concurrency_of(context.options))
        workload = context.test.own_workload
        has_model = workload is None or workload.model is not None
        self._converts = not has_model and topology.waits_for_quiet(workload)
        self._created: list[Client] = []

    def create(self, number: int, place: Node | None = None) -> Client:
        """Return a client of this node. By default, the clients are spread over the nodes."""
        places = self._cluster.client_places
        client = Client(
            self.system,
            place or places[number % len(places)],
            self._recorder,
            number=self._processes[number],
            concurrency=self._processes.stop,
            converts=self._converts,
        )
        client.tracebacks = self.tracebacks
        self._created.append(client)
        return client

    @property
    def defects(self) -> Sequence[str]:
        """The bugs in the adapter that the clients have met."""
        return [each for client in self._created for each in client.defects]
