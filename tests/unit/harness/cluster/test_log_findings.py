"""Signs of crashes and forbidden patterns in the logs of servers."""

import pytest

from gong.harness.cluster import log_findings
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.log_findings import scan_logs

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
GO = "panic: CAUSE\n\ngoroutine 18 [running]:\n"
TASK = "ERROR:asyncio:Task exception was never retrieved\nfuture: <Task finished>\n"
DEAD = {
    "python thread": THREAD + traceback("ValueError: CAUSE"),
    "python chain": THREAD + traceback("KeyError: 1") + CHAIN + traceback("a.Stop: CAUSE"),
    "python among other lines": THREAD + traceback("INFO: sent\nn1 sent 7\nKeyError: CAUSE"),
    "python _thread": "Exception ignored in thread started by: <f>\n" + traceback("Stop: CAUSE"),
    "python child": "Process Process-1:\n" + traceback("Stop: CAUSE"),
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
    "python cause": THREAD + traceback("BrokenPipeError: x") + CHAIN + traceback("Gone: n2"),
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
    assert not found.is_dead_thread


def test_a_harmless_report_does_not_hide_a_dead_thread(tmp_path):
    found = scan(tmp_path, SURVIVED["python connection"] + DEAD["python thread"])
    assert [each.is_dead_thread for each in found] == [False, True]


def test_a_recovered_panic_is_quoted_with_the_frame_that_raised_it(tmp_path):
    frames = "net/http.(*conn).serve.func1()", "panic({0x7, 0x1})", "main.apply(0x1)"
    stack = "".join(f"{each}\n\t/src/a.go:{n} +0x1\n" for n, each in enumerate(frames))
    (found,) = scan(tmp_path, f"http: panic serving a:5: x\ngoroutine 7 [running]:\n{stack}")
    assert found.quote[1:3] == ["main.apply(0x1)", "\t/src/a.go:2 +0x1"]
