"""Feed a file to a native reader, which either produces columns or gives up.

The native readers handle the common cases of several formats, and never accept what the Python
readers reject. On anything else they give up, and the Python reader starts again from the
beginning. Only the Python reader therefore words errors, and a file means the same whichever reader
takes it.

If gong was built without a compiler, the Python readers read everything.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from importlib.util import find_spec
from itertools import repeat
from typing import TYPE_CHECKING, BinaryIO, Final, overload

import msgspec
from msgspec.structs import replace

from gong.history.columns import NOWHERE, OUTCOMES, TEXT, Columns
from gong.history.operation import Operation
lazy from gong.history._native import Reader
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Value
lazy from gong.history.files.lines import LINE_BYTES_MAX, decoded_lines
lazy from gong.history.history import Watch

IS_NATIVE: Final = find_spec("gong.history._native") is not None
"""Whether this build has native readers. If they exist but fail to load, that is an error."""

if TYPE_CHECKING or IS_NATIVE:
    from gong.history._native import columns_of as _columns_of

_LIST: Final = 1
"""`TextKind::list` in `native/values.hpp`."""

_CHUNK_BYTES: Final = 1 << 20
"""The read size: large enough to amortise calls, and small enough to stay in the L2 cache."""


def columns_of(
    operations: list[Operation], is_over: Callable[[], bool] = lambda: False
) -> Columns | None:
    """Convert operations to columns, or return `None` if that is not possible.

    The result is `None` if there is no native module, if a value cannot be represented, or if the
    ranks need renumbering (`with_distinct_ranks`). It is also `None` as soon as `is_over`, which is
    called every few milliseconds, returns true.
    """
    if not IS_NATIVE:
        return None
    native = _columns_of(operations, msgspec.json.encode, is_over)
    return None if native is None else Columns(native)


class _Undecoded(Columns):
    """Columns whose lists stay JSON. A list with only the number of the text stands for each."""

    def value(self, word: int) -> Value:
        if word & 3 == TEXT and self._kinds[word >> 2] == _LIST:
            return [str(word >> 2)]
        return super().value(word)

    def encode(self, value: Value) -> bytes:
        """Return the JSON of what `value` has returned."""
        if not isinstance(value, list):
            return msgspec.json.encode(value)
        number = int(value[0])
        return self.text_bytes[
            self._text_ends[number - 1] if number else 0 : self._text_ends[number]
        ]

    @cached_property
    def _kinds(self) -> bytes:
        return bytes(self.native.text_kinds)


class _Reordered(Sequence[Operation]):
    def __init__(self, operations: Sequence[Operation], order: Sequence[int]) -> None:
        self._operations = operations
        self._order = order

    def __len__(self) -> int:
        return len(self._order)

    @overload
    def __getitem__(self, index: int) -> Operation: ...
    @overload
    def __getitem__(self, index: slice) -> list[Operation]: ...
    def __getitem__(self, index: int | slice) -> Operation | list[Operation]:
        if isinstance(index, slice):
            return [self._operations[at] for at in self._order[index]]
        return self._operations[self._order[index]]

    def __iter__(self) -> Iterator[Operation]:
        return map(list(self._operations).__getitem__, self._order)


def in_call_order(
    operations: Sequence[Operation], columns: Columns, watch: Watch, is_over: Callable[[], bool]
) -> tuple[Sequence[Operation], Columns | None]:
    """Sort operations and their columns by their calls, without decoding the lists in them.

    The operations keep their indices. The new columns are `None` as they are for `columns_of`.
    """
    order = sorted(range(len(columns)), key=columns.points[0].__getitem__)
    undecoded = _Undecoded(columns.native)
    light = list(watch(undecoded.operations(0, len(columns))))
    renumbered = [replace(light[old], index=new) for new, old in enumerate(order)]
    native = _columns_of(renumbered, undecoded.encode, is_over)
    return _Reordered(operations, order), None if native is None else Columns(native)


def preceded_by(
    columns: Columns, earlier: Sequence[Operation], watch: Watch, is_over: Callable[[], bool]
) -> Columns | None:
    """Return new columns, in which the `earlier` operations run one by one before all others.

    Their rows come last, so that the others keep their indices. The columns have ranks instead of
    times, and only the fields that a model reads. They are `None` as they are for `columns_of`.
    """
    undecoded, native, shift = _Undecoded(columns.native), columns.native, 2 * len(earlier)
    calls, returns, _ = columns.points

    def values(column: Sequence[int] | None) -> Iterator[Value]:
        return repeat(None) if column is None else map(undecoded.value, column)

    rows = zip(
        range(len(columns)), map(native.names.__getitem__, native.f), values(native.key),
        values(native.value), values(native.output), values(native.session),
        map(OUTCOMES.__getitem__, native.outcome), calls, returns, strict=False,
    )  # fmt: skip
    operations = [
        Operation(
            index=index, process=0, f=f, key=key, value=value, output=output, session=session,
            outcome=outcome, call=call + shift, return_=None if end == NOWHERE else end + shift,
            call_time=0, return_time=None,
        )
        for index, f, key, value, output, session, outcome, call, end in watch(rows)
    ]  # fmt: skip
    operations += (
        replace(one, index=len(columns) + at, call=2 * at, return_=2 * at + 1)
        for at, one in enumerate(earlier)
    )
    extended = _columns_of(operations, undecoded.encode, is_over)
    return None if extended is None else Columns(extended)


def start_of(file: BinaryIO) -> int | None:
    """Return the offset to rewind to if the native reader gives up, or `None` not to try it."""
    return file.tell() if IS_NATIVE and file.seekable() else None


def feed_all(reader: Reader, file: BinaryIO) -> bool:
    """Feed the rest of `file` to `reader`; return False if the reader gave up."""
    line_bytes = 0
    while chunk := file.read(_CHUNK_BYTES):
        newline = chunk.rfind(b"\n")
        line_bytes = len(chunk) + (line_bytes if newline < 0 else -newline)
        if line_bytes > LINE_BYTES_MAX or not reader.feed(chunk):
            return False
    return True


def read_into[T](
    reader: Reader,
    file: BinaryIO,
    decoder: msgspec.json.Decoder[T],
    *,
    first: bytes = b"",
    warnings: list[str],
) -> Columns | None:
    """Feed `first` and then the rest of `file` to `reader`; return `None` if the reader gave up.

    The Python reader's `decoder` examines any text after the last newline. That text is kept if it
    is complete, and dropped with a warning if it is torn.
    """
    if not reader.feed(first) or not feed_all(reader, file):
        return None
    if rest := reader.rest():
        lines = [(reader.line_number + 1, rest)]
        try:
            is_whole = bool(list(decoded_lines(lines, decoder, source=None, warnings=warnings)))
        except HistoryError:
            return None
        if not is_whole:
            reader.drop_rest()
        elif not reader.feed(b"\n"):
            return None
    return Columns(reader.take_columns()) if reader.finish() else None
