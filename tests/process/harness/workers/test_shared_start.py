"""The runs of a command share the cost of starting gong, but nothing that could change a run."""

import json
import subprocess
import sys
from datetime import date
from pathlib import Path

import pytest
import trio

from gong.harness.run.job import Job
from gong.harness.virtual import supervisor
from gong.harness.virtual.snapshot import preloaded
from gong.harness.workers.local import reusing_workers, run_in_child
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

PROGRAM = """
import os, random, signal, subprocess, threading, time
signal.signal(signal.SIGUSR1, lambda *_: print("handled"))
block = bytearray(b"x" * 2**20)
print("imported", flush=True)

def main():
    signal.raise_signal(signal.SIGUSR1)
    signal.raise_signal(signal.SIGPIPE)  # Python ignores it
    block.extend(bytes(2**26))
    assert block.count(b"x") == 2**20
    assert len(os.listdir("/proc/self/fd")) == 4 + ("kept" in globals())
    import sqlite3
    (sleeper := threading.Thread(target=time.sleep, args=[86400])).start()
    sleeper.join()
    print(time.gmtime().tm_mday, subprocess.getoutput("echo child"), random.random())
"""

TEST = """
import atexit, os, random, sys, gong
from tests.support.programs import small_store

os.environ["TRAIL"] = os.environ.get("TRAIL", "") + "+"
assert not hasattr(sys, "left_behind")
sys.left_behind = open("notes/" + os.environ.get("GONG_VIRTUAL_TIME", "outside"), "a")
origin = open("/proc/self/maps").read().split()[4] if "GONG_VIRTUAL_TIME" in os.environ else os.getppid()
atexit.register(print, origin, os.environ["TRAIL"], file=sys.left_behind)

class Client:
    async def draw(self):
        return sum(range(2_000_000)) + random.random()

class System(small_store.System):
    def client(self, node):
        return Client()

load = gong.Workload(lambda context: gong.Request("draw"), invariants=[lambda history: None])
test = gong.Test(System, load, faults=[], virtual_time=True, time_limit_s=1, rate=10, clients=1)
"""


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path, monkeypatch):
    if problem := supervisor.why_not():
        is_missing(problem)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path}:{ROOT}")


def output_of(program, seed):
    with Path("output").open("wb") as file:
        options = {"day": program.day, "restore": program.snapshot, "output": file.fileno()}
        supervisor.start(program.command, seed=seed, **options).wait()
    return Path("output").read_text().split()


def test_a_snapshot_continues_like_its_process_but_with_the_seed_of_each_run():
    Path("program.py").write_text(PROGRAM)
    with preloaded(["program"], name="test", day=date(2030, 1, 1)) as program:
        first, again, other = (output_of(program, seed) for seed in (1, 1, 2))
    assert first[:-1] == ["handled", "2", "child"]
    assert first == again != other


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("kept = open('/dev/null')", "/dev/null open"),
        ("threading.Thread().start()", "starts a thread"),
    ],
)
def test_a_process_that_a_snapshot_cannot_hold_starts_from_its_beginning(line, reason):
    Path("program.py").write_text(PROGRAM + line)
    with preloaded(["program"], name="test", day=date(2030, 1, 1)) as program:
        assert reason in program.why_no_snapshot
        assert output_of(program, 1)[:-1] == ["imported", "handled", "2", "child"]


def test_a_later_run_of_a_worker_is_identical_to_its_replay(monkeypatch):
    Path("drawing.py").write_text(TEST)
    Path("notes").mkdir()
    with reusing_workers(), monkeypatch.context() as loading_the_test:
        loading_the_test.setenv("TRAIL", "+")
        for seed in (1, 2):
            job = Job(options={"test": "drawing.py", "seed": seed}, report="never")
            result = trio.run(run_in_child, job, Path("runs"))
            assert result.ok, result.reason
    for name, trail in (("outside", "+"), ("1", "++")):  # one worker, and one snapshot
        first, second = Path("notes", name).read_text().splitlines()
        assert (first, first.split()[1]) == (second, trail)
    assert not Path(result.run, "report.html").exists()
    assert all(result.virtual_time.cpu_s[part] > 0 for part in ("system", "clients", "gong"))
    assert result.cpu_s == pytest.approx(sum(result.virtual_time.cpu_s.values()), abs=0.05)
    assert result.cluster_size > 0  # a search needs it to estimate what a start costs
    assert supervisor.read_report(Path(result.run, "virtual-time/report.json")).marked_cpu_ns > 0
    replay = [sys.executable, "-m", "gong", "run", "--replay", result.run, "--json"]
    replayed = json.loads(subprocess.run(replay, capture_output=True, check=False).stdout)
    assert replayed["replay"] == "identical", replayed["warnings"]


def test_the_death_of_a_run_or_of_its_worker_costs_only_that_run():
    reasons = []
    with reusing_workers():
        for line in ("os._exit(7)", "os.kill(os.getppid(), 9); os._exit(0)", "os._exit(8)"):
            Path(name := f"dying_{len(reasons)}.py").write_text(f"import os; {line}")
            job = Job(options={"test": name})
            reasons.append(trio.run(run_in_child, job, Path("runs")).reason.strip())
    assert reasons == ["exit status 7:", "exit status -9:", "exit status 8:"]
