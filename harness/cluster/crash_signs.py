"""Recognize the lines with which language runtimes report a crash.

Healthy servers log errors and caught exceptions during faults, so a word such as "exception" or
"fatal" is not a sign. Each pattern follows the exact wording of a runtime.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

_LINES_QUOTED: Final = 5
_TRACEBACK: Final = "Traceback (most recent call last):"
_STARTS_TRACEBACK: Final = r"^(  \+ Exception Group )?Traceback"
_MESSAGE: Final = re.compile(r"( +\| )?(?!\w*ExceptionGroup|[A-Z]+:)[A-Za-z_][\w.<>]*(:( |$)|$)")
"""The last line of a traceback. Other threads may log their own lines before it."""
_SPLICED: Final = re.compile(r"^(?!\s).*?\w(Error|Exception)(?![\w(])")
"""Without buffering, Python writes that line in pieces, and other threads may write between them."""
_CHAINED: Final = ("During handling of the above exception", "The above exception was the direct")
_MESSAGE_LINES_MAX: Final = 12
"""A message, such as that of a database, may have so many lines before the next exception."""
_MARGIN: Final = re.compile(r"^ +\| ?")
"""What precedes the lines of an exception in a group."""
_NODE_FOOTER: Final = "Node.js v"
_NODE_MESSAGE: Final = re.compile(r"(?!Emitted 'error' event)[A-Za-z]")
_STACK: Final = re.compile(r"\s|$|Caused by: |stack backtrace:|goroutine \d|\[signal |\S+\(.*\)$")
_THREAD_NAME: Final = re.compile(
    r"""Exception in thread ".*?" |thread '.*?' |Unhandled exception\. """
)
_CAUSE: Final = re.compile(r"Caused by: |\s+(what\(\):|---> |\[?cause\]?: |code: )")
"""How Java, C++, .NET and Node.js say more about an exception, apart from its stack."""
_OWN_FRAME: Final = re.compile(r'[ |]+File "(?!<|[^"]*/(lib\d*/py|site-packages/))[^"]*", line \d')
_BROKEN_CONNECTION: Final = re.compile(
    r"Connect(ion)?(Reset|Refused|Aborted|Closed|Error|Exception)|BrokenPipe|RemoteDisconnected"
    r"|SocketException|ClosedChannel|NotConnected|IncompleteRead|EOF(Error|Exception)|UnexpectedEof"
    r"|Timeout(Error|Exception)|TimedOut|ECONN|EPIPE|ETIMEDOUT"
    r"|(?i:connection (reset|refused)|broken pipe|(host|network) ?(is )?unreachable|no ?route ?to)"
)
_OF_A_LIBRARY: Final = re.compile(
    r"^[\w.]*(Timeout|Disconnected|DeadlineExceeded|AdminShutdown|CannotConnectNow|StreamLost"
    r"|(Broken|Closed)Resource|ClientOS)\w*(:|$)|^http(x|core)\.(Read|Write|RemoteProtocol)Error"
    r"|(?i:timed out|i/o timeout|deadline exceeded|socket hang up|(other side|socket) closed"
    r"|(closed the|lost|bad|terminating|closed network) connection"
    r"|server (has gone away|disconnected)"
    r"|connection (is |was |has been )?(closed|lost|terminated|failed|aborted|timeout)"
    r"|database system is (starting up|shutting down|in recovery|not yet accepting))"
)
"""Many clients of HTTP, databases and brokers raise their own errors, without the socket's as a cause."""
_BUGS: Final = "Assertion|Attribute|Index|Key|Name|Recursion|Type|UnboundLocal|ZeroDivision"
_BUG: Final = re.compile(
    rf"(?!TypeError: (fetch failed|terminated)$)({_BUGS}|NotImplemented|Reference|Range)Error\b"
    r"|(java\.\w+|System[\w.]*)\.(NullPointer|NullReference|\w*IndexOutOf\w+|ClassCast|InvalidCast"
    r"|Arithmetic|DivideByZero|ConcurrentModification|NoSuchElement|KeyNotFound|StackOverflow)"
    r"|.*panic(: | serving \S+ )(runtime error|interface conversion|assignment to entry in nil)"
)
"""These point to a bug, whatever their messages say. Node.js fails a `fetch` with a TypeError."""
_VAGUE_BUG: Final = re.compile(r"(Runtime|Value)Error\b|java\.lang\.Illegal(State|Argument)")
"""Programs also use these to pass on the error of a connection."""
_UNCAUGHT: Final = "an uncaught exception"
_ASSERTION: Final = "a failed assertion"
_SIGNAL: Final = "a fatal signal"
_ANY: Final = ""
_ABOVE_TRACEBACK: Final = r"(?s)(Exception in thread|Process) .*Traceback"
_IN_BOOTSTRAP: Final = r'(?s).*multiprocessing/process\.py", line \d+, in _bootstrap\n'
"""A traceback has this frame only if no handler has caught its exception."""
_OF_A_BUG: Final = rf"(?s).*\n( +\| )?({_BUGS}|Runtime|Value)Error\b[^\n]*$"
"""Correct programs abandon the tasks of single requests, which then fail with their libraries' errors."""
TRACEBACK: Final = "a Python traceback"
SANITIZER: Final = "a sanitizer report"


class Cause(Enum):
    """What has caused a crash or the death of a thread."""

    BUG = auto()
    """A panic, or an error that no fault excuses, such as a KeyError."""
    CONNECTION = auto()
    """A timeout or a broken connection. A thread that serves one has nothing left to do afterwards."""
    IN_HANDLER = auto()
    """An unknown error in the handler of a broken connection, which it may only rename."""
    UNKNOWN = auto()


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
    above: str = ""
    """What the previous line must begin with."""

    def is_in(self, line: str, previous: str = "") -> bool:
        """Whether the line has this sign."""
        has_sign = self.word in line and re.search(self.pattern, line) is not None
        return has_sign and previous.startswith(self.above)

    @property
    def may_be_defect(self) -> bool:
        """Whether its whole report is worth reading."""
        return self.what != TRACEBACK or self.dead_thread is not None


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
    _crash(_SIGNAL, " signal", r"(terminated by|crashed by|\] \S+ got) signal:? (6|11)\b"),
    # These are the words of gunicorn, nginx, Apache, PHP-FPM and shells for a dead child.
    _crash(
        _SIGNAL,
        " SIG",
        r"(was sent|died of|killed by|terminated by) SIG(SEGV|BUS|ILL|FPE)",
    ),
    _crash(_SIGNAL, "exited on signal ", r"exited on signal (4|6|7|8|11)\b"),
    _crash(_SIGNAL, "Segmentation fault", r"(^|exit signal |\d )Segmentation fault"),
    _crash(_ASSERTION, "Assertion ", r"Assertion ([`'].{1,500}' failed|failed:|failure)"),
    _crash(_ASSERTION, "java.lang.AssertionError"),
    _crash(_ASSERTION, "] Check failed: "),  # glog, Abseil
    _crash(_ASSERTION, "=== ASSERTION FAILED"),  # Redis
    _crash(_ASSERTION, "TRAP: ", r"^TRAP: "),  # PostgreSQL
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
    # The header of a child process with a name of its own could be a line of any log.
    Sign(TRACEBACK, _TRACEBACK, _STARTS_TRACEBACK, _IN_BOOTSTRAP, above="Process "),
    # The main thread's uncaught exception looks exactly like one that was handled and printed.
    Sign(TRACEBACK, _TRACEBACK, _STARTS_TRACEBACK),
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
            if (link := _link_after(lines, end)) is None:
                return numbers[sign : end + 1]
            end = link
    below = numbers[sign + 1 :]
    if lines[sign].endswith(":"):  # Rust's message has its own line
        below = below[1:]
    return numbers[sign : next((n for n in below if not _STACK.match(lines[n])), None)]


def ends_thread(sign: Sign, report: Sequence[str]) -> bool:
    """Return whether a whole report shows that a thread, a task or a child process has died."""
    text = "\n".join(report)
    if sign.dead_thread is None or not re.match(sign.dead_thread, text):
        return False
    has_message = _MESSAGE.match(report[-1]) or _SPLICED.match(report[-1])
    return _TRACEBACK not in text or bool(has_message)  # otherwise a kill has cut it off


def cause_of(sign: Sign, report: Sequence[str]) -> Cause:
    """Classify a whole report by its last exception, and by the causes that this one declares.

    The names of threads, functions and files say nothing, and a handler may have a bug of its own.
    """
    is_python = any(_TRACEBACK in line for line in report)
    last, causes, handled = _python_chain(report) if is_python else (*_other_chain(report), [])
    if sign.what in (_ASSERTION, _SIGNAL) or _BUG.match(last):
        return Cause.BUG
    if any(map(_is_of_connection, (last, *causes))):
        return Cause.CONNECTION
    if sign.what not in (_UNCAUGHT, TRACEBACK) or _VAGUE_BUG.match(last):
        return Cause.BUG
    return Cause.IN_HANDLER if any(map(_is_of_connection, handled)) else Cause.UNKNOWN


def _is_of_connection(message: str) -> bool:
    return is_about_connection(message) or _OF_A_LIBRARY.search(message) is not None


def _python_chain(report: Sequence[str]) -> tuple[str, list[str], list[str]]:
    """Return the last exception, those from which it was raised, and those that it has interrupted."""
    causes, handled, ignored = list[str](), list[str](), list[str]()
    messages = ignored  # other threads may log within the last traceback
    for line in reversed(report[:-1]):
        text = _MARGIN.sub("", line)
        if text.startswith(_CHAINED):
            is_declared = text.startswith(_CHAINED[1]) and messages is not handled
            messages = causes if is_declared else handled
        elif _MESSAGE.match(line):
            messages.append(text)
    return _MARGIN.sub("", report[-1]), causes, handled


def _other_chain(report: Sequence[str]) -> tuple[str, list[str]]:
    """Return the message of another runtime's report, and the lines with its causes."""
    first, *rest = report
    last = rest[0] if rest and first.endswith(":") else _THREAD_NAME.sub("", first)
    # Go lists a panic in a deferred function below the one that it has interrupted.
    last = next((line for line in reversed(rest) if line.startswith("\tpanic: ")), last)
    return last.lstrip(), [line for line in rest if _CAUSE.match(line)]


def _link_after(lines: Sequence[str], message: int) -> int | None:
    """Return the index of the line that chains a further exception to this message, if any."""
    for number in range(len(lines))[message + 1 : message + 1 + _MESSAGE_LINES_MAX]:
        if _TRACEBACK in lines[number]:
            return None
        if _MARGIN.sub("", lines[number]).startswith(_CHAINED):
            return number
    return None


def _traceback_at(lines: Sequence[str], sign: int) -> int | None:
    """Return the index at which the Python traceback of a report begins, if it has one."""
    if _TRACEBACK in lines[sign]:
        return sign
    if not any(each.is_in(lines[sign]) for each in _PYTHON_HEADERS):
        return None
    below = range(len(lines))[sign : sign + _LINES_QUOTED]
    return next((n for n in below if _TRACEBACK in lines[n]), None)
