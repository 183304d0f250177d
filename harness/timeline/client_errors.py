"""Group the errors that clients received, and keep one traceback of each group.

Two messages belong to one group if they differ only in the key of the operation and in words that
contain a digit, such as ports, addresses, IDs and durations.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from traceback import format_exception
from typing import Final

lazy from gong.history import Operation, Outcome

TRACEBACKS_FILE: Final = "errors.txt"
GROUPS_MAX: Final = 100
"""The number of groups that are listed, and of tracebacks that are kept."""
_MESSAGE_MAX: Final = 1000
"""The number of characters of a message that are compared and stored."""
_VARIANTS_MAX: Final = 30
"""The number of characters up to which a label lists the variants of a word."""
_CLASS_NAME: Final = re.compile(r"[A-Z]\w*: ")
_WORD: Final = re.compile(r"\w+(?:[-.:/]\w+)*")
_TOKEN: Final = re.compile(f"({_WORD.pattern})")
_DIGIT: Final = re.compile(r"\d")


def pattern(message: str, key: object) -> str:
    """Return the text that all messages of a group share."""
    named = _CLASS_NAME.match(message)
    name = named[0] if named else ""
    rest = message[len(name) : _MESSAGE_MAX]
    rest = _WORD.sub(lambda word: "#" if _DIGIT.search(word[0]) else word[0], rest)
    if isinstance(key, str) and key and key in rest:
        rest = re.sub(rf"(?<!\w){re.escape(key)}(?!\w)", "#", rest)
    return name + rest


def _label(messages: Collection[str], shared: str) -> str:
    """Return a text that is true of all messages, which have the pattern `shared`."""
    split = [_TOKEN.split(message) for message in messages]
    if len({*map(len, split)}) > 1:  # a key has several words, or a message was cut
        return shared
    words = []
    for column in zip(*split, strict=True):
        variants = sorted(set(column))
        listed = ",".join(variants)
        if len(variants) > 1:
            listed = f"{{{listed}}}" if len(listed) <= _VARIANTS_MAX else "*"
        words.append(listed)
    return "".join(words)


class Tracebacks(dict[str, str]):
    """The first traceback of each group of errors, by `pattern`. Threads may share it."""

    def add(self, message: str, key: object, error: BaseException) -> None:
        """Keep the traceback of `error`, which was recorded as `message`, if its group is new."""
        group = pattern(message, key)
        if group not in self and len(self) < GROUPS_MAX:
            self.setdefault(group, "".join(format_exception(error)))


@dataclass(slots=True, kw_only=True)
class ErrorGroup:
    """The operations that ended with similar errors."""

    message: str
    """The first of the messages."""
    pattern: str
    label: str = ""
    """The message with `{n0,n1}` or `*` wherever the messages differ."""
    count: int = 0
    fail: int = 0
    info: int = 0
    """The number of these operations whose outcome is unknown."""
    line: int | None = None
    """The line of the history at which the first of these operations was invoked."""


def error_groups(operations: Iterable[Operation]) -> list[ErrorGroup]:
    """Return the most frequent groups of errors, starting with the largest."""
    groups: dict[str, ErrorGroup] = {}
    messages: dict[str, set[str]] = {}
    pattern_of = cache(pattern)
    for operation in operations:
        if operation.outcome is Outcome.OK or operation.error is None:
            continue
        message = _text_of(operation.error)[:_MESSAGE_MAX]
        key = operation.key if isinstance(operation.key, str) and operation.key in message else None
        shared = pattern_of(message, key)
        if shared not in groups:
            groups[shared] = ErrorGroup(message=message, pattern=shared, line=operation.line)
        group = groups[shared]
        messages.setdefault(shared, set()).add(message)
        group.count += 1
        if operation.outcome is Outcome.FAILED:
            group.fail += 1
        elif operation.outcome is Outcome.UNKNOWN:
            group.info += 1
    largest = sorted(groups.values(), key=lambda group: -group.count)[:GROUPS_MAX]
    for group in largest:
        group.label = _label(messages[group.pattern], group.pattern)
    return largest


def _text_of(error: object) -> str:
    """Jepsen records an error as a vector of a keyword and its details."""
    return " ".join(map(str, error)).removeprefix(":") if isinstance(error, list) else str(error)


def write_tracebacks(
    path: Path, groups: Sequence[ErrorGroup], tracebacks: Mapping[str, str]
) -> None:
    """Write the traceback of each group that has one."""
    sections = [
        f"=== {group.count:,} × {group.label}\n{tracebacks[group.pattern]}"  # noqa: RUF001
        for group in groups
        if group.pattern in tracebacks
    ]
    path.write_text("\n".join(sections), encoding="utf-8", errors="backslashreplace")
