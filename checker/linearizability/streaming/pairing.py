"""Pair invocations with responses as they arrive, storing only the operations in flight.

`gong.history.pairing` stores the whole history and can therefore reject more. This module does not
detect a process that continues after an unknown outcome, or a `seq` that is reused after its
operation has ended.
"""

from msgspec import UNSET, Struct
from msgspec.structs import replace

lazy from gong.checker.linearizability.variants.counter_sums import returns_sum
lazy from gong.checker.model import Action, Model
lazy from gong.history import MISMATCH, HistoryError, Operation, Outcome
lazy from gong.history.event import Event, Fail, Info, Invocation, Ok, Response
lazy from gong.history.operation import WITH_ARGUMENT
lazy from gong.history.pairing import NamedProcesses, describe_process, is_argument, output_of
lazy from gong.history.python_calls import joined


class PendingCall(Struct):
    """An operation that has been invoked. Its outcome is filled in when it becomes known."""

    operation: Operation
    """The operation. Its outcome is `UNKNOWN` until the response arrives."""
    outcome: Outcome | None = None
    action: Action | None = None
    """The model's action, including the result. It is set together with the outcome."""
    rank: int = -1
    """The rank of the response, once there is one."""
    name: int = 0
    """The bit that identifies the operation in the frontier."""
    is_resolved: bool = True
    """False while the argument is unknown. Some recorders supply it only in the response."""
    tells_sum: bool = False
    """Whether this is an add whose response is a number that may be the counter's new value."""

    def resolve(self, model: Model, response: Response | None) -> None:
        """Record the outcome. A missing response means an unknown outcome, as `Info` does."""
        if (
            response is not None
            and not self.is_resolved
            and is_argument(self.operation.f, response)
        ):
            self.operation = replace(self.operation, value=response.value)
        self.is_resolved = True
        asked = self.operation
        outcome, output = Outcome.UNKNOWN, None
        if isinstance(response, Ok):
            outcome, output = Outcome.OK, output_of(asked.f, asked.value, response)
        elif isinstance(response, Fail):
            outcome = Outcome.FAILED
            if asked.f.lower() == "cas" and response.error == MISMATCH:
                outcome, output = Outcome.OK, False
        self.outcome = outcome
        error = None if response is None else response.error
        pycall = joined(asked.pycall, None if response is None else response.pycall)
        self.operation = done = replace(
            asked, outcome=outcome, output=output, error=error, pycall=pycall
        )
        if outcome is not Outcome.FAILED:
            self.action = model.action(done)
            self.tells_sum = returns_sum(done, model)


class StreamingPairing:
    """Matches each response with its invocation."""

    def __init__(self) -> None:
        self._open: dict[object, PendingCall] = {}
        self.operations = 0
        """The number of invocations so far."""
        self._names = NamedProcesses()

    def is_annotation(self, event: Event) -> bool:
        """Return whether `event` is an annotation rather than a client's event."""
        return isinstance(event.process, str) and self._names.is_annotation(event, event.process)

    def invoke(self, event: Invocation, rank: int) -> PendingCall:
        """Register an invocation. Operations are indexed from 0, as in a file."""
        name = self._name(event)
        if name in self._open:
            raise HistoryError(
                f"{_describe_issuer(event)} invokes again while an invocation is open"
            )
        assert event.process is not None
        if event.f is None:
            raise HistoryError(
                f"the invocation of {_describe_issuer(event)} has no f, expected the operation's "
                "name"
            )
        value = None if event.value is UNSET else event.value
        call = PendingCall(
            Operation(
                index=self.operations,
                process=event.process,
                f=event.f,
                key=None if event.key is UNSET else event.key,
                value=value,
                outcome=Outcome.UNKNOWN,
                call=rank,
                return_=None,
                call_time=rank if event.time is None else event.time,
                session=event.session,
                seq=event.seq,
                node=event.node,
                pycall=event.pycall,
            ),
            is_resolved=event.value is not UNSET or event.f.lower() not in WITH_ARGUMENT,
        )
        self.operations += 1
        self._open[name] = call
        return call

    def respond(self, event: Event) -> PendingCall:
        """Remove and return the call that `event` responds to."""
        call = self._open.pop(self._name(event), None)
        if call is None:
            raise HistoryError(
                f"this is a response, but no invocation of {_describe_issuer(event)} is open"
            )
        if event.f is not None and event.f.lower() != call.operation.f.lower():
            raise HistoryError(
                f"{_describe_issuer(event)} invoked {call.operation.f!r}, but the response says "
                f"{event.f!r}"
            )
        return call

    def abandon(self) -> list[PendingCall]:
        """Remove and return all calls that are still in flight."""
        calls = list(self._open.values())
        self._open.clear()
        return calls

    def _name(self, event: Event) -> object:
        if event.session is not None and event.seq is not None:
            return event.session, event.seq
        return event.process


def is_unknown(response: Response) -> bool:
    """Return whether the response leaves the outcome unknown."""
    return isinstance(response, Info)


def _describe_issuer(event: Event) -> str:
    if event.session is not None and event.seq is not None:
        return f"seq {event.seq} of session {event.session}"
    return "an unnamed process" if event.process is None else describe_process(event.process)
