"""A replay in virtual time keeps the recorded steps after the code has changed."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.virtual import supervisor
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

TEST = """
import gong
from gong.harness.faults import Need, Step, Strategy

class Pauses(Strategy):
    needs = (Need.PAUSE,)

    def propose(self, cluster, random):
        yield Step(kind="pause", target=1, length_s={length_s})

test = gong.Test("sqlite", faults=[Pauses], rate=10, time_limit_s=3, fault_interval_s=1, seed=1)
"""


def test_a_replay_after_an_edit_does_not_ask_the_strategy(tmp_path):
    if problem := supervisor.why_not():
        is_missing(problem)

    def lengths(length_s, *words):
        (tmp_path / "pauses.py").write_text(TEST.format(length_s=length_s))
        command = [sys.executable, "-m", "gong", "run", *words, "--json"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.stdout, done.stderr
        plan = json.loads(Path(tmp_path, json.loads(done.stdout)["run"], "plan.json").read_text())
        return [step["length_s"] for step in plan["faults"][0]["steps"]]

    assert lengths(0.1, "pauses.py", "--virtual-time") == [0.1]
    assert lengths(0.25, "--replay", "runs/latest") == [0.1]
