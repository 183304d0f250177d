"""Signs of crashes and forbidden patterns in the logs of servers."""

from textwrap import indent

import pytest

from gong.harness.cluster import log_findings
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.log_findings import Circumstances, scan_logs

CRASHES = {
    "go": "panic: CAUSE\n\ngoroutine 1 [running]:\nmain.main()",
    "go runtime": "fatal error: CAUSE",
    "go race": "WARNING: DATA RACE\nWrite at CAUSE",
    "rust": "thread 'main' panicked at src/main.rs:2:5:\nCAUSE",
    "rust with thread ID": "thread 'main' (71) panicked at src/main.rs:2:5:\nCAUSE",
    "glibc": "a.out: a.c:3: main: Assertion `CAUSE' failed.",
    "asan": "\x1b[1m\x1b[31m==7==ERROR: AddressSanitizer: CAUSE",
    "ubsan": "a.c:3:7: runtime error: CAUSE",
    "c++": "terminate called after throwing an instance of 'x'\n  what():  CAUSE",
    "java": 'Exception in thread "main" java.lang.IllegalStateException: CAUSE',
    "node": "TypeError: CAUSE\n" + "    at f (a.js:1:1)\n" * 9 + "\nNode.js v20.1.0",
    "python": "Traceback (most recent call last):\n" + '  File "a.py"\n' * 30 + "Stop: CAUSE",
    "python group": "  + Exception Group Traceback (most recent call last):\n"
    "  | ExceptionGroup: x\n    | Traceback (most recent call last):\n"
    + '    |   File "a.py"\n' * 9
    + "    | Stop: CAUSE",
    "postgres": "LOG:  server process (PID 7) was terminated by signal 11: CAUSE",
}
HEALTHY = """\
{"level":"warn","msg":"lost TCP streaming connection","error":"unexpected EOF"}
WARN Unexpected exception causing shutdown while sock still open
java.io.EOFException: null
\tat java.base/java.io.DataInputStream.readInt(DataInputStream.java:398)
FATAL:  the database system is starting up
LOG:  server process (PID 7) was terminated by signal 9: Killed
config: abort-on-panic: false, assertions enabled
"""


def scan(folder, text, *patterns):
    (folder / "n1.log").write_bytes(text.encode() + b"\xff")
    return scan_logs(folder, patterns)


@pytest.mark.medium
@pytest.mark.parametrize("runtime", CRASHES)
def test_a_crash_report_is_quoted_with_its_cause(tmp_path, runtime):
    (found,) = scan(tmp_path, f"{HEALTHY * 5}{CRASHES[runtime]}\n{HEALTHY * 5}")
    assert not found.fails
    assert "CAUSE" in str(found)
    assert "CAUSE" in excerpt(tmp_path / "n1.log")


def test_the_errors_of_healthy_servers_are_not_findings(tmp_path):
    assert scan(tmp_path, HEALTHY) == []


def test_matches_are_counted_and_numbered_across_blocks(tmp_path, monkeypatch):
    monkeypatch.setattr(log_findings, "_BLOCK_BYTES", 16)
    panic, gap = scan(tmp_path, "fine\n" * 50 + "panic: x\r\ngap 7\r\n" * 3, r"^gap \d$")
    assert (panic.line, panic.count, panic.quote[0]) == (51, 3, "panic: x")
    assert gap.fails
    assert str(gap) == 'n1.log has "^gap \\d$" 3 times, first at line 52:\n    gap 7'


def test_the_quote_of_a_long_line_contains_the_match(tmp_path):
    (found,) = scan(tmp_path, f"{'x' * 5000}gap{'x' * 5000}", "gap")
    assert "gap" in found.quote[0]
    assert len(str(found)) < 500


def traceback(message):
    frame = '  File "a.py", line 2, in on_timeout\n    raise TimeoutError if x else y\n'
    return f"Traceback (most recent call last):\n{frame * 3}{message}\n"


THREAD = "Exception in thread Thread-1 (run):\n"
CHAIN = "\nDuring handling of the above exception, another exception occurred:\n\n"
FROM = "\nThe above exception was the direct cause of the following exception:\n\n"
REFUSED = traceback("ConnectionRefusedError: [Errno 111] Connection refused")
IN_CHILD = '  File "/usr/lib/python3/multiprocessing/process.py", line 320, in _bootstrap\n'
JAVA = 'Exception in thread "ConnectionError-1" {}\n\tat A.onTimeoutError(A.java:2)'
NODE = "{}\n    at f (a.js:1:1){}\n\nNode.js v26.1.0"
GO = "panic: CAUSE\n\ngoroutine 18 [running]:\n"
TASK = "ERROR:asyncio:Task exception was never retrieved\nfuture: <Task finished>\n"
DEAD = {
    "python thread": THREAD + traceback("ValueError: CAUSE"),
    "python chain": THREAD + traceback("KeyError: 1") + CHAIN + traceback("a.Stop: CAUSE"),
    "python among other lines": THREAD + traceback("INFO: sent\nn1 sent 7\nKeyError: CAUSE"),
    "python _thread": "Exception ignored in thread started by: <f>\n" + traceback("Stop: CAUSE"),
    "python child": "Process Process-1:\n" + traceback("Stop: CAUSE"),
    "python named child": "Process mailer:\n"
    + traceback("Stop: CAUSE").replace("last):\n", f"last):\n{IN_CHILD}"),
    "python handler": THREAD + REFUSED + CHAIN + traceback("NameError: CAUSE"),
    "python handler of a long message": THREAD
    + traceback("db.Error: server closed the connection\n\tThis probably\n\tmeans that")
    + CHAIN
    + traceback("NameError: CAUSE"),
    "python words": THREAD + traceback("AttributeError: 'TimeoutError' has no CAUSE"),
    "python name": "Exception in thread Thread-1 (onConnectionReset):\n" + traceback("Stop: CAUSE"),
    "java name": JAVA.format("a.Stop: CAUSE"),
    "go function": GO + "main.onConnectionError()\n\t/a.go:3 +0x27",
    "asyncio": TASK + traceback("IndexError: CAUSE"),
    "go": GO + "main.main.func2()\n\t/a.go:3 +0x27",
    "node worker": "TypeError: CAUSE\n    at f (a.js:1:1)\n"
    "Emitted 'error' event on Worker instance at:\n    at g (b.js:1:1)\n\nNode.js v20.1.0",
    **{name: CRASHES[name] for name in ("rust", "rust with thread ID", "java", "node", "c++")},
}
SURVIVED = {
    "python": "ERROR:root:Exception in thread pool:\n" + traceback("ValueError: x"),
    "python future": "Future exception was never retrieved\nfuture: <F>\n" + traceback("Stop"),
    "python request": TASK + traceback("httpx.ReadError") + CHAIN + traceback("net.NoReply: n3"),
    "python executor": "exception calling callback for <Future>\n" + traceback("Stop"),
    "python connection": THREAD + traceback("ConnectionResetError: [Errno 104]"),
    "python cause": THREAD + traceback("BrokenPipeError: x") + FROM + traceback("Gone: n2"),
    "python wrapper": THREAD + REFUSED + FROM + traceback("RuntimeError: n2 is down"),
    "python handled": "Process failed:\n" + traceback("KeyError: 1"),
    "httpx": THREAD + traceback("httpx.ReadTimeout"),
    "psycopg": THREAD + traceback("psycopg.OperationalError: the connection is lost"),
    "go timeout": "panic: dial tcp: i/o timeout\n\ngoroutine 1 [running]:\nmain.main()",
    "node fetch": NODE.format("TypeError: fetch failed", " {\n  [cause]: Error: ECONNREFUSED\n}"),
    "python killed": THREAD + traceback("").rstrip(),
    "go": GO + "runtime/debug.Stack()\n\t/stack.go:24 +0x65",
    "go http": "http: panic serving 127.0.0.1:5: x\ngoroutine 7 [running]:",
    "rust connection": "thread 'a' panicked at a.rs:2:5:\nOs { code: 32, kind: BrokenPipe }",
    "java connection": 'Exception in thread "a" java.lang.RuntimeException\n\tat A.a(A.java:2)\n'
    "Caused by: java.net.SocketException: x",
    "node": "(node:4) UnhandledPromiseRejectionWarning: TypeError: x\n    at a.js:1:1",
    "node version": "starting\nNode.js v20.1.0",
}


@pytest.mark.parametrize("runtime", DEAD)
def test_a_dead_thread_is_reported_once_with_its_cause(tmp_path, runtime):
    (found,) = scan(tmp_path, f"{HEALTHY}{DEAD[runtime]}\n{HEALTHY}")
    assert (found.is_dead_thread, found.count) == (True, 1)
    assert "CAUSE" in str(found)


@pytest.mark.parametrize("runtime", SURVIVED)
def test_what_a_correct_server_may_log_is_reported_but_is_not_a_dead_thread(tmp_path, runtime):
    (found,) = scan(tmp_path, f"{SURVIVED[runtime]}\n")
    assert (found.is_dead_thread, found.is_doubtful) == (False, False)


def test_an_unknown_error_in_the_handler_of_a_broken_connection_is_a_doubt(tmp_path):
    (found,) = scan(tmp_path, THREAD + REFUSED + CHAIN + traceback("Gone: n2"))
    assert (found.is_dead_thread, found.is_doubtful) == (False, True)


def test_a_member_of_a_group_is_judged_by_its_last_exception(tmp_path):
    member = indent(REFUSED + CHAIN + traceback("NameError: x"), "    | ", lambda _: True)
    group = "  + Exception Group Traceback (most recent call last):\n  | ExceptionGroup: x\n"
    assert scan(tmp_path, THREAD + group + member)[0].is_dead_thread


@pytest.mark.parametrize(
    ("report", "expected"),
    [
        (THREAD + traceback("KeyError: 'cart'"), "failure"),
        (TASK + traceback("KeyError: 'cart'"), "failure"),
        (DEAD["go"], "failure"),
        (CRASHES["rust"], "failure"),
        (CRASHES["glibc"], "failure"),
        (CRASHES["postgres"], "failure"),
        (SURVIVED["go http"], "failure"),
        (JAVA.format("java.lang.NullPointerException"), "failure"),
        (NODE.format("TypeError: a is undefined", ""), "failure"),
        (THREAD + traceback("urllib.error.HTTPError: HTTP Error 502"), "doubt"),
        (JAVA.format("a.PaymentException: declined"), "doubt"),
        (NODE.format("Error: declined", ""), "doubt"),
        (NODE.format("Error: aborted", " {\n  code: 'ECONNRESET'\n}"), "excused"),
        (traceback("KeyError: 'handled'"), "excused"),
        *((SURVIVED[name], "excused") for name in ("httpx", "psycopg", "node fetch", "go timeout")),
    ],
)
def test_a_fault_in_a_stack_excuses_only_what_it_can_cause(tmp_path, report, expected):
    (tmp_path / "api.log").write_text(f"{report}\n")
    (found,) = scan_logs(tmp_path, (), Circumstances(earlier_fault=lambda *_: "slow"))
    flags = {"failure": found.is_dead_thread or found.is_crash, "doubt": found.is_doubtful}
    flags["excused"] = found.during is not None
    assert [name for name, is_set in flags.items() if is_set] == [expected]


def test_a_harmless_report_does_not_hide_a_dead_thread(tmp_path):
    found = scan(tmp_path, SURVIVED["python connection"] + DEAD["python thread"])
    assert [each.is_dead_thread for each in found] == [False, True]


def test_a_recovered_panic_is_quoted_with_the_frame_that_raised_it(tmp_path):
    frames = "net/http.(*conn).serve.func1()", "panic({0x7, 0x1})", "main.apply(0x1)"
    stack = "".join(f"{each}\n\t/src/a.go:{n} +0x1\n" for n, each in enumerate(frames))
    (found,) = scan(tmp_path, f"http: panic serving a:5: x\ngoroutine 7 [running]:\n{stack}")
    assert found.quote[1:3] == ["main.apply(0x1)", "\t/src/a.go:2 +0x1"]
