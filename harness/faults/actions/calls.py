"""The actions that need a call as their moment. A proxy holds it back until the action returns."""

import json
import re
from functools import partial
from http import HTTPStatus
from random import Random
from typing import Final

import trio

from gong.harness.cluster.calls.names import is_http
from gong.harness.cluster.calls.texts import public_ids
from gong.harness.cluster.calls.tracking import Stop
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.concurrency.waiting import until
from gong.harness.errors import UserCodeError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.coverage.calls import LONG_PAUSE, at_empty_poll, point_of
from gong.harness.faults.fault import Actions
from gong.harness.faults.moments.traffic import calls_of
from gong.harness.faults.plan import LOSING
from gong.harness.formatting.plurals import count_of
from gong.harness.virtual.supervisor import is_supervised

_OVERTAKE_S: Final = 4.0
"""How much longer a request is held, if no other has passed it yet."""
_DELIVERY_S: Final = 0.02
_HEAD_BEFORE_BODY: Final = re.compile(
    rb"HTTP/(?=.*\r\n(?:content-length: *[1-9]|transfer-encoding:))(?:[^\r]+\r\n)+\r\n",
    re.IGNORECASE | re.DOTALL,
)
"""Many servers send the headers of a response first. A cut body is more likely to go unnoticed."""
_BODY_SHARE: Final = 0.75
_BODY_WAIT_S: Final = 1.0


class _HeldCall:
    def __init__(self, cluster: ClusterControl, action: str) -> None:
        if not (cluster.event and cluster.event.stop):
            raise UserCodeError(f"a step with the action {action} must wait for a call")
        self._cluster, self._action = cluster, action
        self.stop: Stop = cluster.event.stop
        request = self.stop.request
        self.node = request.target if request.source == CLIENTS else request.source
        caller = "a client" if request.source == CLIENTS else cluster.name_of(request.source)
        name = str(request.call.name).replace(" HTTP/#", "")  # readers need no HTTP version
        self._sent = f"{caller} sent {name} to {cluster.name_of(request.target)}"

    def begin(self, when: str, what: str, *, counted_as: str = "", effects: int = 1) -> None:
        """Record `what` happened to the call or its caller. `when` is a word such as "after"."""
        cluster, request = self._cluster, self.stop.request
        if self.stop.is_empty_poll and self._action in LOSING:
            counted_as = at_empty_poll(self._action)
        cluster.stats.calls.tried[point_of(counted_as or self._action, request.call)] += 1
        if self.stop.side == "response" and self._action in LOSING and not self.stop.is_empty_poll:
            cluster.stats.calls.lost[request.call] += 1
        ids = public_ids(bytes(request.sent), request.full_name.words)
        if self._action in ("kill-caller", "pause-caller"):
            event, brief = f"{what} {when} {self._sent}", f"{what} {when} this call"
        else:
            event, brief = f"{when} {self._sent}, {what}", what
        details = {"event": event, "brief_event": brief, "ids": ids}
        cluster.begin(self.node, step=self._action, details=details)
        cluster.count_effect(effects)


async def _lose_response(cluster: ClusterControl, _random: Random) -> None:
    call, seconds = _HeldCall(cluster, "lose-response"), cluster.length_s
    hang = f"hung for {seconds:g} s and " if seconds else ""
    call.begin("after", f"the response was lost: the connection {hang}was reset")
    await cluster.sleep(seconds)
    call.stop.connection.reset()


async def _cut_response(cluster: ClusterControl, random: Random) -> None:
    call = _HeldCall(cluster, "cut-response")
    if call.stop.side != "response":
        raise UserCodeError("a step with the action cut-response must wait for a response")
    stop, delivered = call.stop, 0
    if _HEAD_BEFORE_BODY.fullmatch(stop.held) and random.random() < _BODY_SHARE:
        if (body := await _next_part(cluster, stop)) is None:
            return
        stop, delivered = body, len(stop.held)
    size = random.randrange(1, len(stop.held)) if len(stop.held) > 1 else 0
    call.begin(
        "after",
        f"the connection was closed when only "
        f"{count_of(delivered + size, 'byte')} of the response had arrived",
    )
    stop.connection.answer(stop.held[:size])


async def _next_part(cluster: ClusterControl, stop: Stop) -> Stop | None:
    """Deliver the held part of a response, and hold the next one if it follows soon."""
    stop.is_continued = True
    stop.released.set()
    with trio.move_on_after(_BODY_WAIT_S):
        return await calls_of(cluster.network).stop_at(lambda request, _: request is stop.request)
    return None


async def _kill_caller(cluster: ClusterControl, _random: Random) -> None:
    call = _HeldCall(cluster, "kill-caller")
    call.begin("before" if call.stop.side == "request" else "after", "killed")
    await cluster.kill(call.node)
    call.stop.connection.reset()


async def _pause_caller(cluster: ClusterControl, _random: Random) -> None:
    call, seconds = _HeldCall(cluster, "pause-caller"), cluster.length_s
    is_long = is_supervised() and trio.current_time() + seconds > cluster.deadline
    call.begin("after", f"paused for {seconds:g} s", counted_as=LONG_PAUSE if is_long else "")
    await cluster.pause(call.node)
    await (trio.sleep if is_long else cluster.sleep)(seconds)
    # The caller must find the response when it resumes, or it would report a timeout.
    call.stop.released.set()
    await trio.sleep(_DELIVERY_S)


async def _hold_request(cluster: ClusterControl, _random: Random) -> None:
    call, seconds = _HeldCall(cluster, "hold-request"), cluster.length_s
    call.begin("when", f"the request was held back for {seconds:g} s", effects=0)
    calls, callee = calls_of(cluster.network), call.stop.request.call.callee
    before = calls.responses[callee]
    await cluster.sleep(seconds)
    deadline = min(cluster.deadline, trio.current_time() + _OVERTAKE_S)
    with trio.move_on_at(deadline), calls.offering(lambda _: False):  # this keeps the count current
        await until(lambda: calls.responses[callee] > before)
        cluster.count_effect()


async def _late_request(cluster: ClusterControl, _random: Random) -> None:
    call, seconds = _HeldCall(cluster, "late-request"), cluster.length_s
    call.begin("when", f"its connection was reset, and it arrived {seconds:g} s later")
    call.stop.connection.reset_caller(call.stop.held, call.stop.released)
    await cluster.sleep(seconds)


async def _answer(status: HTTPStatus, cluster: ClusterControl, _random: Random) -> None:
    """Respond as a gateway in front of the callee would."""
    call = _HeldCall(cluster, f"http-{status}")
    stop, line, is_late = call.stop, f"{status} {status.phrase}", call.stop.side == "response"
    if not is_http(stop.request.sent) or (is_late and status != HTTPStatus.GATEWAY_TIMEOUT):
        raise UserCodeError(
            f"a step with the action http-{status} must wait for an HTTP request, and only "
            "http-504 may wait for its response"
        )
    if is_late:
        call.begin("after", f"the response was replaced by {line}")
    else:
        call.begin("when", f"it got {line}, and the request was not delivered")
    body = json.dumps({"error": {"message": status.phrase}})
    head = [f"HTTP/1.1 {line}", "Connection: close"]
    if not is_late:
        head.append("Retry-After: 1")
    head += "Content-Type: application/json", f"Content-Length: {len(body)}"
    body = "" if stop.request.sent.startswith(b"HEAD") else body
    stop.connection.answer("\r\n".join((*head, "", body)).encode())


AT_CALLS: Final[Actions] = {
    "lose-response": _lose_response,
    "kill-caller": _kill_caller,
    "pause-caller": _pause_caller,
    "hold-request": _hold_request,
    "late-request": _late_request,
    "cut-response": _cut_response,
    **{f"http-{status}": partial(_answer, HTTPStatus(status)) for status in (503, 429, 504)},
}
