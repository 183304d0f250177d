"""The report shows the log lines around a violation, whatever the logs contain."""

import json
from itertools import count

import pytest

from gong.harness.diagnosis.logs import LINES_MAX, log_lines
from gong.harness.files.log_times import read_arrivals, times_file, timing_logs
from gong.harness.report.history_page import write_report
from gong.history import load
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def logs(tmp_path):
    (tmp_path / "logs").mkdir()
    return tmp_path / "logs"


def log(logs, time, output):
    with (logs / "n1.log").open("ab") as file, times_file(logs).open("a") as times:
        file.write(output)
        print(json.dumps({"log": "n1.log", "time": time, "size": file.tell()}), file=times)


def texts(logs, moment=0):
    return [line.text for line in log_lines([logs], [moment])]


def test_growth_is_recorded_without_changing_the_log(logs):
    with timing_logs(logs, count(7).__next__):
        (logs / "n1.log").write_bytes(b"ready\n")
    (arrival,) = read_arrivals(logs)["n1.log"]
    assert (arrival.time, arrival.size) == (7, 6)
    assert (logs / "n1.log").read_bytes() == b"ready\n"


def test_of_too_many_logs_that_of_the_serving_node_is_kept(logs):
    for number in range(1, 21):
        (logs / f"n{number}.log").write_text("ready\n")
    assert "n9" not in {line.log for line in log_lines([logs], [0])}
    assert "n9" in {line.log for line in log_lines([logs], [0], {"n9"})}


def test_the_closest_lines_are_selected(logs):
    for time in range(400):
        log(logs, time, b"line %d\n" % time)
    lines = log_lines([logs], [200])
    assert [line.text for line in lines] == [f"line {time}" for time in range(150, 250)]
    assert [line.time for line in lines if line.follows_gap] == [150]


def test_a_line_that_arrives_in_pieces_is_shown_once(logs):
    for time, piece in enumerate((b"one\ntw", b"o", b"\nthree")):
        log(logs, time, piece)
    assert [(line.time, line.text) for line in log_lines([logs], [0])] == [
        (0, "one"),
        (2, "two"),
        (2, "three"),
    ]


def test_without_recorded_times_the_last_lines_are_shown(logs):
    (logs / "n1.log").write_text("".join(f"{number}\n" for number in range(50_000)))
    assert texts(logs) == [str(number) for number in range(50_000 - LINES_MAX, 50_000)]


def test_binary_and_huge_output_is_escaped_and_truncated(logs):
    log(logs, 1, b"\x1b[31mred\x1b[0m \xff\x00\r\n")
    log(logs, 2, b"\x00" * 3_000_000)
    short, huge = texts(logs)
    assert short == "red \\xff\\u0000"
    assert len(huge) < 500


def test_a_truncated_log_and_a_torn_record_are_tolerated(logs):
    log(logs, 1, b"a long line that is gone\n")
    (logs / "n1.log").write_bytes(b"")
    log(logs, 2, b"new\n")
    with times_file(logs).open("a") as times:
        times.write('{"log": "n1')
    assert [(line.time, line.text) for line in log_lines([logs], [0])] == [(2, "new")]


def test_the_page_shows_log_lines_as_text_among_the_operations(tmp_path, logs):
    with ScriptedRun(tmp_path) as run:
        run.put(0)
        run.put(1)
        log(logs, run.now, b"</table><script>alert(1)</script>\n")
        run.get(0, node="n1")
    write_report(tmp_path / "page.html", load(run.history), "kv")
    section = (tmp_path / "page.html").read_text().split('id="logs"')[1].split("</section>")[0]
    assert "<script>" not in section
    places = [section.index(text) for text in ("#1 put 1", "&lt;script&gt;", "#2 get → 0 at n1")]
    assert places == sorted(places)
