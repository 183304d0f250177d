"""The clock, timer and wait calls of the C library behave as they do when a real clock is set.

GONG_CLOCK_PRELOAD replaces the installed clock library with a list of others, as .ci/sanitize does.
"""

import os
import re
import shutil
import signal
import subprocess
import time
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path

import pytest

from gong.harness.cluster.clocks.offsets import open_clocks, why_not
from tests.support.compiled import compiled
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

HOUR_S = 3600
SOURCES = sorted((ROOT / "harness/cluster/clocks/native").glob("*.cpp"))


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    if problem := why_not():
        is_missing(problem)
    source = Path(__file__).with_name("clock_calls.c")
    return compiled(source, tmp_path_factory.mktemp("clock") / "clock_calls")


@pytest.fixture
def clock(tmp_path):
    with open_clocks(tmp_path, [1]) as clocks:
        yield clocks[1]


def environment(clock, library=None):
    variables = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
    variables |= clock.environment()
    if library := library or os.environ.get("GONG_CLOCK_PRELOAD"):
        variables["LD_PRELOAD"] = str(library)
    return variables


def numbers(printed):
    found = {call: int(n) for call, n in (line.rsplit(" ", 1) for line in printed.splitlines())}
    assert len(found) > 10
    return found


@contextmanager
def waiting(program, clock, kind, length_ms, library=None):
    """Run the block during the waits. Afterwards, the yielded dict has the length of each."""
    lengths = {}
    with subprocess.Popen(
        [program, kind, str(length_ms)],
        env=environment(clock, library),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            early = "".join(takewhile(lambda line: line != "waiting\n", process.stderr))
            yield lengths
            printed, errors = process.communicate(timeout=60)
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    assert (process.returncode, early + errors) == (0, ""), early + errors
    lengths.update(numbers(printed))


def test_every_way_to_read_the_wall_clock_sees_the_offset(program, clock):
    clock.set(HOUR_S)
    times = numbers(subprocess.check_output([program, "read"], env=environment(clock), text=True))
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


def test_a_library_that_was_built_for_another_glibc_tells_the_clocks_apart(
    program, clock, tmp_path
):
    """The private fields of a condition variable moved in glibc 2.41. Here they move again."""
    compiler = shutil.which("c++") or is_missing("apt install g++")
    included = subprocess.check_output([compiler, "-M", *SOURCES], text=True)
    header = Path(re.search(r"\S+/bits/thread-shared-types\.h", included)[0])
    moved, count = re.subn(
        r"struct __pthread_cond_s\s*\{", r"\g<0> long moved;", header.read_text()
    )
    assert count == 1
    (tmp_path / "bits").mkdir()
    (tmp_path / "bits" / header.name).write_text(moved)
    library = tmp_path / "other.so"
    options = ["-std=c++20", "-w", "-shared", "-fPIC", "-fno-exceptions", "-isystem", tmp_path]
    subprocess.run([compiler, *options, "-fvisibility=hidden", "-o", library, *SOURCES], check=True)
    clock.set(HOUR_S)
    for kind in ("monotonic", "wall"):
        with waiting(program, clock, kind, 400, library) as lengths:
            pass
        assert min(lengths.values()) >= 380, lengths
