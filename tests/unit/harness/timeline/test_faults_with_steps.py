"""The steps of one injection form one fault."""

from itertools import count

import pytest

from gong.harness.timeline.faults import faults_of
from gong.history import Recorder, load


@pytest.mark.parametrize("size", [3, 5])
@pytest.mark.parametrize("crashes", range(1, 7))
def test_a_fault_that_begins_with_a_cut_names_its_victim_however_often_it_strikes(
    tmp_path, size, crashes
):
    steps = [("partition-one", {"cut": ["n1→n2", "n1→n3"], "declares": {}})]
    steps += [("disk-full", {"node": "n2", "declares": {"excuses_crashes": True}})] * crashes
    path = tmp_path / "history.jsonl"
    with Recorder(path, count().__next__, header={"nodes": size}) as recorder:
        recorder.ok(recorder.invoke(0, "read"), None)
        for name, value in steps:
            recorder.annotate("nemesis", name, {**value, "nemesis": "drill", "starts": 1})
            recorder.annotate("nemesis", f"heal-{name}", {"ends": 1})
    (fault,) = faults_of(load(path))
    assert fault.nodes == ("n2",)
    assert fault.excuses_crashes
