"""Interpret recorders' words for event types, and tell events from finished operations."""

from typing import Any, Final

lazy from gong.history.schema.fields import CALL, RETURN, TYPE, Fields, Record, plain

RETURNED: Final = "returned"
"""There was a response; its outcome is in another field, if it is recorded at all."""
UNCLEAR: Final = "unclear"
"""The operation went wrong, but the word does not say whether it may have taken effect."""

MEANINGS: Final = {
    word: meaning
    for meaning, words in {
        "invoke": "invoke invoked invocation call called start started begin began request req",
        "ok": "ok okay success succeeded successful true",
        "fail": "fail",
        "info": "info timeout timedout unknown indeterminate maybe",
        RETURNED: "return returned response responded resp reply replied result answer answered "
        "end ended finish finished complete completed completion done",
        UNCLEAR: "failure failed error errored err exception rejected refused aborted cancelled "
        "canceled crash crashed false",
    }.items()
    for word in words.split()
}


def meaning_of(word: Any) -> str | None:  # noqa: ANN401 - any JSON value
    """Return the meaning of a type or status word, such as `invoke`, or `None` if it has none."""
    return MEANINGS.get(plain(str(word))) if isinstance(word, str | bool) else None


def is_finished(record: Record) -> bool:
    """Whether a record is a finished operation, rather than an event."""
    fields = Fields(tuple(record))
    times = [plain(name) for name in record]
    call, return_ = any(name in CALL for name in times), any(name in RETURN for name in times)
    has_type = any(meaning_of(record[name]) for name in fields.all(TYPE))
    return (call and return_) or (not has_type and (call or return_))
