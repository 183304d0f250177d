"""Read the parts of completions that an `Operation` does not keep.

A Kafka client records what a transaction had sent and polled before it failed or timed out, and it
lists the rebalances during an operation in `:rebalance-log`. A watch that broke has the events that it
had delivered. Readers drop all these, and the file is read again when one of them is first needed, so
loading costs nothing extra.
"""

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from operator import itemgetter
from typing import Any, BinaryIO, Final

import msgspec

from gong.history.history import Completion, CompletionReader, History, Watch
from gong.history.schema.kinds import MEANINGS
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Value
lazy from gong.history.formats import edn
lazy from gong.history.formats.extra_fields import (
    EDN,
    LINE_FORMATS,
    ExtraFields,
    Place,
    place_of,
)
lazy from gong.history.operation import Operation, Outcome
lazy from gong.history.schema.fields import ANSWER, PROCESS, VALUE, Record, plain

_NOTHING: Final = Completion()

_NOT_OK: Final = [word for word, meaning in MEANINGS.items() if meaning in ("fail", "info")]
_WANTED: Final = re.compile("|".join([*_NOT_OK, "rebalance"]).encode())
"""Most lines have none of these words, and need not be parsed."""
_OK_EVENT: Final = re.compile(rb'type"?:? *[":](ok|invoke)\b')
"""Any other line with a watch may have an unknown outcome, even if it has none of those words."""
_OWN_OK_EVENTS: Final = (b'{"type":"invoke"', b'{"type":"ok"')
"""gong itself begins most lines like this, which is much faster to test than the patterns."""

_Found = dict[str, list[tuple[int, Completion]]]
"""For each process, the completions that have something to keep, with their lines."""


class Completions:
    """Implements `History.completions` for the history that was loaded from one file."""

    def __init__(self, file: ExtraFields | Sequence[tuple[int, Record]], history: History) -> None:
        """In place of a file, this takes those of its records that may have something to keep."""
        self._file, self._history = file, history
        self._by_invocation: dict[Place, Completion] | None = None

    def __call__(self, operation: Operation, watch: Watch) -> Completion:
        """Return what the operation lacks. The first call reads the file.

        Raises:
            HistoryError: the file has changed or cannot be read again, or a rebalance is malformed.
        """
        if self._by_invocation is None:
            self._by_invocation = self._paired(self._read(watch), watch)
        return self._by_invocation.get(place_of(operation.line or 0), _NOTHING)

    def _read(self, watch: Watch) -> _Found:
        found: _Found = {}
        for line, fields in watch(self._records(watch)):
            record = _with_plain_names(fields)
            result = _first(record, (*ANSWER, *VALUE))
            keys = _rebalanced(record.get("rebalancelog"), line, self._history.source)
            completion = Completion(result if result and isinstance(result, list) else None, keys)
            if completion != _NOTHING:
                found.setdefault(str(_first(record, PROCESS)), []).append((line, completion))
        return found

    def _records(self, watch: Watch) -> Iterator[tuple[int, Any]]:
        if not isinstance(self._file, ExtraFields):
            yield from self._file
            return
        with self._file.reopened() as file:
            start = file.tell()
            records = None if self._file.mapping else _in_lines(file, self._file.format, watch)
            file.seek(start)
            yield from self._file.records(file) if records is None else records

    def _paired(self, found: _Found, watch: Watch) -> dict[Place, Completion]:
        """Give each completion to the latest invocation of its process."""
        invocations: dict[str, list[tuple[Place, int]]] = {process: [] for process in found}
        for index, (process, line) in enumerate(watch(self._invocations() if found else ())):
            if str(process) in invocations:
                invocations[str(process)].append((place_of(line or 0), index))
        paired: dict[Place, Completion] = {}
        for process, completions in found.items():
            own = sorted(invocations[process])
            for line, (result, keys) in watch(completions):
                if after := bisect_right(own, place_of(line), key=itemgetter(0)):
                    place, index = own[after - 1]
                    is_dropped = result is not None and _lacks(
                        self._history.operations[index], result
                    )
                    paired[place] = Completion(result if is_dropped else None, keys)
        return paired

    def _invocations(self) -> Iterator[tuple[int | str, int | None]]:
        """Return each operation's process and line. With columns, this creates no operations."""
        columns = self._history.columns
        if columns is None:
            return ((o.process, o.line) for o in self._history.operations)
        lines = map(columns.line, range(len(columns)))
        return zip(map(columns.value, columns.native.process), lines, strict=True)


def of_several(histories: Sequence[History], names: Sequence[str]) -> CompletionReader:
    """Return `History.completions` for merged files, whose processes are prefixed with `names`."""

    def read(operation: Operation, watch: Watch) -> Completion:
        for name, history in zip(names, histories, strict=True):
            if history.completions is not None and str(operation.process).startswith(f"{name}/"):
                return history.completions(operation, watch)
        return _NOTHING

    return read


def _in_lines(file: BinaryIO, format: str, watch: Watch) -> list[tuple[int, Any]] | None:  # noqa: A002
    """Parse only the lines that may be of interest. Return None unless each is a whole record."""
    if format not in LINE_FORMATS:
        return None
    records = []
    for line, text in enumerate(watch(file), start=1):
        lower = text.lower()
        if text.startswith(_OWN_OK_EVENTS) and b"rebalance" not in lower:
            continue
        if _WANTED.search(lower) or (b"watch" in lower and not _OK_EVENT.search(lower)):
            try:
                record = edn.read_one(text.decode()) if format == EDN else msgspec.json.decode(text)
            except ValueError, HistoryError:
                return None
            if _first(_with_plain_names(record), (*PROCESS, "history")) is None:  # or the header
                return None
            records.append((line, record))
    return records


def _with_plain_names(fields: Value) -> Record:
    items = fields.items() if isinstance(fields, dict) else ()
    return {plain(name.rpartition("/")[2]): v for name, v in items if isinstance(name, str)}


def _first(record: Record, names: Iterable[str]) -> Value:
    return next((record[name] for name in names if record.get(name) is not None), None)


def _has_result(steps: Value) -> bool:
    """Whether a send has its offset, or a poll has its messages."""
    for step in steps if isinstance(steps, list) else ():
        match step:
            case ["send" | ":send", _, [_, _]] | ["poll" | ":poll", dict()]:
                return True
            case _:
                pass
    return False


def _lacks(operation: Operation, result: Value) -> bool:
    if operation.outcome is Outcome.OK or result in (operation.value, operation.output):
        return False
    return operation.f.lower() == "watch" or _has_result(result)


def _rebalanced(events: Value, line: int, source: str | None) -> tuple[Value, ...]:
    """Return the keys that the events of a `:rebalance-log` name."""
    if not events:
        return ()
    if isinstance(events, list) and all(isinstance(event, dict) for event in events):
        lists = [_with_plain_names(event).get("keys") or [] for event in events]
        if all(isinstance(keys, list | set | frozenset) for keys in lists):
            return tuple(key for keys in lists for key in keys)
    raise HistoryError(
        "expected a rebalance-log that is a list of maps, each with a list of keys", line, source
    )
