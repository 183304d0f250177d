"""Collect what has become of an adapter's nodes and clients at the end of a run."""

from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Ends, Remarks
from gong.harness.run.phases import half_open
from gong.harness.run.phases.adapter_clients import Clients
from gong.harness.run.topology import Topology


def collect_ends(
    cluster: SystemCluster,
    topology: Topology,
    remarks: Remarks,
    clients: Clients | None = None,
    *,
    has_loaded: bool = False,
) -> Ends:
    """Return the unexpected exits and the bugs in the adapter, and add the cluster's remarks."""
    cluster.check_alive()
    defects = [*cluster.defects, *(clients.defects if clients else ())]
    remarks.note(*cluster.restart_notes())
    remarks.hint(*cluster.forced_stops.values(), *cluster.start_hints, *cluster.unread_assertions())
    if cluster.sole_writer is not None and has_loaded:
        remarks.findings += cluster.sole_writer.findings()
    remarks.add_problems(cluster.hook_errors)  # --keep gives its verdict now
    return Ends(
        unexpected_ends=[*cluster.unexpected_ends, *cluster.system.complaints()],
        last_words=cluster.reported,
        launches=cluster.launches,
        with_unwatched_processes=cluster.with_unwatched_processes(),
        rivals=[*cluster.rivalries.found.values()],
        half_open=half_open.unnoticed(cluster),
        defects=list(dict.fromkeys(defects))[:3],  # clients repeat a bug with other values
        tracebacks=dict(clients.tracebacks) if clients else {},
        suspects=topology.unproven_nodes(cluster),
    )
