"""A reply that only reads get is a doubt, unless a fault may explain it."""

from types import SimpleNamespace

import pytest

from gong.findings import Level
from gong.harness.run.checks.unexpected_replies import check_unexpected_replies
from gong.harness.run.observations import Observed
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load


@pytest.mark.parametrize(
    ("seconds", "is_doubted"),
    [((11, 12, 13), False), ((12, 21, 22), False), ((5, 12, 13), True), ((12, 13, 60), True)],
)
def test_a_leader_may_refuse_reads_in_its_own_words_during_a_fault(tmp_path, seconds, is_doubted):
    now = 0
    with Recorder(path := tmp_path / "history.jsonl", lambda: now * 10**9) as recorder:
        recorder.ok(recorder.invoke(0, "get", None, key="k"), None, node="n2")
        recorder.ok(recorder.invoke(0, "put", "v", key="k"), "v", node="n2")
        for now in sorted((10, 20, *seconds)):
            if now == 10:
                recorder.annotate("nemesis", "partition-one", {"node": "n1", "starts": 1})
            elif now == 20:
                recorder.annotate("nemesis", "heal-partition-one", {"node": "n1", "ends": 1})
            else:
                read = recorder.invoke(now, "get", None, key="k")
                recorder.info(read, "UnexpectedReply: ERR no lease", node="n1")
    history = load(path)
    run = SimpleNamespace(history=history, timeline=Timeline(history), observed=Observed())
    levels = [each.level for each in check_unexpected_replies(run)]
    assert (Level.SUSPECT in levels) == is_doubted
