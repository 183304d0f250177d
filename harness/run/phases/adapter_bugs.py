"""Notice a bug in the adapter or the workload during the load. The run can then no longer pass, so it ends."""

from collections.abc import Iterable

from gong.harness.cluster.clients import Client
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.checks.mistakes import missing_return
from gong.harness.run.observations import ClientOutline, Progress
from gong.harness.run.topology import Topology
from gong.history import Ok, Response


class Bugs:
    """Looks for the bugs that the adapter's methods and its clients have shown."""

    def __init__(
        self,
        cluster: SystemCluster,
        topology: Topology,
        outline: ClientOutline,
        reads: Iterable[str],
        progress: Progress,
    ) -> None:
        """`reads` are the operations that must return a result."""
        self._cluster, self._owner, self._outline = cluster, topology.terms.client, outline
        self._unanswered = set(reads)
        self._progress = progress

    def after(self, client: Client, f: str, response: Response) -> str | None:
        """Describe the first bug, if there is one once this response has arrived."""
        if f in self._unanswered and isinstance(response, Ok):
            self._unanswered.remove(f)
            if response.value is None and (problem := missing_return(f, self._outline)):
                client.defects.append(problem)
        if defects := client.defects or self._cluster.defects:
            return f"the {self._owner} has a bug: {defects[0]}"
        return self._progress.mistake
