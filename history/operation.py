"""An operation: an invocation together with its outcome."""

import re
from enum import Enum
from typing import Any, Final

from msgspec import Struct

lazy from gong.history.event import Stamp
lazy from gong.history.python_calls import PythonCall

MISMATCH: Final = "mismatch"
"""The `error` of a cas that was executed but found a value other than the expected one."""

RESPONSE_IS_WRITTEN: Final = "in Jepsen histories the response holds the value that was written"
"""Part of the warning that a reader has replaced the argument of a write with its result."""

READS: Final = frozenset({"get", "read"})
"""Operations whose purpose is their result, so that a null result is meaningful too."""

TAKES: Final = frozenset({"dequeue", "peek", "poll", "pop"})
"""Operations that return the next item of a collection, or null if it is empty."""

WITHOUT_ARGUMENT: Final = READS | TAKES
"""Operations that usually take no argument, so that a record's only value is the result."""

WRITES: Final = frozenset({"append", "enqueue", "push", "put", "write"})
"""Operations whose argument is a single value."""

WITH_ARGUMENT: Final = WRITES | {"cas"}
"""Operations that need an argument. If only the response has a value, that is the argument."""

TRANSACTION: Final = "txn"
"""The operation whose value is a list of micro-operations, such as `[["r", 9, null], ["w", 9, 1]]`."""

_MICRO_OPERATIONS: Final = tuple(
    colon + name for name in ("r", "w", "append", "rp", "insert", "delete") for colon in ("", ":")
)

_MICRO_WRITES: Final = {"w": "w", "write": "w", "append": "append"}

_EMPTY: Final = re.compile(r"exhausted|(queue|stack|heap)?(is)?empty|empty(queue|stack|heap)")
"""Errors that can only mean an empty collection. Jepsen's RabbitMQ and Hazelcast clients record
`:empty`, and older versions `:exhausted`."""


def is_transaction(value: object) -> bool:
    """Whether a value begins like a transaction. Elle's histories may omit the operation's name."""
    match value:
        case [[name, _, *_], *_]:
            return name in _MICRO_OPERATIONS
        case _:
            return False


def is_log_transaction(value: object) -> bool:
    """Whether a value begins like the sends and polls of Jepsen's `kafka` workload."""
    match value:
        case [["send" | ":send", _, _] | ["poll" | ":poll"], *_]:
            return True
        case _:
            return False


def may_continue_after_info(f: str | None, value: object) -> bool:
    """Whether a process may be used again after this operation had an unknown outcome.

    Elle and Jepsen's `kafka` checker accept such histories, and the models for them allow for it.
    """
    is_assignment = f in ("assign", "subscribe") and isinstance(value, list)
    return is_assignment or is_transaction(value) or is_log_transaction(value)


def conflicting_writes(requested: object, completed: object) -> str | None:
    """Return what is wrong with the value of a transaction's `fail` or `info`, or None.

    Elle takes the writes of such a transaction from its completion, and gong takes them from its
    invocation, so the two must agree. The completion may stop where the client was interrupted.
    """
    if not isinstance(requested, list) or not isinstance(completed, list) or completed == requested:
        return None
    expected = _writes_in(requested)
    for at, write in enumerate(_writes_in(completed)):
        if [write] != expected[at : at + 1]:
            instead = expected[at] if at < len(expected) else "no further write"
            return (
                f"the transaction's completion has the write {write} where its invocation "
                f"has {instead}; expected the writes of the invocation, or no value"
            )
    return None


def _writes_in(micro_operations: list[object]) -> list[list[object]]:
    writes = []
    for item in micro_operations:
        match item:
            case [str(name), key, *rest] if name.removeprefix(":") in _MICRO_WRITES:
                writes.append([_MICRO_WRITES[name.removeprefix(":")], key, *rest])
    return writes


def reports_empty(f: str, error: object) -> bool:
    """Whether an `f` that failed with `error` says that it found its collection empty."""
    if not isinstance(error, str) or f.lower() not in TAKES:
        return False
    return bool(_EMPTY.fullmatch("".join(filter(str.isalnum, error)).lower()))


class Outcome(Enum):
    """What the client may conclude about an operation."""

    OK = "ok"
    """The operation took effect, and its result is known."""
    FAILED = "fail"
    """The operation certainly did not take effect."""
    UNKNOWN = "info"
    """The operation may take effect at any time after its call, or never."""


def cas_output(answer: Any, argument: Any) -> Any:  # noqa: ANN401 - JSON values
    """Return the output of a cas that returned without an error.

    For a successful cas, recorders write true, nothing, or the argument again; all become True. Any
    other result is returned unchanged, for the model to interpret or reject.
    """
    is_taken = answer is None or (answer is not False and answer == argument)
    return True if is_taken else answer


class Operation(Struct, frozen=True, kw_only=True):
    """One operation on one object, ready to be checked.

    `call` and `return_` are ranks: integers that are distinct over the whole history and already
    reflect how its format breaks ties. By default, a call and a return at the same time are
    concurrent, so the call has the smaller rank. `a` precedes `b` iff `a.return_ < b.call`.
    """

    index: int
    """Position among the operations, in file order (by invocation)."""
    process: int | str
    f: str
    """The operation's name as recorded. Readers and the checker match it in any letter case."""
    key: Any = None
    """The object; `None` when the whole history is one object."""
    value: Any = None
    """The argument, such as the value to write or the `[old, new]` of a cas."""
    output: Any = None
    """The result, such as the value read. It is meaningless unless `outcome` is OK."""
    outcome: Outcome
    call: int
    return_: int | None
    """`None` iff the outcome is UNKNOWN: it may take effect at any time after its call."""
    call_time: int | float
    """The time of the call as the file gives it, for display. gong's own format uses nanoseconds."""
    return_time: int | float | None = None
    """The time of the response, even of an `info`; `None` if there was no response."""
    session: int | str | None = None
    seq: int | None = None
    node: str | None = None
    error: Any = None
    stamp: Stamp | None = None
    """The position that the system reported for an OK operation, if any."""
    line: int | None = None
    """Line of the invocation in its file, counted from 1; a `Position` if records share the line."""
    pycall: PythonCall | None = None
    """What `gong.record` knows about the call beyond these fields, for a model that is a class."""

    @property
    def is_mismatch(self) -> bool:
        """Whether this is a cas that was executed but found a value other than the expected one."""
        return self.output is False and self.outcome is Outcome.OK and self.f.lower() == "cas"
