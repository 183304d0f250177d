"""Say which families of faults a shrunk run has, and mark the run with them."""

from pathlib import Path

from msgspec.structs import replace

from gong.harness.diagnosis.fingerprint import Fingerprint
from gong.harness.diagnosis.next_step import to_check
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.attempts import read_history
from gong.harness.timeline.faults import Fault, separate_faults


def mark_as_smallest(run: Path, original: Fingerprint, *, is_minimal: bool) -> Fingerprint:
    """Complete the result of a shrunk run, and return its fingerprint.

    `is_minimal` says that it did not fail without any one of its faults, so that it needs them.
    """
    directory = RunDirectory(run)
    result = directory.read_result()
    assert result.fingerprint is not None
    found = result.fingerprint.shaped_like(original)
    if is_minimal:
        needs = sorted({*map(_family, separate_faults(read_history(run)))})
        found = found._replace(signature=replace(found.signature, needs=tuple(needs)))
    directory.write_result(replace(result, signature=found.signature, next=to_check(run)))
    return found


def _family(fault: Fault) -> str:
    if fault.has_lost_data is not None:
        return "a power cut"
    if fault.kills:
        return "a crash"
    if fault.is_pause or fault.stops_caller:
        return "a pause"
    if fault.cut is not None:
        return "a partition"
    # An action within a larger fault, such as a storm, has only the family of the whole.
    family = "" if fault.action or fault.value.get("is_part") else fault.declared.family
    return f"a {family} fault" if family else fault.exact_name
