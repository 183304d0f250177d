"""Check a stream of events for linearizability in bounded memory.

    checker = StreamingChecker(model)
    for event in events:
        if alarm := checker.feed(event):
            report(alarm)
    verdict = checker.finish()

An alarm is never a false positive: it means that the events so far have no linearization, whatever
follows. It cannot be raised before the responses prove this. For example, if a read starts, then 1
and 2 are written, and then the read returns 1, the history is legal, but that is not known until
the read returns. `gong.checker.linearizability.streaming.one_object` describes when alarms are raised.

The checker does not store the history. It stores the operations in flight, the number of operations
with unknown outcome in each class, and each object's possible configurations. An object with too
many configurations becomes undecided, and checking continues for the others. If the excess comes
only from the ways in which operations with unknown outcome may have taken effect, the object is
still checked, with lower bounds in place of exact counts. Alarms then remain certain, but without
an alarm the verdict is undecided (see `doubts`).
"""

from collections.abc import Hashable
from itertools import islice
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

lazy from gong.checker.errors import UndecidedError
lazy from gong.checker.input.arguments import validate_arguments
lazy from gong.checker.input.interpretation import Interpreter
lazy from gong.checker.input.scope import NO_ANSWER, NonClientProcesses
lazy from gong.checker.linearizability.streaming.one_object import Alarm, OneObject
lazy from gong.checker.linearizability.streaming.pairing import (
    PendingCall,
    StreamingPairing,
    is_unknown,
)
lazy from gong.checker.linearizability.streaming.suspect_answers import StreamValidator
lazy from gong.checker.linearizability.variants.silent_adds import left_open
lazy from gong.checker.model import Model
lazy from gong.checker.values import show
lazy from gong.checker.verdict import VerdictKind
lazy from gong.history import Event, Fail, HistoryError, Invocation, Ok, Outcome, Response

_CONFIGURATIONS_MAX: Final = 20_000
"""The limit per object, about 10 MB. Public histories have at most a few hundred at a time."""

_COUNTS_MAX: Final = 16
"""The limit on count vectors (see `crashed`) for one object in one state.

An antichain that reaches this size usually keeps growing, and the cost of each response grows in
proportion.
"""

_LAG_MAX: Final = 100_000
"""The limit on an object's events queued after an operation in flight, about 50 MB."""

_TRIAL_MIN: Final = 32
"""The number of queued events at which an object is first checked provisionally.

It is larger than a typical round of concurrent invocations.
"""

_SUMS: Final = (
    "some adds returned numbers, which may be the counter's new value; the streaming checker "
    "cannot interpret them without the whole history, so use `check` instead"
)


class StreamingVerdict(Struct, frozen=True, kw_only=True):
    """The verdict on a whole stream. It has no witness, which would be as long as the stream."""

    kind: VerdictKind
    alarms: tuple[Alarm, ...] = ()
    """The violations found, at most one per object."""
    reason: str | None = None
    """Why the verdict is undecided, or None if it is decided."""
    operations: int = 0
    objects: int = 0

    def __bool__(self) -> bool:
        """Return whether the stream is linearizable, or raise `UndecidedError` if undecided."""
        if self.kind is VerdictKind.UNDECIDED:
            raise UndecidedError(f"undecided: {self.reason}")
        return self.kind is VerdictKind.LINEARIZABLE


class StreamingChecker:
    """Checks linearizability incrementally. Feed it the events in the order in which they occurred.

    With `has_ties`, events may have equal times and then count as concurrent, so a response is not
    processed until time advances. Without it, only the order of feeding counts, which suits gong's
    recorder because its times strictly increase.

    Events that follow an operation still in flight are queued. They are checked provisionally when
    `trial_min` are waiting, and again each time the queue has grown by the factor `trial_growth`.
    Setting both to 1 checks after every event. That costs much more, but raises each alarm at the
    event that proves the violation.

    With `objects_max`, the checker forgets the state of the least recently used objects beyond that
    number. It cannot check an object that is used again, so the verdict is then undecided.
    """

    def __init__(
        self,
        model: Model,
        *,
        has_ties: bool = True,
        configurations_max: int = _CONFIGURATIONS_MAX,
        counts_max: int = _COUNTS_MAX,
        lag_max: int = _LAG_MAX,
        trial_min: int = _TRIAL_MIN,
        trial_growth: int = 2,
        objects_max: int | None = None,
    ) -> None:
        validate_arguments((), model)
        model.guarantee("linearizable")  # refuses a model that checks only whole histories
        self._model = left_open(model)
        self._has_ties = has_ties
        self._configurations_max = configurations_max
        self._counts_max = counts_max
        self._lag_max = lag_max
        self._trial_min = trial_min
        self._trial_growth = trial_growth
        self._pairing = StreamingPairing()
        self._non_clients = NonClientProcesses(model)
        self._interpreter = Interpreter(model)
        self._validator = StreamValidator(model)
        self._objects_max = objects_max
        self._objects: dict[Hashable, OneObject] = {}
        """With `objects_max`, they are in the order of their last use."""
        self._forgotten: set[Hashable] = set()
        self._unchecked = self._new_object()
        """Stands in for all forgotten objects. It has a doubt once one of them is in doubt."""
        self._returned: list[tuple[PendingCall, Response]] = []
        """The responses at `_time`, which are ranked after all invocations at that time."""
        self._rank = 0
        self._time: int | None = None
        self._alarms: list[Alarm] = []
        self._heard = 0
        self._answered = 0
        self._has_sums = False

    @property
    def alarms(self) -> list[Alarm]:
        """All alarms raised so far. One event may raise several."""
        return list(self._alarms)

    @property
    def doubts(self) -> list[str]:
        """For each object that can no longer be proved linearizable, since when and why."""
        silent = [one for one in (*self._objects.values(), self._unchecked) if one.alarm is None]
        given_up = [one.doubt for one in silent if one.doubt is not None]
        return given_up + [one.bound for one in silent if one.bound and one.doubt is None]

    @property
    def lag(self) -> int:
        """The number of events that are waiting for the response of an earlier operation."""
        return len(self._returned) + sum(one.lag for one in self._objects.values())

    @property
    def size(self) -> int:
        """The total number of configurations, queued events and cached states and actions."""
        return sum(one.size for one in self._objects.values())

    def feed(self, event: Event) -> Alarm | None:
        """Process the next event, and return the oldest alarm not yet returned, or None.

        Raises:
            HistoryError: the events do not form a valid history.
            OperationError: an operation does not fit the model.
            ModelError: the model broke its contract.
        """
        if not isinstance(event, Event):
            raise HistoryError(
                f"expected an event, such as gong.history.Invocation, not {event!r:.80}"
            )
        if event.time is None or event.time != self._time:
            self._move_time(event.time)
        if event.process is None:
            raise HistoryError("the event has no process, expected a number or a name")
        if event.f is not None and (f := self._interpreter.name(event.f)) != event.f:
            event = replace(event, f=f)
        if self._pairing.is_annotation(event) or self._non_clients.is_annotation(event):
            return self._next_alarm()
        if isinstance(event, Invocation):
            call = self._pairing.invoke(event, self._next_rank())
            self._validator.on_invocation(call.operation)
            self._object_of(call).call(call)
        elif isinstance(event, Response):
            self._respond(event)
        return self._next_alarm()

    def finish(self) -> StreamingVerdict:
        """Check the remaining events and return the verdict. Do not call `feed` afterwards.

        Operations without a response have an unknown outcome.
        """
        self._flush()
        for call in self._pairing.abandon():
            call.resolve(self._model, None)
        for one in self._objects.values():
            self._advance(one)
        self._validator.examine_model()
        doubts = self.doubts
        kind = VerdictKind.LINEARIZABLE
        if self._alarms:
            kind = VerdictKind.NOT_LINEARIZABLE
        elif doubts or not self._answered or self._has_sums:
            kind = VerdictKind.UNDECIDED
        reason = None
        if kind is VerdictKind.UNDECIDED and not doubts:
            reason = _SUMS if self._answered else NO_ANSWER
        elif kind is VerdictKind.UNDECIDED:
            others = f"; {len(doubts) - 1} more keys are undecided too" if doubts[1:] else ""
            reason = f"{doubts[0]}{others}"
        return StreamingVerdict(
            kind=kind,
            alarms=tuple(self._alarms),
            reason=reason,
            operations=self._pairing.operations,
            objects=len(self._objects) + len(self._forgotten),
        )

    def _respond(self, event: Response) -> None:
        call = self._pairing.respond(event)
        if isinstance(event, Fail) and self._interpreter.found_empty(call.operation.f, event.error):
            event = Ok(time=event.time, process=event.process, error=event.error)
        if is_unknown(event):
            call.resolve(self._model, event)
            self._advance(self._object_of(call))
            return
        self._returned.append((call, event))
        if not self._has_ties:
            self._flush()

    def _flush(self) -> None:
        """Assign ranks to the responses that were waiting for time to advance, and check them."""
        if not self._returned:
            return
        for call, event in self._returned:
            call.rank = self._next_rank()
            call.resolve(self._model, event)
            self._validator.on_response(call.operation)
            one = self._object_of(call)
            if call.outcome is Outcome.OK:
                self._answered += 1
                self._has_sums |= call.tells_sum
                one.return_(call)
            self._advance(one)
        self._returned.clear()

    def _move_time(self, time: int | None) -> None:
        self._flush()
        if time is not None:
            if self._time is not None and time < self._time:
                raise HistoryError(
                    f"time goes back from {self._time} to {time}; feed the events in time order"
                )
            self._time = time

    def _advance(self, one: OneObject) -> None:
        alarm = one.advance()
        if alarm is not None:
            self._validator.on_alarm()
            self._non_clients.reject_violation(alarm.key)
            self._alarms.append(alarm)

    def _object_of(self, call: PendingCall) -> OneObject:
        part = self._model.partition(call.operation)
        one = self._objects.get(part)
        if one is None:
            if part in self._forgotten:
                self._unchecked.doubt = self._unchecked.doubt or (
                    f"key {show(call.operation.key)} was used again after its state had been "
                    f"forgotten, because only {self._objects_max} keys are kept"
                )
                return self._unchecked
            self._make_room()
            self._objects[part] = one = self._new_object()
        elif self._objects_max is not None:
            self._objects[part] = self._objects.pop(part)
        return one

    def _make_room(self) -> None:
        """Forget the least recently used objects that have nothing in flight, if too many exist."""
        if self._objects_max is None:
            return
        idle = (part for part, one in self._objects.items() if not one.lag and one.alarm is None)
        for part in list(islice(idle, max(0, len(self._objects) + 1 - self._objects_max))):
            one = self._objects.pop(part)
            self._forgotten.add(part)
            self._unchecked.doubt = self._unchecked.doubt or one.doubt or one.bound

    def _new_object(self) -> OneObject:
        return OneObject(
            self._model,
            configurations_max=self._configurations_max,
            counts_max=self._counts_max,
            lag_max=self._lag_max,
            trial_min=self._trial_min,
            trial_growth=self._trial_growth,
        )

    def _next_alarm(self) -> Alarm | None:
        if self._heard == len(self._alarms):
            return None
        self._heard += 1
        return self._alarms[self._heard - 1]

    def _next_rank(self) -> int:
        self._rank += 1
        return self._rank
