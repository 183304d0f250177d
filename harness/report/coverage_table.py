"""Format the coverage of faults as the rows of a table, for the report and for the terminal."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from gong.harness.timeline.bands import nodes_text
from gong.harness.timeline.coverage import Coverage

COVERAGE_COLUMNS: Final = {
    "fault": False,
    "target": False,
    "at": True,
    "lasted": True,
    "hit leader": False,
    "new leader": False,
    "reads ok": True,
    "writes ok": True,
}
"""The headings for `coverage_row`, and whether each column holds numbers."""


def columns_for(faults: Sequence[Coverage]) -> dict[str, bool]:
    """Return `COVERAGE_COLUMNS`, without those about the leader if it was never known."""
    knows_leader = any(each.hit_leader is not None for each in faults)
    return {
        heading: is_number
        for heading, is_number in COVERAGE_COLUMNS.items()
        if knows_leader or "leader" not in heading
    }


def coverage_row(fault: Mapping[str, Any]) -> tuple[str, ...]:
    """Format the JSON form of a `Coverage` as the cells below `COVERAGE_COLUMNS`."""
    answers = {True: "yes", False: "no", None: "-"}
    return (
        fault.get("action") or fault["fault"],
        nodes_text(fault["nodes"]),
        f"{fault['start_s']:.1f} s",
        "to the end" if fault["seconds"] is None else f"{fault['seconds']:.1f} s",
        answers[fault["hit_leader"]],
        answers[fault["leader_changed"]],
        f"{fault['reads']:,}",
        f"{fault['writes']:,}",
    )
