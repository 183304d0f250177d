"""The keeper sees all processes of a server, and leaves none behind."""

import os
import subprocess
import sys

import pytest

from gong.harness.cluster.keeper import children_of, command_for
from tests.support.processes import wait_until

pytestmark = pytest.mark.process

FIRST_THREAD_ENDS = """
import ctypes, threading, time
threading.Thread(target=time.sleep, args=[1000]).start()
ctypes.CDLL(None).pthread_exit(None)
"""

ADOPTS_ORPHANS = """
import ctypes, os, subprocess, sys
ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER
subprocess.run(sys.argv[1:], stdin=subprocess.DEVNULL, check=True)
try:
    print(os.wait())
except ChildProcessError:
    print("no orphan")
"""


def test_a_killed_server_leaves_no_zombie(tmp_path) -> None:
    """PostgreSQL refuses to start while the process in its PID file exists."""
    keeper = command_for(str(tmp_path / "log"), (), "sleep", "1000")
    assert (
        subprocess.check_output([sys.executable, "-c", ADOPTS_ORPHANS, *keeper]) == b"no orphan\n"
    )


async def test_a_process_lives_as_long_as_any_of_its_threads() -> None:
    with subprocess.Popen([sys.executable, "-c", FIRST_THREAD_ENDS]) as parted:  # noqa: ASYNC220

        def state() -> str | None:
            return children_of({os.getpid()}).get(parted.pid)

        try:
            await wait_until(lambda: state() == "Z", what="the first thread ends")
        finally:
            parted.kill()
        await wait_until(lambda: state() is None, what="all end")
