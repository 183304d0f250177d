"""Who keeps a server's processes sees all of them."""

import os
import subprocess
import sys

import pytest

from gong.harness.cluster.keeper import children_of
from tests.support.processes import wait_until

pytestmark = pytest.mark.process

FIRST_THREAD_ENDS = """
import ctypes, threading, time
threading.Thread(target=time.sleep, args=[1000]).start()
ctypes.CDLL(None).pthread_exit(None)
"""


async def test_a_process_lives_as_long_as_any_of_its_threads() -> None:
    with subprocess.Popen([sys.executable, "-c", FIRST_THREAD_ENDS]) as parted:  # noqa: ASYNC220

        def state() -> str | None:
            return children_of({os.getpid()}).get(parted.pid)

        try:
            await wait_until(lambda: state() == "Z", what="the first thread ends")
        finally:
            parted.kill()
        await wait_until(lambda: state() is None, what="all end")
