"""The imports that the watch itself causes do not disturb it."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys
from gong.node.replicated.watch.reach import Reach

CALLS = 0

class Notes:
    def put(self):
        sys.modules[__name__].CALLS += 1

reach = Reach(Notes)
Notes().put()
print(*(it.short_name for it in reach.variables() if reach.has_changed(it)))
"""


@pytest.mark.slow
def test_the_watch_begins_while_the_standard_library_has_lazy_imports_left():
    command = [sys.executable, "-c", PROGRAM]
    assert subprocess.check_output(command, text=True).split() == ["CALLS"]
