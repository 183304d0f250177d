"""The last operations on an object, which let an alarm name its anomaly in bounded memory."""

from collections import deque
from collections.abc import Iterable
from typing import Final

from msgspec import structs

from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis import diagnose
lazy from gong.checker.explain.findings import Finding, Mention, mentions_in
lazy from gong.checker.linearizability.streaming.pairing import PendingCall
lazy from gong.checker.model import Model
lazy from gong.history import Operation, Outcome

_KEPT_MAX: Final = 64
"""The number of completed operations that are kept, and the number of those with unknown outcome."""

_OF_LATER_WRITES: Final = (
    findings.Overwritten,
    findings.SwappedTwice,
    findings.WronglyRefused,
    findings.MissingAppend,
    findings.NotUndone,
    findings.ElementLost,
)
"""Findings that start from a write, so that operations which completed before that write do not matter."""


class RecentOperations:
    """Keeps the last operations that the frontier has finished with."""

    def __init__(self) -> None:
        self._completed: deque[PendingCall] = deque()
        self._unknown: list[PendingCall] = []
        self._forgotten_until = -1
        """The rank by which every forgotten operation had completed, or -1 if none was forgotten."""
        self._is_usable = True

    def add(self, call: PendingCall) -> None:
        """Keep an operation that has completed or whose outcome is unknown."""
        if call.outcome is Outcome.OK:
            self._completed.append(call)
            if len(self._completed) > _KEPT_MAX:
                self._forgotten_until = self._completed.popleft().rank
        elif len(self._unknown) < _KEPT_MAX:
            self._unknown.append(call)
        else:
            self._is_usable = False  # a forgotten operation might still take effect

    def diagnose(
        self, model: Model, culprit: PendingCall, pending: Iterable[PendingCall]
    ) -> Finding | None:
        """Return the anomaly of `culprit` if the operations that were forgotten cannot affect it."""
        if not self._is_usable:
            return None
        calls = [
            c
            for c in (*self._completed, *self._unknown, *pending, culprit)
            if c.is_resolved and c.outcome is not Outcome.FAILED
        ]
        # The model has not yet seen the operations that are still queued, and may refuse them.
        if any(model.problem(c.action or model.action(c.operation)) for c in calls):
            return None
        known = {c.operation.index: as_operation(c) for c in calls}
        at = culprit.operation.index
        found = diagnose([known[index] for index in sorted(known)], model, [at], unexplained=at)
        if found is None or self._forgotten_until < 0:
            return found
        first = min(mentions_in(found), key=lambda one: one.operation.call)
        starts_from_write = (
            isinstance(found, _OF_LATER_WRITES)
            and not model.is_observer(first.action)
            and _starting_point(found, first) == first
        )
        return found if starts_from_write and first.operation.call > self._forgotten_until else None


def _starting_point(found: Finding, default: Mention) -> Mention | None:
    """Return the operation that a finding starts from, or None if it starts from the initial value."""
    if isinstance(found, findings.Overwritten):
        return found.sure
    return found.source if isinstance(found, findings.SwappedTwice) else default


def as_operation(call: PendingCall) -> Operation:
    """Return the operation with the rank of its response, if it has completed."""
    is_completed = call.outcome is Outcome.OK
    return structs.replace(call.operation, return_=call.rank) if is_completed else call.operation
