"""Say which families of faults a shrunk run has, and mark the run with them."""

from pathlib import Path

from msgspec.structs import replace

from gong.harness.diagnosis.families import families_in
from gong.harness.diagnosis.fingerprint import Fingerprint
from gong.harness.diagnosis.next_step import to_check
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.attempts import read_history


def mark_as_smallest(run: Path, original: Fingerprint, *, is_minimal: bool) -> Fingerprint:
    """Complete the result of a shrunk run, and return its fingerprint.

    `is_minimal` says that it did not fail without any one of its kinds of fault, so that it needs them.
    """
    directory = RunDirectory(run)
    result = directory.read_result()
    assert result.fingerprint is not None
    found = result.fingerprint.shaped_like(original)
    if is_minimal:
        needs = families_in(read_history(run))
        found = found._replace(signature=replace(found.signature, needs=needs))
    directory.write_result(replace(result, signature=found.signature, next=to_check(run)))
    return found
