"""The page says and marks what the explanation and the terminal say."""

import json
import re
from pathlib import Path

import pytest

from gong.harness.report import write_run_report
from gong.harness.report.history_page import write_report
from gong.history import Recorder, load
from tests.browser.stored_runs import stored_run
from tests.support.harness.jepsen_histories import history_of, operation

pytestmark = pytest.mark.browser

FAILOVER_ROWS = "#failovers td"


def texts(hands, selector):
    return hands.look(f"[...document.querySelectorAll('{selector}')].map(e => e.textContent)")


def test_the_marked_read_is_the_one_that_the_text_names(chromium, tmp_path):
    """No order has the read of 10 after that of 11, but the text explains the last read of 11."""
    with Recorder(tmp_path / "history.jsonl") as recorder:
        old = recorder.invoke(1, "write", 10)
        early = recorder.invoke(2, "read")
        recorder.ok(old, 10)
        new = recorder.invoke(1, "write", 11)
        recorder.ok(early, 11)
        recorder.ok(recorder.invoke(2, "read"), 10)
        recorder.ok(new, 11)
        recorder.ok(recorder.invoke(1, "read"), 11)
    write_report(tmp_path / "page.html", load(tmp_path / "history.jsonl"), "register")
    hands = chromium.open(tmp_path / "page.html")
    (headline,) = texts(hands, ".headline")
    result = texts(hands, "#details-title")[0].removeprefix("read → ")
    assert f": {result} was read after it had been overwritten" in headline
    assert result in texts(hands, "#operations .culprit td")
    (crossed,) = texts(hands, "#order .blocked")
    assert f"read → {result}" in crossed


def test_the_cross_is_on_the_explained_read_although_the_order_ends_earlier(chromium, tmp_path):
    hands = chromium.open(stored_run("etcd-stale-read", tmp_path))
    assert "another violation" in texts(hands, "#dead-end-reason")[0]
    hands.look("""(pen => {
      window.crosses = [], window.outlines = [];
      pen.moveTo = function (x) { if (this.lineWidth === 5) crosses.push(x + 5) };
      pen.strokeRect = function (x, y, w) { if (this.lineWidth === 2) outlines.push(x + w / 2) };
    })(CanvasRenderingContext2D.prototype)""")
    hands.press("c")
    crosses, selected = hands.look("[crosses, outlines.at(-1)]")
    assert crosses
    assert crosses == pytest.approx([selected] * len(crosses), abs=2)
    explained = hands.look("document.documentElement.dataset.selected")
    (crossed,) = (row for row in texts(hands, "#order tr") if "✗" in row)
    assert texts(hands, "tr.blocked") == [crossed]
    assert f"#{explained} get" in crossed


def test_one_read_is_crossed_out_although_several_cannot_follow(chromium, tmp_path):
    reads = (operation(20, "read", result=1, process=n) for n in (1, 2))
    history = history_of(operation(0, "write", 1), operation(10, "write", 2), *reads)
    write_report(tmp_path / "page.html", history, "register")
    hands = chromium.open(tmp_path / "page.html")
    explained = hands.look("document.documentElement.dataset.selected")
    assert len(texts(hands, "#order tbody tr")) == 4
    assert [f"#{explained} " in row for row in texts(hands, "tr.blocked")] == [True, True]


def test_the_note_under_the_lost_writes_describes_their_table(chromium, tmp_path):
    hands = chromium.open(stored_run("lost-write", tmp_path))
    keys = texts(hands, "#lost-writes td:nth-child(4)")
    assert len(keys) > len({*keys}), "some of these writes have replaced others"
    (note,) = texts(hands, "[aria-labelledby=lost-title] .note")
    assert "the last reads of its key miss, even if another lost write has replaced it" in note


def test_the_picture_of_a_cycle_has_the_reader_that_shows_it(chromium, tmp_path):
    writes = (f"[[:append 1 {n}] [:append 2 {n}]]" for n in (1, 2))
    steps = (*writes, "[[:r 1 [1 2]] [:r 2 [2 1]]]")
    history = history_of(*(operation(n, "txn", each, process=n) for n, each in enumerate(steps)))
    write_report(tmp_path / "page.html", history, "txn-list-append")
    hands = chromium.open(tmp_path / "page.html")
    assert texts(hands, ".anomaly[open] .wide .transaction .title") == ["T0", "T1", "T2"]
    assert len(texts(hands, ".anomaly[open] .wide .edge")) == 2


def test_the_page_counts_the_keys_with_violations_as_the_terminal_does(chromium, gong):
    with Recorder(Path("history.jsonl")) as recorder:
        for key, found in (("a", 1), ("b", 2), ("c", 2)):
            recorder.ok(recorder.invoke(0, "put", 1, key=key), 1)
            recorder.ok(recorder.invoke(0, "get", key=key), found)
    printed = gong("check", "history.jsonl", "--model", "kv", "--html", "page.html").out
    (said,) = texts(chromium.open(Path("page.html").resolve()), "#violated-keys")
    assert said == "2 of 3 keys have violations."
    assert said in printed


def test_a_doubt_makes_the_page_of_a_valid_history_undecided(chromium, gong):
    with Recorder(Path("history.jsonl")) as recorder:
        for number in range(40):
            recorder.ok(recorder.invoke(0, "write", number), number)
            recorder.fail(recorder.invoke(0, "read"), "connection refused")
    arguments = "history.jsonl", "--model", "register", "--html", "page.html", "--json"
    result = json.loads(gong("check", *arguments).out)
    hands = chromium.open(Path("page.html").resolve())
    assert (result["outcome"], texts(hands, "#verdict")) == ("undecided", ["Undecided"])
    assert result["reason"] in texts(hands, ".verdict")[0]


def test_a_run_whose_server_never_started_has_no_timeline(chromium, tmp_path):
    hands = chromium.open(stored_run("failed-start", tmp_path))
    assert texts(hands, "#logs td.number") == ["0.000 s"]
    document = hands.document()
    assert document.text["verdict"] == "Undecided"
    assert "canvas" not in document.tags


def test_the_failovers_are_in_the_order_of_time_each_with_its_own_reason(chromium, tmp_path):
    """The leader is killed nine times. The fifth kill ends early, and the seventh leaves no majority."""
    path, now_ms = tmp_path / "history.jsonl", 0
    with Recorder(path, lambda: now_ms * 10**6, header={"nemesis": ["kill-leader"]}) as recorder:
        for number in range(1, 10):
            now_ms = number * 1000
            recorder.ok(recorder.invoke(0, "put", now_ms, key="a"), now_ms)
            kill = {"node": "n1", "nemesis": "kill-leader", "leader": True, "starts": number}
            recorder.annotate("nemesis", "kill", kill)
            now_ms += 100
            if number not in (5, 7):
                recorder.annotate("nemesis", "leader", {"node": "n2"})
                recorder.ok(recorder.invoke(0, "put", now_ms, key="a"), now_ms)
            now_ms += 100
            loss = {"nodes": ["n1"], "shards": [], "until": now_ms * 10**6, "bound_s": 10}
            loss["is_tolerable"] = number != 7
            restart = {"node": "n1", "ends": number, "leader_loss": loss}
            recorder.annotate("nemesis", "restart", restart)
            now_ms += 100
            recorder.annotate("nemesis", "leader", {"node": "n1"})
        recorder.ok(recorder.invoke(0, "put", now_ms, key="a"), now_ms)
    write_report(tmp_path / "page.html", load(path), "kv")
    hands = chromium.open(tmp_path / "page.html")
    starts = texts(hands, "#failovers td:nth-child(3)")
    assert (starts, len(starts)) == (sorted(starts), 6)
    reasons = dict(re.findall(r"At (\S+ s): .*?because (.*?)\.", texts(hands, "#failovers p")[0]))
    assert [*reasons] == starts[-2:] == ["4.0 s", "6.0 s"]
    assert len({*reasons.values()}) == 2
    assert {*texts(hands, "#failovers th")} - {*texts(hands, "#failovers dt")} == {
        "fault",
        "target",
    }


@pytest.mark.parametrize("share", [0.5, 0, None])
def test_a_killed_run_is_shown_as_far_as_it_got(chromium, tmp_path, share):
    stored_run("etcd-kill-leader", tmp_path).unlink()
    history = tmp_path / "history.jsonl"
    kept = history.read_bytes()[: int(history.stat().st_size * (share or 0))]
    for name in ("result.json", "observations.json", history.name):
        (tmp_path / name).unlink()
    if share is not None:
        history.write_bytes(kept)
    document = chromium.open(write_run_report(tmp_path)).document()
    assert document.text["verdict"] == "Unfinished"
    calls = kept.rpartition(b"\n")[0].count(b'"invoke"')
    assert int(document.root.get("data-rendered", 0)) == calls
    assert bool(calls) == bool(share)


def test_a_killed_run_has_the_failover_of_the_fault_that_was_in_place(chromium, gong):
    rows = texts(chromium.open(stored_run("etcd-kill-leader", Path.cwd() / "run")), FAILOVER_ROWS)
    history = Path("run/history.jsonl")
    lines = history.read_text().splitlines(keepends=True)
    restart = max(number for number, line in enumerate(lines) if "leader_loss" in line)
    history.write_text("".join(lines[:restart]))
    for name in ("result.json", "observations.json", "report.html"):
        Path("run", name).unlink()
    gong("report", "run")
    found = texts(chromium.open(Path("run/report.html").resolve()), FAILOVER_ROWS)
    assert found == [*rows[:-1], "-"]
    assert len(found) == 2 * 7
