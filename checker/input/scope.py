"""Select the operations to check: separate clients from annotators, and detect empty histories.

A process with a numeric ID is a client. A named process is either a client or a source of
annotations, such as a nemesis. Only the model can tell them apart: a
process is a source of annotations if the model knows none of its operations. If that would be a
guess, the history is rejected, because ignoring a real operation can both hide a violation and
cause a false positive. `left_out` refuses a violation that an ignored process may explain.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import cache
from typing import Final

lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.beginning import LOOKED_AT
lazy from gong.checker.input.interpretation import Interpreter, interpreted
lazy from gong.checker.input.left_out import Violated, unchecked_process_error
lazy from gong.checker.input.transactions import reject_transactions
lazy from gong.checker.input.unclear_locks import reject_unclear_locks
lazy from gong.checker.input.unkeyed import ObjectNames, reject_unkeyed
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.catalogue import MODELS
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.rows import field
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import IncomparableError, Value, show, token
lazy from gong.history import Event, History, Invocation, Ok, Operation, Outcome
lazy from gong.history.columns import ABSENT, NULL, TEXT
lazy from gong.history.formats.porcupine import WHOLE, why_whole
lazy from gong.history.operation import READS, RESPONSE_IS_WRITTEN, TRANSACTION

NEMESIS: Final = "nemesis"
"""The process whose events are always annotations."""

NO_ANSWER: Final = "no operation completed, so the history has no results to check"

_LEFT_OUT_MAX: Final = 10_000
"""A stream keeps this many ignored invocations. With more, any violation may depend on one."""

_OTHER_WORDS: Final = frozenset({
    "set", "update", "upsert", "store", "save", "del", "incr", "increment", "decr", "decrement",
    "swap", "send", "receive", "produce", "consume", "publish", "offer", "take", "lock", "unlock",
    "query", "select", "transfer",
})  # fmt: skip
"""Common synonyms of the models' operations, which a fault injector is unlikely to use."""


@cache
def _client_operation_names() -> frozenset[str]:
    """Return the operation names that identify a client, possibly of a different model."""
    return _OTHER_WORDS.union(*(model.operations for model in MODELS.values()))


def client_history(
    history: History, model: Model, names: ObjectNames
) -> tuple[History, list[Operation]]:
    """Return the clients' history as `model` interprets it, and the operations that it leaves out.

    Raises:
        OperationError: an event could be either an annotation or an operation, or the operations
            are transactions, lack their keys or use locks ambiguously.
    """
    _reject_replaced_arguments(history, model)
    _reject_whole_structs(history, model)
    history = interpreted(history, model)
    if _may_name_objects(history):
        reject_transactions(history, model)
        reject_unkeyed(history, names)
    if "acquire" in model.operations:
        reject_unclear_locks(history, model)
    _reject_doubtful(history.annotations, model)
    if not annotators_in(history, model):
        return history, []
    clients, left_out = clients_and_left_out(history.operations, model)
    of_nil = set(history.nil_reads)
    nil_reads = [at for at, one in enumerate(clients) if one.index in of_nil] if of_nil else ()
    return replace(history, operations=clients, columns=None, nil_reads=nil_reads), left_out


def clients_and_left_out(
    operations: Sequence[Operation], model: Model
) -> tuple[list[Operation], list[Operation]]:
    """Return the clients' operations, and those of all other processes except the nemesis."""
    annotators = annotations_of(operations, model)
    clients = [o for o in watched(operations) if o.process not in annotators]
    annotators.pop(NEMESIS, None)
    return clients, [o for o in watched(operations) if o.process in annotators]


def annotators_in(history: History, model: Model) -> dict[int | str, Operation]:
    """Like `annotations_of`, but create no operations if the columns show that there is none."""
    columns = history.columns
    if columns is not None and set(columns.native.names) <= set(model.operations):
        return {}
    return annotations_of(history.operations, model)


def _reject_replaced_arguments(history: History, model: Model) -> None:
    """Reject a Jepsen history in which the result of a put was read as the value that it wrote."""
    replaced = next(
        (warning for warning in history.warnings if RESPONSE_IS_WRITTEN in warning), None
    )
    if replaced is None:
        return
    if other_name := traits_of(model).put_with_result:
        raise OperationError(
            "in a Jepsen history, the response of a :put or a :write holds the value that was "
            f"written; to record its result for the model {model.name}, name it :{other_name}"
        )
    own, f = class_model(model), replaced.partition(" ")[0]
    if own is not None and f in own.operations and own.returns(f):
        raise OperationError(
            f"in a Jepsen history, the response of :{f} holds the value that was written, but "
            f"{own.name}.{f} returns a result; rename the operation, or read the file with --reader"
        )


def _reject_whole_structs(history: History, model: Model) -> None:
    if history.format == WHOLE and is_built_in(model):
        raise OperationError(
            f"the model {model.name} does not know what the fields of these inputs and outputs "
            f"mean: {why_whole(history.operations)}. Pass a model of your own with --model "
            "FILE.py:NAME, or translate the fields with --reader"
        )


def _may_name_objects(history: History) -> bool:
    """Whether arguments may contain keys: a read has an argument, or an argument is structured."""
    columns = history.columns
    if columns is None or TRANSACTION in columns.native.names:
        return True
    native = columns.native
    arguments, text_kinds = native.value[:LOOKED_AT], native.text_kinds
    return not columns.words(arguments, READS) <= {NULL, ABSENT} or (
        bool(text_kinds) and any(word & 3 == TEXT and text_kinds[word >> 2] for word in arguments)
    )


def without_annotations(operations: Sequence[Operation], model: Model) -> Sequence[Operation]:
    """Return the clients' operations as `model` interprets them, or `operations` if unchanged.

    Raises:
        OperationError: see `client_history`.
    """
    return _of_clients(interpreted(History(operations=operations), model).operations, model)


def client_operations(history: History, model: Model) -> list[Operation]:
    """Return the clients' operations, with the model's spelling of their names.

    Raises:
        OperationError: the model does not have one of the operations. See also `client_history`.
    """
    _reject_doubtful(history.annotations, model)
    operations = without_annotations(list(watched(history.operations)), model)
    known = frozenset(model.operations)
    for operation in watched(operations if known else ()):
        if operation.f not in known:
            raise OperationError(
                f"{place_of(operation)}: the model {model.name} has no operation "
                f"{operation.f!r}, expected {', '.join(model.operations)}"
            )
    return list(operations)


def _of_clients(operations: Sequence[Operation], model: Model) -> Sequence[Operation]:
    annotators = annotations_of(operations, model)
    if not annotators:
        return operations
    return [operation for operation in watched(operations) if operation.process not in annotators]


def annotations_of(operations: Sequence[Operation], model: Model) -> dict[int | str, Operation]:
    """Return the first operation of each process that recorded only annotations.

    Raises:
        OperationError: see `client_history`.
    """
    known = frozenset(model.operations)
    # Without these names, only `step` knows which operations are valid.
    if not known or known.issuperset(field(operations, "f")):
        return {}
    foreign: dict[int | str, Operation] = {}
    for operation in watched(operations):
        if operation.f not in known and isinstance(operation.process, str):
            foreign.setdefault(operation.process, operation)
    if not foreign:
        return {}
    for operation in watched(operations):
        if operation.f in known:
            # A process that performs any operation of the model is a client. The search later
            # rejects its unknown operations.
            foreign.pop(operation.process, None)
    for process, operation in foreign.items():
        _reject_client(process, operation.f, place_of(operation), model)
    return foreign


class NonClientProcesses:
    """Identifies annotations in a stream, where the later events of a process are not known yet."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._clients: set[str] = set()
        self._annotators: dict[int | str, str] = {}
        """The first operation name of each process that is treated as a source of annotations."""
        self._left_out: list[Invocation] = []
        self._samples: dict[type, Value] = {}
        """A value of each type that the clients have used."""

    def is_annotation(self, event: Event) -> bool:
        """Whether `event` belongs to a process that has performed no operation of the model.

        Raises:
            OperationError: a process that was treated as a source of annotations turns out to be a
                client. See also `client_history`.
        """
        if not self._is_of_annotator(event):
            if isinstance(event, (Invocation, Ok)):
                self._samples[type(event.value)] = event.value
            return False
        is_kept = event.process != NEMESIS and len(self._left_out) < _LEFT_OUT_MAX
        if is_kept and isinstance(event, Invocation):
            self._left_out.append(event)
        return True

    def _is_of_annotator(self, event: Event) -> bool:
        process, known = event.process, self._model.operations
        if not isinstance(process, str) or not known:
            return False
        if isinstance(event, Invocation) and event.f in known:
            if process in self._annotators:
                raise OperationError(
                    f"process {show(process)} invokes {event.f!r}, but its earlier events were "
                    f"treated as annotations because the model {self._model.name} has no "
                    f"operation {self._annotators[process]!r}"
                )
            self._clients.add(process)
        elif isinstance(event, Invocation) and process not in self._clients:
            f = str(event.f)
            _reject_client(process, f, f"process {show(process)}", self._model)
            self._annotators.setdefault(process, f)
        return process in self._annotators

    def reject_violation(self, key: Value) -> None:
        """Raise `OperationError` if a process that was left out may explain a violation on `key`."""
        violated = Violated([key], list(self._samples.values()))
        is_incomplete = len(self._left_out) == _LEFT_OUT_MAX
        for event in self._left_out:
            if is_incomplete or violated.may_depend_on(event.key, event.value):
                raise unchecked_process_error(event.process, event.f, self._model)


def _reject_client(process: int | str, f: str, where: str, model: Model) -> None:
    """Reject a process that uses an operation of another model, since it is probably a client."""
    if process != NEMESIS and f.lower() in _client_operation_names():
        raise OperationError(
            f"{where}: the model {model.name} has no operation {f!r}, expected "
            f"{', '.join(model.operations)}; if process {show(process)} is not a client, name it "
            f'"{NEMESIS}"'
        )


def why_nothing_to_check(history: History) -> str | None:
    """Return the reason why this history cannot show a violation, or None if it can.

    An operation without a response may or may not have taken effect, so a history without responses
    satisfies every model.
    """
    if history.columns is not None:
        outcomes = bytes(history.columns.native.outcome)
        if 0 in outcomes:
            return None
    operations = history.operations
    if any(operation.outcome is Outcome.OK for operation in watched(operations)):
        return None
    if not operations:
        return "the history has no operations, and so proves nothing"
    if history.nil_reads:
        return "the only results are reads of nil, which count as unknown in a Jepsen history"
    if all(operation.outcome is Outcome.FAILED for operation in watched(operations)):
        return "all operations failed, so there is nothing to check"
    return NO_ANSWER


def why_untested(f: str) -> str:
    """Return the reason of a model that needs an `f`. If some failed, `coverage` says more."""
    return f"no {f} succeeded, so the history proves nothing"


def place_of_incomparable(operations: Iterable[Operation]) -> str:
    """Return the location of the first value that cannot be compared with other values."""
    for operation in operations:
        try:
            token([operation.key, operation.value, operation.output])
        except IncomparableError:
            return place_of(operation)
    return "the initial state"


def _reject_doubtful(annotations: Iterable[Event], model: Model) -> None:
    name = Interpreter(model).name
    for event in annotations:
        if event.process != NEMESIS and name(event.f or "") in model.operations:
            raise OperationError(
                f"process {show(event.process)} has an event for {event.f!r} without an "
                f'invocation. Record the invocation, or name the process "{NEMESIS}" if it is not '
                "a client"
            )
