"""Shrinking, branching and stopping runs in virtual time."""

import sys

import pytest

from gong.harness.virtual import supervisor
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

TICKS = """
import os, time
for _ in range(6):
    time.sleep(1)
    print(time.monotonic_ns(), os.urandom(4).hex(), flush=True)
"""


@pytest.fixture(autouse=True)
def _needs_the_supervisor():
    if problem := supervisor.why_not():
        is_missing(problem)


def ticks(directory, **options):
    with (directory / "ticks").open("wb") as output:
        command = [sys.executable, "-S", "-c", TICKS]
        supervisor.start(command, seed=1, output=output.fileno(), **options).wait()
    return [line.split() for line in (directory / "ticks").read_text().splitlines()]


def test_the_supervisor_branches_and_stops_at_a_moment(tmp_path):
    moment = supervisor.START + 3_500_000_000
    original = ticks(tmp_path)
    one, other = (ticks(tmp_path, branches=[(moment, seed)]) for seed in (1, 2))
    assert one[:3] == other[:3] == original[:3] == ticks(tmp_path, stop_at=moment)
    for column in (0, 1):
        assert len({run[-1][column] for run in (original, one, other)}) == 3
