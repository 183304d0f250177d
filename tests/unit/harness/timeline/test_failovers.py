"""What a history shows about the end of a failover."""

import pytest

from gong.harness.stats.summary import summarize
from gong.harness.stats.tables import _recoveries
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load

KILL = {"node": "n1", "nemesis": "kill-leader", "leader": True, "starts": 1}
LOSS = {"nodes": ["n1"], "shards": [], "until": 4 * 10**9, "bound_s": 10, "is_tolerable": True}
ANNOTATIONS = {
    0: ("leader", {"node": "n1"}),
    20: ("kill", KILL),
    30: ("leader", {"node": "n2"}),
    45: ("restart", {"node": "n1", "ends": 1, "leader_loss": LOSS}),
}


def figures_of(path, response):
    """The clients follow the leader. After the restart, some also try the old one."""
    tick = 0
    with Recorder(path, lambda: tick * 10**8, header={"nemesis": ["kill-leader"]}) as recorder:
        for tick in range(60):
            if tick in ANNOTATIONS:
                recorder.annotate("nemesis", *ANNOTATIONS[tick])
            elif 25 <= tick < 30 or tick % 50 == 0:
                getattr(recorder, response)(recorder.invoke(tick, "put", 1, node="n1"), "no")
            elif not 20 < tick < 30:
                recorder.ok(recorder.invoke(tick, "put", 1, node="n1" if tick < 20 else "n2"), 1)
    return Figures(Timeline(load(path)))


@pytest.mark.parametrize(("response", "rejoin_s"), [("fail", 0.5), ("info", None)])
def test_a_healthy_node_has_not_rejoined_if_its_writes_get_lost(tmp_path, response, rejoin_s):
    (failover,) = figures_of(tmp_path / "history.jsonl", response).service.failovers
    assert failover.rejoin_s == rejoin_s


def test_a_recovery_that_exceeds_its_outage_is_explained(tmp_path):
    figures = figures_of(tmp_path / "history.jsonl", "fail")
    summary = summarize(figures, name="", outcome=None, is_virtual=False)
    assert summary.longest_unavailable_s["writes"] == 0.6
    assert summary.faults[0].recovery_s["writes"] == 1.1
    assert "so the recovery can be longer" in _recoveries(summary)[0].note
