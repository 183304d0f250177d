"""Reject suspected recording errors in a stream, as `check` does, instead of raising an alarm.

To keep memory bounded, only the written values that can resolve an ambiguous result are stored:
values that look like "no value", writes recorded as failed with a timeout, and all values of the
first operations.
"""

from collections import Counter
from collections.abc import Hashable
from typing import Final

lazy from gong.checker.input import suspect_answers as offline
lazy from gong.checker.input.batches import reject_batches_among
lazy from gong.checker.input.beginning import LOOKED_AT, InputRow, row_of
lazy from gong.checker.input.encoding_mismatch import EncodingMismatches
lazy from gong.checker.input.model_mistakes import reject_mistakes
lazy from gong.checker.input.transactions import reject_transaction
lazy from gong.checker.input.unclear_locks import LockUsage
lazy from gong.checker.input.unkeyed import ObjectNames
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.mutex import Mutex
lazy from gong.checker.models.names import GETS
lazy from gong.checker.values import token, value_of
lazy from gong.history import Operation, Outcome

_REMEMBERED_MAX: Final = 10_000
"""The limit on stored values that look like "no value", and on stored writes that timed out."""

_SAMPLE_SIZE: Final = 100
"""The number of completed operations on which a user's model is examined for the usual mistakes."""


class StreamValidator:
    """Validates each operation of a stream, once at its invocation and once when it ends."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._names = ObjectNames(model)
        self._locks = LockUsage() if isinstance(model, Mutex) else None
        self._traits = traits_of(model)
        self._is_known = self._traits.returns_values or self._traits.has_elements
        self._put: Counter[tuple[Hashable, Hashable]] = Counter()
        self._initial = offline.initial_values(model) if self._is_known else frozenset()
        self._mismatches = EncodingMismatches(self._initial, model)
        self._failed_timeouts: dict[tuple[Hashable, Hashable], Operation] = {}
        self._has_appended = False
        self._early: dict[int, InputRow] = {}
        """The first operations on a collection, by index. They show whether it is sent batches."""
        self._sample: list[Operation] | None = None if is_built_in(model) else []
        """The first completed operations, until a user's model has been tried on them."""

    def on_invocation(self, operation: Operation) -> None:
        """Validate an invocation and record its argument.

        Raises:
            OperationError: the operation is a transaction.
        """
        if operation.index < LOOKED_AT:
            reject_transaction(row_of(operation), self._model)
            self._keep(operation)
        if not self._is_known:
            return
        self._has_appended |= operation.f == "append"
        name = offline.written_pair(operation)
        if name is not None and self._is_kept(operation, name[1]):
            self._put[name] += 1
        if name is not None and operation.index < offline.LOOKED_AT:
            self._mismatches.put(operation.key, value_of(name[1]))

    def on_response(self, operation: Operation) -> None:
        """Validate an operation that has ended.

        Raises:
            OperationError: `check` would reject the events seen so far.
        """
        if self._sample is not None and operation.outcome is Outcome.OK:
            self._sample.append(operation)
            if len(self._sample) == _SAMPLE_SIZE:
                self.examine_model()
        if self._locks is not None:
            self._locks.observe(operation)
        if operation.index < LOOKED_AT:
            self._keep(operation)
            self._names.observe(row_of(operation))
            self._names.reject()
        if not self._is_known:
            return
        if operation.outcome is Outcome.FAILED:
            self._forget(operation)
        elif operation.outcome is Outcome.OK:
            self._check_type(operation)

    def on_alarm(self) -> None:
        """Check whether a recording error explains the alarm that is about to be raised.

        Raises:
            OperationError: `check` would raise this error instead of reporting the violation.
        """
        self.examine_model()
        self._names.reject_violation()
        reject_batches_among(self._early.values(), self._model)

    def examine_model(self) -> None:
        """Try a user's model on the first operations, unless that has been done.

        Raises:
            ModelError: the model has one of the mistakes that `check` refuses.
        """
        if self._sample:
            sample, self._sample = self._sample, None
            reject_mistakes(sample, self._model)

    def _keep(self, operation: Operation) -> None:
        if self._traits.is_collection:
            self._early[operation.index] = row_of(operation)

    def _is_kept(self, operation: Operation, value: Hashable) -> bool:
        is_early = operation.index < offline.LOOKED_AT
        may_mean_nothing = offline.is_ambiguous(value) or offline.is_sentinel(value_of(value))
        return is_early or (may_mean_nothing and len(self._put) < _REMEMBERED_MAX)

    def _forget(self, operation: Operation) -> None:
        name = offline.written_pair(operation)
        if name is None:
            return
        if self._put[name] > 1:
            self._put[name] -= 1
        else:
            del self._put[name]
            self._mismatches.forget(operation.key, value_of(name[1]))
        if offline.is_timeout(operation.error) and len(self._failed_timeouts) < _REMEMBERED_MAX:
            self._failed_timeouts.setdefault(name, operation)

    def _check_type(self, operation: Operation) -> None:
        if operation.index < offline.LOOKED_AT:
            offline.reject_other_kind(row_of(operation), self._put, self._initial, self._model)
            self._mismatches.reject(row_of(operation), self._put)
        is_read = operation.f in GETS and self._traits.returns_values
        if not is_read or self._has_appended:
            return
        name = token(operation.key), token(operation.output)
        if name in self._put or name[1] in self._initial:
            return
        if name in self._failed_timeouts:
            raise offline.failed_timeout_error(self._failed_timeouts[name], operation)
        if offline.is_word(operation.output) or offline.is_sentinel(operation.output):
            offline.reject_placeholder(operation)
