"""Shrinking does not exchange one failure for another, and its result can pass."""

import msgspec
import pytest

from gong.findings import Finding
from gong.harness.faults.plan import PlannedFault
from gong.harness.planning.options import RunOptions
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import CHANGES, Changes, as_shrunk
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.attempts import read_failure


@pytest.mark.parametrize(("other", "expected"), [("paid", True), ("in stock", False), ("", True)])
def test_failures_of_one_kind_differ_if_their_subjects_are_known_to(tmp_path, other, expected):
    def failure(subject):
        found = Finding(level="failure", kind="broken assertion", subject=subject)
        RunDirectory(tmp_path).write_result(RunResult(outcome="failed", findings=[found]))
        return read_failure(tmp_path)

    assert failure("paid").fails_like(failure(other)) == expected


@pytest.mark.parametrize(
    ("changes", "owed"),
    [
        (Changes(faults=()), ("kill", "pause")),
        (Changes(faults=(), shrunk_from="2 faults"), ()),
        (Changes(load_s=2, shrunk_from="2 faults"), ("kill",)),
    ],
)
def test_a_shrunk_run_owes_only_the_faults_that_it_has_kept(tmp_path, changes, owed):
    options = RunOptions(out=tmp_path, faults=("kill", "pause"))
    run = RunDirectory.create(options)
    starts = {"kill": 1, "pause": 3}
    run.write_plan(tuple(PlannedFault(kind=k, start_s=s, length_s=1) for k, s in starts.items()))
    (run.path / CHANGES).parent.mkdir()
    (run.path / CHANGES).write_bytes(msgspec.json.encode(changes))
    assert as_shrunk(options, run).named_faults == owed
