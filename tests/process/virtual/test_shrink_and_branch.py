"""Shrinking, branching and stopping runs in virtual time."""

import json
import shutil
import signal
import subprocess
import sys
from itertools import takewhile
from pathlib import Path

import pytest

from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.faults.plan import Moment, PlannedFault, Step
from gong.harness.loading.jobs import prepare
from gong.harness.run.launch import launch
from gong.harness.virtual import supervisor
from gong.history import load
from tests.support.command_line import caller
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

TICKS = """
import os, time
for _ in range(6):
    time.sleep(1)
    print(time.monotonic_ns(), os.urandom(4).hex(), flush=True)
"""


NODE = """
import json, os, pathlib, sys, time
began, drawn = time.monotonic(), None
winner = pathlib.Path(sys.argv[0]).with_name("winner")
for line in sys.stdin:
    message, age = json.loads(line), time.monotonic() - began
    if age > 2 and drawn == winner.read_text():
        sys.exit("the node cannot bear its luck")
    if age > 1 and drawn is None:
        drawn = os.urandom(8).hex()
        if not winner.read_text():
            winner.write_text(drawn)
        print("the node has drawn <a lot>", file=sys.stderr)
    body = message["body"]
    body |= {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "id": age}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""
"""A node that crashes after two seconds if it has drawn, after one, what it did in its first run."""


@pytest.fixture(autouse=True)
def _needs_the_supervisor():
    if problem := supervisor.why_not():
        is_missing(problem)


def ticks(directory, **options):
    with (directory / "ticks").open("wb") as output:
        command = [sys.executable, "-S", "-c", TICKS]
        supervisor.start(command, seed=1, output=output.fileno(), **options).wait()
    return [line.split() for line in (directory / "ticks").read_text().splitlines()]


def test_the_supervisor_branches_and_stops_at_a_moment(tmp_path):
    moment = supervisor.START + 3_500_000_000
    original = ticks(tmp_path)
    one, other = (ticks(tmp_path, branches=[(moment, seed)]) for seed in (1, 2))
    assert one[:3] == other[:3] == original[:3] == ticks(tmp_path, stop_at=moment)
    for column in (0, 1):
        assert len({run[-1][column] for run in (original, one, other)}) == 3


@pytest.fixture
def gong(capsys):
    return caller(capsys)


@pytest.fixture
def crashed(tmp_path, gong):
    """The directory of a run of `NODE`."""
    (tmp_path / "node.py").write_text(NODE)
    (tmp_path / "winner").touch()
    options = ("-w", "unique-ids", "--node-count", "1", "--time-limit", "3", "--rate", "4")
    done = gong(
        *("maelstrom", "test", *options, "--virtual-time", "--seed", "1", "--json"),
        *("--out", tmp_path / "runs", "--bin", sys.executable, "--", "-S", tmp_path / "node.py"),
    )
    assert done.code == 1, done.err
    return Path(json.loads(done.out)["run"])


def test_single_elections_are_removed(gong, tmp_path):
    election = Moment("election", nodes="others", within_s=5, is_optional=True)
    serving = {"kind": "serve", "at": election, "options": {"then_isolate": True}, "stays": True}
    steps = (
        Step(kind="isolate", options={"serves": True}, stays=True, seed=1),
        Step(kind="isolate", at=election, options={"serves": True}, stays=True, seed=2),
        Step(**serving, seed=3),
    )
    fault = PlannedFault(kind="partition-new-leaders", start_s=0.1, length_s=0.1, steps=steps)
    system = f"{ROOT}/benchmarks/scoreboard/adapter.py:deposed-leader-reads"
    options = {"system": system, "faults": (fault.kind,), "virtual_time": True, "out": tmp_path}
    size = {"nodes": 3, "clients": 9, "keys": 1, "rate": 2, "time_limit_s": 5, "seed": 1}
    failed = launch(prepare(options | size, plan=(fault,)))
    assert failed.outcome == "failed"
    done = gong(
        "shrink",
        failed.path,
        "--out",
        tmp_path,
        "--attempts=1",
        "--measure=1",
        "--jobs=1",
        "--json",
    )
    (left,) = json.loads(done.out)["smallest"]["faults"]
    assert len(left["steps"]) < len(steps), done.err


def test_a_crash_shrinks_to_the_two_requests_that_it_needs(crashed, gong, tmp_path):
    done = gong("shrink", crashed, "--out", tmp_path, "--attempts", "1", "--measure", "1")
    assert done.code == 1
    assert done.out.startswith("REPRODUCED: server exited with 0 faults, 2 operations, 1 client")
    assert "in 1 of 1 replay; 1 identical" in done.out
    (shrunk,) = tmp_path.glob("shrink-*/unique-ids-*")
    assert f"gong replay {shrunk}" in done.out
    kept, everything = (load(run / "history.jsonl").operations for run in (shrunk, crashed))
    for operation in kept:
        assert min(abs(operation.call_time - each.call_time) for each in everything) < 30e6
    story = (shrunk / "report.html").read_text().partition('id="story"')[2].partition("</table>")[0]
    assert 0 < story.index("has drawn &lt;a lot&gt;") < story.index("cannot bear its luck")


def test_branches_find_the_draw_that_decides_the_crash(crashed, gong):
    done = gong("explain", crashed, "--branches", "2", "--resolution", "0.9", "--json")
    found = json.loads(done.out)
    assert (done.code, found["stopped_by"]) == (1, None)
    calls = [each.call_time for each in load(crashed / "history.jsonl").operations]
    drawn_s = next(call - calls[0] for call in calls if call > supervisor.START + 1.01e9) / 1e9
    low, high = found["inevitable_between_s"]
    assert high - 0.9 <= low < drawn_s < high
    assert [each["failed"] for each in found["moments"]] == [
        2 * (each["at_s"] > drawn_s) for each in found["moments"]
    ]
    section = (crashed / "report.html").read_text().partition('id="branches"')[2]
    assert "has drawn &lt;a lot&gt;" in section.partition("</section>")[0]
    assert not list(crashed.glob(".branches-*"))


def test_a_run_that_does_not_repeat_is_neither_explained_nor_inspected(crashed, gong, tmp_path):
    (tmp_path / "node.py").write_text(f"import time; time.sleep(0.001)\n{NODE}")
    done = gong("explain", crashed, "--branches", "2")
    assert done.code == 2
    assert "did not repeat the run" in " ".join(done.out.split())
    assert not (crashed / "branches.json").exists()
    done = gong("inspect", crashed, "--at", "1", "--out", tmp_path / "files")
    assert done.code == 2
    assert "node.py changed" in done.err
    assert not (tmp_path / "files").exists()


def test_the_files_of_a_disk_can_be_read_at_a_moment_and_are_then_removed(tmp_path, gong):
    if problem := why_no_disks() or ("" if shutil.which("redis-server") else "Redis is missing"):
        is_missing(problem)
    options = ("--faults", "power-cut", "--rate", "20", "--time-limit", "2", "--keys", "1")
    gong("run", "--virtual-time", "--system", "redis", *options, "--seed", "1", "--out", tmp_path)
    before, run = set(tmp_path.iterdir()), tmp_path / "latest"
    operations = load(run / "history.jsonl").operations
    first, second = [each for each in operations if each.f == "put"][:2]
    at_s = ((first.return_time + second.call_time) / 2 - operations[0].call_time) / 1e9
    command = [sys.executable, "-m", "gong.harness", "inspect", run, "--at", str(at_s)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            printed = "".join(takewhile(lambda line: "Ctrl-C" not in line, process.stdout))
            (data,) = tmp_path.glob("inspect-*/data/n1")
            assert str(data) in printed
            stored = b"".join(path.read_bytes() for path in data.rglob("*.aof")).decode()
            assert first.value in stored
            assert second.value not in stored
        finally:
            process.send_signal(signal.SIGTERM)
    assert process.returncode == 0
    assert set(tmp_path.iterdir()) == before
