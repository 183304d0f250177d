"""The clients of `gong maelstrom test`, each of which sends all its requests to one node.

They also notice a node that was written for another workload. Its responses can look like a
violation: to the checker of lin-kv, a counter is a store that returns values that nobody wrote.
"""

from dataclasses import dataclass
from math import inf
from typing import Any, Final

import msgspec
import trio
from msgspec import UNSET

from gong.harness.formatting.text import value_text
from gong.harness.maelstrom.protocol.errors import (
    KEY_DOES_NOT_EXIST,
    MALFORMED_REQUEST,
    NOT_SUPPORTED,
    PRECONDITION,
    ErrorReply,
)
from gong.harness.maelstrom.protocol.network import Messages
from gong.harness.maelstrom.protocol.services import Body
from gong.harness.maelstrom.protocol.workloads import Binding, Call
from gong.harness.workloads import Request
from gong.history import MISMATCH, Info, Invocation, Recorder, Response

_ENVELOPE: Final = ("type", "msg_id", "in_reply_to")
_SHARED_TYPES: Final = ("read", "txn")
"""Several workloads have these requests, and only the form of the response differs."""
_REJECTIONS_MAX: Final = 5
"""The test ends when a type of request has been rejected this often and has never been accepted."""
_LATE_MAX: Final = 2000
"""The limit on the requests that wait for a late response. Further requests time out as usual."""
_TIMED_OUT: Final = "no response in time"


class Reactions:
    """How the nodes have reacted to each type of request, over all clients."""

    def __init__(self, *, expects_exits: bool = False) -> None:
        self.is_hopeless = False
        """Whether the nodes so clearly do not implement the workload that the test should end."""
        self.crash: str | None = None
        """The exit of a node at a type of request that no node had accepted before."""
        self._expects_exits = expects_exits
        self._accepted: set[str] = set()
        self._rejections: dict[str, list[str]] = {}
        self._has_response: dict[str, bool] = {}

    def note_request(self, kind: str, *, has_response: bool) -> None:
        """Note that a request has received a response of any form, or has timed out."""
        self._has_response[kind] = has_response or self._has_response.get(kind, False)

    def accept(self, kind: str) -> None:
        """Note a response that shows that the nodes implement this type of request."""
        self._accepted.add(kind)
        self._rejections.pop(kind, None)

    def reject(self, kind: str, what: str) -> None:
        """Note a reaction that suggests that the nodes do not implement this type of request."""
        if kind not in self._accepted:
            rejections = self._rejections.setdefault(kind, [])
            rejections.append(what)
            self.is_hopeless |= len(rejections) >= _REJECTIONS_MAX

    def note_exit(self, node: str, request: Body) -> None:
        """Note that a node exited before it responded to a request."""
        if not (self._expects_exits or self.crash or request["type"] in self._accepted):
            self.crash = f"{node} exited after it was sent {value_text(request)}"
            self.is_hopeless = True

    def mismatch(self) -> str | None:
        """Return the evidence that the nodes do not implement a type of request, if there is any.

        Silence is evidence only if the nodes respond to requests of another type.
        """
        if self._rejections:
            return next(iter(self._rejections.values()))[0]
        ignored = [kind for kind, has_response in self._has_response.items() if not has_response]
        if 0 < len(ignored) < len(self._has_response):
            return f"no node ever responded to a request of the type {ignored[0]}"
        return None


@dataclass(frozen=True, slots=True, kw_only=True)
class Shared:
    """What all clients of a test have in common."""

    messages: Messages
    binding: Binding
    recorder: Recorder
    concurrency: int
    """The number of clients. Process numbers grow by it, so they never collide."""
    reactions: Reactions
    late: trio.Nursery | None = None
    """Waits for the responses to requests that have timed out, if those are recorded."""


class Client:
    """A client of one node. After an unknown outcome, it continues as a new process."""

    def __init__(self, shared: Shared, *, node: int, process: int) -> None:
        self._shared = shared
        self._node = node
        self._name = shared.messages.name(node)
        self._process = process
        self._asker = shared.messages.asker()

    async def perform(self, request: Request, *, is_patient: bool = False) -> Response:
        """Send one request, and record it and its outcome.

        If late responses are recorded, a client that `is_patient` waits for them too.
        """
        shared = self._shared
        invocation = shared.recorder.invoke(
            self._process,
            request.f,
            UNSET if request.value is None else request.value,
            key=UNSET if request.key is None else request.key,
            node=self._name,
        )
        if shared.late is None or (len(shared.late.child_tasks) >= _LATE_MAX and not is_patient):
            response = await self._ask(invocation, request, shared.binding.timeout_s)
        else:
            sender, responses = trio.open_memory_channel[Response](1)
            shared.late.start_soon(self._ask_patiently, invocation, request, sender)
            response = Info(process=self._process, f=request.f, error=_TIMED_OUT)
            with trio.move_on_after(inf if is_patient else shared.binding.timeout_s):
                response = await responses.receive()
        if isinstance(response, Info):
            self._process += shared.concurrency
        return response

    async def _ask_patiently(
        self, invocation: Invocation, request: Request, sender: trio.MemorySendChannel[Response]
    ) -> None:
        try:
            sender.send_nowait(await self._ask(invocation, request, inf))
        except trio.Cancelled:
            self._shared.recorder.info(invocation, _TIMED_OUT)
            raise

    async def _ask(self, invocation: Invocation, request: Request, timeout_s: float) -> Response:
        shared = self._shared
        call = shared.binding.calls[request.f]
        body = {"type": call.type, **call.arguments(request.key, request.value)}
        try:
            with trio.fail_after(timeout_s):
                answer = await self._asker.ask(self._node, body)
        except ConnectionRefusedError as error:
            response: Response = shared.recorder.fail(invocation, str(error))
        except ConnectionResetError as error:
            shared.reactions.note_exit(self._name, body)
            response = shared.recorder.info(invocation, str(error))
        except trio.TooSlowError:
            shared.reactions.note_request(call.type, has_response=False)
            response = shared.recorder.info(invocation, _TIMED_OUT)
        else:
            shared.reactions.note_request(call.type, has_response=True)
            response = self._record(invocation, request, body, answer)
        return response

    def _record(
        self, invocation: Invocation, request: Request, body: Body, answer: Body
    ) -> Response:
        shared = self._shared
        call, reactions = shared.binding.calls[request.f], shared.reactions
        if answer.get("type") == "error":
            error = ErrorReply(self._name, answer)
            if error.code in {NOT_SUPPORTED, MALFORMED_REQUEST}:
                reactions.reject(call.type, f"{self._name} {_exchange(body, answer)}")
            else:
                reactions.accept(call.type)
            return self._record_error(invocation, request, error)
        try:
            result = _result(call, answer)
        except ValueError as why:
            what = f"{_exchange(body, answer)}: {why}"
            if call.type in _SHARED_TYPES:
                reactions.reject(call.type, f"{self._name} {what}")
            shared.messages.complain(self._node, what)
            return shared.recorder.info(invocation, f"invalid response: {why}")
        if call.if_null is None or result:  # an empty result fits any workload
            reactions.accept(call.type)
        if problem := rejected_field(answer, call.result):
            shared.messages.complain(self._node, problem)
        return shared.recorder.ok(invocation, result if call.result else request.value)

    def _record_error(
        self, invocation: Invocation, request: Request, error: ErrorReply
    ) -> Response:
        recorder = self._shared.recorder
        if request.f == "read" and request.key is not None and error.code == KEY_DOES_NOT_EXIST:
            return recorder.ok(invocation, None)
        if request.f == "cas" and error.code in {KEY_DOES_NOT_EXIST, PRECONDITION}:
            return recorder.fail(invocation, MISMATCH)
        record = recorder.fail if error.is_definite else recorder.info
        return record(invocation, str(error))


def rejected_field(answer: Body, result: str | None = None) -> str | None:
    """Describe a field that Maelstrom does not allow in a successful response, if there is one."""
    allowed = (*_ENVELOPE, result) if result else _ENVELOPE
    sent = f"sent {answer['type']} with"
    if extra := [value_text(name) for name in answer if name not in allowed]:
        fields = f"{'fields' if len(extra) > 1 else 'field'} {', '.join(extra)}"
        return f"{sent} the extra {fields}; Maelstrom allows only {', '.join(allowed)}"
    if type(number := answer.get("msg_id", 0)) is not int:
        return f"{sent} the msg_id {value_text(number)}; send an integer, or leave the field out"
    return None


def _result(call: Call, answer: Body) -> Any:  # noqa: ANN401 - whatever the node sent
    """Return the result in a successful response, or raise ValueError if its form is wrong."""
    if answer.get("type") != f"{call.type}_ok":
        raise ValueError(f"expected the type {call.type}_ok")
    if call.result is None:
        return None
    if call.result not in answer:
        raise ValueError(f"expected the field {call.result}")
    result = answer[call.result]
    if result is None and call.if_null is not None:
        return call.if_null()
    try:
        msgspec.convert(result, call.shape)
    except msgspec.ValidationError as error:
        raise ValueError(f"the field {call.result} is invalid ({error})") from error
    return result


def _exchange(body: Body, answer: Body) -> str:
    response = {name: value for name, value in answer.items() if name not in _ENVELOPE[1:]}
    return f"responded to {value_text(body)} with {value_text(response)}"
