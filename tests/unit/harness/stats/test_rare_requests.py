"""A pause between the requests of one shard is no slow recovery."""

import pytest

from gong.harness.stats.limits import judge
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.history import Recorder, load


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
