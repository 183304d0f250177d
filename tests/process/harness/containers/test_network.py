"""Containers have the same network in virtual and in real time."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.virtual import supervisor
from gong.harness.virtual.snapshot import preloaded
from tests.process.harness.containers import container_links
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

CHECKS = [name for name in vars(container_links.Checks) if name.startswith("check_")]
COMMAND = (sys.executable, "-P", container_links.__file__)


def passes(tmp_path, start, **options):
    if problem := supervisor.why_not():
        is_missing(problem)
    (directory := tmp_path / "run").mkdir(exist_ok=True)
    with (tmp_path / "output").open("w+") as output:
        with start(output=output.fileno(), directory=directory, **options) as process:
            try:
                status = process.wait(300)
            finally:
                process.kill()
        output.seek(0)
        printed = output.read()
    assert (status, [word for word in printed.split() if word in CHECKS]) == (0, CHECKS), printed


def test_the_network_works_and_repeats_in_virtual_time(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(container_links.__file__).parent))
    digests = []
    with preloaded(["container_links"], name="checks", day=supervisor.next_date()) as program:
        for _ in range(2):
            options = {"command": program.command, "restore": program.snapshot, "day": program.day}
            passes(tmp_path, supervisor.start, seed=1, report=tmp_path / "report", **options)
            digests.append(supervisor.read_report(tmp_path / "report").digest)
    assert digests[0] == digests[1]


def test_the_network_works_in_real_time_and_leaves_no_mount(tmp_path):
    passes(tmp_path, supervisor.start_in_real_time, command=COMMAND)
    assert "gong-files" not in Path("/proc/self/mountinfo").read_text()


PRETENDING = """
import ctypes, os, signal, subprocess, threading
assert ctypes.CDLL(None).prctl(0x676F6E67, 0, 0, 0, 0) == 0
os.chdir("/dev/shm")
os.mkdir("data")
os.chown("data", 70, 71)
threading.Thread(target=threading.Event().wait, daemon=True).start()
os.setgid(71), os.setuid(70)
script = "id -u; stat -c %u:%g data; kill -STOP $$; echo resumed"
with subprocess.Popen(["sh", "-c", script]) as child:
    os.waitpid(child.pid, os.WUNTRACED)
    print("paused", flush=True)
    child.send_signal(signal.SIGCONT)
"""


def test_an_ordinary_user_pretends_to_be_others_in_real_time():
    if problem := supervisor.why_not():
        is_missing(problem)
    user = 65534 if os.geteuid() == 0 else None
    # That user may be unable to reach the checkout and its Python.
    with supervisor.program().open("rb") as program:
        command = [f"/proc/self/fd/{program.fileno()}", "--real-time", "--", "unshare", "-r"]
        printed = subprocess.check_output(
            [*command, "/usr/bin/python3", "-Ic", PRETENDING],
            user=user,
            group=user,
            cwd="/",
            pass_fds=[program.fileno()],
            text=True,
            timeout=120,
        )
    assert printed.split() == ["70", "70:71", "paused", "resumed"]
