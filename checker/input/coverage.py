"""Find the kinds of operation that never succeeded. This covers the whole history, so it uses columns."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

lazy from gong.checker.model import Model
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.models.swaps import Swapped
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value, show
lazy from gong.history import History, Operation, Outcome

_MAY_NEVER_SUCCEED: Final = frozenset({"crash", "debug-topic-partitions"})
"""Jepsen's Kafka workload exempts these too. A `crash` exists to end its client."""

_ERROR_CHARACTERS_MAX: Final = 120


def never_succeeded(history: History, model: Model | None = None) -> str | None:
    """Name the kinds of operation that were attempted and never succeeded, with their errors."""
    attempts = unsuccessful_kinds(history, model)
    return "; ".join(describe_failures(f, attempts[f]) for f in attempts) or None


def unsuccessful_kinds(history: History, model: Model | None) -> dict[str, list[Operation]]:
    """Return the attempts of each kind of operation that never succeeded."""
    columns = history.columns
    if columns is None:
        names = {o.f for o in history.operations}
        names -= {o.f for o in history.operations if o.outcome is Outcome.OK}
    else:
        names = set(columns.native.names) - columns.succeeded
    names -= _MAY_NEVER_SUCCEED
    if history.nil_reads:  # the system has answered them
        names.discard(history.operations[history.nil_reads[0]].f)
    # A swap that succeeds has become a cas, and only the others have become writes.
    if names & OVERWRITES and any(type(o.value) is Swapped for o in history.operations):
        names -= OVERWRITES
    if model is not None and model.operations:
        names &= set(model.operations)
    attempts: dict[str, list[Operation]] = {}
    if names and columns is not None:
        rows = columns.of(names, range(len(columns)))
        operations: Iterable[Operation] = map(history.operations.__getitem__, rows)
    else:
        operations = (o for o in history.operations if o.f in names) if names else ()
    for operation in operations:
        attempts.setdefault(operation.f, []).append(operation)
    return attempts


def describe_failures(kind: str, attempts: Sequence[Operation]) -> str:
    """Say that none of these operations succeeded, and name their most common error."""
    count = "1 attempt" if len(attempts) == 1 else f"{len(attempts):,} attempts"
    text = f"no {kind} succeeded in {count}"
    failures = [operation for operation in attempts if operation.error is not None]
    if not failures:
        return text
    errors = [_first_line(operation.error) for operation in failures]
    ((error, _),) = Counter(errors).most_common(1)
    example = failures[errors.index(error)]
    return f"{text} (most common error, as in {place_of(example)}: {error})"


def _first_line(error: Value) -> str:
    """Shorten an error. The rest of a long one usually differs from request to request."""
    if not isinstance(error, str):
        return show(error)
    line = error.strip().partition("\n")[0].rstrip()
    if len(line) <= _ERROR_CHARACTERS_MAX:
        return line
    return f"{line[:_ERROR_CHARACTERS_MAX]} …"
