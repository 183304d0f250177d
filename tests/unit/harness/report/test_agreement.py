"""The parts of a report agree with each other and with the result of the run."""

import json
import re

import pytest

from gong.harness.overview.scan import scan
from gong.harness.planning.options import RunOptions
from gong.harness.report import write_run_report
from gong.harness.report.anomalies import drawings
from gong.harness.report.latency import SERIES_MAX, latency_series
from gong.harness.run.observations import Observed
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.history import load
from gong.history.analysis import Timings
from tests.support.harness.cycles import ring
from tests.support.harness.ended_runs import STALE, judged
from tests.support.harness.prepared import result_of_run
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def report(tmp_path):
    """A run with an outage of 3 s, of which 2 s are in two faults, and one after the load."""
    options = RunOptions(seed=1, time_limit_s=3, out=tmp_path)
    directory = RunDirectory.create(options)
    with ScriptedRun(directory.path) as run:
        run.mark("leader", node="n1")
        run.wait(5)
        run.put(1)
        run.mark("kill", node="n1", nemesis="power-cut", starts=1)
        run.mark("partition-one", node="n2", starts=2)
        run.fail("down")
        run.wait(2)
        run.mark("restart", ends=1)
        run.mark("heal-partition-one", ends=2)
        run.wait(1)
        run.get(1)
        run.mark("heal")
        run.fail("down")
        run.wait(9)
        run.get(1)
    result, _ = result_of_run(options, directory, Observed())
    directory.write_result(RunResult.of(result))
    page = write_run_report(directory.path).read_text()
    return result, page, json.loads(re.search(r'id="data">(.*?)</script>', page)[1])


def test_the_figure_the_chart_and_the_table_show_the_same_outages(report):
    result, page, data = report
    ((begin, end),) = data["outages"]["reads"]
    assert round((end - begin) / 1e9, 3) == result["unavailable_s"]
    assert "<dt>unavailable</dt><dd>3.0 s" in page
    assert "Of 3.0 s in total, 2.0 s were during faults." in page
    assert page.count('<td class="number">2.0 s</tr>') == 2


def test_the_chart_marks_an_outage_of_the_writes_alone(tmp_path):
    options = RunOptions(seed=1, time_limit_s=3, out=tmp_path)
    directory = RunDirectory.create(options)
    with ScriptedRun(directory.path) as run:
        run.put(1)
        run.recorder.fail(run.recorder.invoke(0, "put", 2, key="x"), "read-only")
        for _ in range(10):
            run.now += 100_000_000
            run.get(1)
        run.put(1)
    result, _ = result_of_run(options, directory, Observed())
    directory.write_result(RunResult.of(result))
    page = write_run_report(directory.path).read_text()
    data = json.loads(re.search(r'id="data">(.*?)</script>', page)[1])
    ((begin, end),) = data["outages"].pop("writes")
    assert (round((end - begin) / 1e9), data["outages"]) == (1, {})


def test_faults_have_the_same_names_times_and_count_everywhere(report):
    result, page, data = report
    assert "<dt>faults</dt><dd>2 " in page
    assert [(band["fault"], band["start"] / 1e9) for band in data["bands"]] == [
        (fault["fault"], fault["start_s"]) for fault in result["coverage"]
    ]
    assert [band["family"] for band in data["bands"]] == ["disk", "partition"]


def test_latency_is_split_by_operation_and_rare_operations_share_a_series(tmp_path):
    with ScriptedRun(tmp_path) as run:
        for name, seconds in [("slow", 2), ("slow", 4), *((f"f{n}", 0) for n in range(7))]:
            call = run.recorder.invoke(0, name)
            run.wait(seconds)
            run.recorder.ok(call, None)
        run.fail("down")
    operations = load(run.history).operations
    series = latency_series(operations, Timings(operations))
    assert len(series) == SERIES_MAX
    assert (series[0].name, series[0].quantiles()) == ("slow", [2.001e9, 4.001e9, 4.001e9])
    assert (series[-1].name, series[-1].latencies) == ("all others", [1e6] * 3)


def test_the_caption_of_an_anomaly_does_not_repeat_its_title_or_its_transactions():
    anomaly = ring(["x", "y"])["anomalies"][0] | {
        "name": "lost-update",
        "meaning": "lost update",
        "cycle": [],
        "summary": "Both wrote.",
        "reason": "Both committed.",
    }
    (drawing,) = drawings({"anomalies": [anomaly] * 3})
    assert (drawing.title, drawing.explanation) == ("lost-update", "Both wrote.\nBoth committed.")


def test_the_caption_of_an_anomaly_does_not_depend_on_the_form_of_its_explanation():
    parts = {"cycle": [], "summary": "Both wrote.", "reason": "Both committed.", "explanation": "?"}
    (drawing,) = drawings({"anomalies": [ring(["x", "y"])["anomalies"][0] | parts]})
    assert drawing.explanation == "Both wrote.\nBoth committed."


def test_the_attempts_of_a_shrink_are_one_row_that_leads_to_the_smallest(tmp_path):
    folder = tmp_path / "shrink-20260101T000000Z-ab_1"
    attempts = [judged(folder, last_read=STALE)["run"] for _ in range(3)]
    assert [run.outcome for run in scan(tmp_path).runs] == ["shrink"]
    replay = f"gong run --replay {attempts[1]}"
    done = {"run": "runs/kv-1", "anomaly": "stale read", "attempts": 3, "replay": replay}
    (folder / "shrink.json").write_text(json.dumps(done))
    (row,) = scan(tmp_path).runs
    assert (row.outcome, str(tmp_path / row.path)) == ("shrink", attempts[1])
    assert row.details == "the smallest reproduction of kv-1 (stale read) in 3 attempts"
