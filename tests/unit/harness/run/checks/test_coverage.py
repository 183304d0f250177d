"""A kill or a pause has missed its server only if that served while it should have been down."""

from itertools import count

import pytest
import trio

from gong.harness.run.checks.coverage import gaps_in_faults
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load
from tests.support.harness.sharded_cluster import Sharded, Truth
from tests.support.harness.sharded_runs import runner


@pytest.mark.slow
@pytest.mark.parametrize("stops", [True, False])
def test_a_restarted_node_may_serve_long_before_it_is_healthy(tmp_path, monkeypatch, stops):
    class System(Sharded):
        healthy_at = 0

        async def start(self, node):
            await super().start(node)
            self.healthy_at = trio.current_time() + 8

        async def is_healthy(self, node):
            return await super().is_healthy(node) and trio.current_time() >= self.healthy_at

        def leader_of(self, shard):
            return super().leader_of(shard) if stops else 1

    system, run = System(Truth(replicas=((1,),), names_shards=True)), runner(tmp_path, monkeypatch)
    result = run(system, faults=("kill",), fault_interval_s=2, time_limit_s=12, rate=40)
    assert result.faults
    assert ("kept answering" in str(result.findings)) != stops


def test_a_node_may_serve_between_the_steps_of_a_fault(tmp_path):
    with Recorder(tmp_path / "history.jsonl", count().__next__) as recorder:
        for _ in range(2):
            recorder.annotate("nemesis", "pause", {"node": "n1", "starts": 1})
            recorder.annotate("nemesis", "resume", {"node": "n1", "ends": 1})
            for _ in range(20):
                recorder.ok(recorder.invoke(0, "get", key="k", node="n1"), None)
    assert "kept answering" not in str(gaps_in_faults(Timeline(load(tmp_path / "history.jsonl"))))
