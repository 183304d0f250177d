"""The report shows the log lines around a violation, whatever the logs contain."""

import json
from itertools import count

import pytest

from gong.harness.diagnosis.logs import LINES_MAX, log_lines
from gong.harness.diagnosis.mentions import mentions_of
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


def mentions(logs, *values):
    with ScriptedRun(logs.parent) as run:
        for value in values:
            run.put(value)
    return mentions_of(load(run.history).operations, [logs], since=0)


@pytest.mark.parametrize(
    ("value", "found", "ignored"),
    [
        ("v15", b'set "v15"\nv15\nv14,v15.\n', b"v150\nrev15\nv15.2.0\n"),
        ("v15", b"\x1b[32mv15\x1b[0m\n$3\\r\\nv15\\r\n\\x03v15\n\\003v15\n", b""),
        ("v2;", b"v1;v2;v3;\n", b"v21;\n"),
        ("v7" + "A" * 99, b"v7" + b"A" * 50 + b"...\n", b"v8" + b"A" * 99 + b"\n"),
        ("a.(", b"\xff a.(\n", b"ab(\n"),
        ([{"seat": 417}, 7, True], b"[416,417]\n", b"12:00:01.417 seat 7 True\n"),
    ],
)
def test_a_value_is_found_as_a_whole_word(logs, value, found, ignored):
    log(logs, -1, found)
    log(logs, 1, ignored)
    log(logs, 2, found)
    assert [line.time for line in mentions(logs, value)] == [2] * found.count(b"\n")


def test_a_frequent_value_does_not_hide_a_rare_one_or_its_own_last_line(logs):
    for time in range(100):
        log(logs, time, b"v2 replaces v1\n" if time in (0, 50) else b"state v1\n")
    times = [line.time for line in mentions(logs, "v1", "v2")]
    assert times == [*range(10), 50, *range(90, 100)]


def test_a_long_line_is_cut_around_the_value(logs):
    (logs / "n1.log").write_text("a " * 100_000 + "v1" + " b" * 100_000)
    (line,) = mentions(logs, "v1")
    assert (line.time, line.before, line.after) == (None, "…" + "a " * 70, " b" * 70 + "…")
