"""The flags of an invocation that can decide a verdict, and that a conversion must therefore keep."""

from collections.abc import Mapping
from typing import Final

from gong.history.event import Invocation
lazy from gong.history.history import History
lazy from gong.history.schema.fields import plain

FLAGS: Final = {"read": "final", "assign": "seek_to_beginning"}
"""The flag that an operation of each name can have."""

_UPDATES: Final = frozenset({"add", "broadcast", "assign"})
"""Only the models with one of these operations read flags."""

Marks = Mapping[int, str]
"""The flag of each operation that has one, by the operation's index."""


class MarkedInvocation(Invocation, frozen=True, kw_only=True, tag="invoke"):
    """An invocation as it is written with its flag."""

    final: bool | None = None
    seek_to_beginning: bool | None = None


def marks_of(history: History) -> Marks:
    """Read the flags from the history's file.

    Raises:
        HistoryError: the file has changed, or cannot be read again.
    """
    columns, operations = history.columns, history.operations
    names = {o.f for o in operations} if columns is None else columns.native.names
    if history.extra_fields is None or _UPDATES.isdisjoint(map(str.lower, names)):
        return {}
    candidates = [o for o in operations if o.f.lower() in FLAGS]
    records = history.extra_fields(candidates, iter) if candidates else []
    return {
        operation.index: flag
        for operation, record in zip(candidates, records, strict=True)
        for name, value in record.items()
        if value is True and plain(name) == plain(flag := FLAGS[operation.f.lower()])
    }
