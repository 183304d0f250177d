"""The clock, timer and wait calls of the C library behave as they do when a real clock is set."""

import os
import shutil
import signal
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from gong.harness.cluster.clocks import open_clocks, why_not
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

HOUR_S = 3600


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    if problem := why_not():
        is_missing(problem)
    compiler = shutil.which("cc") or is_missing("apt install gcc")
    path = tmp_path_factory.mktemp("clock") / "clock_calls"
    source = Path(__file__).with_name("clock_calls.c")
    subprocess.run([compiler, "-w", "-pthread", "-o", path, source, "-lrt"], check=True)
    return path


@pytest.fixture
def clock(tmp_path):
    with open_clocks(tmp_path, [1]) as clocks:
        yield clocks[1]


def numbers(printed):
    found = {call: int(n) for call, n in (line.rsplit(" ", 1) for line in printed.splitlines())}
    assert len(found) > 10
    return found


@contextmanager
def waiting(program, clock, kind, length_ms):
    """Run the block during the waits. Afterwards, the yielded dict has the length of each."""
    lengths = {}
    with subprocess.Popen(
        [program, kind, str(length_ms)],
        env=clock.environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            assert process.stderr.readline() == "waiting\n"
            yield lengths
            printed, errors = process.communicate(timeout=60)
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    assert process.returncode == 0, errors
    lengths.update(numbers(printed))


def test_every_way_to_read_the_wall_clock_sees_the_offset(program, clock):
    clock.set(HOUR_S)
    times = numbers(subprocess.check_output([program, "read"], env=clock.environment(), text=True))
    assert times == pytest.approx(dict.fromkeys(times, time.time() + HOUR_S), abs=500)  # noqa: TID251


@pytest.mark.parametrize("offset_s", [-HOUR_S, HOUR_S])
@pytest.mark.parametrize("kind", ["wall", "monotonic", "relative"])
def test_a_wait_has_its_length_on_a_wrong_clock(program, clock, kind, offset_s):
    clock.set(offset_s)
    with waiting(program, clock, kind, 400) as lengths:
        if kind != "wall":  # these waits also ignore a jump
            clock.set(-offset_s)
    assert min(lengths.values()) >= 380, lengths


def test_a_jump_past_the_deadline_ends_a_wait_in_progress(program, clock):
    with waiting(program, clock, "wall", HOUR_S * 1000) as lengths:
        clock.set(HOUR_S)
    assert min(lengths.values()) >= 99, lengths


def test_a_jump_back_prolongs_a_wait_in_progress(program, clock):
    with waiting(program, clock, "wall", 4000) as lengths:
        clock.set(-1)
    assert min(lengths.values()) >= 4980, lengths
