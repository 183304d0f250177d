"""Reject lock histories in which the result of an `acquire`, or the lock it refers to, is unclear.

Taken literally, such histories cause false positives. The error says what to record instead.
"""

lazy from gong.checker.errors import OperationError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.mutex import Mutex
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import show
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import FALSE, TEXT


def reject_unclear_locks(history: History, model: Model) -> None:
    """Check the arguments and results of the operations on a mutex.

    Raises:
        OperationError: null may mean "already held", or an argument may be the name of a lock.
    """
    if isinstance(model, Mutex) and not _is_clear(history):
        locks = LockUsage()
        for operation in watched(history.operations):
            locks.observe(operation)


def _is_clear(history: History) -> bool:
    """Recognize most unambiguous histories from their columns, without creating objects."""
    columns = history.columns
    if columns is None:
        return False
    if any(word & 3 == TEXT for word in columns.words(columns.native.value, columns.native.names)):
        return False
    return len(columns.answers({"acquire"}) - {FALSE}) <= 1


class LockUsage:
    """Tracks the lock arguments and results seen so far, to detect ambiguous combinations."""

    def __init__(self) -> None:
        self._null_result: Operation | None = None
        self._other_result: Operation | None = None
        self._named: dict[int | str, Operation] = {}
        """The first operation of each process that has a string as its argument."""

    def observe(self, operation: Operation) -> None:
        """Examine the next finished operation.

        Raises:
            OperationError: see `reject_unclear_locks`.
        """
        is_block = operation.pycall is not None and operation.pycall.is_block
        if operation.f == "acquire" and operation.outcome is Outcome.OK and not is_block:
            self._observe_result(operation)
        if operation.key is None and isinstance(operation.value, str):
            self._observe_name(operation)

    def _observe_result(self, operation: Operation) -> None:
        """Reject a mix of null and other results: Redis returns OK on success and nil on failure."""
        if operation.output is None:
            self._null_result = self._null_result or operation
        elif operation.output is not False and operation.output != operation.value:
            self._other_result = self._other_result or operation
        if self._null_result is not None and self._other_result is not None:
            raise OperationError(
                f"acquire returned both {show(self._other_result.output)} "
                f"({place_of(self._other_result)}) and null ({place_of(self._null_result)}), so "
                "null is ambiguous. Record true if the lock "
                "was acquired, and false if it was already held"
            )

    def _observe_name(self, operation: Operation) -> None:
        """Reject a process that uses two names. A constant name may just identify the process."""
        before = self._named.setdefault(operation.process, operation)
        if before.value != operation.value:
            raise OperationError(
                f"{before.f} {show(before.value)} ({place_of(before)}) and {operation.f} "
                f"{show(operation.value)} ({place_of(operation)}) seem to refer to two different "
                "locks. Record the name of each lock as its key"
            )
