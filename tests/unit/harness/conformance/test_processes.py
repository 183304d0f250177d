"""What /proc shows about a server."""

import os
import sys

import pytest

from gong.harness.conformance.processes import written_by


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has /proc")
def test_a_descriptor_that_closes_does_not_hide_later_files(tmp_path):
    first, closed, last = (tmp_path / name for name in ("first", "closed", "last"))
    with first.open("w"), closed.open("w") as file, last.open("w"):
        found = written_by(os.getpid())
        assert first in found  # this stops the iteration at that file
        file.close()
        assert last in found
