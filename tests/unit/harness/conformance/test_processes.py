"""What /proc shows about a server."""

import os
import sys

import pytest

from gong.harness.conformance.processes import written_by


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has /proc")
def test_a_descriptor_that_closes_does_not_hide_later_files(tmp_path):
    with (tmp_path / "first").open("w"), (tmp_path / "second").open("w") as second:
        with (tmp_path / "last").open("w"):
            found = written_by(os.getpid())
            assert tmp_path / "first" in found  # this stops the iteration at that file
            second.close()
            assert tmp_path / "last" in found
