"""The fault `terminate` lets a server shut down cleanly, which a kill does not."""

import pytest

import gong
from gong.harness.adapters import redis_single
from gong.harness.faults.plan import PlannedFault
from gong.harness.run.launch import launch
from gong.harness.run.preparation import prepare
from tests.support.needed import is_missing

pytestmark = pytest.mark.process


class SavesAtShutdown(redis_single.System):
    def command(self, node):
        return [*super().command(node), "--appendonly", "no", "--save", "3600 1"]


@pytest.mark.parametrize(("kind", "outcome"), [("terminate", "passed"), ("kill", "failed")])
def test_a_server_that_saves_only_at_shutdown_survives_terminate(tmp_path, kind, outcome):
    if missing := SavesAtShutdown().missing():
        is_missing(missing)
    test = gong.Test(SavesAtShutdown, "register", keys=200, clients=2, rate=50, time_limit_s=2)
    plan = (PlannedFault(kind=kind, start_s=1, length_s=0.2, target=1),)
    run = launch(prepare({"out": tmp_path}, plan=plan, test=test))
    assert run.result["outcome"] == outcome, run.result
    assert run.result["faults"] == {kind: 1}
    log = (tmp_path / "latest/logs/n1.log").read_text()
    assert log.count("Ready to accept connections") == 2
