"""What each `SystemUnderTest` with a `SystemCluster` offers, whatever its phases are."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Final

from gong.harness.cluster.interface import MAIN
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.faults.cues import Cues
from gong.harness.faults.interface import ClientBarrier
from gong.harness.run.observations import Ends, Observed
from gong.harness.run.phases.control import LoadControl
from gong.harness.run.phases.final_reader import FinalReader
from gong.harness.run.phases.leaders import note_replicas, record_shards, recording_leaders
from gong.harness.run.phases.results import Results
from gong.harness.run.system_under_test import NodePlace, RunContext


class ClusterRun:
    """The nodes of one run, and the results of its phases. It calls no phase itself."""

    def __init__(self, cluster: SystemCluster, context: RunContext) -> None:
        self.cluster, self.cues = cluster, Cues()
        self.control: Final = LoadControl(context.progress, rate=context.options.rate)
        self.context: Final = context
        self.reader: Final = FinalReader(self.control, context.random)
        self.results: Final = Results(
            ends=Ends(last_words=cluster.reported, launches=cluster.launches)
        )

    def observed(self) -> Observed:
        """Return the results of the phases, as far as they have come."""
        return Observed(
            start=self.results.started,
            load=self.results.loaded,
            healing=self.results.healed,
            final_reads=self.reader.result,
            ends=self.results.ends,
        )

    @property
    def barrier(self) -> ClientBarrier:
        """The barrier with which a fault makes clients send their requests at the same time."""
        return self.control.gate

    def stop_loading(self) -> None:
        """Stop sending new requests."""
        self.control.stop.set()

    @asynccontextmanager
    async def watched(self) -> AsyncIterator[None]:
        """Record the changes of leader during the block, and then the shards of its keys."""
        await note_replicas(self.cluster, self.context)
        async with recording_leaders(self.cluster, self.context):
            yield
        await record_shards(self.cluster, self.context)

    def halt(self) -> None:
        """Kill the servers, unless they exist apart from the run."""
        if not self.cluster.system.implements("command"):
            return
        self.cluster.check_alive()
        running = [node for node in self.cluster.nodes if self.cluster.is_up(node)]
        for node in running:
            self.cluster.pause(node)  # so that no node reacts to the end of another
        for node in running:
            self.cluster.kill(node)

    def places(self) -> Sequence[NodePlace]:
        """Return where each node is, with the address that clients use."""
        cluster = self.cluster
        if not cluster.system.implements("command"):
            return [NodePlace(name=node.name) for node in cluster.places]
        return [
            NodePlace(
                name=node.name,
                address=node.address() if (node.number, MAIN) in cluster.ports else "has no port",
                data=cluster.data(node),
                log=str(cluster.logs / f"{node.name}.log"),
                processes=cluster.processes(node.number),
            )
            for node in cluster.client_places
        ]
