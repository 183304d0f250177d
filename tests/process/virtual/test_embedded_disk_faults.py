"""An embedded store in virtual time, with disk faults."""

import json

import pytest

from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.virtual.supervisor import why_not
from tests.support.command_line import caller
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

TEST = ROOT / "examples" / "lmdb_power_cuts.py"


@pytest.mark.parametrize(
    ("fault", "sync", "outcome"), [("crash-points", "on", "passed"), ("power-cut", "off", "failed")]
)
def test_disk_faults_reach_an_embedded_store(capsys, tmp_path, fault, sync, outcome):
    if problem := why_not() or why_no_disks():
        is_missing(problem)

    def run(*words):
        done = caller(capsys)("run", "--json", *words)
        assert done.out, done.err
        return json.loads(done.out)

    options = f"--seed=1 --time-limit=4 --rate=40 --nemesis={fault} --setting=sync={sync}"
    first = run(
        "--virtual-time", TEST, *options.split(), "--nemesis-interval=1", f"--out={tmp_path}"
    )
    assert first["outcome"] == outcome, first["reason"]
    assert first["faults"][fault] > 0
    assert run(f"--replay={first['run']}")["replay"] == "identical"
