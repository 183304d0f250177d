"""A pause between the requests of one shard is no slow recovery."""

import pytest

from gong.harness.stats.limits import judge
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.history import Recorder, load
from tests.support.command_line import caller


@pytest.mark.parametrize(("is_asked", "outcome"), [(False, "passed"), (True, "failed")])
def test_only_unserved_requests_make_a_recovery_late(tmp_path, is_asked, outcome):
    """Shard b is down from second 2 to 8, and serves no write until second 12."""
    path, tick = tmp_path / "history.jsonl", 0
    with Recorder(path, lambda: tick * 10**8) as recorder:
        recorder.annotate("nemesis", "key-shards", {"a": ["a"], "b": ["b"]})
        for tick in range(140):
            if tick in (20, 80):
                f, end = ("kill", "starts") if tick == 20 else ("restart", "ends")
                recorder.annotate("nemesis", f, {"node": "n1", end: 1})
            recorder.ok(recorder.invoke(0, "put", tick, key="a"), tick)
            if is_asked or not 80 <= tick < 120:
                call = recorder.invoke(1, "put", tick, key="b")
                if 20 <= tick < 120:
                    recorder.fail(call, "no leader")
                else:
                    recorder.ok(call, tick)
    limits, source = Limits(recovery_s=2), Source(name="history")
    measured = measure(source, load(path), is_compared=False, is_plotted=False, limits=limits)
    assert judge([measured], [], limits).outcome == outcome


@pytest.mark.parametrize(
    ("limit_s", "is_asked", "outcome"),
    [(4, False, "undecided"), (4, True, "failed"), (7, False, "passed")],
)
def test_a_slow_failover_that_too_few_writes_confirm_is_undecided(
    tmp_path, limit_s, is_asked, outcome
):
    """The leader dies at second 2, and its successor of second 3 serves its first write at second 8."""
    path, tick = tmp_path / "history.jsonl", 0
    kill = {"node": "n1", "nemesis": "kill-leader", "leader": True, "starts": 1}
    loss = {"nodes": ["n1"], "shards": [], "until": 10**10, "bound_s": 10, "is_tolerable": True}
    annotations = {
        20: ("kill", kill),
        30: ("leader", {"node": "n2"}),
        100: ("restart", {"node": "n1", "ends": 1, "leader_loss": loss}),
        119: ("load-ends", None),
    }
    with Recorder(path, lambda: tick * 10**8, header={"nemesis": ["kill-leader"]}) as recorder:
        for tick in range(120):
            recorder.ok(recorder.invoke(1, "get", key="b"), None)
            if tick in annotations:
                recorder.annotate("nemesis", *annotations[tick])
            elif not 20 < tick < 80:
                recorder.ok(recorder.invoke(0, "put", tick, key="a"), tick)
            elif is_asked or tick < 30:
                recorder.fail(recorder.invoke(0, "put", tick, key="a"), "no leader")
    limits, source = Limits(unavailable_s=limit_s), Source(name="history")
    measured = measure(source, load(path), is_compared=False, is_plotted=False, limits=limits)
    assert [each.result for each in measured.summary.failovers] == ["served again after 6.00 s"]
    judgement = judge([measured], [], limits)
    assert judgement.outcome == outcome
    assert ("too few writes" in str(judgement.reasons)) == (outcome == "undecided")


@pytest.mark.parametrize(("limit_s", "outcome"), [(2, "undecided"), (4, "passed")])
def test_requests_that_reach_only_a_dead_node_decide_no_limit(tmp_path, limit_s, outcome):
    """n0 dies at second 3, and gets all requests until second 6. It may have been a follower."""
    path, tick = tmp_path / "history.jsonl", 0
    with Recorder(path, lambda: tick * 10**8) as recorder:
        for tick in range(80):
            node = "n0" if 30 <= tick < 60 else f"n{(tick + 1) % 3}"
            call = recorder.invoke(0, "put", tick, key="a", node=node)
            if node == "n0" and 30 <= tick < 70:
                recorder.fail(call, "connection refused")
            else:
                recorder.ok(call, tick)
    limits, source = Limits(unavailable_s=limit_s), Source(name="history")
    measured = measure(source, load(path), is_compared=False, is_plotted=False, limits=limits)
    assert judge([measured], [], limits).outcome == outcome
    assert measured.summary.longest_unavailable_s["writes"] == 0
    assert measured.summary.longest_possible_s["writes"] == 3
    assert "from 3.0 s, no writes were served for 3.00 s" in " ".join(measured.summary.warnings)


def test_a_possible_outage_is_shown_as_a_range_and_decides_no_recovery(tmp_path, capsys):
    """n0 is restarted at second 3, and gets all requests until second 6 without serving any."""
    path, tick = tmp_path / "history.jsonl", 0
    with Recorder(path, lambda: tick * 10**8) as recorder:
        for tick in range(80):
            if tick in (29, 30):
                f, end = ("kill", "starts") if tick == 29 else ("restart", "ends")
                recorder.annotate("nemesis", f, {"node": "n0", end: 1})
            node = "n0" if 30 <= tick < 60 else f"n{(tick + 1) % 3}"
            call = recorder.invoke(0, "put", tick, key="a", node=node)
            if 30 <= tick < 60:
                recorder.fail(call, "connection refused")
            else:
                recorder.ok(call, tick)
    source = Source(name="history")
    for limit_s, outcome in ((2, "undecided"), (4, "passed")):
        limits = Limits(recovery_s=limit_s)
        measured = measure(source, load(path), is_compared=False, is_plotted=False, limits=limits)
        assert judge([measured], [], limits).outcome == outcome
    assert "0 to 3.00" in caller(capsys)("stats", str(path)).out
