"""Name a crash by the words of its runtime, so that two crashes of one server can be told apart."""

import re
from typing import Final

_WIDTH_MAX: Final = 80
_REPORTS: Final = tuple(
    (re.compile(pattern, re.MULTILINE), name)
    for pattern, name in (
        (r"(?:^\s*panic|http2?: panic serving \S+): (.+?)(?: \[recovered.*)?$", "panic: {}"),  # Go
        (r"^\s*fatal error: (.+)", "fatal error: {}"),
        (r" panicked at (\S+?):\d+", "panic in {}"),  # Rust; a fix may move the line
        (r"Assertion [`'](.+)' failed", "assertion {}"),
        (r"terminate called after throwing an instance of '(.+)'", "{}"),
        (r"""^\s*(?:Exception in thread ".*" )?([\w.]+(?:Error|Exception))\b(?!\()""", "{}"),
    )
)
_VARYING: Final = re.compile(r""""[^"]*"|'[^']*'|\S*/\S*|-?\b\w*\d\w*(\.\d+)*""")


def message_of(report: str) -> str:
    """Return what identifies the crash in an excerpt of a log, or "" if it has no known report."""
    for pattern, name in _REPORTS:
        if found := pattern.findall(report):
            is_place = name.startswith("panic in")
            said = found[-1].rpartition("/")[2] if is_place else _VARYING.sub("#", found[-1])
            return name.format(said)[:_WIDTH_MAX]
    return ""
