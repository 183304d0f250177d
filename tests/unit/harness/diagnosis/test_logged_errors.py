"""A failure quotes what the servers have said, once for all nodes."""

from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.diagnosis.logged_errors import frequent_errors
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
