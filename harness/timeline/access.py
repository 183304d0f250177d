"""Say whether an operation is a read, a write, or of unknown kind."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from enum import IntEnum, auto
from typing import Any, Final, Self

from msgspec import UNSET

from gong.checker.model import UNKNOWN, Action, Model, defines
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.by_name import BUILT_IN_NAMES
lazy from gong.history import MISMATCH, Fail, Ok, Operation, Outcome, Response

TXN: Final = "txn"
_READS: Final = frozenset({"contains", "final-read", "get", "peek", "range", "read", "watch"})
_WRITES: Final = frozenset(
    {"put", "write", "append", "cas", "delete", "add", "remove", "insert", "transfer", "send"}
    | {"enqueue", "dequeue", "push", "pop", "acquire", "release", TXN}
)
_LOG_READS: Final = frozenset({"poll", "final-poll", "list-committed-offsets"})
_CLIENT_CONTROL: Final = frozenset({"assign", "subscribe", "crash", "debug-topic-partitions"})
_OF_BUILT_IN_MODELS: Final = (
    _READS | _WRITES | _LOG_READS | _CLIENT_CONTROL
    | {"broadcast", "commit-offsets", "compact", "delete-range", "drain", "echo", "final-dequeue"}
    | {"generate", "revoke", "set", "swap", "write-many"}
)  # fmt: skip
READ_STEPS: Final = ("r", ":r", "rp", ":rp", "read", ":read")


class Access(IntEnum):
    """What an operation does to the system's data."""

    READ = auto()
    WRITE = auto()
    UNKNOWN = auto()
    """It may be either, so its success proves no progress."""
    NONE = auto()
    """It only concerns the client, as a subscription to a Kafka topic does."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Accesses:
    """What is known about the operations of one workload."""

    reads: Collection[str] | None = None
    """The workload's `reads`. If it declares them, its other operations are writes."""
    model: Model | None = None
    """A user's model, if it says which actions are observers."""
    is_built_in: bool = False
    """Whether the model is gong's own, whose reads all have the usual names."""
    is_log: bool = False
    """Whether clients send to a log. A poll reads a log, but removes an item from a priority queue."""

    @classmethod
    def of_history(
        cls, header: Mapping[str, Any], names: Collection[str], model: object = None
    ) -> Self:
        """Return what follows from a history's header, the names of its operations, and its model."""
        reads = header.get("reads")
        # A run of gong has a header, and its own operations may use these names for anything.
        fits_built_in = not header and _OF_BUILT_IN_MODELS.issuperset(map(str.lower, names))
        return cls(
            reads=tuple(map(str, reads)) if isinstance(reads, list | tuple) else None,
            model=model if isinstance(model, Model) and _knows_observers(model) else None,
            is_built_in=fits_built_in or header.get("model") in BUILT_IN_NAMES,
            is_log="send" in map(str.lower, names),
        )

    def of(self, f: str, value: object = None, output: object = UNKNOWN) -> Access:
        """Classify an operation. One that returned false, such as a cas mismatch, has only read."""
        name = f.lower()
        if f in (self.reads or ()) or output is False:
            return Access.READ
        is_observer = self._is_observer(f, value, output)
        if is_observer or name in _READS or (self.is_log and name in _LOG_READS):
            return Access.READ
        if f == TXN and isinstance(value, list | tuple) and all(map(_is_read_step, value)):
            return Access.READ
        if self.is_log and name in _CLIENT_CONTROL:
            return Access.NONE
        is_known = self.reads is not None or self.is_built_in or is_observer is not None
        return Access.WRITE if is_known or name in _WRITES else Access.UNKNOWN

    def of_operation(self, operation: Operation) -> Access:
        """Classify an operation of a history, whose result counts only if it succeeded."""
        output = operation.output if operation.outcome is Outcome.OK else UNKNOWN
        return self.of(operation.f, operation.value, output)

    def has_only_read(self, f: str, value: object, response: Response) -> bool:
        """Return whether a request that has just been served will be a read in the history."""
        if isinstance(response, Fail):
            return bool(response.error == MISMATCH)
        is_known = isinstance(response, Ok) and response.value is not UNSET
        return self.of(f, value, response.value if is_known else UNKNOWN) is Access.READ

    def is_read(self, f: str, value: object = None) -> bool:
        """Return whether a request is known to change nothing."""
        return self.of(f, value) is Access.READ

    @staticmethod
    def kind_of(f: str, access: int) -> str:
        """Name a kind of request. A read-only store would serve the transactions that only read."""
        return "txn with writes" if f == TXN and access != Access.READ else f

    def depends_on_value(self, f: str) -> bool:
        """Return whether `of` may look at the argument of an operation with this name."""
        return f == TXN or self.model is not None

    def _is_observer(self, f: str, value: Any, output: Any) -> bool | None:  # noqa: ANN401 - any value
        if self.model is None:
            return None
        try:
            return bool(self.model.is_observer(Action(f, value, output)))
        except Exception:  # the check of the history reports a bug in the model, with its place
            return None


def _knows_observers(model: Model) -> bool:
    """The observers of a built-in model serve its search, and include writes that have no effect."""
    return not is_built_in(model) and defines(model, "is_observer")


def _is_read_step(step: object) -> bool:
    return isinstance(step, list | tuple) and len(step) > 0 and step[0] in READ_STEPS
