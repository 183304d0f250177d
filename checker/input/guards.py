"""The guards that every violation passes, whatever its model, before it is reported.

A recorder can cause a false violation in three ways: it records a timeout as a failure, it records an
error or a placeholder as a result, or it reads keys or values back in another encoding. A history is
refused if such a mistake explains the counterexample, and gets a warning if it merely might.

Registers and collections also meet these guards before a search, which the mistakes would make slow;
see `gong.checker.input.suspect_answers`.
"""

import re
from collections.abc import Callable, Container, Hashable, Iterable, Iterator
from itertools import chain
from typing import Final

from gong.history import History, Operation, Outcome
lazy from gong.checker.answers import Answer, problem, reports_failure
lazy from gong.checker.budget import Budget
lazy from gong.checker.errors import OperationError
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.batches import is_batch, reject_batches
lazy from gong.checker.input.beginning import InputRow, first_rows, row_of
lazy from gong.checker.input.encoding_mismatch import EncodingMismatches
lazy from gong.checker.input.faithful import is_faithful
lazy from gong.checker.input.false_rejections import reject_false_rejection
lazy from gong.checker.input.left_out import reject_if_explained
lazy from gong.checker.input.scope import annotators_in, clients_and_left_out
lazy from gong.checker.input.suspect_answers import (
    LOOKED_AT,
    are_results_literal,
    failed_timeout_error,
    is_sentinel,
    is_timeout,
    is_word,
    reject_other_kind,
    reject_sentinel_values,
    show_timeout,
)
lazy from gong.checker.input.transactions import reject_transactions
lazy from gong.checker.input.unkeyed import ObjectNames, reject_unkeyed
lazy from gong.checker.input.value_flow import Flow, flow_of, has_rows_in_map, may_update
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.versioned_store import VersionedStore
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value, show, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history.formats import porcupine
lazy from gong.history.operation import READS
lazy from gong.history.schema.kinds import meaning_of

_ACKNOWLEDGED: Final = frozenset({"add", "broadcast", "enqueue", "transfer"})
"""The updates of the weaker guarantees, whose results the models do not read."""

_CHANGE_ONE_OBJECT: Final = frozenset({"add", "enqueue"})
"""The weaker guarantees with one of these concern a set, a counter or a queue, as a model does."""

_RETURN_ANY_VALUE: Final = frozenset({"generate", "echo"})

_ABORTED: Final = re.compile(r"lock[ _-]?(wait[ _-]?)?time|statement[ _-]?time", re.IGNORECASE)
"""Timeouts that a database reports after it has rolled the statement back."""

_ABORT_CONFIRMED: Final = (("abort-ok?", True), ("definite?", True), ("tried-commit?", False))
"""With these fields of an error, Jepsen's Kafka client says that the transaction cannot commit."""

_ADVICE: Final = "A timeout has an unknown outcome: record it as info, not as fail"


def reject_false_violation(
    history: History, model: Model, found: Counterexample, budget: Budget
) -> None:
    """Raise `OperationError` if a mistake in the recording explains the counterexample.

    Raise `ModelError` if a mistake in a user's model does. The history must be `interpreted`.
    """
    # For the other models, the pipeline knows what was left out.
    if isinstance(model, GuaranteeModel) and annotators_in(history, model):
        clients, left_out = clients_and_left_out(history.operations, model)
        reject_if_explained(left_out, clients, found.operation, model, is_linearizability=False)
    reject_sentinel_values(history, model)
    if traits_of(model).returns_values:
        _reject_outcomes_as_results(history)
    is_unwrapped = history.format == porcupine.NAME
    if not is_built_in(model) and not isinstance(model, GuaranteeModel):
        reject_false_rejection(history.operations, model, found, budget, is_unwrapped=is_unwrapped)
    elif is_unwrapped and model.initial == "":
        raise OperationError(
            f'gong reads "" in these operations of Porcupine as null, so the model {model.name} '
            'cannot start with "". Leave out the initial value'
        )
    flow = flow_of(model)
    if traits_of(model).is_collection or (flow and "enqueue" in model.operations):
        reject_batches(history, model)
    if flow is None or are_results_literal():
        return
    if isinstance(model, GuaranteeModel) and not _CHANGE_ONE_OBJECT.isdisjoint(model.operations):
        reject_transactions(history, model)  # other models have met these guards before the search
        reject_unkeyed(history, names := ObjectNames(model))
        names.reject_violation()
    cited = cited_by(history, found)
    if not is_faithful():
        _reject_errors_as_results(history, cited)
    _reject_unwritten(history, model, flow, cited)


def timeout_warnings(history: History, found: Counterexample) -> Iterator[str]:
    """Warn if an update that failed with a timeout could have affected the counterexample."""
    cited = cited_by(history, found)
    keys = {token(found.key), *(token(operation.key) for operation in cited)}
    end = max((operation.return_ or operation.call for operation in cited), default=0)
    for update in _timed_out(history):
        if update.call <= end and token(update.key) in keys:
            yield (
                f"{update.f} ({place_of(update)}) failed with {show_timeout(update.error)}, and "
                f"the violation may be false if it took effect. {_ADVICE}"
            )
            return


def cited_by(history: History, found: Counterexample) -> list[Operation]:
    """Return the operations of a counterexample, or the last ones of a very long one."""
    indices = {found.operation, *found.operations[-LOOKED_AT:]}
    if history.columns is not None:
        return [history.operations[index] for index in sorted(indices)]
    return [operation for operation in history.operations if operation.index in indices]


def ended_with(
    history: History,
    outcome: Outcome,
    test: Callable[[Value], bool],
    names: Container[str] | None = None,
) -> Iterable[Operation]:
    """Return the operations whose result, or whose error if they failed, passes the test."""
    is_ok = outcome is Outcome.OK
    columns = history.columns
    if columns is None:
        return (
            o
            for o in history.operations
            if o.outcome is outcome
            and (names is None or o.f in names)
            and test(o.output if is_ok else o.error)
        )
    # The output of a failure is null, so that column can stand in for missing errors.
    errors = columns.native.error
    column = columns.native.output if is_ok or errors is None else errors
    names = names or columns.native.names
    words = [word for word in columns.words(column, names, outcome) if test(columns.value(word))]
    return map(columns.operation, columns.find(words, column, names, outcome))


def _timed_out(history: History) -> Iterator[Operation]:
    def is_unknown(error: Value) -> bool:
        if isinstance(error, dict) and any(
            error.get(name, error.get(f":{name}")) is flag for name, flag in _ABORT_CONFIRMED
        ):
            return False
        return is_timeout(error) and not _ABORTED.search(str(error))

    return filter(may_update, ended_with(history, Outcome.FAILED, is_unknown))


def _reject_errors_as_results(history: History, cited: list[Operation]) -> None:
    for o in ended_with(history, Outcome.OK, reports_failure, _ACKNOWLEDGED):
        if token(o.output) != token(o.value):
            raise OperationError(f"{place_of(o)}: {problem(Answer.DONE, o.f, o.output)}")
    for o in cited:
        is_text = o.f in _RETURN_ANY_VALUE and isinstance(o.output, str)
        if is_text and o.output != o.value and reports_failure(o.output):
            raise OperationError(
                f"{place_of(o)}: {o.f} returned {show(o.output)}, which looks like an error. "
                "Record a timeout as info, and an operation that had no effect as fail"
            )


def _reject_outcomes_as_results(history: History) -> None:
    """Refuse reads that all returned words such as "ok", as a field `result` then holds the outcome."""
    rows = list(first_rows(history, LOOKED_AT))
    reads = [row for row in rows if row.f in READS and row.outcome is Outcome.OK]
    if not reads or not all(isinstance(r.output, str) and meaning_of(r.output) for r in reads):
        return
    # Without a value beside it, the word can only be what was read.
    for read in reads:
        if read.value not in (None, read.output):
            raise OperationError(
                f"{read.place}: {read.f} has the value {show(read.value)} and the result "
                f"{show(read.output)}, which may be its outcome. Record what was read as the result"
            )


def _reject_unwritten(history: History, model: Model, flow: Flow, cited: list[Operation]) -> None:
    """Refuse a cited result that nobody wrote, if its form or a timeout accounts for it."""
    timed_out = {
        (token(key), token(value)): write
        for write in _timed_out(history)
        # A weaker guarantee may tolerate a failed write that took effect. If not, it cites the write.
        if not isinstance(model, GuaranteeModel) or any(o.index == write.index for o in cited)
        for key, value in flow.written(row_of(write))
    }
    initial: list[Hashable] = [
        None,
        model.initial[1].value if isinstance(model, VersionedStore) else model.initial,
    ]
    written: set[tuple[Hashable, Hashable]] = set()
    encodings, key_encodings = EncodingMismatches(initial, model), EncodingMismatches((), model)
    keys: set[Hashable] = set()
    is_store = "get" in model.operations and not isinstance(model, GuaranteeModel)

    def learn(rows: Iterable[InputRow]) -> None:
        for row in rows:
            for key, value in () if row.outcome is Outcome.FAILED else flow.written(row):
                written.add((token(key), token(value)))
                encodings.put(key, value)
                if token(key) not in keys:
                    keys.add(token(key))
                    key_encodings.put(None, key)

    def reject() -> None:
        for read in (o for o in cited if o.outcome is Outcome.OK):
            for key, value in flow.read(row_of(read)):
                name = token(key), token(value)
                if name in written or name[1] in initial:
                    continue
                if read.f.endswith("dequeue") and is_batch(key, value, written):
                    continue
                if name in timed_out:
                    raise failed_timeout_error(timed_out[name], read)
                if is_faithful():
                    continue
                row = InputRow("read", key, None, value, place_of(read), Outcome.OK)
                twin = None if name[0] in keys else key_encodings.original(None, key)
                if twin is not None and not has_rows_in_map(read):
                    raise OperationError(
                        f"{row.place}: {read.f} returned the key {show(key)}, but the key "
                        f"{show(twin)} was written. Record keys with the same type and encoding"
                    )
                reject_other_kind(row, written, initial, model)
                encodings.reject(row, written)
                if is_word(value) or (is_store and read.f != "range" and is_sentinel(value)):
                    raise OperationError(
                        f"{row.place}: {read.f} returned {show(value)}, which was never written. "
                        "Record a missing value as null and a timeout as info"
                    )

    learn(chain(first_rows(history, LOOKED_AT), map(row_of, cited)))
    try:
        reject()
    except OperationError:  # only a suspicion justifies reading the whole history
        learn(first_rows(history, len(history.operations)))
    reject()
