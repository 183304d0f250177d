"""A system must work again after healing, none of its processes may crash, and its faults must hit it."""

import json
import os
import subprocess
import sys

import pytest

from gong.harness.cluster.child_crashes import keeps_exit_status
from gong.harness.virtual.supervisor import why_not
from tests.support.harness.disks import need_disks
from tests.support.harness.fixes import mark_as_reliable
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SERVER = """
import ctypes, json, os, signal, socket, sys, time

HOW = os.environ["HOW"]
starts = len([name for name in os.listdir() if name.startswith("start-")])
os.symlink("nothing", f"start-{starts}")

def in_worker(act):
    if not (worker := os.fork()):
        act()
        os._exit(0)
    return worker

def report(holds):
    fields = dict(assert_type="always", message="sound", hit=True, must_hit=True, condition=holds)
    with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "a") as file:
        print(json.dumps({"antithesis_assert": fields}), file=file)

def crash(*_):
    ctypes.string_at(0)

if HOW == "crash-at-start":
    os.waitpid(in_worker(crash), 0)
if HOW == "abort-at-start":
    os.waitpid(in_worker(os.abort), 0)
if HOW == "crash-later":
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # so the kernel reaps the worker at once
    in_worker(lambda: (time.sleep(1), crash()))
if HOW == "crash-at-stop":
    signal.signal(signal.SIGTERM, crash)
if HOW == "raises-again":
    signal.signal(15, lambda *_: (signal.signal(15, signal.SIG_DFL), signal.raise_signal(15)))
if HOW in ("idle-worker", "killed-worker"):
    worker = in_worker(lambda: time.sleep(1e6))
    if HOW == "killed-worker":
        os.kill(worker, signal.SIGKILL)
if HOW == "other-user":
    report(True)
    os.waitpid(in_worker(lambda: (os.setuid(999), report(False))), 0)

log = open("/tmp/health.log" if HOW == "elsewhere" else "log", "a+")
log.seek(0)
values = dict(line.split() for line in log)
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    with server.accept()[0] as client:
        key, _, value = client.recv(100).decode().partition(" ")
        if value and HOW == "read-only" and starts > 1:
            continue
        if value and HOW == "one-key-read-only" and starts > 1 and key.endswith("k1"):
            continue
        if value:
            values[key] = value
            print(key, value, file=log, flush=True)
            if not os.environ.get("FAST"):
                os.fsync(log.fileno())
        if key:
            client.send(values.get(key, "null").encode())
"""
TEST = """
import json, os, socket, sys
import gong

class Client:
    def __init__(self, node):
        self.address = node.host, node.port()

    def get(self, key):
        with socket.create_connection(self.address, 1) as server:
            server.send(key.encode())
            if answer := server.recv(100):
                return json.loads(answer)
        raise ConnectionResetError

    def put(self, key, value):
        self.get(f"{key} {json.dumps(value)}")

class Store(gong.System):
    value_bytes_max = 0

    def command(self, node):
        return [sys.executable, "-S", os.path.abspath("server.py"), node.host, str(node.port())]

    def client(self, node):
        return Client(node)

test = gong.Test(Store, nodes=1, clients=2, keys=3, rate=10, time_limit_s=3, seed=1, vary=False)
"""
VIRTUAL = "--virtual-time"


@pytest.fixture
def run(tmp_path):
    if problem := why_not():
        is_missing(problem)
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "store_test.py").write_text(TEST)

    def perform(how, *options, **variables):
        test = () if "--replay" in options else ("store_test.py",)
        done = subprocess.run(
            [sys.executable, "-P", "-m", "gong", "run", "--json", *test, *options],
            cwd=tmp_path,
            env={**os.environ, "HOW": how, **variables},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    return perform


def found(result, level):
    return [
        (each["kind"], each["subject"]) for each in result["findings"] if each["level"] == level
    ]


@pytest.mark.parametrize("how", ["read-only", "one-key-read-only"])
def test_a_store_that_stays_read_only_fails(run, how):
    result = run(how, VIRTUAL, "--faults=kill", "--time-limit=12", "--fault-interval=3")
    assert result["faults"]["kill"] > 1
    assert (result["verdict"], found(result, "failure")) == (
        "linearizable",
        [("no recovery", "put")],
    )


@pytest.mark.parametrize(
    ("how", "options", "level", "signal"),
    [
        ("crash-at-start", [VIRTUAL], "failure", "SIGSEGV"),
        ("abort-at-start", [VIRTUAL], "failure", "SIGABRT"),
        ("crash-at-stop", [VIRTUAL], "failure", "SIGSEGV"),
        ("crash-at-stop", [], "failure", "SIGSEGV"),
    ],
)
def test_a_crash_of_any_process_in_any_phase_is_reported(run, how, options, level, signal):
    result = run(how, *options, "--faults=none")
    assert found(result, level).count(("crash", signal)) == 1
    assert result["outcome"] == "failed"


@pytest.mark.parametrize(
    ("how", "notes"), [("killed-worker", True), ("idle-worker", False), ("raises-again", False)]
)
def test_only_a_kill_that_gong_has_not_sent_gets_a_note(run, how, notes):
    result = run(how, VIRTUAL, "--faults=kill,terminate", "--time-limit=8", "--fault-interval=2")
    assert result["outcome"] == "passed"
    assert any(" died of " in each for each in result["notes"]) == notes


@pytest.mark.skipif(not keeps_exit_status(), reason="it needs Linux 6.15")
def test_a_crash_of_a_child_process_fails_a_run_in_real_time(run):
    assert found(run("crash-later", "--faults=none"), "failure") == [("crash", "SIGSEGV")]


def test_a_pass_in_real_time_says_if_it_cannot_see_child_processes(run):
    result = run("idle-worker", "--faults=none")
    untested = [each.get("untested") for each in result["findings"]]
    assert result["outcome"] == "passed"
    assert ("crashes of child processes" in untested) != keeps_exit_status()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
def test_an_assertion_counts_after_a_change_of_the_user(run):
    result = run("other-user", VIRTUAL, "--faults=none")
    assert found(result, "failure") == [("broken assertion", "sound")]


@pytest.mark.parametrize("fault", ["sole-witness", "power-cut"])
def test_a_fault_that_reaches_no_data_leaves_the_run_undecided(run, fault):
    need_disks()
    result = run("elsewhere", VIRTUAL, f"--faults={fault}", "--time-limit=15")
    assert (result["outcome"], result["faults_without_effect"]) == ("undecided", [fault])


def test_a_fix_is_not_verified_without_the_data_or_the_variables(run, tmp_path):
    need_disks()
    failed = run("ordinary", VIRTUAL, "--faults=power-cut", "--time-limit=5", FAST="1")
    assert failed["outcome"] == "failed"
    mark_as_reliable(tmp_path / failed["run"])
    check = "--replay", failed["run"], "--search=1", "--jobs=1"
    assert "that failed in FAST." in run("ordinary", *check)["reason"]
    assert "that failed in FAST." in run("ordinary", *check, FAST="")["reason"]
    assert run("ordinary", *check, "--own-environment")["outcome"] == "passed"
    elsewhere = run("elsewhere", *check, "--own-environment", FAST="1")
    assert "power-cut affected no data" in elsewhere["reason"]
