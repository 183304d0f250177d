"""Tests with the marker `gong_virtual_time` run under the supervisor, and report like any other."""

import re
import shutil
from pathlib import Path

import pytest

from gong.harness.virtual.supervisor import MOUNT_POINT, why_not
from tests.support.needed import is_missing
from tests.support.pages import files, read
from tests.support.paths import ROOT

pytestmark = [pytest.mark.process, pytest.mark.slow]
pytest_plugins = ["pytester"]

SERVER = ROOT / "docs" / "examples" / "own_server"

OUTCOMES = """
import time, pytest

@pytest.fixture(scope="module")
def started():
    return time.time()

def test_real(started):
    assert started != pytest.approx(978307200, abs=60)

@pytest.mark.gong_virtual_time
class TestVirtual:
    @pytest.mark.parametrize("days", ["3::0"])
    def test_passes(self, started, days):
        assert started == pytest.approx(978307200, abs=60)
        time.sleep(30 * 86400)

    def test_fails(self):
        print("printed by the test")
        assert 1 + 1 == 3

    @pytest.mark.xfail(reason="it is known")
    def test_expected(self):
        raise ValueError

    def test_skips(self):
        pytest.skip("it has no server")

    def test_hangs(self):
        import signal; signal.pause()

    def test_exits(self):
        import os; os._exit(0)
"""

STALE = """
import time, pytest
from adapter import System

@pytest.mark.gong_virtual_time
def test_store(system):
    store = system(System)
    with store.load("register", clients=4, keys=1, rate=50):
        store.kill(1)
        store.start(1)
        time.sleep(2)
"""


@pytest.fixture(autouse=True)
def _needs_the_supervisor():
    if problem := why_not():
        is_missing(problem)


def test_each_outcome_reaches_the_pytest_that_was_started(pytester):
    pytester.makepyfile(test_outcomes=OUTCOMES, test_other="def test_after(): pass")
    result = pytester.runpytest_subprocess(
        "-rsx", "--gong-date=2001-01-01", "--strict-markers", "test_outcomes.py", "."
    )
    result.assert_outcomes(passed=3, failed=3, xfailed=1, skipped=1)
    printed = result.stdout.str()
    for part in ("assert (1 + 1) == 3", "printed by the test", "it is known", "it has no server"):
        assert part in printed
    assert "--gong-date=2001-01-01 repeats this run" in printed
    assert "every thread waits without a timeout" in printed
    assert "pytest did not finish the test in virtual time" in printed


def test_the_example_of_the_manual_passes(pytester):
    pytester.makepyfile(test_pause=files(read("running/pytest.md"))["test_pause.py"])
    pytester.runpytest_subprocess("--gong-seed=1").assert_outcomes(passed=1)


def test_a_seed_repeats_the_violation_of_a_system(pytester):
    for name in ("server.py", "adapter.py"):
        shutil.copy(SERVER / name, pytester.path)
    pytester.makepyfile(test_stale=STALE)
    histories = []
    for selection in ((), ("-v", "test_stale.py::test_store")):
        result = pytester.runpytest_subprocess(
            "--gong-seed=1", "--gong-date=2030-01-01", *selection
        )
        result.assert_outcomes(failed=1)
        printed = result.stdout.str()
        assert "Stale read" in printed
        assert str(MOUNT_POINT) not in printed
        run = Path(re.search(r"run directory: (.*)", printed)[1])
        assert "All times are virtual" in (run / "report.html").read_text()
        assert "--gong-date=2030-01-01" in (run / "result.json").read_text()
        histories.append((run / "history.jsonl").read_bytes())
    assert histories[0] == histories[1]
