"""The families of faults are those of the actions, whichever fault has performed them."""

import pytest

from gong.harness.diagnosis.families import families_in
from gong.history import Recorder, load

DRILL = {"nemesis": "sole-witness", "declares": {"family": "disk"}}
AT_CALL = {"nemesis": "at-call:api", "declares": {"family": "network"}, "ids": []}


@pytest.mark.parametrize(
    ("actions", "families"),
    [
        (
            [
                ("partition-one", DRILL | {"cut": ["n1→n2"]}),
                ("sole-witness", DRILL | {"crash_point": "kill after `write a`"}),
            ],
            ("a crash", "a partition"),
        ),
        ([("sole-witness", DRILL | {"crash_point": "torn write after `a`"})], ("a power cut",)),
        ([("sole-witness", DRILL | {"crash_point": "disk-full after `a`"})], ("a disk fault",)),
        ([("kill", DRILL), ("audit", DRILL)], ("a crash",)),
        ([("pause-caller", AT_CALL), ("http-503", AT_CALL)], ("a pause", "http-503")),
        ([("slow", {"nemesis": "storm", "declares": {}, "is_part": True})], ("a network fault",)),
    ],
)
def test_each_action_has_its_own_family(tmp_path, actions, families):
    with Recorder(tmp_path / "history.jsonl") as recorder:
        for name, value in actions:
            recorder.annotate("nemesis", name, value | {"node": "n1", "starts": 1})
    assert families_in(load(tmp_path / "history.jsonl")) == families
