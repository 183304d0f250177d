"""`--scheduler`, with a real Dask scheduler and two worker processes on loopback."""

import json
import os
import shutil
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree as ET

import pytest

from tests.support.needed import is_missing
from tests.support.processes import background, gong, processes_naming, wait_until
from tests.support.programs import small_store

pytestmark = pytest.mark.process

MODEL = """
import gong
from helper import START

class Box(gong.Model):
    name = "box"
    operations = ("put", "get")
    initial = START

    def step(self, state, action):
        if action.f == "put":
            return action.value
        return state if action.output == state else gong.ILLEGAL
"""


class Cluster(NamedTuple):
    address: str
    scratch: Path
    start_worker: object
    client: object


@pytest.fixture
def cluster(tmp_path):
    """A scheduler, and a function that starts a worker in a directory without the user's files."""
    if find_spec("distributed") is None:
        is_missing("Dask is missing: install gong with the extra [dask]")
    from distributed import Client  # noqa: PLC0415

    (scratch := tmp_path / "workers").mkdir()
    processes = []

    def start(*arguments, **environment):
        options = ["--scheduler-file", scratch / "scheduler.json", "--host", "127.0.0.1"]
        options += ["--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
        with (scratch / "log").open("ab") as log:
            processes.append(
                subprocess.Popen(
                    [sys.executable, "-m", "dask", *arguments, *options],
                    cwd=scratch,
                    stderr=log,
                    env={**os.environ, "TMPDIR": str(scratch), **environment},
                )
            )
        return processes[-1]

    def start_worker(count=1, **environment):
        before = len(client.nthreads())
        started = [
            start("worker", "--nthreads=1", "--no-nanny", **environment) for _ in range(count)
        ]
        client.wait_for_workers(before + count, timeout=120)
        return started

    try:
        start("scheduler", "--port=0")
        with Client(scheduler_file=str(scratch / "scheduler.json"), timeout=120) as client:
            yield Cluster(client.scheduler.address, scratch, start_worker, client)
    finally:
        for process in processes:
            process.kill()
            process.wait()


async def test_simulations_and_checks_give_the_local_results(cluster, tmp_path):
    cluster.start_worker(2)
    remote = ("--scheduler", cluster.address)
    for command, field in (
        (("simulate", "--seeds=4", "--json"), "trace_hash"),
        (
            ("mutants", "--protocol=multipaxos", "--mutant=reply-before-quorum", "--json"),
            "survivors",
        ),
    ):
        here, there = await gong(*command, "--jobs=1"), await gong(*command, *remote)
        assert here.code == there.code == 0, here.err + there.err
        assert json.loads(here.out)[field] == json.loads(there.out)[field]

    (tmp_path / "box.py").write_text(MODEL)
    (tmp_path / "helper.py").write_text("START = 7")
    for name, seen in (("good", 7), ("bad", 8)):
        row = {"process": 0, "f": "get", "call": 1, "return": 2, "output": seen}
        (tmp_path / f"{name}.jsonl").write_text(json.dumps(row) + "\n")
    (tmp_path / "broken.jsonl").write_text("{]\n{}\n")
    files = ["good.jsonl", str(tmp_path / "bad.jsonl"), "broken.jsonl"]
    model = f"--model={tmp_path}/box.py:Box"
    done = await gong("check", *files, model, "--json", *remote, cwd=tmp_path)
    found = [(each["file"], each["verdict"]) for each in json.loads(done.out)["files"]]
    assert found == list(zip(files, ["linearizable", "not-linearizable", None], strict=True))
    assert (done.code, "broken.jsonl" in done.err) == (254, True)


async def test_a_suite_redoes_the_run_of_a_killed_worker(cluster, tmp_path):
    (victim,) = cluster.start_worker()
    (user := tmp_path / "user").mkdir()
    store = shutil.copy(small_store.__file__, user / "store.py")
    command = ["suite", "--system", f"{store}:System", "--system", f"{store}:Stale", "--json"]
    command += ["--time-limit=2", "--rate=200", "--clients=3", "--keys=2", "--out", user / "runs"]
    command += ["--junit", user / "junit.xml", "--scheduler", cluster.address]
    async with background(*command, log=tmp_path / "log", stdout=tmp_path / "out") as suite:
        await wait_until(
            lambda: sum("/values" in c for c in processes_naming(cluster.scratch).values()) >= 2,
            what="a keeper and a server run on the worker",
        )
        victim.kill()
        await wait_until(lambda: not cluster.client.nthreads(), what="Dask notices the loss")
        cluster.start_worker()
        assert await suite.wait_end(within_s=180) == 1, suite.said
    result = json.loads((tmp_path / "out").read_text())
    assert [cell["outcome"] for cell in result["cells"]] == ["passed", "failed"]
    assert len(list(user.glob("runs/suite-*/cell-*/kv-*/report.html"))) == 2
    assert ET.parse(user / "junit.xml").getroot().get("failures") == "1"
    assert not any("/values" in c for c in processes_naming(cluster.scratch).values())


async def test_a_search_on_workers_brings_back_only_the_failing_run(cluster, tmp_path):
    cluster.start_worker(2)
    (user := tmp_path / "user").mkdir()
    shutil.copy(small_store.__file__, user / "store.py")
    command = ["run", "--system", "store.py:Stale", "--search=120", "--no-vary", "--json"]
    command += ["--time-limit=2", "--rate=100", "--clients=3", "--keys=2"]
    done = await gong(*command, "--scheduler", cluster.address, cwd=user)
    assert done.code == 1, done.err
    run = user / json.loads(done.out)["run"]
    assert {path.resolve() for path in (user / "runs").iterdir()} == {
        run,
        *user.glob("runs/search-*"),
    }
    assert (run / "report.html").exists()


async def test_a_worker_with_another_version_is_refused(cluster, tmp_path):
    (other := tmp_path / "other" / "gong-0.0.1.dist-info").mkdir(parents=True)
    (other / "METADATA").write_text("Metadata-Version: 2.1\nName: gong\nVersion: 0.0.1\n")
    cluster.start_worker(PYTHONPATH=str(other.parent))
    done = await gong("simulate", "--scheduler", cluster.address)
    assert (done.code, "has gong 0.0.1, but this is" in done.err) == (254, True)
