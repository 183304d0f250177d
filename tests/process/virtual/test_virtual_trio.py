"""gong changes Trio's private parts only if they are what it expects."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.process

PROGRAM = """
import trio
from trio._core import _run, _wakeup_socketpair
from gong.harness.virtual import steady_trio

{change}
print(*steady_trio.import_trio())
steady_trio.reseed()
trio.run(trio.to_thread.run_sync, int)
"""
ANOTHER_TRIO = """
import random

def with_timeout_named_otherwise(self, seconds, get_events=_run.TheIOManager.get_events):
    return get_events(self, seconds)

def with_more_work(self, drain=_wakeup_socketpair.WakeupSocketpair.drain):
    drain(self)

_run.TheIOManager.get_events = with_timeout_named_otherwise
_wakeup_socketpair.WakeupSocketpair.drain = with_more_work
_run._ALLOW_DETERMINISTIC_SCHEDULING = None
_run._r = random  # it has the same functions as a generator
"""


def names_not_found(change):
    command = [sys.executable, "-c", PROGRAM.format(change=change)]
    return subprocess.check_output(command, text=True, timeout=60).split()


@pytest.mark.skipif(sys.platform != "linux", reason="virtual time needs Linux")
def test_the_installed_trio_has_all_private_names():
    assert names_not_found("") == []


def test_another_trio_is_left_alone_and_still_runs():
    expected = ["_ALLOW_DETERMINISTIC_SCHEDULING", "TheIOManager.get_events"]
    assert names_not_found(ANOTHER_TRIO) == [*expected, "WakeupSocketpair.drain", "_r"]
