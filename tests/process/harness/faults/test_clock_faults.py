"""Clock faults on real processes."""

import json
import shutil
import subprocess
import sys
import time

import pytest

from gong.harness.cluster.clocks.offsets import (
    Skew,
    open_clocks,
    why_clock_faults_are_unavailable,
    why_not,
)
from tests.support.needed import is_missing
from tests.support.paths import ROOT
from tests.support.processes import gong

pytestmark = pytest.mark.process
pytest_plugins = ["pytester"]

LOCK = ROOT / "docs" / "examples" / "lease_lock.py"


@pytest.fixture(autouse=True)
def _can_move_clocks():
    if problem := why_not():
        is_missing(problem)


@pytest.fixture
def clock(tmp_path):
    with open_clocks(tmp_path, [1]) as clocks:
        yield clocks[1]


def test_only_the_wall_clock_moves_and_sleeping_still_works(clock):
    program = "import time; time.sleep(0.01); print(time.time(), time.monotonic())"
    clock.set(-10_000)
    assert not clock.was_read()
    printed = subprocess.check_output([sys.executable, "-c", program], env=clock.environment())
    wall, monotonic = map(float, printed.split())
    assert wall == pytest.approx(time.time() - 10_000, abs=500)  # noqa: TID251
    assert monotonic == pytest.approx(time.monotonic(), abs=500)
    assert clock.was_read()


def test_a_program_with_jemalloc_starts(clock):
    redis = shutil.which("redis-server") or is_missing("apt install redis-server")
    printed = subprocess.check_output([redis, "--version"], env=clock.environment(), timeout=60)
    assert printed.startswith(b"Redis")


def test_a_process_on_the_true_clock_is_recognised():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        assert "does not use gong's clock" in why_clock_faults_are_unavailable([process.pid])


def test_a_skew_strobes_and_drifts():
    assert [Skew(5, strobe_s=1).offset_after(at) for at in (0, 1.5, 2.5)] == [5, 0, 5]
    assert Skew(rate=0.5).offset_after(4) == -2


async def test_a_go_server_is_refused(tmp_path):
    shutil.which("etcd") or is_missing("apt install etcd-server")
    options = ["--system=etcd", "--replicas=1", "--nemesis=clock-jump", "--json"]
    done = await gong("run", *options, "--out", tmp_path)
    assert (done.code, "is a Go program" in json.loads(done.out)["reason"]) == (2, True)


async def test_gongs_replicas_survive_clock_faults(tmp_path):
    options = ["--replicas=3", "--clients=5", "--rate=100", "--time-limit=3", "--json"]
    options += ["--nemesis=clock-jump,clock-strobe,clock-drift", "--nemesis-interval=1"]
    done = await gong("run", *options, "--out", tmp_path)
    assert done.code == 0, done.out
    assert len(json.loads(done.out)["coverage"]) >= 3


def test_a_lease_is_granted_twice_after_a_jump_unless_it_is_monotonic(pytester):
    (pytester.path / "lock.py").write_text(
        LOCK.read_text().replace("LEASE_S = 1.5", "LEASE_S = 900")
    )
    pytester.makepyfile(
        """
        import pytest

        @pytest.mark.parametrize("name", ["System", "Monotonic"])
        def test_lock(system, name):
            store = system(f"lock.py:{name}", clocks=True)
            assert store.client(model="mutex").acquire("a")
            store.skew_clock(1, 1000)
            store.client(model="mutex").acquire("a")
            store.skew_clock(1)
        """
    )
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["*Lock held twice*", "*clock-jump*", "FAILED*System*"])
