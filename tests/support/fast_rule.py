"""A pytest plugin that finds the tests that should be marked `slow`, if `GONG_FAST_RULE` is set.

It counts CPU time, of child processes too, so that other programs on a busy machine add little. The
limit is several times the rule of a quarter second, and grows if the machine is slow.
"""

import gc
import os
import sys
import time

import pytest

_IS_ON = os.environ.pop("GONG_FAST_RULE", None)  # a nested pytest must not inherit it

LIMIT_S = 1.0
_PER_IMPORT_S = 0.005
"""Whichever test comes first pays for the imports of all, which must not count against it."""
_USUAL_LOOP_S = 0.07
"""What `_slowness` measures on the 2 GHz cores for which the limit is meant."""

_collecting_s = 0.0
_too_slow = []


def _count_collection(phase, _):
    """A test must not pay for the garbage of the others either."""
    global _collecting_s  # noqa: PLW0603
    now = time.process_time()
    _collecting_s += now if phase == "stop" else -now


def _cpu_s():
    times = os.times()
    children_s = times.children_user + times.children_system
    return time.process_time() + children_s - _collecting_s


def _slowness():
    began = time.process_time()
    sum(number % 7 for number in range(1_000_000))
    return max(1.0, (time.process_time() - began) / _USUAL_LOOP_S)


def pytest_configure():
    gc.callbacks.append(_count_collection)


def pytest_unconfigure():
    gc.callbacks.remove(_count_collection)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    modules, began = len(sys.modules), _cpu_s()
    try:
        return (yield)
    finally:
        used_s = _cpu_s() - began
        used_s -= _PER_IMPORT_S * max(0, len(sys.modules) - modules)
        if used_s > LIMIT_S and not [*item.iter_markers("slow")]:
            used_s /= _slowness()
        item.user_properties.append(("cpu_s", used_s))


def pytest_runtest_logreport(report):
    used_s = dict(report.user_properties).get("cpu_s", 0)
    if _IS_ON and report.when == "call" and used_s > LIMIT_S and "slow" not in report.keywords:
        _too_slow.append(f"{used_s:.1f} s  {report.nodeid}")


def pytest_sessionfinish(session):
    if _too_slow and session.exitstatus == pytest.ExitCode.OK:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_terminal_summary(terminalreporter):
    if _too_slow:
        terminalreporter.section("these tests must be made faster, or marked `slow`", red=True)
        terminalreporter.line("\n".join(_too_slow))
