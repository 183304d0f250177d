"""The anomalies of a store with revisions, and their explanations."""

from collections.abc import Callable
from typing import Final, NamedTuple

from msgspec import Struct

lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.guarantees.tally import Line, Tally
lazy from gong.checker.mvcc.records import DELETES, OPEN_END, Change, Key, Write
lazy from gong.checker.values import Value, show
lazy from gong.history import Operation

INCONSISTENT_SNAPSHOT: Final = "inconsistent snapshot"
MALFORMED_RANGE: Final = "malformed range"
DUPLICATE_REVISION: Final = "duplicate revision"
SKIPPED_REVISION: Final = "skipped revision"
MISSED_EVENT: Final = "missed event"
DUPLICATE_EVENT: Final = "duplicate event"
REORDERED_EVENTS: Final = "reordered events"
TORN_TRANSACTION: Final = "torn transaction"
UNREQUESTED_EVENT: Final = "unrequested event"
WRONG_PROGRESS: Final = "wrong progress notification"
WRONG_COMPARISON: Final = "wrong comparison"
WRONG_PREVIOUS: Final = "wrong previous value"


class Words(NamedTuple):
    """The parts of an explanation. The last line reveals the anomaly."""

    key: Key
    summary: str
    lines: list[Line]
    reason: str


class MvccFinding(Struct, frozen=True):
    """An anomaly, and the operation that shows it."""

    anomaly: str
    culprit: Row
    words: Callable[[], Words]
    """Most findings are never explained, because they only rule out a guess or repeat an anomaly.

    The search goes on before this is called, so it must not read anything that a guess changes.
    """

    def report(self, tally: Tally, remark: str = "") -> None:
        """Count the anomaly, and explain it if it is the first of its kind. `remark` ends the reason."""
        if tally.is_first(self.anomaly, self.culprit):
            key, summary, lines, reason = self.words()
            tally.explain(self.anomaly, key, summary, lines, f"{reason} {remark}".rstrip())


def line(row: Row, words: str) -> Line:
    """Return a line of an explanation: the request, followed by `words`."""
    return row, f"{_describe(row.operation)} {words}"


def line_of_write(write: Write, revision: int) -> Line:
    """Return the line that says that a write made this revision."""
    if write.row.is_ok and write.row.operation.output is not None:
        return line(write.row, f"returned revision {revision}")
    return line(write.row, f"returned no revision, but other results place it at {revision}")


def describe_change(change: Change) -> str:
    """`the write of "v" to key "k" at revision 7`."""
    key, value, revision = change
    what = "the deletion of" if value is None else f"the write of {show(value)} to"
    return f"{what} key {show(key)} at revision {revision}"


def describe_keys(start: Value, end: Value) -> str:
    """`the keys from "a" up to "c"`."""
    end = None if end == OPEN_END else end
    if start in (None, "", OPEN_END) and end is None:
        return "all keys"
    lower = "" if start is None else f" from {show(start)}"
    return f"the keys{lower}" + ("" if end is None else f" up to {show(end)}")


def _describe_transaction(request: Value) -> str:
    steps = " and ".join(
        f"writes {show(value[0])} to {show(key)}"
        if value
        else f"{'reads' if name == 'get' else 'deletes'} {show(key)}"
        for name, key, *value in request.get("then", ())
    )
    conditions = " and ".join(
        f"{show(key)} has revision {revision}" if revision else f"{show(key)} is absent"
        for key, revision in request.get("if", ())
    )
    return f"a transaction that {steps or 'does nothing'}{conditions and f', if {conditions},'}"


def _describe(request: Operation) -> str:
    """Describe a request, such as `a watch of all keys from revision 7`."""
    if request.f == "write-many":
        steps = (
            f"deletes {show(key)}" if value is None else f"writes {show(value)} to {show(key)}"
            for key, value in request.value
        )
        return f"a transaction that {' and '.join(steps)}"
    if request.f == "txn":
        return _describe_transaction(request.value)
    if request.f == "revoke":
        return f"a revocation of the lease of {show(request.value)}"
    if request.f in ("put", "set"):
        return f"a put of {show(request.value)} on key {show(request.key)}"
    query = request.value if isinstance(request.value, dict | frozendict) else {}
    keys = describe_keys(query.get("start"), query.get("end"))
    noun = "delete" if request.f in DELETES else "watch" if request.f == "watch" else "read"
    words = f"a {noun} of {keys if request.key is None else f'key {show(request.key)}'}"
    if revision := query.get("revision"):
        words += f", {'starting ' * (request.f == 'watch')}at revision {revision},"
    return words
