"""Faults on a running server are undone after SIGTERM and SIGHUP, even if the terminal has gone."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager

import pytest

pytestmark = [pytest.mark.process, pytest.mark.slow]

TESTS = """
import subprocess, time
from pathlib import Path

import gong, trio

PAUSED = Path("paused").absolute()
VALUES = {}


class Client:
    def get(self, key):
        return VALUES.get(key)

    def put(self, key, value):
        VALUES[key] = value


class System(gong.System):
    nodes = 1

    def client(self, node):
        return Client()

    def pause(self, node):
        PAUSED.touch()

    def resume(self, node):
        print("resuming", flush=True)
        subprocess.run(["sh", "-c", "echo resuming && sleep 0.3"], check=True)
        PAUSED.unlink(missing_ok=True)


def test_blocking(system):
    store = system(System)
    with store.load(clients=2, rate=20):
        store.pause(1)
        time.sleep(100)


async def test_trio(system):
    async with system.open(System) as store, store.load(clients=2, rate=20):
        store.pause(1)
        await trio.sleep(100)


def test_next():
    Path("went-on").touch()
"""
PYTEST = [sys.executable, "-m", "pytest", "-o", "trio_mode=true", "test_it.py", "-k"]
RUN = [sys.executable, "-m", "gong", "run", "--system", "test_it.py:System", "--nemesis", "pause"]
RUN += ["--nemesis-interval", "2", "--rate", "30", "--clients", "2", "--seed", "1", "--time-limit"]


@contextmanager
def paused(folder, command, **options):
    """Start a command, and wait until it has paused the server."""
    (folder / "test_it.py").write_text(TESTS)
    with subprocess.Popen(command, cwd=folder, **options) as process:
        try:
            deadline = time.monotonic() + 90
            while not (folder / "paused").exists():
                assert process.poll() is None
                assert time.monotonic() < deadline
                time.sleep(0.02)
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize(
    ("test", "number"), [("blocking", signal.SIGTERM), ("test_trio", signal.SIGHUP)]
)
def test_pytest_undoes_its_faults_and_runs_no_further_test(tmp_path, test, number):
    # As in a shell's background job, SIGINT is ignored, so Trio does not guard against interrupts.
    command = ["env", "--default-signal=HUP", "--ignore-signal=INT", *PYTEST, f"{test} or next"]
    with paused(tmp_path, command, stdout=subprocess.PIPE, text=True) as process:
        process.send_signal(number)
        time.sleep(0.1)
        process.send_signal(number)  # this one arrives during the clean-up
        output, _ = process.communicate(timeout=60)
    assert process.returncode == pytest.ExitCode.INTERRUPTED
    assert number.name in output
    assert not (tmp_path / "paused").exists()
    assert not (tmp_path / "went-on").exists()


@pytest.mark.parametrize("command", [[*PYTEST, "blocking"], [*RUN, "100"]], ids=["pytest", "run"])
def test_faults_are_undone_when_the_terminal_closes(tmp_path, command):
    window, terminal = os.openpty()
    command = ["setsid", "--ctty", "env", "--default-signal=HUP", *command]
    with paused(tmp_path, command, stdin=terminal, stdout=terminal, stderr=terminal) as process:
        os.close(terminal)
        os.close(window)
        process.wait(60)
    assert not (tmp_path / "paused").exists()
    if "run" in command:
        assert process.returncode == 2
        result = json.loads(next(tmp_path.glob("runs/*/result*.json")).read_text())
        assert "interrupted by SIGHUP" in json.dumps(result)


def test_a_run_goes_on_under_nohup(tmp_path):
    with paused(tmp_path, ["nohup", *RUN, "5"]) as process:
        process.send_signal(signal.SIGHUP)
        assert process.wait(90) == 0
