"""The two events of an operation: the client's invocation and the system's response.

A history is a sequence of events in the order in which they happened. There are three kinds of
response, which differ in what the client may conclude:

    Ok      the operation took effect; `value` is the result
    Fail    it certainly did not take effect
    Info    its outcome is unknown; the process that invoked it is never used again

An invocation without a response also has an unknown outcome. Events of the process "nemesis", and
each `Info` of a named process that never invokes, are annotations: reports show them, but the
checker ignores them.

The classes are msgspec structs whose tags are the `type` field of a history file, so a line of a
file decodes directly into one of them.
"""

from collections.abc import Mapping
from typing import Any, Final

from msgspec import UNSET, Struct, UnsetType

lazy from gong.history.python_calls import PythonCall

Value = Any
"""What an operation carries or returns: any JSON value. `None` means empty or absent."""

Stamp = tuple[int | str, int]
"""A shard, and a number that grows in the shard's execution order: (2, 17) comes after (2, 9).

A stamp is a claim by the system, never evidence. The checker may test whether the stamps lead to a
valid order of all operations.
"""


def stamp_of(value: Value) -> Stamp | None:
    """Parse a record's `stamp` field; return None if the recorder used it for something else."""
    match value:
        case [shard, number] if type(number) is int and type(shard) in (int, str):
            return shard, number
        case _:
            return None


class Event(Struct, frozen=True, kw_only=True, tag_field="type", omit_defaults=True):
    """What an invocation and a response have in common."""

    index: int | None = None
    """An increasing number. gong writes 0, 1, 2, …; other recorders may leave gaps or omit it."""
    time: int | None = None
    """Nanoseconds on one monotonic clock. Equal times count as concurrent."""
    process: int | str | None = None
    """The number or name of a sequential client, or the name of a source of annotations."""
    f: str | None = None
    """The operation's name in its model: `read`, `write`, `cas`, `get`, …"""
    value: Value | UnsetType = UNSET
    key: Value | UnsetType = UNSET
    """The object that is operated on; unset when the whole history is one object."""
    session: int | str | None = None
    seq: int | None = None
    """With `session`: the issue order of operations that may overlap within one process."""
    node: str | None = None
    error: Value = None
    stamp: Value = None
    """The position that the system reported with its response, if any; see `stamp_of`."""
    pycall: PythonCall | None = None
    """What `gong.record` knows about the call beyond these fields."""


class Invocation(Event, frozen=True, kw_only=True, tag="invoke"):
    """A client starts an operation. `value` is the argument."""


class Response(Event, frozen=True, kw_only=True):
    """The response to one invocation."""

    answer: Value | UnsetType = UNSET
    """The result, if the recorder keeps it separate from `value`, which then repeats the argument."""


class Ok(Response, frozen=True, kw_only=True, tag="ok"):
    """The operation took effect; `value` is the result (the value read, written or swapped)."""


class Fail(Response, frozen=True, kw_only=True, tag="fail"):
    """The operation certainly did not take effect.

    The exception is a cas with `error` "mismatch", which was executed and observed another value.
    """


class Info(Response, frozen=True, kw_only=True, tag="info"):
    """The outcome is unknown: the operation may have taken effect, may do so later, or never."""


KINDS: Final[Mapping[str, type[Invocation | Ok | Fail | Info]]] = {
    "invoke": Invocation, "ok": Ok, "fail": Fail, "info": Info,
}  # fmt: skip
"""The event classes, by the `type` field in a file."""
