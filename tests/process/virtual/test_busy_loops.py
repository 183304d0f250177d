"""A search of a server whose busy loop would take hours in virtual time."""

import sys

import pytest

import gong
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.programs import small_store

pytestmark = pytest.mark.process

SPINNING = """
import runpy, sys, threading
def spin():
    while True:
        pass
threading.Thread(target=spin, daemon=True).start()
del sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
"""


class Spinning(small_store.System):
    start_timeout_s = 60

    def command(self, node):
        return [sys.executable, "-c", SPINNING, *super().command(node)[1:]]


def test_the_search_goes_on_in_real_time(tmp_path):
    if problem := why_not():
        is_missing(problem)
    test = gong.Test(Spinning, faults=["pause"], time_limit_s=5, seed=1)
    finished = gong.search(test, 1, out=tmp_path, jobs=1)
    finished.assert_passed()
    assert "changed to real time, because a thread of n1" in str(finished.result["notes"])
