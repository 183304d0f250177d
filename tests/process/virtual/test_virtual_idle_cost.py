"""In virtual time, gong takes few steps while nothing happens, and few for each operation."""

import subprocess
import sys

import pytest

from gong.harness.virtual import supervisor

pytestmark = pytest.mark.process

TEST = """
import gong

class Store:
    def __init__(self, directory): self._values = {}
    def get(self, key): return self._values.get(key)
    def put(self, key, value): self._values[key] = value

class System(gong.Embedded):
    store = Store
    async def leads(self, node): return True
"""


def test_the_steps_of_a_run_depend_on_its_operations_and_hardly_on_its_length(tmp_path):
    if reason := supervisor.why_not():
        pytest.skip(reason)
    (tmp_path / "idle.py").write_text(TEST)
    options = ["--system=idle.py:System", "--virtual-time", "--rate=1", "--time-limit=200"]
    command = [sys.executable, "-m", "gong", "run", *options, "--clients=2", "--seed=1"]
    subprocess.run(command, cwd=tmp_path, check=True)
    report = supervisor.read_report(tmp_path / "runs/latest/virtual-time/report.json")
    assert report.steps < 6000  # about 3,000; a poll every 50 ms would add 4,000
    assert report.stops < 7000  # about 4,600
    assert report.calls["futex"] < 200, "the operations of an embedded store need no thread"
