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
_MESSAGE: Final = re.compile(r"( +\| (?!Traceback|\w*Exception ?Group))?\S")
_NODE_FOOTER: Final = "Node.js v"


@dataclass(frozen=True, slots=True)
class Sign:
    """One way to report a crash."""

    what: str
    word: str
    """A part of every matching line. Searching for it is much faster than matching the pattern."""
    pattern: str = ""

    def is_in(self, line: str) -> bool:
        """Whether the line has this sign."""
        return self.word in line and re.search(self.pattern, line) is not None


SIGNS: Final = (
    Sign("a panic", "panic", r"^panic: |http2?: panic serving |' (\(\d+\) )?panicked at "),
    Sign("a fatal runtime error", "fatal ", r"^fatal (runtime )?error: "),  # Go, Rust
    Sign("a fatal runtime error", "A fatal error has been detected by the Java Runtime"),
    Sign("a fatal runtime error", "Fatal Python error: "),
    Sign("a fatal signal", " signal", r"(terminated by|crashed by|\] \S+ got) signal:? (6|11)\b"),
    Sign("a failed assertion", "Assertion ", r"Assertion ([`'].{1,500}' failed|failed:|failure)"),
    Sign("a failed assertion", "java.lang.AssertionError"),
    Sign("a failed assertion", "] Check failed: "),  # glog, Abseil
    Sign("a failed assertion", "=== ASSERTION FAILED"),  # Redis
    Sign("a failed assertion", "TRAP: ", r"^TRAP: "),  # PostgreSQL
    Sign("a sanitizer report", "Sanitizer: ", r"(ERROR|WARNING): \w+Sanitizer: "),
    Sign("a sanitizer report", ": runtime error: ", r":\d+:\d+: runtime error: "),
    Sign("a sanitizer report", "WARNING: DATA RACE"),
    Sign("an uncaught exception", 'Exception in thread "'),  # Java
    Sign("an uncaught exception", "terminate called ", r"^terminate called "),  # libstdc++
    Sign("an uncaught exception", "uncaught exception of type "),  # libc++
    Sign("an uncaught exception", "Unhandled exception. ", r"^Unhandled"),  # .NET
    Sign("an uncaught exception", "terminated with exception (report_on_exception"),  # Ruby
    Sign("an uncaught exception", _NODE_FOOTER, r"^Node\.js v[\d.]+$"),
    Sign("a Python traceback", _TRACEBACK, r"^(  \+ Exception Group )?Traceback"),
)


def report_at(lines: Sequence[str], sign: int) -> list[int]:
    """Return the indices of the most telling lines of the report that has a sign at this index."""
    numbers = range(len(lines))
    if lines[sign].startswith(_NODE_FOOTER):  # the message is above the indented stack
        sign = next((n for n in reversed(numbers[:sign]) if lines[n][:1].isalpha()), sign)
    elif _TRACEBACK in lines[sign]:  # the message is below it, or ends a group's first member
        end = next((n for n in numbers[sign + 1 :] if _MESSAGE.match(lines[n])), numbers[-1])
        return [sign, *numbers[sign + 1 : end + 1][1 - _LINES_QUOTED :]]
    return [n for n in numbers[sign : sign + 2 * _LINES_QUOTED] if lines[n]][:_LINES_QUOTED]
