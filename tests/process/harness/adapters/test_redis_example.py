"""The shortest example of a real server tells a durable Redis from one that is not."""

import shutil

import pytest

import gong
from gong.harness.run.user_tests.references import load_reference
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process


@pytest.mark.parametrize(("keeps_log", "outcome"), [("yes", "passed"), ("no", "failed")])
def test_kills_lose_writes_only_without_a_log(tmp_path, keeps_log, outcome):
    if not shutil.which("redis-server"):
        is_missing("redis-server")
    source = (ROOT / "examples/redis_kills.py").read_text()
    file = tmp_path / f"redis_kills_{keeps_log}.py"
    file.write_text(source.replace("--appendonly yes", f"--appendonly {keeps_log}"))
    finished = gong.run(load_reference(str(file), gong.Test), out=tmp_path / "runs")
    assert finished.outcome == outcome, str(finished)
