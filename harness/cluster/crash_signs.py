"""Recognize the lines with which language runtimes report a crash.

Healthy servers log errors and caught exceptions during faults, so a word such as "exception" or
"fatal" is not a sign. Each pattern follows the exact wording of a runtime.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

_LINES_QUOTED: Final = 5
_TRACEBACK: Final = "Traceback (most recent call last):"
_MESSAGE: Final = re.compile(r"( +\| )?(?!\w*ExceptionGroup|[A-Z]+:)[A-Za-z_][\w.<>]*(:( |$)|$)")
"""The last line of a traceback. Other threads may log their own lines before it."""
_SPLICED: Final = re.compile(r"^(?!\s).*?\w(Error|Exception)(?![\w(])")
"""Without buffering, Python writes that line in pieces, and other threads may write between them."""
_CHAINED: Final = ("During handling of the above exception", "The above exception was the direct")
_NODE_FOOTER: Final = "Node.js v"
_NODE_MESSAGE: Final = re.compile(r"(?!Emitted 'error' event)[A-Za-z]")
_STACK: Final = re.compile(r"\s|$|Caused by: |stack backtrace:|goroutine \d|\[signal |\S+\(.*\)$")
_FRAME: Final = re.compile(r"\s(?! *\| \S)")
_OWN_FRAME: Final = re.compile(r'[ |]+File "(?!<|[^"]*/(lib\d*/py|site-packages/))[^"]*", line \d')
_BROKEN_CONNECTION: Final = re.compile(
    r"Connect(ion)?(Reset|Refused|Aborted|Closed|Error|Exception)|BrokenPipe|RemoteDisconnected"
    r"|SocketException|ClosedChannel|NotConnected|IncompleteRead|EOF(Error|Exception)|UnexpectedEof"
    r"|Timeout(Error|Exception)|TimedOut|ECONN|EPIPE|ETIMEDOUT"
    r"|(?i:connection (reset|refused)|broken pipe|(host|network) ?(is )?unreachable|no ?route ?to)"
)
_UNCAUGHT: Final = "an uncaught exception"
_ANY: Final = ""
_ABOVE_TRACEBACK: Final = r"(?s)(Exception in thread|Process) .*Traceback"
_OF_A_BUG: Final = (
    r"(?s).*\n( +\| )?(Assertion|Attribute|Index|Key|Name|Recursion|Runtime|Type|UnboundLocal|Value"
    r"|ZeroDivision)Error\b[^\n]*$"
)
"""Correct programs abandon the tasks of single requests, which then fail with their libraries' errors."""
TRACEBACK: Final = "a Python traceback"
SANITIZER: Final = "a sanitizer report"


@dataclass(frozen=True, slots=True)
class Sign:
    """One way to report a crash."""

    what: str
    word: str
    """A part of every matching line. Searching for it is much faster than matching the pattern."""
    pattern: str = ""
    dead_thread: str | None = None
    """What the start of the whole report must match to show that a thread or a task has died."""
    is_crash: bool = False
    """Whether the line shows a defect, even if the server has survived it."""

    def is_in(self, line: str) -> bool:
        """Whether the line has this sign."""
        return self.word in line and re.search(self.pattern, line) is not None


def _crash(what: str, word: str, pattern: str = "") -> Sign:
    return Sign(what, word, pattern, is_crash=True)


_PYTHON_HEADERS: Final = (
    Sign(_UNCAUGHT, "Exception in thread ", r'Exception in thread [^"]*:$', _ABOVE_TRACEBACK),
    Sign(_UNCAUGHT, "Exception ignored in thread started by", "", _ANY),
    Sign(_UNCAUGHT, "Task exception was never retrieved", "", _OF_A_BUG),
    Sign(_UNCAUGHT, "Unhandled exception in client_connected_cb", "", _OF_A_BUG),
    Sign(_UNCAUGHT, "Process ", r"^Process \w*(Process|Worker)-[\d:]+:$", _ABOVE_TRACEBACK),
    Sign(_UNCAUGHT, "Exception in callback ", "", _OF_A_BUG),
    Sign(_UNCAUGHT, "exception calling callback for <", "", _OF_A_BUG),
    # Correct programs also abandon futures, and may fail them later.
    Sign("an unretrieved exception", "Future exception was never retrieved"),
)
"""The lines that threading, asyncio, multiprocessing and executors print above a traceback."""

SIGNS: Final = (
    *_PYTHON_HEADERS,
    # A Go program that recovers may print the same lines, but from within debug.Stack.
    Sign("a panic", "panic: ", r"^panic: ", r"(?s)(?!.*debug\.Stack).*\ngoroutine \d+ "),
    _crash("a panic", ": panic serving ", r"http2?: panic serving "),
    Sign("a panic", " panicked at ", r"' (\(\d+\) )?panicked at ", _ANY),  # Rust
    _crash("a fatal runtime error", "fatal ", r"^fatal (runtime )?error: "),  # Go, Rust
    _crash("a fatal runtime error", "A fatal error has been detected by the Java Runtime"),
    _crash("a fatal runtime error", "Fatal Python error: "),
    _crash("a fatal signal", " signal", r"(terminated by|crashed by|\] \S+ got) signal:? (6|11)\b"),
    # These are the words of gunicorn, nginx, Apache, PHP-FPM and shells for a dead child.
    _crash(
        "a fatal signal",
        " SIG",
        r"(was sent|died of|killed by|terminated by) SIG(SEGV|BUS|ILL|FPE)",
    ),
    _crash("a fatal signal", "exited on signal ", r"exited on signal (4|6|7|8|11)\b"),
    _crash("a fatal signal", "Segmentation fault", r"(^|exit signal |\d )Segmentation fault"),
    _crash("a failed assertion", "Assertion ", r"Assertion ([`'].{1,500}' failed|failed:|failure)"),
    _crash("a failed assertion", "java.lang.AssertionError"),
    _crash("a failed assertion", "] Check failed: "),  # glog, Abseil
    _crash("a failed assertion", "=== ASSERTION FAILED"),  # Redis
    _crash("a failed assertion", "TRAP: ", r"^TRAP: "),  # PostgreSQL
    _crash(SANITIZER, "Sanitizer: ", r"(ERROR|WARNING): \w+Sanitizer: "),
    _crash(SANITIZER, ": runtime error: ", r":\d+:\d+: runtime error: "),
    _crash(SANITIZER, "WARNING: DATA RACE"),
    Sign(_UNCAUGHT, 'Exception in thread "', "", 'Exception in thread "'),  # Java
    Sign(_UNCAUGHT, "terminate called ", r"^terminate called ", _ANY),  # libstdc++
    Sign(_UNCAUGHT, "uncaught exception of type ", "", r"libc\+\+"),
    Sign(_UNCAUGHT, "Unhandled exception. ", r"^Unhandled", _ANY),  # .NET
    Sign(_UNCAUGHT, "terminated with exception (report_on_exception", "", _ANY),  # Ruby
    Sign(_UNCAUGHT, _NODE_FOOTER, r"^Node\.js v[\d.]+$", r"(?s).*(\n +at |trace-uncaught)"),
    _crash(
        "an unhandled rejection", "UnhandledPromiseRejectionWarning: ", r"Warning: (?!Unhandled)"
    ),
    # The main thread's uncaught exception looks exactly like one that was handled and printed.
    Sign(TRACEBACK, _TRACEBACK, r"^(  \+ Exception Group )?Traceback"),
)


def report_at(lines: Sequence[str], sign: int) -> list[int]:
    """Return the indices of the most telling lines of the report that has a sign at this index."""
    whole = whole_report(lines, sign)
    if _traceback_at(lines, sign) is not None:  # the message is at the end
        own = last_own_frame(lines[whole.start : whole.stop])
        frame = () if own is None else whole[own : own + 2]  # with its line of code
        return sorted({sign, *frame, *whole[1:][1 - _LINES_QUOTED :]})
    # The stack of a panic that Go has recovered from begins with the handler, and with `panic` itself.
    if panics := [n for n in whole if lines[n].startswith("panic(")]:
        return [whole.start, *range(panics[-1] + 2, whole.stop)][:_LINES_QUOTED]
    numbers = range(len(lines))[whole.start : whole.start + 2 * _LINES_QUOTED]
    return [n for n in numbers if lines[n]][:_LINES_QUOTED]


def last_own_frame(lines: Sequence[str]) -> int | None:
    """Return the index of the last Python frame that is not in a library."""
    return next((n for n in reversed(range(len(lines))) if _OWN_FRAME.match(lines[n])), None)


def is_about_connection(line: str) -> bool:
    """Return whether a line reports a broken connection or a timeout, as faults cause them."""
    return _BROKEN_CONNECTION.search(line) is not None


def whole_report(lines: Sequence[str], sign: int) -> range:
    """Return the indices of the message and the stack of the report that has a sign at this index."""
    numbers = range(len(lines))
    if lines[sign].startswith(_NODE_FOOTER):  # the message is above the indented stack
        above = (n for n in reversed(numbers[:sign]) if _NODE_MESSAGE.match(lines[n]))
        return numbers[next(above, sign) : sign + 1]
    if (end := _traceback_at(lines, sign)) is not None:
        while True:  # the message is below the stack, or ends a group's first member
            rest = numbers[end + 1 :]
            found = (n for form in (_MESSAGE, _SPLICED) for n in rest if form.match(lines[n]))
            end = next(found, numbers[-1])
            if not any(line.startswith(_CHAINED) for line in lines[end + 1 : end + 3]):
                return numbers[sign : end + 1]
            end += 2
    below = numbers[sign + 1 :]
    if lines[sign].endswith(":"):  # Rust's message has its own line
        below = below[1:]
    return numbers[sign : next((n for n in below if not _STACK.match(lines[n])), None)]


def shows_dead_thread(sign: Sign, report: Sequence[str]) -> bool:
    """Return whether a whole report shows that a thread died, and not of a broken connection.

    Faults break connections, and a thread that serves one has nothing left to do afterwards.
    """
    text = "\n".join(report)
    if sign.dead_thread is None or not re.match(sign.dead_thread, text):
        return False
    has_message = _MESSAGE.match(report[-1]) or _SPLICED.match(report[-1])
    if _TRACEBACK in text and not has_message:  # a kill has cut it off
        return False
    return not _is_of_connection(report)


def shows_crash(sign: Sign, report: Sequence[str]) -> bool:
    """Return whether a whole report shows a defect other than a dead thread."""
    return sign.is_crash and (sign.what == SANITIZER or not _is_of_connection(report))


def _is_of_connection(report: Sequence[str]) -> bool:
    return any(is_about_connection(line) for line in report if not _FRAME.match(line))


def _traceback_at(lines: Sequence[str], sign: int) -> int | None:
    """Return the index at which the Python traceback of a report begins, if it has one."""
    if _TRACEBACK in lines[sign]:
        return sign
    if not any(each.is_in(lines[sign]) for each in _PYTHON_HEADERS):
        return None
    below = range(len(lines))[sign : sign + _LINES_QUOTED]
    return next((n for n in below if _TRACEBACK in lines[n]), None)
