"""The memory limit holds in the native searches, also at the moment when one of their tables doubles."""

import os
import re
import sys
from pathlib import Path
from typing import Any

import pytest

from gong.checker import Budget, Undecided, find_model
from gong.checker.budget import Meter, resident_mb
from gong.checker.formal import check
from gong.checker.limits import LimitReached, Watch, limited
from gong.checker.linearizability.search.lowering import native_search
from gong.history import Operation, Outcome
from tests.support.checker.memory import output_in_new_process
from tests.support.strategies import operation

Row = tuple[str, Any, Any, int, int | None]
"""The name, argument, result, call and return of an operation."""


def history(rows: list[Row]) -> list[Operation]:
    return [
        operation(
            index,
            f,
            value,
            output,
            call=call,
            return_=end,
            process=index if end is None or call < 2000 else 0,
            outcome=Outcome.UNKNOWN if end is None else Outcome.OK,
        )
        for index, (f, value, output, call, end) in enumerate(rows)
    ]


def hard_stack() -> list[Operation]:
    """Any 20 of 40 items may have been lost, and no choice explains the last pop."""
    rows: list[Row] = [("push", i, None, i, 1000 + i) for i in range(40)]
    rows += [("pop", None, None, 100 + i, None) for i in range(20)]
    rows += [("push", i, None, 2000 + 2 * i, 2001 + 2 * i) for i in range(40)]
    rows += [("pop", None, 39 - i % 40, 3000 + 2 * i, 3001 + 2 * i) for i in range(81)]
    return history(rows)


def print_excess(room_mb: int) -> None:
    """Run the stack search until it is stopped, and print by how many megabytes the peak exceeded the limit."""
    limit_mb = resident_mb() + room_mb
    budget = Budget(memory_limit_mb=limit_mb, time_limit_s=60)
    verdict = check(hard_stack(), find_model("stack"), budget=budget)
    assert isinstance(verdict, Undecided)
    assert "the memory limit" in verdict.reason
    # Unlike `getrusage`, this peak does not include that of the parent process.
    (peak_kb,) = re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())
    sys.stdout.write(f"{int(peak_kb) / 1024 - limit_mb}\n")


@pytest.mark.slow
@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
@pytest.mark.skipif(sys.platform != "linux", reason="allocations are counted on Linux only")
@pytest.mark.skipif("ASAN_OPTIONS" in os.environ, reason="the sanitizer adds memory of its own")
@pytest.mark.parametrize("room_mb", [40, 70])
def test_the_peak_stays_under_the_limit(room_mb: int) -> None:
    assert float(output_in_new_process(print_excess, room_mb)) < 3


def test_a_stop_is_remembered_after_the_memory_is_freed(monkeypatch: pytest.MonkeyPatch) -> None:
    readings = iter([False])
    monkeypatch.setattr("gong.checker.budget.is_resident_below", lambda _: next(readings, True))
    with (
        limited(Meter(Budget(memory_limit_mb=80))),
        pytest.raises(LimitReached, match="the memory limit of 80 MB was reached"),
        Watch() as watch,
    ):
        assert [watch.is_over(), watch.is_over()] == [True, True]


def test_an_allocation_that_the_system_refuses_is_a_limit_too() -> None:
    with pytest.raises(LimitReached, match="the system ran out of memory"), Watch():
        raise MemoryError
