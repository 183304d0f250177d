"""Find the responses that may report an absence, such as "not found", although they are recorded as errors."""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence
from itertools import accumulate, compress, repeat
from math import inf
from typing import Final, NamedTuple

from msgspec.structs import replace

from gong.checker.doubting.error_words import NOT_FOUND, Phrases, concerns_data
from gong.history.operation import TAKES
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value, show, token
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import ABSENT, NULL, OUTCOMES


class Meaning(NamedTuple):
    """What some errors of some operations may say."""

    phrases: Phrases
    output: Value
    words: str


_NO_VALUE: Final = Meaning(
    Phrases(NOT_FOUND.clear, f"{NOT_FOUND.vague}|^empty$"), None, "there was no value"
)
_EMPTY: Final = Meaning(
    Phrases(
        rf"{NOT_FOUND.clear}|\bno ?(more ?)?(message|item|element|job|data)s?\b",
        f"{NOT_FOUND.vague}|empty|exhausted",
    ),
    None,
    "the collection was empty",
)
_NO_MEMBER: Final = Meaning(
    Phrases(f"{NOT_FOUND.clear}|not ?(a ?)?member", NOT_FOUND.vague),
    output=False,
    words="the element was absent",
)
_PRESENT: Final = Meaning(
    Phrases("^(key|element|member|node)? ?(already)? ?(exists|present)", "duplicated?"),
    output=False,
    words="the element was already there",
)
_MEANINGS: Final = {
    **dict.fromkeys(TAKES, _EMPTY),
    **dict.fromkeys(("get", "read"), _NO_VALUE),
    **dict.fromkeys(("contains", "remove"), _NO_MEMBER),
    "add": _PRESENT,
}
"""None is certain: "not found" may refer to a table, and "already exists" may answer a client's retry."""


def late_absences(history: History) -> list[int]:
    """Return the positions of such responses to calls after a success on their key.

    An earlier absence agrees with every history.
    """
    found = sorted({*_errors(history), *history.nil_reads})
    if not found:
        return []
    operations, columns = history.operations, history.columns
    keys: Sequence[Hashable]
    if columns is None:
        keys = [token(o.key) for o in operations]
        calls: Sequence[int] = [o.call for o in operations]
        returns: Sequence[int] = [o.return_ or 0 for o in operations]
        is_ok: Sequence[object] = [o.outcome is Outcome.OK for o in operations]
    else:
        keys = columns.native.key or [*repeat(ABSENT, len(columns))]
        calls, returns = columns.ranks
        ok = bytes(outcome is Outcome.OK for outcome in OUTCOMES).ljust(256, b"\0")
        is_ok = bytes(columns.native.outcome).translate(ok)
    first: dict[Hashable, float] = {keys[at]: inf for at in found}
    for key, returned in compress(zip(keys, returns, strict=True), is_ok):
        if returned < first.get(key, -1):
            first[key] = returned
    return [at for at in found if first[keys[at]] < calls[at]]


def _errors(history: History) -> Iterator[int]:
    columns = history.columns
    if columns is None:
        for at, o in enumerate(history.operations):
            if o.outcome is not Outcome.OK and _may_be_absence(o.f, o.error):
                yield at
    elif (errors := columns.native.error) is not None:
        for f in (f for f in columns.native.names if f.lower() in _MEANINGS):
            for outcome in (Outcome.FAILED, Outcome.UNKNOWN):
                words = columns.words(errors, [f], outcome) - {NULL}
                if wanted := [word for word in words if _may_be_absence(f, columns.value(word))]:
                    yield from columns.find(wanted, errors, [f], outcome)


def _may_be_absence(f: str, error: Value) -> bool:
    """Errors may be structured, such as `[:key-does-not-exist "no key 3"]`."""
    if error is None or (meaning := _MEANINGS.get(f.lower())) is None:
        return False
    if isinstance(error, dict | list):
        parts = error.values() if isinstance(error, dict) else error
        return any(_may_be_absence(f, part) for part in parts)
    return concerns_data(str(error), meaning.phrases)


def as_observations(operations: Sequence[Operation], positions: Sequence[int]) -> list[Operation]:
    """Return the history in which the operations at these positions have observed the absence."""
    # An unknown outcome has no rank for its return. It gets one after all calls up to its time.
    by_time = sorted(operations, key=lambda o: o.call_time)
    times = [o.call_time for o in by_time]
    latest = [*accumulate((o.call for o in by_time), max)]
    changed = [
        replace(o, call=2 * o.call, return_=None if o.return_ is None else 2 * o.return_)
        for o in operations
    ]
    for at in positions:
        o = changed[at]
        if (end := o.return_) is None:
            earlier = bisect_right(times, inf if o.return_time is None else o.return_time)
            end = max(o.call, 2 * latest[earlier - 1]) + 1
        output = _MEANINGS[o.f.lower()].output
        changed[at] = replace(o, outcome=Outcome.OK, output=output, error=None, return_=end)
    return changed


def describe(operation: Operation, *, is_nil_unknown: bool) -> tuple[str, str]:
    """Return what an operation has reported, and how to record it if that is an observation."""
    meaning = _MEANINGS[operation.f.lower()]
    on_key = "" if operation.key is None else f" of key {show(operation.key)}"
    subject = f"{operation.f}{on_key} ({place_of(operation)})"
    if operation.error is None:
        seen = "returned nil, which Knossos takes for an unknown result"
        advice = "If nil always means that, name the operation :get and use the model kv"
    else:
        seen = f"ended with the error {show(operation.error)}"
        advice = f"Record such a response as ok with the value {show(meaning.output)}"
        if is_nil_unknown and operation.f == "read":
            advice += ", name its operation :get, and use the model kv"
    return f"{subject} {seen}. If that means that {meaning.words}", advice
