"""Read the report of one of etcd's robustness tests as a history of the model `mvcc-kv`.

A report is a directory with a folder `client-N` for each client, which holds `operations.json`,
`watch.json` or both. Each file is a sequence of JSON objects, as Go encodes the types of etcd's package
`tests/robustness/model`. All times count from the start of the test. Every put has a unique value.
"""

from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, Literal

import msgspec
from msgspec import Struct, field

lazy from gong.history.errors import Dropped, HistoryError
lazy from gong.history.event import Value
lazy from gong.history.files.opening import opened
lazy from gong.history.formats.json_text import objects_of
lazy from gong.history.history import History
lazy from gong.history.schema.finished import Finished, ranked

NAME: Final = "etcd-report"

_HEADER: Final = {"model": "mvcc-kv", "consistency": "gapless-strict-serializable"}
_OPERATIONS: Final = "client-*/operations.json"
_WATCHES: Final = "client-*/watch.json"

_HASHED_BYTES_MIN: Final = 20
"""etcd records a longer value as its 32-bit FNV-1a hash, except in the request of a transaction."""

_SKIPPED: Final = {
    "leaseGrant": "lease grants",
    "defragment": "defragmentations",
    "compact": "compactions",
}


class _Go(Struct, rename="pascal", frozen=True):
    """A struct of Go. It may omit a zero value, and writes null for an empty list."""


class _Value(_Go, frozen=True):
    value: str = ""
    hash: int = 0

    @property
    def text(self) -> str:
        data = self.value.encode()
        if not self.hash and len(data) < _HASHED_BYTES_MIN:
            return self.value
        digest = 0x811C9DC5
        for byte in data:
            digest = (digest ^ byte) * 0x01000193 % 2**32
        return f"hash {self.hash or digest}"


class _Entry(_Go, frozen=True):
    """The argument of a put or a delete, or a row of a result."""

    key: str = ""
    value: _Value = _Value()
    mod_revision: int = 0
    lease: int = field(default=0, name="LeaseID")


class _Range(_Go, frozen=True, forbid_unknown_fields=True):
    start: str = ""
    end: str = ""
    limit: int = 0
    revision: int = 0
    keys_only: bool = False


class _Step(_Go, frozen=True, forbid_unknown_fields=True):
    type: Literal["range-operation", "put-operation", "delete-operation"]
    range: _Range = _Range()
    put: _Entry = _Entry()
    delete: _Entry = _Entry()

    def __post_init__(self) -> None:
        if self.range.end or self.range.keys_only:
            raise ValueError("a read in a transaction must be a plain read of one key")

    @property
    def translated(self) -> list[str]:
        if self.type == "put-operation":
            return ["put", self.put.key, self.put.value.text]
        is_read = self.type == "range-operation"
        return ["get", self.range.start] if is_read else ["delete", self.delete.key]


class _Condition(_Go, frozen=True, forbid_unknown_fields=True):
    key: str
    expected_revision: int = 0
    expected_version: int = 0


class _Txn(_Go, frozen=True, forbid_unknown_fields=True):
    conditions: list[_Condition] | None = None
    operations_on_success: list[_Step] | None = None
    operations_on_failure: list[_Step] | None = None


class _Request(_Go, frozen=True):
    type: Literal["range", "txn", "leaseRevoke", "leaseGrant", "defragment", "compact"]
    range: _Range | None = None
    txn: _Txn | None = None
    lease_revoke: _Entry | None = None


class _Result(_Go, frozen=True):
    rows: list[_Entry] | None = field(default=None, name="KVs")
    count: int = 0
    deleted: int = 0

    @property
    def translated(self) -> list[list[Value]]:
        return [[row.key, row.value.text, row.mod_revision] for row in self.rows or ()]


class _TxnResult(_Go, frozen=True):
    failure: bool = False
    results: list[_Result] | None = None


class _Response(_Go, frozen=True):
    range: _Result | None = None
    txn: _TxnResult | None = None
    revision: int = 0
    error: str = ""
    client_error: str = ""
    member: str | None = field(default=None, name="member-id")


class _Operation(_Go, frozen=True):
    input: _Request
    output: _Response
    call: int
    end: int = field(name="Return")

    def __post_init__(self) -> None:
        request, response = self.input, self.output
        if request.type not in _SKIPPED and not (
            request.range or request.txn or request.lease_revoke
        ):
            raise ValueError(f"the {request.type} has no request")
        lacks_result = (request.range and not response.range) or (request.txn and not response.txn)
        if lacks_result and not (response.error or response.client_error):
            raise ValueError(f"the {request.type} has neither a result nor an error")
        if response.txn and len(self.steps) != len(response.txn.results or ()):
            raise ValueError("the transaction does not have one result for each step")

    @property
    def steps(self) -> list[_Step]:
        """The branch that a transaction took. If that is unknown, it is the first."""
        txn, result = self.input.txn or _Txn(), self.output.txn or _TxnResult()
        return (txn.operations_on_failure if result.failure else txn.operations_on_success) or []


class _Event(_Go, frozen=True):
    type: Literal["put-operation", "delete-operation"]
    key: str
    revision: int
    value: _Value = _Value()
    is_create: bool = False
    prev_value: _Entry | None = None


class _Batch(_Go, frozen=True):
    events: list[_Event] | None = None
    is_progress_notify: bool = False
    revision: int = 0
    time: int = 0


class _WatchRequest(_Go, frozen=True):
    key: str = ""
    revision: int = 0
    with_prefix: bool = False


class _Watch(_Go, frozen=True):
    request: _WatchRequest
    responses: list[_Batch] | None = None


def is_report(directory: Path) -> bool:
    """Return whether a directory has the operations of etcd's clients."""
    return any(directory.glob(_OPERATIONS))


def read(directory: Path) -> History:
    """Read all clients of a report. A process is named after its file, to which its lines refer.

    Raises:
        HistoryError: a file cannot be read, or has a request that gong does not know.
    """
    operations = [*_records(directory, _OPERATIONS, _Operation)]
    watches = [*_records(directory, _WATCHES, _Watch)]
    translator = _Translator([o for _, _, o in operations], [w for _, _, w in watches])
    records = [
        *((line, translator.operation(name, o)) for name, line, o in operations),
        *((line, translator.watch(name, w)) for name, line, w in watches),
    ]
    kept = sorted(((line, r) for line, r in records if r), key=lambda pair: pair[1].call)
    skipped = ", ".join(f"{what} ({count:,})" for what, count in translator.skipped.items())
    note = Dropped(f"these parts of the report are not checked: {skipped}")
    return History(
        operations=ranked(kept, source=str(directory)),
        header=_HEADER,
        warnings=[note] if skipped else [],
        source=str(directory),
        format=NAME,
    )


def _records[T](directory: Path, pattern: str, kind: type[T]) -> Iterator[tuple[str, int, T]]:
    decode = msgspec.json.Decoder(kind).decode
    for path in sorted(directory.glob(pattern)):
        name = f"{path.parent.name}/{path.stem}"
        torn: list[str] = []
        with opened(path, [], is_text=False) as file:
            for line, text in objects_of(file, source=str(path), warnings=torn, may_wrap=False):
                try:
                    yield name, line, decode(text)
                except (msgspec.DecodeError, RecursionError) as why:
                    message = f"expected a record of etcd's robustness tests: {why}"
                    raise HistoryError(message, line, str(path)) from why
        if torn:  # a report is written after its test, so anything may be missing
            raise HistoryError("expected a complete JSON object at the end", None, str(path))


class _Translator:
    """Translates each record, with what it needs to know about the others."""

    def __init__(self, operations: list[_Operation], watches: list[_Watch]) -> None:
        self.skipped: Final[Counter[str]] = Counter()
        events = [e for w in watches for batch in w.responses or () for e in batch.events or ()]
        self._marks_creations = any(event.is_create for event in events)  # early reports do not
        self._values = {(event.key, event.revision): event.value.text for event in events}
        self._leased: dict[int, list[list[str]]] = {}
        self._unanswered: set[str] = set()
        """The keys that have a put with unknown outcome."""
        for operation in operations:
            for put in (step.put for step in operation.steps if step.type == "put-operation"):
                self._values[put.key, operation.output.revision] = put.value.text
                if put.lease:
                    self._leased.setdefault(put.lease, []).append([put.key, put.value.text])
                if operation.output.error:
                    self._unanswered.add(put.key)

    def operation(self, process: str, operation: _Operation) -> Finished | None:
        request, response = operation.input, operation.output
        fields: dict[str, Any] | None = None
        if request.range:
            fields = self._range(request.range, response)
        elif request.txn:
            fields = self._transaction(request.txn, operation)
        elif request.lease_revoke:
            leased = self._leased.get(request.lease_revoke.lease, [])
            fields = {"f": "revoke", "value": leased, "output": response.revision}
        else:
            self.skipped[_SKIPPED[request.type]] += 1
        if fields is None:
            return None
        if error := response.error or response.client_error:
            fields |= {
                "outcome": "info" if response.error else "fail",
                "error": error,
                "output": None,
            }
        return Finished(
            process=process,
            call=operation.call,
            return_=operation.end,
            node=response.member,
            **fields,
        )

    def _range(self, request: _Range, response: _Response) -> dict[str, Any] | None:
        result = response.range or _Result()
        rows = result.translated
        for row in rows if request.keys_only else ():
            if (row[0], row[2]) not in self._values and row[0] in self._unanswered:
                self.skipped["reads without values that show a write of unknown outcome"] += 1
                return None
            row[1] = self._values.get((row[0], row[2]), "?")
        bounds = {"start": request.start, "end": request.end} if request.end else {}
        return {
            "f": "range",
            "key": None if bounds else request.start,
            "value": {**bounds, "limit": request.limit, "revision": max(0, request.revision)},
            "output": [response.revision, rows, result.count],
        }

    def _transaction(self, request: _Txn, operation: _Operation) -> dict[str, Any]:
        result, conditions = operation.output.txn or _TxnResult(), request.conditions or []
        held = not result.failure
        value: dict[str, Value] = {
            "if": [[condition.key, condition.expected_revision] for condition in conditions],
            "then": [step.translated for step in request.operations_on_success or ()],
            "else": [step.translated for step in request.operations_on_failure or ()],
        }
        if any(condition.expected_version for condition in conditions):
            self.skipped["conditions on the version of a key"] += 1
            value, held = {"then": value["then" if held else "else"]}, True
        results = [
            {"range-operation": one.translated, "delete-operation": one.deleted}.get(step.type)
            for step, one in zip(operation.steps, result.results or (), strict=False)
        ]
        return {"f": "txn", "value": value, "output": [operation.output.revision, held, results]}

    def watch(self, process: str, watch: _Watch) -> Finished | None:
        """A report does not say when a watch started, so it starts with its first response."""
        request, responses, key = watch.request, watch.responses, watch.request.key
        if not responses:
            return None
        query: dict[str, Value] = {"revision": max(0, request.revision), "initial": False}
        if request.with_prefix and key:
            query |= {"start": key, "end": key[:-1] + chr(ord(key[-1]) + 1)}
        batches = [
            batch.revision if batch.is_progress_notify else [*map(self._event, batch.events or ())]
            for batch in responses
        ]
        return Finished(
            process=process, f="watch", key=None if request.with_prefix else key, value=query,
            output=batches, call=responses[0].time, return_=responses[-1].time,
        )  # fmt: skip

    def _event(self, event: _Event) -> list[Value]:
        is_put, old = event.type == "put-operation", event.prev_value
        change: list[Value] = [event.key, event.value.text if is_put else None, event.revision]
        if old is not None:
            return [*change, [old.value.text, old.mod_revision]]
        # etcd omits a previous value that has been compacted.
        return [*change, not event.is_create] if self._marks_creations else change
