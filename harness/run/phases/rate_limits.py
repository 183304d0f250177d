"""Tell a node that may be right to refuse requests from one that does not work any more.

"Too many requests" and "no leader" look alike, and gong draws no conclusion from an error's words.
A lasting refusal fails a run only if the adapter has not declared it as a rate limit, and it also
outlasts a rest without any requests. A timeout or a lost connection is never a refusal.

Invariant: a doubt turns a failure into an undecided run, and never into a pass.
"""

from collections import Counter
from collections.abc import Callable
from http import HTTPStatus
from typing import Final, NamedTuple

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.http_responses import HttpError
from gong.harness.cluster.interface import RateLimited
from gong.harness.workloads import Request, Worker
from gong.harness.workloads.order import FAILURES_MAX
from gong.harness.workloads.steering import is_served
from gong.history import Response

REST_S: Final = 61.0
"""It outlasts a limit per minute, even one that counts the refused requests too."""


class _Refusal(NamedTuple):
    client: Client
    request: Request
    is_declared: bool


class RateLimits:
    """Follows the responses of the nodes. A *doubt* says why their refusals may be right."""

    def __init__(self, has_faults: Callable[[], bool]) -> None:
        self._has_faults = has_faults
        self._working: set[int] = set()
        """The nodes that have served a request. A secondary may refuse all of them."""
        self._before_faults = Counter[tuple[int, str]]()
        """For each node and operation, the refusals between its last success and the first fault."""
        self._is_healed = False
        self._served: set[tuple[int, str]] = set()
        self._refused: dict[tuple[int, str], _Refusal] = {}
        """The requests that each node has served in this phase, and those that it has refused in
        their last attempt. The latest comes last."""
        self._has_rested = False
        self._was_refused = False
        """Whether the latest failure of this phase was a refusal."""

    def begin_phase(self) -> None:
        """Begin the final reads or the probes."""
        self._is_healed = True
        self._served.clear()
        self._refused.clear()
        self._has_rested = False
        self._was_refused = False

    def following(self, client: Client) -> Worker:
        """Return a worker that performs requests with this client, and notes their responses."""

        async def perform(request: Request) -> Response:
            refusals = client.refusals
            response = await client.perform(request)
            if is_served(response):
                self._note_success(client.node.number, request)
            else:
                is_refusal = _is_refusal(client.last_error, is_prompt=client.refusals > refusals)
                self._note_failure(client, request, is_refusal=is_refusal)
            return response

        return perform

    def _note_success(self, node: int, request: Request) -> None:
        self._working.add(node)
        self._before_faults.pop((node, request.f), None)
        if self._is_healed:
            name = _name_of(node, request)
            self._served.add(name)
            self._refused.pop(name, None)

    def _note_failure(self, client: Client, request: Request, *, is_refusal: bool) -> None:
        node = client.node.number
        if is_refusal and node in self._working and not self._has_faults():
            self._before_faults[node, request.f] += 1
        if self._is_healed:
            name = _name_of(node, request)
            self._was_refused = is_refusal
            self._refused.pop(name, None)
            if is_refusal:
                self._refused[name] = _Refusal(client, request, _is_declared(client.last_error))

    async def doubt_if_stuck(self) -> str:
        """Return a doubt about the final reads, or "" if the system has failed to recover.

        A quota may outlast the rest, so this also considers when the refusals began.
        """
        if not self._was_refused:
            return ""
        for node, each in self._latest_refusals(lambda _: True).items():
            if self._before_faults[node, each.request.f] >= FAILURES_MAX:
                return "The refusals began without any fault"
            if _name_of(node, each.request) in self._served:
                return "The node had already served such a read after healing"
        return await self.doubt()

    async def doubt(self, is_meant: Callable[[Request], bool] = lambda _: True) -> str:
        """Return a doubt about some refused requests, or "". They must be safe to repeat."""
        refusals = self._latest_refusals(is_meant).values()
        if any(each.is_declared for each in refusals):
            return "The client reports a rate limit"
        if refusals and not self._has_rested:
            await trio.sleep(REST_S)
            self._has_rested = True
        for client, request, _ in refusals:
            client.retire_process()  # a time limit may have cancelled its last request
            async with closing_all([client]):
                response = await client.perform(request)
            if is_served(response):
                self._has_rested = False  # this request may have used up the limit again
                return "It was served after a minute without requests"
        return ""

    def _latest_refusals(self, is_meant: Callable[[Request], bool]) -> dict[int, _Refusal]:
        return {node: each for (node, _), each in self._refused.items() if is_meant(each.request)}


def _name_of(node: int, request: Request) -> tuple[int, str]:
    return node, repr((request.f, request.key, request.value))


def _is_declared(error: BaseException | None) -> bool:
    if isinstance(error, HttpError) and error.response:
        return error.response.status == HTTPStatus.TOO_MANY_REQUESTS
    return isinstance(error, RateLimited)


def _is_refusal(error: BaseException | None, *, is_prompt: bool) -> bool:
    """Return whether a working node may have chosen to respond with this error."""
    if _is_declared(error):
        return True
    if isinstance(error, HttpError):
        if error.response is None:
            return False
        status = error.response.status
        return status < HTTPStatus.INTERNAL_SERVER_ERROR or status == HTTPStatus.SERVICE_UNAVAILABLE
    return is_prompt
