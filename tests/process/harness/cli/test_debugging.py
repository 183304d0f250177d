"""`gong run --fail-fast`, `--keep` and `gong shrink` with real servers."""

import json
import shlex
import signal
from contextlib import closing

import pytest

from tests.support.paths import ROOT
from tests.support.processes import background, gong, processes_naming
from tests.support.programs import small_store

pytestmark = pytest.mark.process

LOAD = ["--rate=200", "--clients=2", "--keys=1", "--json"]
NOTES_SHUTDOWN = """
from tests.support.programs.small_store import Stale

class System(Stale):
    def command(self, node):
        script = 'trap "touch shut-down; exit" TERM; "$@" & wait'
        return ["sh", "-c", script, "sh", *super().command(node)]
"""


def contents(run):
    return {path: path.read_bytes() for path in run.rglob("*") if path.is_file()}


async def test_a_violation_stops_the_run_and_the_run_can_be_shrunk(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    (tmp_path / "adapter.py").write_text(NOTES_SHUTDOWN)
    options = ["--system=adapter.py:System", "--time-limit=600", "--fail-fast", *LOAD]
    done = await gong("run", *options, cwd=tmp_path)
    result = json.loads(done.out)
    run = tmp_path / result["run"]
    assert (done.code, result["fail_fast"]["confirmed"]) == (1, True)
    assert [path.name for path in (run / "data/n1").iterdir()] == ["values"]
    assert '"heal"' not in (run / "history.jsonl").read_text()
    assert not processes_naming(tmp_path)

    before = contents(run)
    done = await gong("shrink", run, "--attempts=1", "--budget=0.001", "--json", cwd=tmp_path)
    assert (done.code, json.loads(done.out)["stopped_by"]) == (2, "budget")
    arguments = ["shrink", run, "--attempts=20", f"--out={tmp_path}", "--json"]
    monkeypatch.chdir(tmp_path)
    async with background(*arguments, log=tmp_path / "log") as shrinking:
        await shrinking.wait_said(f"600 s: failed ({result['counterexample']['anomaly']})")
        shrinking.process.send_signal(signal.SIGINT)
        assert await shrinking.wait_end() == 1
    shrunk = json.loads((tmp_path / "log.out").read_text())
    assert shrunk["stopped_by"] == "interrupt"
    assert (tmp_path / shlex.split(shrunk["replay"])[-1] / "plan.json").exists()
    assert contents(run) == before
    assert not processes_naming(tmp_path)


@pytest.mark.parametrize(
    ("system", "options", "code"),
    [("System", ["--time-limit=1"], 0), ("Stale", ["--time-limit=600", "--fail-fast"], 1)],
)
async def test_a_kept_cluster_serves_after_the_verdict(tmp_path, system, options, code):
    arguments = [f"--system={small_store.__file__}:{system}", f"--out={tmp_path}", *options, *LOAD]
    async with background("run", "--keep", *arguments, log=tmp_path / "log") as run:
        await run.wait_said("Press Ctrl-C")
        (node,) = json.loads((tmp_path / "log.out").read_text())["nodes"]
        with closing(small_store.Client(node["address"])) as client:
            client.put("fresh", "v")  # the stale store has not cached this key
            assert client.get("fresh") == "v"
        run.process.send_signal(signal.SIGINT)
        assert await run.wait_end() == code
    assert (tmp_path / node["data"] / "values").exists()
    assert (tmp_path / node["log"]).exists()
    assert "keep" not in json.loads((tmp_path / "latest/run.json").read_text())["options"]
    assert not processes_naming(tmp_path)
