"""Interpret the result of an operation that changes the state, such as a write.

Recorders differ: for a write, some record null, some true, and some the argument. None of these
carries information. Any other result falls into one of three classes, and is never silently
ignored:

- Understood: for example, false from an `add` to a set means that the element was present.
- Rejected: it may mean that the operation did not take effect, so any verdict would be a guess.
- Unused: the operation took effect, and the rest of the result is not checked. A note says so.
"""

import re
from collections.abc import Mapping
from enum import Enum
from functools import cache
from typing import Any, Final

lazy from gong.checker.values import NOT_A_NUMBER, Value, show, token


class Answer(Enum):
    """The kinds of result that a model accepts. Each value is the "expected" part of an error."""

    DONE = "null, true, or the argument; record an operation that had no effect as fail"
    """The operation took effect, and the model ignores anything else in the result."""
    SUM = "null, true, the argument, or a sum; record an operation that had no effect as fail"
    """The operation took effect, and `gong.checker.linearizability.variants.counter_sums` checks the numbers."""
    CHANGED = "true, or false if it changed nothing"
    """The result says whether the operation changed anything, and the model checks that."""
    REMOVED = "true or the previous value, or false if there was no value"
    """The value is absent afterwards in any case. False means that it was already absent."""
    SWAPPED = "true, or false if it found another value"
    """For a cas. The pair itself, or the expected old value, also counts as true."""


_WITHOUT_FALSE: Final = frozenset({Answer.DONE, Answer.SUM})

Answers = Mapping[str, Answer]
"""The kind of result of each operation, by name."""

_NOT_DONE: Final = r"""
      # how such an answer begins
      (?: (?:context[ ])?deadline | err(?:or)?\b | fail(?:ed|ure)?\b | connection[ ] | abort
        | cancell?ed | conflict\b | busy\b | unknown\b | no\b | not\b | false\b | nil\b | null\b | none\b
        | undefined\b | nack\b | nope\b | eof\b | eagain\b | killed\b | closed\b | locked\b | invalid\b
        | retry\b | try[ ]?again | redirect | interrupted | throttl | over[ ]?load | too[ ]many | forbidden
        | unauthori[sz]ed | read-?only\b | precondition | quota | moved[ ]\d | ask[ ]\d | loading[ ]
        | clusterdown | wrongtype | masterdown | noauth | noreplicas | misconf | oom\b | (?:http[ /.\d]*[ ])?[45]\d\d[ ]\D
      )
      # what stands anywhere in one
      | .* (?: time[ _-]?out | timed[ _-]?out | deadline[ _]?exceeded | unavailable | refused | rejected
        | denied | exception | (?:\b|[a-z:])error\b | reset[ ]by[ ]peer | broken[ ]pipe
        | \bno[ ]leader | not?[ _]?(?:the[ ]|a[ ])?(?:leader|master|primary)\b
      )
    """
_WHETHER: Final = frozenset({"ok", "success", "succeeded", "successful"})
"""Fields of a result that report success as true or false."""
_CODES: Final = frozenset({"status", "code", "statuscode", "status_code"})
"""Fields of a result that may contain an HTTP status code or a status word."""
_BAD_CODES: Final = range(400, 600)


@cache
def _not_done() -> re.Pattern[str]:
    """Compile the pattern on first use, because that takes longer than checking a small history."""
    return re.compile(_NOT_DONE, re.IGNORECASE | re.VERBOSE)


def is_number(value: Value) -> bool:
    """Whether the value is a number that can be added. Booleans and NaN are not."""
    is_one = isinstance(value, int | float) and not isinstance(value, bool)
    return is_one and token(value) is not NOT_A_NUMBER


def normalize_result(kind: Answer, value: Value, output: Value) -> Any:  # noqa: ANN401 - as in `Action`
    """Normalize a result to true or false, or return it unchanged if it must be rejected."""
    if output is False and kind not in _WITHOUT_FALSE:
        return False
    if output is True or output is None or token(output) == token(value):
        return True
    if kind is Answer.SWAPPED:
        is_pair = isinstance(value, list | tuple) and len(value) == 2
        return True if is_pair and token(output) == token(value[0]) else output
    # Zero is "nothing changed" to one system, and "no error" to another.
    is_unclear = (
        output is False or (kind is Answer.CHANGED and output == 0) or reports_failure(output)
    )
    return output if is_unclear else True


def reports_failure(output: Value) -> bool:
    """Whether a string or an object reports a failure or an unknown outcome."""
    if isinstance(output, (dict, frozendict)):
        return any(
            _is_bad(name.lower(), told) for name, told in output.items() if type(name) is str
        )
    return isinstance(output, str) and _not_done().match(output) is not None


def _is_bad(name: str, told: Value) -> bool:
    """Whether one field reports a failure, such as a non-empty `error` or a false `ok`."""
    if name in _WHETHER:
        return told is False
    if name in _CODES:
        return (type(told) is int and told in _BAD_CODES) or reports_failure(told)
    return _not_done().match(name) is not None and told not in (None, "", False, 0)


def problem(kind: Answer, f: str, output: Value) -> str | None:
    """Return the reason to reject a result that `normalize_result` has normalized, or None."""
    if output is True or output is None or (output is False and kind not in _WITHOUT_FALSE):
        return None
    unknown = "; record a timeout as info" if reports_failure(output) else ""
    return f"{f} returned {show(output)}, expected {kind.value}{unknown}"


def is_unused(kind: Answer, value: Value, output: Value) -> bool:
    """Whether the result contains information that the model ignores."""
    is_plain = output is None or isinstance(output, bool) or token(output) == token(value)
    is_used = kind is Answer.SWAPPED or (kind is Answer.SUM and is_number(output))
    return not is_plain and not is_used and normalize_result(kind, value, output) is True
