"""A history: the operations of one file or one run, in the order in which they were invoked."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from gong.history.operation import Operation
lazy from gong.history.columns import Columns, OperationsView
lazy from gong.history.errors import ReadingDoubt
lazy from gong.history.event import Event, Value
lazy from gong.history.pairing import pair
lazy from gong.history.split_operations import readings_of, whole_of

Watch = Callable[[Iterable[Any]], Iterable[Any]]
"""Passes items through, and may raise an exception to end a long read."""

FieldReader = Callable[[Sequence[Operation], Watch], list[dict[str, Any]]]


class Completion(NamedTuple):
    """What the completion of an operation records, and its `Operation` does not keep."""

    partial_result: Value = None
    """What a Kafka transaction had sent and polled, or a watch had delivered, before its error."""
    rebalanced: tuple[Value, ...] = ()
    """The keys that were assigned to the consumer, or taken from it, during the operation."""


CompletionReader = Callable[[Operation, Watch], Completion]


class Omitted(NamedTuple):
    """What a file has, and its operations do not."""

    fields: tuple[str, ...] = ()
    records: int | None = 0
    """The number of records that were skipped, or None if a user's reader does not show it."""
    are_lines: bool = False
    """Whether `records` counts the lines of a text."""
    values: FieldReader | None = None
    """Reads the values of `fields`, if `History.extra_fields` does not."""


@dataclass(frozen=True, slots=True, kw_only=True)
class History:
    """The operations that clients performed, ready to be checked, and information about them."""

    operations: Sequence[Operation]
    """The operations, with `operations[i].index == i`. Failed ones are counted but not checked."""
    annotations: Sequence[Event] = ()
    """Events that no client produced, such as faults. Reports show them; the checker does not."""
    header: Mapping[str, Any] = field(default_factory=dict)
    """The file's header, if the format has one: the model, workload, seed and so on."""
    warnings: Sequence[str] = ()
    """All messages about the file: its `doubts` and its `notes`."""
    source: str | None = None
    """The file, as the caller named it."""
    format: str = "gong"
    """The name of the format that the history was read from."""
    has_times: bool = True
    """False when `call_time` and `return_time` are positions in the file, not nanoseconds."""
    has_invocations: bool = True
    """False for transactions that the file gives only by their completions, without real time."""
    is_of_jepsen_run: bool = False
    """Whether the file is in the directory in which Jepsen or Maelstrom has stored a run."""
    unitless_time: str = ""
    """A field such as `start` from which times were read, if its name does not give their unit."""
    nil_reads: Sequence[int] = ()
    """The indices of the reads that returned nil in a Jepsen history. For the checker, their outcome
    is unknown, but they were answered."""
    columns: Columns | None = field(default=None, compare=False, repr=False)
    """The same operations as columns, if the native module is built and can represent them.

    `operations` may be a view of these columns.
    """
    omitted: Omitted = field(default=Omitted(), compare=False)
    """What was ignored or skipped while the file was read."""
    has_issue_order: bool = field(default=True, compare=False)
    """False for finished operations, whose lines need not be in the order in which they were issued."""
    key_fields: Sequence[str] = ()
    """The fields that the keys were built from, if the caller of `load` named them."""
    extra_fields: FieldReader | None = field(default=None, compare=False, repr=False)
    """Reads the fields that the file has for these operations and that gong otherwise ignores."""
    completions: CompletionReader | None = field(default=None, compare=False, repr=False)
    """Reads what the file's completion of an operation has, and the operation does not keep."""

    @property
    def other_reading(self) -> History | None:
        """The same history with whole values, if its operations were split by keys without a declaration."""
        if (readings := readings_of(self.operations)) is None:
            return None
        whole = whole_of(self.operations)
        columns = whole.columns if isinstance(whole, OperationsView) else None
        nil_reads = self.nil_reads and readings.nil_reads
        return replace(self, operations=whole, columns=columns, nil_reads=nil_reads)

    @property
    def doubts(self) -> list[ReadingDoubt]:
        """The problems of the file that make a check undecided, such as a missing end."""
        return [each for each in self.warnings if isinstance(each, ReadingDoubt)]

    @property
    def notes(self) -> list[str]:
        """How the file was read, such as that a torn last line was dropped."""
        return [each for each in self.warnings if not isinstance(each, ReadingDoubt)]


def history_of(
    events: Iterable[tuple[int, Event]],
    *,
    source: str | None,
    format: str,  # noqa: A002 - the field's name
    warnings: Sequence[str],
    header: Mapping[str, Any] | None = None,
    ranked_by_time: bool = True,
    has_times: bool = True,
) -> History:
    """Build a history by pairing events, each given with its line number.

    `ranked_by_time` is as in `pair`. Pass `has_times=False` for a format without times.
    """
    paired = pair(events, source=source, ranked_by_time=ranked_by_time)
    return History(
        operations=paired.operations,
        annotations=paired.annotations,
        header=header or {},
        warnings=warnings,
        source=source,
        format=format,
        has_times=has_times and paired.has_times,
        has_invocations=paired.has_invocations,
    )
