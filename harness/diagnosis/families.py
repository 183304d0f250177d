"""Name the family of each action of a run's faults. One drill may cut links, kill and fail a disk."""

from typing import Final

from gong.harness.faults.record import AUDIT
from gong.harness.timeline.bands import Band
from gong.harness.timeline.declared import declared_by, family_of, is_crash, is_pause
from gong.harness.timeline.faults import annotations_of
from gong.history import History

CRASH, POWER_CUT, DISK_FAULT = "a crash", "a power cut", "a disk fault"
_AT_CRASH_POINTS: Final = {"kill": CRASH, "power": POWER_CUT, "torn": POWER_CUT}
"""By the first word with which gong records an action at a crash point. The others fail the disk."""


def families_in(history: History) -> tuple[str, ...]:
    """Return the families of the faults of a run, as `Signature.needs` lists them."""
    actions = (each for each in annotations_of(history).bands if each.kind != AUDIT)
    return tuple(sorted({*map(family_of_action, actions)}))


def family_of_action(band: Band) -> str:
    """Return the words for one action of a fault, such as "a partition"."""
    value = band.value
    if point := value.get("crash_point"):
        return _AT_CRASH_POINTS.get(str(point).partition(" ")[0], DISK_FAULT)
    if "files_with_lost_data" in band.results:
        return POWER_CUT
    # A fault at a call chooses its action, and a storm has the actions of other faults.
    is_action = band.kind != band.fault.partition(":")[0] and ("ids" in value or "is_part" in value)
    family = family_of(band.kind) if is_action else declared_by(band.fault, value).family
    if is_crash(band.kind, value) or (is_action and family == "crash"):
        return CRASH
    if is_pause(band.kind, value) or (is_action and family == "pause"):
        return "a pause"
    if "cut" in value:
        return "a partition"
    if "ids" in value or family in {"", "other"}:
        return band.kind
    return f"a {family} fault"
