"""An ordinary class checks a run against a real Redis, and then its stored history."""

import json
import shutil
import subprocess
import sys
from functools import partial

import pytest

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(not shutil.which("redis-server"), reason="redis-server is not installed"),
]

TEST = """
import socket
import gong

class Totals:
    def __init__(self):
        self.totals = {}

    def add(self, name, amount):
        self.totals[name] = self.totals.get(name, 0) + amount
        return self.totals[name]

    @gong.read_only
    def total(self, name):
        return self.totals.get(name, 0)

class Client:
    def __init__(self, node):
        with socket.create_connection((node.host, node.port()), 5) as connection:
            self.stream = connection.makefile("rw")

    def close(self):
        self.stream.close()

    def add(self, name, amount):
        print(f"INCRBY {name} {amount}", file=self.stream, flush=True)
        return int(self.stream.readline().removeprefix(":"))

    def total(self, name):
        return self.add(name, 0)

class Redis(gong.System):
    nodes = 1

    def command(self, node):
        address = ["--bind", node.host, "--port", str(node.port()), "--protected-mode", "no"]
        return ["redis-server", *address, "--appendonly", "DURABLE", "--appendfsync", "always"]

    def client(self, node):
        return Client(node)

def load(context):
    name = context.random.choice("abc")
    if context.random.random() < 0.5:
        return gong.Request("total", value=name)
    return gong.Request("add", value=[name, context.random.randrange(1, 1000)])

workload = gong.Workload(load, model=Totals)
# Each kill leaves one addition of each client unknown, and a certificate must rule out all their sums.
test = gong.Test(system=Redis, workload=workload, faults=["kill"], clients=3, rate=30, time_limit_s=8)
"""


def run_gong(folder, *arguments):
    command = [sys.executable, "-m", "gong", *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(("durable", "status"), [("yes", 0), ("no", 1)])
def test_a_class_tells_a_durable_server_from_one_that_forgets(durable, status, tmp_path):
    gong = partial(run_gong, tmp_path)
    (tmp_path / "totals.py").write_text(TEST.replace("DURABLE", durable))
    run = gong("run", "totals.py", "--nemesis-interval", "2", "--json")
    assert run.returncode == status, run.stderr
    history = tmp_path / json.loads(run.stdout)["run"] / "history.jsonl"
    assert json.loads(history.read_text().splitlines()[0])["model"].endswith("totals.py:Totals")
    assert (history.parent / "report.html").exists()
    checked = gong("check", history, "--model", "totals.py:Totals", "--certificate", "proof.json")
    assert checked.returncode == status, checked.stderr
    assert gong("verify", history, "proof.json").returncode == 0


CLUSTER = """
import gong
from gong.harness.adapters import redis_sentinel

class Seats:
    def __init__(self):
        self.taken = {}

    def book(self, seat, name):
        return self.taken.setdefault(seat, name) == name

    @gong.read_only
    def holder(self, seat):
        return self.taken.get(seat)

class Client:
    def __init__(self, redis):
        self.redis = redis

    def close(self):
        self.redis.close()

    def book(self, seat, name):
        # Replicas on one machine hardly lag, so some bookings are kept from them on purpose.
        script = "redis.set_repl(redis.REPL_AOF) " if seat.endswith("0") else ""
        script += "return redis.call('HSETNX', KEYS[1], ARGV[1], ARGV[2])"
        return bool(self.redis.ask("EVAL", script, "1", "seats", seat, name))

    def holder(self, seat):
        return self.redis.ask("HGET", "seats", seat)

class Sentinel(redis_sentinel.System):
    def client(self, node):
        return Client(super().client(node))

def load(context):
    seat = f"s{context.random.randrange(200)}"
    if context.random.random() < 0.7:
        return gong.Request("holder", value=seat)
    return gong.Request("book", value=[seat, f"n{context.random.getrandbits(60)}"])

workload = gong.Workload(load, model=Seats)
test = gong.Test(system=Sentinel, workload=workload, faults=["pause-leader"], clients=8, rate=500, time_limit_s=12)
"""


def test_a_marked_class_convicts_a_cluster_that_loses_writes_when_its_leader_is_paused(tmp_path):
    (tmp_path / "seats.py").write_text(CLUSTER)
    run = run_gong(tmp_path, "run", "seats.py", "--json")
    assert run.returncode == 1, run.stderr
    result = json.loads(run.stdout)
    assert result["verdict"] == "not-linearizable"
    assert result["faults"]["pause-leader"] >= 1
    history = tmp_path / result["run"] / "history.jsonl"
    checked = run_gong(tmp_path, "check", history, "--model", "seats.py:Seats", "--json")
    assert json.loads(checked.stdout)["counterexample"]["confirmed"]
