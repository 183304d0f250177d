"""Runs and searches do not pass if data is gone or a thread hangs, and they wait for a slow replica."""

import json
import signal
import subprocess
import sys
import time

import pytest

from gong.harness.virtual.supervisor import why_not
from tests.support.command_line import caller
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

STORE = """
import time
import gong

class Store:
    def __init__(self, directory, flaw):
        self.flaw, self.lists, self.written_at = flaw, {}, 0.0

    def txn(self, steps):
        is_idle = time.time() - self.written_at > 0.001 and all(f == "r" for f, _, _ in steps)
        for step in steps:
            f, key, value = step
            if f != "r":
                self.written_at = time.time()
                while self.flaw == "spins" and len(self.lists) > 5:
                    value += 1
                self.lists[key] = [*self.lists.get(key, ()), value]
            elif self.flaw == "unreadable" and key == 0 and is_idle:
                raise OSError(5, "bad block")
            elif is_idle and time.time() - self.written_at < {"lags": 3, "loses": 1e9}.get(self.flaw, 0):
                step[2] = None
            else:
                step[2] = self.lists.get(key)
        return steps

class System(gong.Embedded):
    store = Store
    settings = {"flaw": "none"}

test = gong.Test(
    System, "txn-list-append", [], consistency="read-committed", clients=8, keys=20, rate=1000,
    time_limit_s=0.4, virtual_time=True, seed=1,
)
"""


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    if problem := why_not():
        is_missing(problem)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "store_test.py").write_text(STORE)

    def perform(*words):
        done = caller(capsys)("run", "store_test.py", "--json", *words)
        assert done.out, done.err
        return json.loads(done.out)

    return perform


@pytest.mark.parametrize(
    ("keys", "words", "outcome", "kind"),
    [
        ((0, 1), [], "failed", "lost data"),
        ((0, 1), ["--expect-losses"], "passed", "lost data"),
        ((0,), ["--expect-losses"], "undecided", "cut short"),  # without a fault, it may be a quota
    ],
)
def test_the_retries_of_one_key_do_not_make_a_node_stuck(
    run, tmp_path, *, keys, words, outcome, kind
):
    final = ", ".join(f"gong.Request('txn', value=[['r', {key}, None]])" for key in keys)
    write = "gong.Request('txn', value=[['append', context.serial % 2, context.serial]])"
    load = f"gong.Workload(lambda context: {write}, model='txn-list-append', final=[{final}])"
    source = STORE.replace('"txn-list-append"', load).replace("keys=20, ", "")
    (tmp_path / "store_test.py").write_text(source.replace("and is_idle:", ":"))
    result = run("--setting=flaw=unreadable", *words)
    assert result["outcome"] == outcome, result["reason"]
    assert kind in [each["kind"] for each in result["findings"]]


def test_a_run_in_real_time_is_undecided_if_it_ends_with_one_request_that_hangs(run, tmp_path):
    write = "gong.Request('txn', value=[['append', context.serial, 1]])"
    load = f"gong.Workload(lambda context: {write}, model='txn-list-append')"
    source = STORE.replace('"txn-list-append"', load).replace("keys=20, ", "")
    source = source.replace("    store = Store", "    store = Store\n    operation_timeout_s = 1.5")
    source = source.replace("value += 1", "time.sleep(1)").replace("> 5", "> 0")
    (tmp_path / "store_test.py").write_text(source.replace("time=True", "time=False"))
    result = run("--setting=flaw=spins", "--clients=1", "--time-limit=1")
    assert result["outcome"] == "undecided"
    assert "ended before the system served another request" in str(result["findings"])


def test_a_replica_gets_the_time_to_catch_up(run):
    result = run("--setting=flaw=lags")
    assert result["outcome"] == "passed", result["reason"]
    assert result["healing_s"] > 3
    assert not [each for each in result["findings"] if each["kind"] == "lost data"]


def test_a_run_that_hangs_is_ended_and_names_the_busy_process(run):
    result = run("--setting=flaw=spins", "--busy-limit=2")
    assert (result["outcome"], result["findings"][0]["kind"]) == ("undecided", "hung run")
    assert result["reason"].startswith("hung run: a thread of n1 (")


def test_a_load_that_blocks_gong_in_real_time_is_interrupted(run, tmp_path):
    load = "gong.Workload(lambda context: time.sleep(1e6), model='txn-list-append')"
    (tmp_path / "store_test.py").write_text(STORE.replace('"txn-list-append"', load))
    result = run("--no-virtual-time", "--busy-limit=3")
    assert (result["outcome"], result["findings"][0]["kind"]) == ("undecided", "hung run")
    assert "store_test.py:" in result["reason"]


def test_a_search_that_is_killed_leaves_only_its_record(run, tmp_path):
    del run  # it has written the test
    command = [sys.executable, "-m", "gong", "search", "store_test.py", "--time=300", "--jobs=1"]

    def wait_until(condition):
        deadline = time.monotonic() + 120
        while not condition():
            assert time.monotonic() < deadline
            time.sleep(0.05)

    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as search:
        try:
            wait_until(lambda: any(tmp_path.glob("runs/.search-*/*/history.jsonl")))
        finally:
            search.send_signal(signal.SIGKILL)
    wait_until(lambda: not any(tmp_path.glob("runs/.search-*")))
    (left,) = (tmp_path / "runs").iterdir()
    assert "or was killed" in (left / "search.html").read_text()
    assert '"outcome":"unfinished"' in (left / "search.json").read_text()


@pytest.mark.parametrize("flaw", ["loses", "lags"])
def test_a_load_in_pytest_follows_the_same_rule(run, tmp_path, flaw):
    del run  # it has written the store
    (tmp_path / "test_load.py").write_text(f"""
import time
import pytest
from store_test import System

System.settings = {{"flaw": {flaw!r}}}

@pytest.mark.gong_virtual_time
def test_load(system):
    with system(System).load("txn-list-append", rate=1000, consistency="read-committed"):
        time.sleep(0.4)
""")
    command = [sys.executable, "-m", "pytest", "test_load.py", "--gong-seed=1"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    is_lost = flaw == "loses"
    assert (done.returncode, "lost data: " in done.stdout) == (int(is_lost), is_lost), done.stdout
