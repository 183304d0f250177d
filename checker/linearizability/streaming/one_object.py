"""Queue the events of one object until their results are known, and feed them to its frontier.

An event can be checked definitively only when the results of all operations invoked before it are
known, because a configuration needs an operation's result in order to apply it. Events therefore
wait, in order, after the first invocation without a response.

A client that hangs would block the queue indefinitely, so the queue is also checked provisionally.
This *trial* treats every operation in flight as having an unknown outcome, which allows any result.
If there is no linearization even then, no future response can repair the history. A trial runs each
time the queue has doubled, so all trials together cost no more than checking the queue twice.
"""

from collections import deque
from typing import Any, Final

from msgspec import Struct

lazy from gong.checker.errors import OperationError
lazy from gong.checker.explain.explanation import Anomaly, Explanation, TimelineStep, unexplained
lazy from gong.checker.explain.findings import Mention, NoLinearizationPoint
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording import explanation_of, name
lazy from gong.checker.linearizability.streaming.frontier import Frontier, TooManyConfigurations
lazy from gong.checker.linearizability.streaming.pairing import PendingCall
lazy from gong.checker.linearizability.streaming.recent import RecentOperations, as_operation
lazy from gong.checker.model import Action, Model
lazy from gong.checker.values import show
lazy from gong.history import Outcome

_SHOWN_MAX: Final = 8
"""The maximum number of queued events whose operations an alarm lists."""


class Alarm(Struct, frozen=True):
    """A violation: the events so far have no linearization, whatever follows."""

    key: Any
    """The key of the violating object, or None if the history has no keys."""
    operation: int
    """The index, in invocation order, of the operation whose response cannot be linearized."""
    operations: tuple[int, ...]
    """The indices of that operation and of the first few that were queued for the object."""
    explanation: str
    """The whole explanation as text: the anomaly, the operations in time order, and the reason."""
    details: Explanation | None = None
    """The parts of `explanation`. Every alarm that gong raises has them."""

    @property
    def anomaly(self) -> Anomaly | str:
        """The name of the violation, such as "stale read"."""
        return Anomaly.NO_VALID_ORDER if self.details is None else self.details.anomaly

    @property
    def timeline(self) -> tuple[TimelineStep, ...]:
        """The numbered steps of the explanation."""
        return () if self.details is None else self.details.steps


class OneObject:
    """The event queue and the frontier of one object."""

    def __init__(
        self,
        model: Model,
        *,
        configurations_max: int,
        counts_max: int,
        lag_max: int,
        trial_min: int,
        trial_growth: int,
    ) -> None:
        self._model = model
        self._frontier = Frontier(model, configurations_max, counts_max)
        self._lag_max = lag_max
        self._trial_min = self._next_trial = trial_min
        self._trial_growth = trial_growth
        self._queue: deque[tuple[PendingCall, bool]] = deque()
        """The invocations (False) and responses (True), in order."""
        self._recent = RecentOperations()
        self.alarm: Alarm | None = None
        self.doubt: str | None = None
        """Why the object is no longer checked, or None."""
        self.bound: str | None = None
        """Since when and why the check is approximate.

        An alarm is still a proof, but its absence is not.
        """

    @property
    def is_over(self) -> bool:
        """Whether the object's verdict is final."""
        return self.alarm is not None or self.doubt is not None

    @property
    def lag(self) -> int:
        """The number of queued events."""
        return len(self._queue)

    @property
    def size(self) -> int:
        """A measure of memory use: configurations, queued events and table entries."""
        return len(self._frontier) + len(self._queue) + self._frontier.table_size

    def call(self, call: PendingCall) -> None:
        """Queue an invocation."""
        if not self.is_over:
            self._queue.append((call, False))

    def return_(self, call: PendingCall) -> None:
        """Queue a response. The call's result and rank must already be set."""
        if not self.is_over:
            self._queue.append((call, True))

    def advance(self) -> Alarm | None:
        """Check as many queued events as possible, and return an alarm on a violation."""
        if self.is_over:
            return None
        try:
            return self._advance()
        except TooManyConfigurations:
            self._give_up(
                f"more than {self._frontier.configurations_max} configurations are possible"
            )
            return None

    def _advance(self) -> Alarm | None:
        queue, frontier = self._queue, self._frontier
        while queue:
            call, is_return = queue[0]
            if call.outcome is None:
                break
            if not is_return:
                call.name = _begin(self._model, frontier, call)
            elif not frontier.return_(call.name):
                return self._build_alarm(call, frontier)
            if frontier.is_coarse and self.bound is None:
                self.bound = self._since(
                    call,
                    "there are too many ways in which operations with unknown outcome may "
                    "have taken effect, so the check is approximate: an alarm would be "
                    "certain, but a violation may be missed",
                )
            if is_return or call.outcome is Outcome.UNKNOWN:
                self._recent.add(call)
            queue.popleft()
            self._next_trial = max(
                self._trial_min, min(self._next_trial, self._trial_growth * len(queue))
            )
        frontier.forget()
        if len(queue) >= self._next_trial:
            self._next_trial = self._trial_growth * len(queue)
            return self._try()
        return None

    def _try(self) -> Alarm | None:
        """Check the whole queue provisionally, treating operations in flight as unknown."""
        if len(self._queue) > self._lag_max:
            first = self._queue[0][0].operation
            self._give_up(
                f"{name(_mention(self._model, self._queue[0][0]))} has had no response for "
                f"{len(self._queue)} events (operation {first.index})"
            )
            return None
        frontier = self._frontier.copy()
        names: dict[int, int] = {}
        try:
            for call, is_return in self._queue:
                if not call.is_resolved:
                    return None  # its argument is not known yet, so it may have done anything
                if not is_return:
                    names[call.operation.index] = _begin(self._model, frontier, call)
                elif not frontier.return_(names.get(call.operation.index, call.name)):
                    return self._build_alarm(call, frontier)
        except TooManyConfigurations:
            pass  # the events stay queued and are checked later
        return None

    def _build_alarm(self, call: PendingCall, frontier: Frontier) -> Alarm:
        key, details = call.operation.key, unexplained()
        with optional("explain the verdict"):
            details = self._explanation(call, frontier)
        around = {call.operation.index}
        around.update(other.operation.index for other, _ in list(self._queue)[:_SHOWN_MAX])
        self.alarm = Alarm(key, call.operation.index, tuple(sorted(around)), str(details), details)
        self._drop()
        return self.alarm

    def _explanation(self, call: PendingCall, frontier: Frontier) -> Explanation:
        pending = (other for other, _ in self._queue)
        found = self._recent.diagnose(self._model, call, pending) or NoLinearizationPoint(
            _mention(self._model, call),
            tuple(frontier.reached),
            # Operations with unknown outcome are tried only if another operation needs them, so
            # `reached` may be incomplete.
            unless_unanswered=bool(frontier.crashed.kinds),
        )
        return explanation_of(found, call.operation.key)

    def _give_up(self, why: str) -> None:
        self.doubt = self._since(self._queue[0][0], why)
        self._drop()

    def _since(self, call: PendingCall, why: str) -> str:
        asked = call.operation
        on_key = "" if asked.key is None else f"on key {show(asked.key)}, "
        return f"{on_key}from operation {asked.index} on: {why}"

    def _drop(self) -> None:
        self._queue.clear()
        self._recent = RecentOperations()
        self._frontier = Frontier(self._model, 0, 1)


def _begin(model: Model, frontier: Frontier, call: PendingCall) -> int:
    """Pass an invocation to the frontier and return its bit. No result means unknown outcome."""
    if call.outcome is Outcome.FAILED:
        return 0
    try:
        if call.outcome is Outcome.OK:
            assert call.action is not None
            return frontier.call(call.action, call.rank)
        frontier.crash(call.action or _crashed_action(model, call))
    except OperationError as why:
        raise OperationError(f"operation {call.operation.index}: {why}") from why
    return 0


def _crashed_action(model: Model, call: PendingCall) -> Action:
    """Return the model's action for an operation without a result."""
    assert call.operation.outcome is Outcome.UNKNOWN
    return model.action(call.operation)


def _mention(model: Model, call: PendingCall) -> Mention:
    return Mention(as_operation(call), call.action or _crashed_action(model, call), model)
