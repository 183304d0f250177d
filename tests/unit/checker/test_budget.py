"""The meter measures time and memory, and reports a limit that has been reached."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from gong.checker import peak_resident_mb
from gong.checker.budget import Budget, Meter, resident_mb


def test_without_limits_nothing_is_ever_exhausted() -> None:
    meter = Meter(Budget())
    meter.share(3)
    assert meter.exhausted() is None
    assert not meter.is_over()


def test_a_share_of_the_time_can_be_used_up_before_all_of_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    now = 100.0
    monkeypatch.setattr("gong.checker.budget.time.monotonic", lambda: now)
    meter = Meter(Budget(time_limit_s=10))
    meter.share(4)
    now = 102.4
    assert meter.exhausted() is None
    now = 102.5
    assert meter.exhausted() == "the time limit of 10 s was reached"
    assert not meter.is_over()
    meter.share(3)
    assert meter.exhausted() is None
    now = 110.0
    assert meter.is_over()


def test_resident_memory_is_measured_with_and_without_proc(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert 1 < resident_mb() <= peak_resident_mb() + 1
    monkeypatch.setattr("gong.history.memory._STATM", Path("/nowhere/statm"))
    monkeypatch.setattr("gong.history.memory._STATUS", "/nowhere/status")
    assert 1 < resident_mb() == peak_resident_mb()


@pytest.mark.slow
def test_the_peak_does_not_include_the_memory_of_the_parent():
    child = "import gong.checker; print(gong.checker.peak_resident_mb())"
    parent = "import subprocess, sys; held = b'x' * (400 << 20); subprocess.run(sys.argv[1:])"
    python = [sys.executable, "-c"]
    assert 1 < float(subprocess.check_output([*python, parent, *python, child])) < 400


def test_an_allowance_ends_with_its_work_and_leaves_the_check_its_time() -> None:
    whole = Meter(Budget(time_limit_s=100))
    stage = whole.allowing(10)
    assert not stage.spend(10)
    assert stage.allowing(1_000).spend(1)
    assert stage.exhausted() is not None
    assert (whole.spent, whole.exhausted()) == (11, None)


def test_a_further_check_counts_against_the_share_of_an_allowance() -> None:
    stage = Meter(Budget()).allowing(100)
    further = Meter(stage.part(4).as_budget()).rest()
    assert [further.spend(25), further.spend(1)] == [False, True]
    assert (stage.spent, stage.is_over()) == (26, False)


def test_an_allowance_also_ends_if_the_work_is_very_slow(monkeypatch: pytest.MonkeyPatch) -> None:
    stage, later = Meter(Budget()).allowing(1_000_000), time.monotonic() + 13
    monkeypatch.setattr(time, "monotonic", lambda: later)
    assert stage.exhausted() == "the limit on the work of this stage was reached"
