"""What a run adds to the verdict on its history."""

from dataclasses import replace
from itertools import count

import pytest

from gong.harness.run.stored.changes import CHANGES
from gong.harness.run.stored.directory import RunDirectory
from gong.history import Recorder
from tests.support.harness.ended_runs import OPTIONS, PUT, observed, write
from tests.support.harness.prepared import result_of_run

pytestmark = pytest.mark.medium


def test_an_accepted_reason_hides_no_other_doubt(tmp_path):
    run = RunDirectory.create(replace(OPTIONS, out=tmp_path))
    with Recorder(run.history, count(0, 10**6).__next__, header={"model": "counter"}) as recorder:
        for key in "x", "x", None:
            recorder.ok(recorder.invoke(0, "add", 1, key=key), 5)
        recorder.ok(recorder.invoke(0, "read", key="x"), 2)

    def outcome(*known):
        # The options ask for the operations of another workload.
        options = replace(OPTIONS, known_failure=("no success", *known))
        return result_of_run(options, run, observed())[0]["outcome"]

    assert outcome("unchecked result") == outcome("unclear keys") == "undecided"
    assert outcome("unchecked result", "unclear keys") == "passed"


@pytest.mark.parametrize(("changes", "is_noted"), [("{}", True), ('{"kept": []}', False)])
def test_a_shrunk_lost_write_does_not_blame_the_client(tmp_path, changes, is_noted):
    run = RunDirectory.create(replace(OPTIONS, out=tmp_path))
    write(run, PUT, read_finally=None)
    (run.path / CHANGES).parent.mkdir()
    (run.path / CHANGES).write_text(changes)
    result, _ = result_of_run(OPTIONS, run, observed(client={"get": None}))
    assert result["outcome"] == "failed"
    assert any("Every get returned None" in each for each in result["notes"]) == is_noted
