"""The keeper sees all processes of a server, and leaves none behind."""

import os
import signal
import subprocess
import sys

import pytest

from gong.harness.cluster.keeper import TO_ALL, children_of, command_for, native_program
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

POOL = """
import os, signal, time
stops = {signal.SIGINT, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, stops | {signal.SIGUSR1})
if worker := os.fork():
    print("ready", flush=True)
    signal.sigwait(stops)
    time.sleep(0.1)  # a keeper that does not wait would kill the pool meanwhile
    os.kill(worker, signal.SIGUSR1)
    os.wait()
    print("the master got", "two signals" if signal.sigpending() else "one signal")
else:
    signal.sigwait({signal.SIGUSR1})
    print("the worker got", "a signal" if signal.sigpending() else "none")
"""


@pytest.fixture(params=["native", "python"])
def each_keeper(request, monkeypatch):
    if request.param == "python":
        monkeypatch.setattr("gong.harness.cluster.keeper.native_program", lambda: None)
    elif native_program() is None:
        pytest.skip("gong was built without a compiler")


@pytest.mark.parametrize(
    ("command", "status", "logged"),
    [
        (["sh", "-c", "cat; echo out; echo error >&2; exit 3"], 3, "out\nerror\n"),
        (["sh", "-c", "kill -PIPE $$"], -signal.SIGPIPE, ""),
        (["grep", "SigBlk", "/proc/self/status"], 0, f"SigBlk:\t{0:016}\n"),
        (["no-such-server"], 127, "no-such-server: No such file or directory\n"),
        (["./script"], 127, "./script: Exec format error\n"),
    ],
)
def test_the_keeper_ends_as_its_server_does(tmp_path, each_keeper, command, status, logged):
    (tmp_path / "script").write_text("true\n")
    (tmp_path / "script").chmod(0o755)
    words = command_for("log", (), *command)
    with subprocess.Popen(words, stdin=subprocess.PIPE, cwd=tmp_path) as keeper:
        assert keeper.wait() == status
    assert (tmp_path / "log").read_text() == logged


async def test_a_daemon_outlives_the_main_process_but_not_gong(tmp_path, each_keeper):
    words = command_for(str(tmp_path / "log"), (), "sh", "-c", "setsid sleep 99 & exec sleep 99")
    with subprocess.Popen(words, stdin=subprocess.PIPE, bufsize=0) as keeper:  # noqa: ASYNC220
        await wait_until(lambda: len(children_of({keeper.pid})) == 2, what="the daemon starts")
        _, daemon = children_of({keeper.pid})
        keeper.stdin.write(bytes([signal.SIGKILL]))
        await wait_until(lambda: [*children_of({keeper.pid})] == [daemon], what="it alone is left")
    with pytest.raises(ProcessLookupError):
        os.kill(daemon, 0)


@pytest.mark.parametrize(
    ("command", "request_", "worker_got"),
    [
        (["sh", "-c", "$POOL; true"], signal.SIGTERM, "none"),
        (["sh", "-c", "$POOL; true"], signal.SIGINT, "none"),
        (["sh", "-c", "$POOL | /bin/cat"], signal.SIGTERM, "none"),
        (["sh", "-c", "true | $POOL"], signal.SIGTERM, "none"),
        (["sh", "start.sh"], signal.SIGTERM, "none"),
        (["sh", "start.sh"], signal.SIGTERM | TO_ALL, "a signal"),
    ],
)
async def test_a_server_behind_a_shell_gets_the_stop_signal_and_time_to_act_on_it(
    tmp_path, each_keeper, command, request_, worker_got
):
    (tmp_path / "pool.py").write_text(POOL)
    (tmp_path / "start.sh").write_text("$POOL; true")
    (log := tmp_path / "log").touch()
    words, env = command_for("log", (), *command), {"POOL": f"{sys.executable} -S pool.py"}
    with subprocess.Popen(words, stdin=subprocess.PIPE, bufsize=0, cwd=tmp_path, env=env) as keeper:  # noqa: ASYNC220
        await wait_until(log.read_text, what="the pool starts")
        keeper.stdin.write(bytes([request_]))
        await wait_until(lambda: keeper.poll() is not None, what="the pool ends")
    assert log.read_text() == f"ready\nthe worker got {worker_got}\nthe master got one signal\n"


def test_a_killed_server_leaves_no_zombie(tmp_path, each_keeper) -> None:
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
