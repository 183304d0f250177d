"""A command that needs Linux says so where the Unix modules are missing."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys
sys.modules.update(dict.fromkeys(["fcntl", "pwd", "resource", "termios"]))
from gong.harness.cli import main
main()
"""


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "suite", "simulate"])
def test_the_command_is_refused_in_one_sentence(command):
    arguments = [sys.executable, "-c", PROGRAM, command, "--help"]
    done = subprocess.run(arguments, capture_output=True, text=True, check=False)
    assert done.returncode == 254
    assert done.stderr == f"gong: `gong {command}` needs Linux; on Windows, run it in WSL\n"
