"""A run with an adapter: its phases from the modules `adapter_*`, and its end."""

from collections.abc import Sequence
from dataclasses import replace

from gong.harness.cluster.interface import MAIN
from gong.harness.run.phases import half_open
from gong.harness.run.phases.adapter_reads import AdapterReads
from gong.harness.run.phases.adapter_start import AdapterStart
from gong.harness.run.system_under_test import NodePlace


class AdapterRun(AdapterStart, AdapterReads):
    """The `SystemUnderTest` of an adapter."""

    def end(self) -> None:
        """Collect the unexpected server exits and the adapter bugs."""
        cluster, remarks = self.cluster, self._context.remarks
        cluster.check_alive()
        defects = [*cluster.defects, *(d for client in self._clients for d in client.defects)]
        self._ends = replace(
            self._ends,
            unexpected_ends=[*cluster.unexpected_ends, *self._system.complaints()],
            with_unwatched_processes=cluster.with_unwatched_processes(),
            rivals=[*cluster.rivalries.found.values()],
            half_open=half_open.unnoticed(cluster),
            defects=list(dict.fromkeys(defects))[:3],  # clients repeat a bug with other values
            tracebacks=dict(self._tracebacks),
        )
        remarks.notes += cluster.restart_notes()
        remarks.warnings += cluster.forced_stops.values()
        remarks.warnings += (*cluster.start_hints, *cluster.unread_assertions())
        if cluster.sole_writer is not None and self._regulars:
            remarks.warnings += cluster.sole_writer.hints()
        remarks.add_problems(cluster.hook_errors)  # --keep gives its verdict now

    def halt(self) -> None:
        """Kill the servers, unless they exist apart from the run."""
        if not self._system.implements("command"):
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
        if not self._system.implements("command"):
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
