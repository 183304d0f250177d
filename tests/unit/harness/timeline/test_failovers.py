"""What a history shows about the end of a failover."""

from dataclasses import replace

import pytest

from gong.harness.stats.failovers import failover_table, tally_of
from gong.harness.stats.summary import summarize
from gong.harness.stats.tables import _recoveries
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.load import LOAD_ENDS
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


def with_early_write(path, called):
    """One write hangs from this tick on, and no other is sent from tick 14 until the kill."""
    tick = 0
    with Recorder(path, lambda: tick * 10**8) as recorder:
        for tick in range(60):
            if tick in ANNOTATIONS:
                recorder.annotate("nemesis", *ANNOTATIONS[tick])
            elif tick == called:
                hanging = recorder.invoke(tick, "put", 1, node="n1")
            elif tick == 21:
                recorder.info(hanging, "reset")
            elif 21 < tick < 30:
                recorder.fail(recorder.invoke(tick, "put", 1, node=f"n{2 + tick % 2}"), "no")
            elif not 14 <= tick < 20:
                recorder.ok(recorder.invoke(tick, "put", 1, node=f"n{2 + tick % 2}"), 1)
    return Figures(Timeline(load(path)))


@pytest.mark.parametrize(("called", "outage_s"), [(5, 0.9), (14, 1.7)])
def test_an_overtaken_write_starts_no_outage_before_the_failover(tmp_path, called, outage_s):
    figures = with_early_write(tmp_path / "history.jsonl", called)
    assert figures.service.failovers[0].seconds == 1.1
    assert figures.by_kind["writes"].outages.longest_s == pytest.approx(outage_s)


def test_a_pause_of_the_clients_before_a_kill_is_no_outage(tmp_path):
    """Two writes hang since an earlier fault. gong holds the clients back from tick 10 to 19."""
    path, tick = tmp_path / "history.jsonl", 0
    with Recorder(path, lambda: tick * 10**8) as recorder:
        hanging = []
        for tick in range(60):
            if tick in ANNOTATIONS:
                recorder.annotate("nemesis", *ANNOTATIONS[tick])
            elif not (10 <= tick < 19 or 20 < tick < 24):
                served = recorder.invoke(0, "put", 1, node=f"n{1 + tick % 3}")
                if tick in (3, 19):
                    hanging += (recorder.invoke(tick + n, "put", 1, node=f"n{n}") for n in (1, 2))
                recorder.ok(served, 1)
        for each in hanging:
            recorder.info(each, "no answer")
    service = Figures(Timeline(load(path))).service
    for outages in (service.outages, service.by_kind["writes"].outages):
        assert [each.seconds for each in outages.windows] == [pytest.approx(0.4)]
    assert service.without_success(0.6) is None


def test_an_election_after_the_load_is_no_failover(tmp_path):
    path, tick = tmp_path / "history.jsonl", 0
    annotations = ANNOTATIONS | {19: (LOAD_ENDS,)}
    with Recorder(path, lambda: tick * 10**8) as recorder:
        for tick in range(60):
            if tick in annotations:
                recorder.annotate("nemesis", *annotations[tick])
            elif tick < 19:
                recorder.ok(recorder.invoke(tick, "put", 1, node="n1"), 1)
    (failover,) = Figures(Timeline(load(path))).service.failovers
    assert (failover.election_s, failover.reason) == (1.0, "the load ended first")
    assert tally_of([failover]) == "1 not measured"


@pytest.mark.parametrize(("gap_s", "is_shown"), [(0.003, False), (0.3, True)])
def test_a_gap_that_rounds_to_nothing_gets_no_note(tmp_path, gap_s, is_shown):
    (failover,) = figures_of(tmp_path / "history.jsonl", "fail").service.failovers
    assert ("did not run" in failover_table([replace(failover, gap_s=gap_s)]).note) == is_shown
