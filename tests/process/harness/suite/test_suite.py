"""`gong suite` with real runs."""

import json
import signal

import pytest

from tests.support.processes import background, gong, processes_naming, wait_until
from tests.support.programs import small_store

pytestmark = pytest.mark.process

GOOD, BAD = (f"{small_store.__file__}:{name}" for name in ("System", "Stale"))


async def test_a_suite_finds_the_buggy_system(tmp_path):
    options = ["--time-limit=1", "--rate=200", "--clients=3", "--keys=2", "--jobs=2", "--json"]
    done = await gong("suite", "--system", GOOD, "--system", BAD, *options, cwd=tmp_path)
    result = json.loads(done.out)
    assert done.code == 1
    assert [cell["outcome"] for cell in result["cells"]] == ["passed", "failed"]
    assert all((tmp_path / result["suite"] / run["run"]).is_dir() for run in result["runs"])


async def test_no_run_outlives_a_killed_suite(tmp_path):
    out = tmp_path / "runs"
    arguments = ["suite", "--system", GOOD, "--time-limit=600", "--rate=10", "--out", out]
    async with background(*arguments, log=tmp_path / "log") as suite:
        await wait_until(lambda: any(out.glob("*/*/*/data/n1/values")), what="a server starts")
        suite.process.send_signal(signal.SIGKILL)
        await wait_until(lambda: not processes_naming(out), what="all processes end")
