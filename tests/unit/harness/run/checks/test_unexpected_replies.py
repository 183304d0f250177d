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


@pytest.mark.parametrize(
    ("reply", "second", "is_doubted"),
    [
        ("200", 5, True),
        ("200 v1v", 21, True),
        ('200 {"value": "", "error": null}', 15, True),
        ("$", 21, True),
        ("0", 5, True),
        ("VALUE", 5, True),
        ("VALUE \0\0", 21, True),
        ("200 without a Content-Length", 5, True),
        ("200 without a Content-Length", 11, False),
        ("200 v1", 10, False),  # the fault began during the read
        ("BUSY", 11, False),
        ("200 try n2", 5, False),  # a write got this reply too
        ('200 {"error": "no quorum"}', 5, False),
        ("503 busy", 5, False),
        ("-LOADING", 5, False),
        ("ERR no lease", 5, False),
    ],
)
def test_one_success_without_a_readable_value_is_a_doubt(tmp_path, reply, second, is_doubted):
    now = 0
    with Recorder(path := tmp_path / "history.jsonl", lambda: now * 10**9) as recorder:
        recorder.ok(recorder.invoke(0, "get", None, key="k"), None, node="n1")
        recorder.ok(recorder.invoke(0, "put", "v", key="k"), "v", node="n1")
        write = recorder.invoke(1, "put", "w", key="k")
        recorder.info(write, "UnexpectedReply: 200 try n2", node="n1")
        for now in range(1, 25):
            recorder.ok(recorder.invoke(0, "get", None, key="k"), "v", node="n1")
            read = recorder.invoke(2, "get", None, key="k") if now == second else None
            if now == 10:
                recorder.annotate("nemesis", "kill", {"node": "n1", "starts": 1})
            elif now == 20:
                recorder.annotate("nemesis", "heal-kill", {"node": "n1", "ends": 1})
            if read is not None:
                recorder.info(read, f"UnexpectedReply: {reply}", node="n1")
    history = load(path)
    run = SimpleNamespace(history=history, timeline=Timeline(history), observed=Observed())
    levels = [each.level for each in check_unexpected_replies(run)]
    assert (Level.SUSPECT in levels) == is_doubted


@pytest.mark.parametrize(
    ("reply", "do_writes_get_it", "is_noted"),
    [
        ("500 leadership lost", False, False),
        ("1 failed to connect", True, False),
        ("409 not the leader", True, False),
        ("1 failed to connect", False, True),
        ("404 no such key", False, True),
        ("200 try n2", True, True),
    ],
)
def test_a_plain_failure_leaves_nothing_untested(tmp_path, reply, do_writes_get_it, is_noted):
    with Recorder(path := tmp_path / "history.jsonl") as recorder:
        recorder.info(recorder.invoke(0, "get", None, key="k"), f"UnexpectedReply: {reply}")
        error = f"UnexpectedReply: {reply}" if do_writes_get_it else "timeout"
        recorder.info(recorder.invoke(1, "put", "v", key="k"), error)
    history = load(path)
    run = SimpleNamespace(history=history, timeline=Timeline(history), observed=Observed())
    assert any(each.untested for each in check_unexpected_replies(run)) == is_noted
