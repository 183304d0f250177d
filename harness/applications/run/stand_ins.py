"""Review what the stand-ins of a stack have received during the load."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

from gong.harness.applications.stack.stack import Stack
from gong.harness.applications.stack.stand_ins.recording import StandIn, records_in, remarks_in
from gong.harness.cluster.interface import Node
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import MissedIds, Remarks

_DAMAGED: Final = (OSError, ValueError)
"""A disk fault may damage the file of a stand-in. The clients' reads report that."""


def count_records(cluster: SystemCluster, stack: Stack) -> dict[str, int]:
    """Return the number of records of each stand-in so far, such as a mail to a new user."""
    counts = {}
    for role, _, node in _stand_ins(cluster, stack):
        with suppress(*_DAMAGED):
            counts[role] = len(records_in(node.data))
    return counts


def review_stand_ins(
    cluster: SystemCluster, stack: Stack, remarks: Remarks, *, after: Mapping[str, int]
) -> dict[str, MissedIds]:
    """Add the stand-ins' remarks. Return the records without an ID, apart from the first `after`."""
    missed_ids = {}
    for role, stand_in, node in _stand_ins(cluster, stack):
        if role not in after:
            continue
        with suppress(*_DAMAGED):
            remarks.hint(*(f"{role} {each}" for each in remarks_in(node.data)))
            records = records_in(node.data)[after[role] :]
            if missed := stand_in.without_id(records):
                text = f"{role} {stand_in.describe_missed(missed, total=len(records))}"
                missed_ids[role] = MissedIds(text, is_all=len(missed) == len(records))
    return missed_ids


def _stand_ins(cluster: SystemCluster, stack: Stack) -> Iterator[tuple[str, StandIn, Node]]:
    for role, part in stack._parts.items():  # noqa: SLF001
        if isinstance(part, StandIn):
            yield role, part, cluster.places[cluster.layout.roles[role][0] - 1]
