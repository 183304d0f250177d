"""Read the operations on a store with revisions as writes, snapshots and watches."""

import sys
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import cache
from math import inf
from typing import Annotated, Any, Final, Literal, NamedTuple

from msgspec import Meta, Struct, ValidationError, convert, defstruct, field

lazy from gong.checker.errors import OperationError
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.guarantees.tally import refusal
lazy from gong.checker.limits import watched
lazy from gong.checker.values import Value, token
lazy from gong.history import Outcome

Key = Any
"""A string or an integer. All keys of a history have the same type."""

Change = tuple[Key, Hashable, int]
"""A key, the token of its new value or None if it was deleted, and the revision. The rows of a snapshot
and the events of a watch both have this form."""

Batch = Sequence[Change] | int
"""The events that a watch delivered together, or the revision of a progress notification."""

Conditions = tuple[tuple[Key, int], ...]
"""Keys, each with the revision that its last change must have, or 0 if it must be absent."""

DELETES: Final = ("delete", "delete-range")

OPEN_END: Final = "\0"
"""In etcd's requests, this end of a range means all keys from the start on."""

_AFTER_ALL_STRINGS: Final = "\U0010ffff" * 4
"""U+10FFFF is the highest code point, and not a character."""

_Revision = Annotated[int, Meta(ge=0)]
_Positive = Annotated[int, Meta(ge=1)]


class _Query[K](Struct, forbid_unknown_fields=True, gc=False):
    start: K | None = None
    end: K | None = None
    limit: _Revision | None = None
    revision: _Revision | None = None
    initial: bool | None = None

    def __post_init__(self) -> None:
        # In etcd's requests, zero means that the member is not given.
        self.limit, self.revision = self.limit or None, self.revision or None
        self.end = None if self.end == OPEN_END else self.end


class _Transaction[K](Struct, forbid_unknown_fields=True, gc=False):
    conditions: tuple[tuple[K, _Revision], ...] = field(default=(), name="if")
    then: tuple[list[Any], ...] = ()
    otherwise: tuple[tuple[Literal["get"], K], ...] = field(default=(), name="else")


class _Forms(NamedTuple):
    """The types that `_read_as` accepts. Plain values are their own tokens, and need no conversion."""

    query: type
    pairs: type
    plain_result: type
    result: type
    plain_batches: type
    batches: type
    event: type
    transaction: type
    transaction_result: type


@cache
def _forms(key: Any) -> _Forms:  # noqa: ANN401 - str or int, as a part of other types
    forms: list[Any] = [
        _Query[key],
        list[tuple[key, Any]],
        tuple[_Revision, tuple[tuple[key, str | int, _Positive], ...]],
        tuple[_Revision, tuple[tuple[key, Any, _Positive], ...]],
        list[_Revision | tuple[tuple[key, str | int | None, _Positive], ...]],
        list[_Revision | list[list[Any]]],
        tuple[key, Any, _Positive, bool | tuple[Any, _Positive] | None],
        _Transaction[key],
        tuple[_Revision, bool, list[Any]],
    ]
    return _Forms(*(defstruct("Form", [("content", form)], array_like=True) for form in forms))


def _read_as(form: type, value: Value) -> Any:  # noqa: ANN401 - as the form says
    """Validate a value. msgspec analyzes a struct only once, but any other type on each call."""
    wrapped: Any = convert((value,), form)
    return wrapped.content


class Write(Struct, gc=False, eq=False):
    """A request that may change the store."""

    row: Row
    changes: tuple[tuple[Key, Hashable], ...] = ()
    """The keys in order, each with its new value, which is None for a delete."""
    cleared: tuple[Key, Key] | None = None
    """The range that it deletes."""
    conditions: Conditions = ()
    """What must hold just before it."""
    leased: frozenset[tuple[Key, Hashable]] | None = None
    """If it revokes a lease, it deletes a key only if the key has one of these values."""

    def makes(self, key: Key, value: Hashable) -> bool:
        """Return whether the write gives the key this value, or deletes it if `value` is None."""
        if self.cleared is None:
            return (key, value) in self.changes
        return value is None and self.cleared[0] <= key < self.cleared[1]


class Snapshot(Struct, gc=False, eq=False):
    """An operation's statement about the keys from `start` up to `end` at one revision."""

    row: Row
    start: Key
    end: Key
    rows: tuple[Change, ...] | None
    """None says only that the key `start` exists."""
    limit: int | None = None
    count: int | None = None
    """The number of keys in the range, including those beyond the limit."""
    is_initial: bool = False
    """Whether a watch began with these rows."""


class Comparison(Struct, gc=False, eq=False):
    """A transaction's statement that its conditions held at one revision, or that one did not."""

    row: Row
    conditions: Conditions
    held: bool


class WatchRecord(Struct, gc=False, eq=False):
    """What one watch on the keys from `start` up to `end` delivered."""

    row: Row
    start: Key
    end: Key
    revision: int | None
    """The revision from which it was asked to deliver events."""
    batches: list[Batch]
    has_initial_events: bool | None = False
    """Whether it begins with the current state. None if it may do so, and the history does not say."""
    initial_events: Sequence[Change] = ()
    """Those events, once they have been taken out of `batches`."""


class Records:
    """The writes, snapshots and watches of one history."""

    def __init__(
        self, rows: Iterable[Row], partial_result: Callable[[Row], Value], *, needs_revisions: bool
    ) -> None:
        """Read rows in the order of their calls, and drop their arguments and results.

        `partial_result` returns what a watch had delivered before it ended with an error.

        Raises:
            OperationError: an argument or a result has the wrong form.
        """
        self.acknowledged: Final[list[tuple[int, Write]]] = []
        """The writes that returned a revision, with that revision."""
        self.claims: Final[dict[int, list[Write]]] = {}
        """The deletes that returned only a revision. Each made it, or found nothing to delete at it."""
        self.refused: Final[dict[tuple[Key, Hashable], Row]] = {}
        """The transactions whose conditions failed, by each change that they would have made."""
        self.comparisons: Final[dict[int, list[Comparison]]] = {}
        """By their revision."""
        self.unplaced: Final[list[Write]] = []
        """The writes whose outcome or revision is unknown, in the order of their calls."""
        self.snapshots: Final[dict[int, list[Snapshot]]] = {}
        """By their revision."""
        self.watches: Final[list[WatchRecord]] = []
        self.reached: Final[list[tuple[Row, int]]] = []
        """Each operation that shows that the store had reached a revision, in the order of calls."""
        self.current: Final[list[tuple[Row, int]]] = []
        """Those of `reached` that read the current state and changed nothing."""
        self.premature: Final[list[tuple[Row, int]]] = []
        """The reads that asked for a later revision than they returned, with the returned one."""
        self.shown: Final[dict[Change, Row]] = {}
        """Each change that a result contains, and the first operation to return it."""
        self._needs_revisions, self._partial_result = needs_revisions, partial_result
        self._shared: dict[Change, Change] = {}
        self._key_type = key = next(map(type, _keys(rows)), str)
        self._all = (-inf, inf) if key is int else ("", _AFTER_ALL_STRINGS)
        self._forms, self._kind = _forms(key), "an integer" if key is int else "a string"
        readers = {
            "put": self._put, "set": self._put, "write-many": self._write_many,
            "watch": self._watch, "txn": self._transaction, "revoke": self._revoke,
            **dict.fromkeys(DELETES, self._delete), **dict.fromkeys(("get", "range"), self._read),
        }  # fmt: skip
        for row in watched(rows):
            if (row.outcome is not Outcome.FAILED or row.f == "watch") and row.f != "compact":
                readers[row.f](row)
                row.value = row.output = None  # they would take most of the memory
        self._shared.clear()

    def _refusal(self, row: Row, expected: str, found: Value) -> OperationError:
        return refusal(row, f"{expected}, in which each key is {self._kind}", found)

    def _key(self, row: Row) -> Key:
        if type(row.key) is not self._key_type:
            raise refusal(row, f"have a key that is {self._kind}, like the other keys", row.key)
        return row.key

    def _bounds(self, row: Row, *options: str) -> tuple[Key, Key, _Query[Key]]:
        """Return the range of keys that the operation is about, and its argument."""
        has_argument = row.value is not None and row.f not in ("get", "delete")
        try:
            query: _Query[Key] = (
                _read_as(self._forms.query, row.value) if has_argument else _Query()
            )
        except ValidationError as why:
            for name in options if isinstance(row.value, dict | frozendict) else ():
                number = None if name == "initial" else row.value.get(name)
                if number is not None and (type(number) is not int or number < 0):
                    raise refusal(
                        row, f"have a {name} that is an integer from 0 up", number
                    ) from why
            raise self._refusal(row, f"take {_object_of(options)}", row.value) from why
        is_misplaced = query.initial and "initial" not in options
        if (
            is_misplaced
            or (query.limit and "limit" not in options)
            or (query.revision and not options)
        ):
            raise refusal(row, f"take {_object_of(options)}", row.value)
        start, end = query.start, query.end
        if row.key is None and row.f not in ("get", "delete"):
            if end == "":  # etcd then reads one key, but other stores read to the end
                raise refusal(row, "have a key, or an end that is null or a key", end)
            first, last = self._all
            return first if start is None else start, last if end is None else end, query
        if start is not None or end is not None:
            raise refusal(row, "have either a key or a start and an end", row.value)
        return self._key(row), _after(row.key), query

    def _put(self, row: Row) -> None:
        if row.value is None:
            raise refusal(row, "write a value, because null stands for a deleted key", None)
        self._write(Write(row, ((self._key(row), token(row.value)),)))

    def _pairs(self, row: Row) -> list[tuple[Key, Hashable]]:
        try:
            return [(key, token(value)) for key, value in _read_as(self._forms.pairs, row.value)]
        except ValidationError as why:
            raise self._refusal(row, "take a list of pairs [key, value]", row.value) from why

    def _write_many(self, row: Row) -> None:
        pairs = self._pairs(row)
        if len(dict(pairs)) < len(pairs):
            raise refusal(row, "take a list of pairs [key, value] with distinct keys", row.value)
        self._write(Write(row, tuple(sorted(pairs))))

    def _revoke(self, row: Row) -> None:
        pairs = self._pairs(row)
        changes = tuple((key, None) for key in sorted(dict(pairs)))
        self._write(Write(row, changes, leased=frozenset(pairs)))

    def _transaction(self, row: Row) -> None:
        try:
            request: _Transaction[Key] = _read_as(self._forms.transaction, row.value)
        except ValidationError as why:
            expected = (
                'take {"if": [[key, revision], …], "then": [step, …], "else": [["get", key], …]}'
            )
            raise self._refusal(row, expected, row.value) from why
        changes = self._changes_of(row, request.then)
        if not row.is_ok:
            if changes:
                self.unplaced.append(Write(row, changes, conditions=request.conditions))
            return
        try:
            revision, held, results = _read_as(self._forms.transaction_result, row.output)
            steps: Sequence[Sequence[Any]] = request.then if held else request.otherwise
            done = [*zip(steps, results, strict=True)]
        except (ValidationError, ValueError) as why:
            expected = "return [revision, whether its conditions held, [the result of each step]]"
            raise refusal(row, expected, row.output) from why
        wrote = any(step[0] == "put" or (step[0] == "delete" and result) for step, result in done)
        self.reached.append((row, revision))
        if wrote:
            self.acknowledged.append((revision, Write(row, changes)))
        else:
            self.current.append(self.reached[-1])
        if not held:
            self.refused.update(dict.fromkeys(changes, row))
        before, written = revision - wrote, set()
        self.comparisons.setdefault(before, []).append(Comparison(row, request.conditions, held))
        for (name, key, *_), result in done:
            if name == "get":
                _, rows = self._result(row, [revision, result])
                self.add(revision if key in written else before, of_key(row, key, rows))
                continue
            written.add(key)
            if name == "delete":
                if result not in (0, 1):
                    raise refusal(
                        row, "return 0 or 1 for a delete, the number of deleted keys", result
                    )
                self.add(before, of_key(row, key, None if result else ()))

    def _changes_of(self, row: Row, steps: Sequence[Value]) -> tuple[tuple[Key, Hashable], ...]:
        changes: list[tuple[Key, Hashable]] = []
        for step in steps:
            match step:
                case ["put", key, value] if type(key) is self._key_type and value is not None:
                    changes.append((key, token(value)))
                case ["delete" | "get" as name, key] if type(key) is self._key_type:
                    changes += [(key, None)] if name == "delete" else []
                case _:
                    expected = (
                        'have the steps ["put", key, value], ["delete", key] and ["get", key]'
                    )
                    raise self._refusal(row, expected, step)
        if len(dict(changes)) < len(changes):
            raise refusal(row, "write each key at most once", steps)
        return tuple(sorted(changes))

    def _delete(self, row: Row) -> None:
        start, end, _ = self._bounds(row)
        is_one = row.key is not None
        write = Write(row, ((start, None),)) if is_one else Write(row, cleared=(start, end))
        if not row.is_ok or not isinstance(row.output, list | tuple):
            self._write(write)
            return
        revision, rows = self._result(row, row.output)
        if rows:
            self.acknowledged.append((revision, write))
        else:
            self.current.append((row, revision))
        self.add(revision - bool(rows), Snapshot(row, start, end, rows))
        self.reached.append((row, revision))

    def _write(self, write: Write) -> None:
        row, revision = write.row, write.row.output
        puts = row.f == "put" or any(value is not None for _, value in write.changes)
        if row.is_ok and type(revision) is int and revision > 0:
            self.reached.append((row, revision))
            if puts:
                self.acknowledged.append((revision, write))
            else:
                self.claims.setdefault(revision, []).append(write)
                self.current.append(self.reached[-1])
        elif not row.is_ok or (revision is None and not self._needs_revisions):
            self.unplaced.append(write)
        elif revision is not False or puts:
            raise refusal(row, "return its revision, an integer from 1 up", revision)

    def _read(self, row: Row) -> None:
        start, end, query = self._bounds(row, "limit", "revision")
        if row.is_ok:
            result, count = row.output, None
            if isinstance(result, list | tuple) and len(result) == 3:
                *result, count = result
                if type(count) is not int or count < 0:
                    raise refusal(row, "return a count that is an integer from 0 up", count)
            revision, rows = self._result(row, result)
            snapshot = Snapshot(row, start, end, rows, query.limit, count)
            self.add(query.revision or revision, snapshot)
            self.reached.append((row, revision))
            if revision < (query.revision or 0):
                self.premature.append((row, revision))
            if query.revision is None:
                self.current.append(self.reached[-1])

    def _result(self, row: Row, result: Value) -> tuple[int, tuple[Change, ...]]:
        expected = "return [revision, [[key, value, revision], …]]"
        try:
            revision, rows = _read_as(self._forms.plain_result, result)
        except ValidationError:
            try:
                revision, rows = _read_as(self._forms.result, result)
            except ValidationError as why:
                raise self._refusal(row, expected, row.output) from why
            rows = [(key, token(value), made) for key, value, made in rows]
            if any(value is None for _, value, _ in rows):
                raise refusal(row, f"{expected} without absent keys", row.output) from None
        return revision, self._seen(row, rows)

    def _watch(self, row: Row) -> None:
        start, end, query = self._bounds(row, "revision", "initial")
        if query.initial and query.revision:
            raise refusal(row, "have either a revision or initial events", row.value)
        if not row.is_ok:
            row.output = row.output or self._partial_result(row)
            if not row.output or not isinstance(row.output, list | tuple):
                return
            if row.outcome is Outcome.UNKNOWN:
                row.end = sys.maxsize  # its events may have arrived at any time after the call
        try:
            batches = _read_as(self._forms.plain_batches, row.output)
        except ValidationError:
            batches = self._batches(row)
        batches = [b if type(b) is int else self._seen(row, b) for b in batches if b != ()]
        initial = False if query.revision else query.initial
        self.watches.append(WatchRecord(row, start, end, query.revision, batches, initial))
        if batches:
            last = batches[-1]
            self.reached.append((row, last if isinstance(last, int) else last[-1][2]))

    def _batches(self, row: Row) -> list[Batch]:
        try:
            return [
                batch if isinstance(batch, int) else tuple(self._change(row, e) for e in batch)
                for batch in _read_as(self._forms.batches, row.output)
            ]
        except ValidationError as why:
            expected = (
                "return a list of batches, each a list of [key, value, revision] or a revision"
            )
            raise self._refusal(row, expected, row.output) from why

    def _change(self, row: Row, event: list[Value]) -> Change:
        """Read an event. What it says about the previous value is a snapshot of its key."""
        padded = [*event, None] if len(event) == 3 else event
        key, value, revision, previous = _read_as(self._forms.event, padded)
        if previous is not None:
            rows: tuple[Change, ...] | None = None if previous else ()
            if isinstance(previous, tuple):
                rows = self._seen(row, [(key, token(previous[0]), previous[1])])
            self.add(revision - 1, of_key(row, key, rows))
        return key, token(value), revision

    def _seen(self, row: Row, changes: Sequence[Change]) -> tuple[Change, ...]:
        """Note that the operation returned these changes. Equal changes become one object."""
        shared = tuple(map(self._shared.setdefault, changes, changes))
        shown, end = self.shown, row.end
        for change in shared:
            if shown.setdefault(change, row).end > end:
                shown[change] = row
        return shared

    def add(self, revision: int, snapshot: Snapshot) -> None:
        """Add a statement about the state at this revision."""
        self.snapshots.setdefault(revision, []).append(snapshot)


def of_key(
    row: Row, key: Key, rows: tuple[Change, ...] | None, *, is_initial: bool = False
) -> Snapshot:
    """Return a snapshot of one key."""
    return Snapshot(row, key, _after(key), rows, is_initial=is_initial)


def _object_of(options: Sequence[str]) -> str:
    return f"an object with the optional members {', '.join(('start', 'end', *options))}"


def _after(key: Key) -> Key:
    """Return the lowest key that is greater than `key`."""
    return key + 1 if type(key) is int else f"{key}\0"


def _keys(rows: Iterable[Row]) -> Iterator[Key]:
    """Yield keys from the arguments, from which their type is taken."""
    for row in watched(rows):
        match row.f, row.value:
            case "write-many" | "revoke", [[key, _], *_]:
                keys = [key]
            case "txn", {"if": [[key, _], *_]} | {"then": [[_, key, *_], *_]}:
                keys = [key]
            case "range" | "delete-range" | "watch", dict(query):
                keys = [row.key, query.get("start"), query.get("end")]
            case _:
                keys = [row.key]
        yield from (key for key in keys if type(key) in (int, str))
