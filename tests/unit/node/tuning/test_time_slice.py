"""Short time slices are asked for, and nothing else changes."""

import platform
import subprocess
import sys

import pytest

KNOWS_SLICES = sys.platform == "linux" and tuple(
    map(int, platform.release().split("-")[0].split(".")[:2])
) >= (6, 12)


def in_a_process(before: str) -> str:
    """What one hears that asks for short slices, and its policy and niceness then; it would keep them."""
    code = (
        f"import os; {before}; "
        "from gong.node.tuning.time_slice import ask_for_short_slices as ask; "
        "print(ask(), os.sched_getscheduler(0) == os.SCHED_BATCH, os.nice(0))"
    )
    return subprocess.check_output([sys.executable, "-c", code], text=True)


@pytest.mark.skipif(not KNOWS_SLICES, reason="needs Linux 6.12")
def test_a_replica_gets_short_slices_and_stays_as_nice_as_it_was() -> None:
    assert in_a_process("os.nice(19)") == "True False 19\n"


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_no_time_slice_is_requested_under_another_scheduling_policy() -> None:
    batch = "os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0)); os.nice(19)"
    assert in_a_process(batch) == "False True 19\n"
