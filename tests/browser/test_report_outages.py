"""The page shows the failovers with the times of their table, and opens on an outage that fails a run."""

import json

import pytest

from gong.harness.cli.judge import judge_stored
from gong.harness.report import write_run_report
from gong.history import load
from tests.compatibility.samples import unpack
from tests.golden.record_runs import ARCHIVES, PROJECT

pytestmark = pytest.mark.browser


def test_a_page_opens_on_the_longest_failover_and_draws_its_times(chromium, tmp_path, monkeypatch):
    unpack(ARCHIVES / "etcd-isolated-leader.tar.xz", tmp_path)
    monkeypatch.chdir(PROJECT)
    result = judge_stored(tmp_path, {"max_unavailable_s": 0.5})
    (tmp_path / "result.json").write_text(json.dumps(result.as_json()))
    hands = chromium.open(write_run_report(tmp_path))
    data = json.loads(hands.look("document.getElementById('data').textContent"))
    periods, bands, leaders = data["outages"]["failover"], data["bands"], data["leaders"]
    failover, (start, served) = result.failovers[-1], periods[-1]
    assert str(failover) in result.reason
    hands.press("n")  # this selects the first operation in the view
    first = int(hands.look("document.documentElement.dataset.selected"))
    called = load(tmp_path / "history.jsonl").operations[first].call_time - int(data["origin"])
    assert start - (served - start) < called < served
    drawn = [(time - start) / 1e9 for time in (leaders[-1]["time"], served, bands[-1]["end"])]
    times = failover.election_s, failover.first_write_s, failover.ended_s
    assert drawn == pytest.approx(times, abs=0.002)
    assert "The data was consistent" in hands.look("document.body.innerText")
