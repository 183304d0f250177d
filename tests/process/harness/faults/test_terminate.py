"""The fault `terminate` lets a server shut down cleanly, which a kill does not."""

import pytest

import gong
from gong.harness.adapters import redis_single
from gong.harness.errors import InputError
from gong.harness.faults.plan import PlannedFault
from gong.harness.loading.jobs import prepare
from gong.harness.run.launch import launch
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


DRAINS = "trap 'sleep {}; echo drained; exit' TERM; while :; do sleep 1 & wait; done"


class Client(gong.StackClient):
    def ask(self):
        return self.web.get("/").status


@pytest.mark.parametrize(("grace_s", "is_killed"), [(30, False), (0.1, True)])
def test_a_service_gets_its_grace_period_and_a_kill_is_reported(tmp_path, grace_s, is_killed):
    (tmp_path / "worker.sh").write_text(DRAINS.format(60 if is_killed else 0.7))
    stack = gong.Stack(
        web=gong.Service("python -m http.server {port} --bind {host}"),
        worker=gong.Service("sh worker.sh", stop_grace_s=grace_s),
        client=Client,
        directory=tmp_path,
        settle_s=0.1,
    )
    load = gong.Workload(lambda context: gong.Request("ask"), invariants=[lambda history: ()])
    test = gong.Test(stack, load, clients=1, rate=20, time_limit_s=1)
    # The load ends during the shutdown, which must not cut it short.
    plan = (PlannedFault(kind="terminate", start_s=0.6, length_s=0.1, target=2),)
    run = launch(prepare({"out": tmp_path / "runs"}, plan=plan, test=test))
    assert run.result["faults"] == {"terminate": 1}
    note = "worker was still running 0.1 s after SIGTERM, so gong killed it."
    assert any(note in each for each in run.result["notes"]) == is_killed
    if not is_killed:
        assert "drained" in (tmp_path / "runs/latest/logs/worker.log").read_text()


@pytest.mark.parametrize("wrong", [{"stop_signal": "SIGNOPE"}, {"stop_grace_s": "10s"}])
def test_an_invalid_way_to_stop_is_refused(wrong):
    with pytest.raises(InputError, match=f"{next(iter(wrong))} is .*; expected"):
        gong.Service("true", **wrong)
