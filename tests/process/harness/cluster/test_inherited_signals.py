"""Users' programs start with default signal actions and an empty mask, however gong was started."""

import re
import signal
import subprocess
import sys

import pytest

pytestmark = pytest.mark.process

ADAPTER = """
import os
from pathlib import Path

import gong

HERE = Path(__file__).parent


class System(gong.System):
    nodes = 1

    def set_up(self, node):
        os.system(f"cat /proc/self/status >'{HERE}/hook'")

    def command(self, node):
        return ["sed", "-n", f"w {HERE}/server", "/proc/self/status"]

    def client(self, node):
        raise NotImplementedError
"""


def signals(status, field):
    """Return the signals in a field of /proc/PID/status, except those that glibc reserves."""
    mask = int(re.search(rf"{field}:\s+(\w+)", status.read_text())[1], 16)
    return {number for number in signal.valid_signals() if mask >> (number - 1) & 1}


@pytest.mark.parametrize(
    "place",
    [(), ("--hosts", "a=127.0.0.1", "--transport", "env HOST={host}")],
    ids=["local", "host"],
)
def test_a_server_inherits_no_signal_settings(tmp_path, place):
    (tmp_path / "adapter.py").write_text(ADAPTER)
    parent = ["env", "--ignore-signal=HUP,INT,QUIT,USR1", "--block-signal=USR2,ALRM"]
    command = [*parent, sys.executable, "-m", "gong", "run", "--system", "adapter.py", *place]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "n1 did not start" in done.stdout + done.stderr  # it only reports its signals
    assert signals(tmp_path / "server", "SigIgn") == set()
    assert signals(tmp_path / "server", "SigBlk") == set()
    assert not signals(tmp_path / "hook", "SigIgn") & {signal.SIGPIPE, signal.SIGXFSZ}
