"""The crashes of the processes below a keeper, in real time."""

import subprocess
import sys
from pathlib import Path

import pytest
import trio

from gong.harness.cluster import child_crashes
from gong.harness.cluster.child_crashes import ChildWatcher, keeps_exit_status
from gong.harness.cluster.fatal_signals import read_fatal_signals
from tests.support.processes import wait_until

pytestmark = pytest.mark.process

FAMILY = """
import os, resource, sys
number, reaps = int(sys.argv[1]), sys.argv[2] == "True"
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
if main := os.fork():  # this process stands for the keeper
    os.waitpid(main, 0)
elif child := os.fork():
    os.waitid(os.P_PID, child, os.WEXITED | (0 if reaps else os.WNOWAIT))
    print(flush=True)
    os.read(0, 1)
    os.kill(os.getpid(), 11)
else:
    os.read(0, 1)
    os.kill(os.getpid(), number)
"""


def open_descriptors():
    return len([*Path("/proc/self/fd").iterdir()])


@pytest.mark.parametrize("reaps", [True, False])
@pytest.mark.parametrize(
    ("number", "expected"), [(11, [("SIGSEGV", True)]), (6, [("SIGABRT", None)]), (15, [])]
)
async def test_only_the_crashes_of_children_are_recorded(
    tmp_path, monkeypatch, number, expected, reaps
):
    if reaps and not keeps_exit_status():
        pytest.skip("it needs Linux 6.15")
    if not reaps:  # an older kernel does not know the request
        monkeypatch.setattr(child_crashes, "_PIDFD_GET_INFO", 0)
    words = [sys.executable, "-S", "-c", FAMILY, str(number), str(reaps)]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    keeper = await trio.lowlevel.open_process(words, **pipes)
    descriptors = open_descriptors()
    watcher = ChildWatcher(lambda: {keeper.pid: tmp_path / "n1.log"})
    watcher.start()
    try:
        await wait_until(lambda: watcher._watched, what="the child is watched")
        await keeper.stdin.send_all(b"!")
        await keeper.stdout.receive_some()
        await wait_until(lambda: not watcher._watched, what="its end is seen")
        await keeper.stdin.send_all(b"!")
        await keeper.wait()
    finally:
        watcher.stop()
        left = open_descriptors()
        await keeper.stdin.aclose()
        await keeper.stdout.aclose()
    assert [(each.name, each.is_own) for each in read_fatal_signals(tmp_path)] == expected
    assert left <= descriptors
