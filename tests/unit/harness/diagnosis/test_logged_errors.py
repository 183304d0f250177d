"""A failure quotes what the servers have said, once for all nodes."""

import json

import pytest

from gong.findings import Finding, Kind, Level
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.diagnosis.logged_errors import errors_behind, frequent_errors
from gong.harness.report.remarks import remarks_of

TRACEBACK = """\
Traceback (most recent call last):
  File "/app/server.py", line 7, in serve
    apply(entry)
  File "/app/server.py", line 12, in apply
    json.loads(entry)
  File "/usr/lib/python3.11/json/__init__.py", line 346, in loads
    return _default_decoder.decode(s)
  File "/usr/lib/python3.11/json/decoder.py", line 337, in decode
    obj, end = self.raw_decode(s, idx=_w(s, 0).end())
json.decoder.JSONDecodeError: Expecting value
"""
FRAME = 'File "/app/server.py", line 12, in apply'


def test_errors_that_differ_in_their_numbers_count_together(tmp_path):
    routine = 'GET /error 200\ndone error=null\n{"error": ""}\ndial error: connection refused\n'
    routine += 'error: Post "http://n2/append": EOF\n'
    for node in (1, 2):
        errors = [f"10:0{n} apply error at index={n}\n" for n in range(3)]
        (tmp_path / f"n{node}.log").write_text(9 * routine + "".join(errors) + TRACEBACK)
    assert frequent_errors(tmp_path) == [
        "6 times in n1.log, n2.log: 10:00 apply error at index=0",
        f"2 times in n1.log, n2.log: json.decoder.JSONDecodeError: Expecting value ({FRAME})",
    ]
    assert len(frequent_errors(tmp_path, shown=[f"n1 exited: {TRACEBACK}"])) == 1


@pytest.mark.parametrize(
    ("line", "is_quoted"),
    [
        ('{"level":"warn","msg":"apply request took too long","error":"timed out"}', False),
        ("time=10:00 level=info msg=retrying error=busy", False),
        ("10:00 [main] WARN  Log - ignoring a StateException", False),
        ("2020-01-01 10:00:00.1 W | etcdserver: error in a slow read", False),
        ("W0101 10:00:00.1 7 log.cc:3] error in a slow read", False),
        ('{"level":"error","msg":"the level=info log is corrupt"}', True),
        ("10:00 [error] the INFO command has failed", True),
    ],
)
def test_a_warning_is_not_quoted_although_it_mentions_an_error(tmp_path, line, is_quoted):
    (tmp_path / "n1.log").write_text(f"{line}\n")
    assert bool(frequent_errors(tmp_path)) == is_quoted


@pytest.mark.parametrize(
    "lines",
    [
        [f"10:00 [error] server ra terminated in the state {'x' * 300} with reason enospc"],
        [f"10:00 [error] server ra terminated in the state {'x' * 3000} with reason enospc"],
        ["=ERROR REPORT==== 1-Jan-2020::10:00:00 ===", "Error in process:", "** Reason == enospc"],
        [
            f"10:00 [error] <0.7.0> {each}"
            for each in ("** ra terminating", "** Reason", "** enospc")
        ],
        ["10:00 [error] crasher:", "    initial call: ra:init/1", "    exception exit: enospc"],
        ["java.lang.IllegalStateException: enospc", "\tat Log.write(Log.java:7)"],
    ],
)
def test_an_error_is_quoted_with_its_reason(tmp_path, lines):
    (tmp_path / "n1.log").write_text("\n".join((*lines, "10:01 started", "")))
    (quote,) = frequent_errors(tmp_path)
    assert quote.startswith(f"once in n1.log: {lines[0][:100]}")
    assert quote.endswith("enospc")
    assert len(quote) < 1100


def test_only_the_errors_that_may_explain_the_finding_are_quoted(tmp_path):
    (logs := tmp_path / "logs").mkdir()
    lines = {1: "error at the start\n", 20: "error of the disk\n", 40: "error at the end\n"}
    with (logs / "n1.log").open("w") as log, (tmp_path / "log-times.jsonl").open("w") as times:
        for time_s, line in lines.items():
            log.write(line)
            arrival = {"log": "n1.log", "time": time_s * 10**9, "size": log.tell()}
            times.write(f"{json.dumps(arrival)}\n")

    def quoted(level, kind):
        return errors_behind(Finding(level, kind=kind, time=25 * 10**9), logs, limit_s=5)

    assert quoted(Level.INCONCLUSIVE, Kind.TOO_QUIET) == []
    assert quoted(Level.FAILURE, Kind.UNAVAILABLE) == ["once in n1.log: error of the disk"]
    assert len(quoted(Level.FAILURE, Kind.STUCK)) == 3


def test_an_excerpt_has_the_last_frame_of_the_users_code(tmp_path):
    (log := tmp_path / "n1.log").write_text(TRACEBACK)
    assert FRAME in excerpt(log)


def test_an_excerpt_has_the_complaint_before_a_page_of_usage(tmp_path):
    options = "".join(f"  -o{n} int\n    \tfail after an error {n}\n" for n in range(30))
    (log := tmp_path / "n1.log").write_text(f"flag provided but not defined: -x\nUsage:\n{options}")
    assert "not defined: -x" in excerpt(log)
    assert "error 3\n" not in excerpt(log)


def test_a_traceback_is_shown_once_for_all_nodes():
    quote = "\n    ".join(TRACEBACK.splitlines())
    first, second = (f"dead thread: n{node}.log has it:\n    {quote}" for node in (1, 2))
    (remark,) = remarks_of({"reason": first, "failures": [first, second]})
    assert remark.text == "dead thread: n2.log has it: the same traceback"


def test_a_traceback_after_the_prefix_of_a_logger_has_its_frame(tmp_path):
    (tmp_path / "n1.log").write_text(f"ERROR:    {TRACEBACK}")
    error = TRACEBACK.splitlines()[-1]
    assert frequent_errors(tmp_path) == [f"once in n1.log: {error} ({FRAME})"]
