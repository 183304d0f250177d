"""Decide what an error means if it lasts after the healing. Only the workload matters for that.

| The workload has | A server error | A timeout    | A definite refusal | Any other exception |
|------------------|----------------|--------------|--------------------|---------------------|
| a built-in model | error          | error        | error              | error               |
| the user's model | error          | refused (1)  | refused (2)        | error               |
| no model         | error          | error        | refused            | unclear             |

(1) The write may be waiting for another one. With invariants, or for a read, it is an error.
(2) A model need not describe the requests that had no effect. For a read, it is an error.

Errors fail the run, unless the user's model has them too. The rest leaves it undecided.
"""

from http import HTTPStatus
from typing import Final, Literal

from gong.checker.models.built_in import is_built_in
from gong.harness.cluster.clients import NO_ANSWER
from gong.harness.cluster.http_responses import HttpError
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.steering import is_served
from gong.history import Fail, Ok, Response

type Answer = Literal["served", "refused", "error", "unclear"]
_HTTP_ERRORS: Final = range(300, 600)


class Answers:
    """Classifies the responses to one workload."""

    def __init__(self, workload: Workload, *, is_gongs: bool = False) -> None:
        model = model_of(workload)
        self.has_model: Final = is_gongs or model is not None
        self.is_built_in: Final = is_gongs or (model is not None and is_built_in(model))
        self._accesses, self._has_invariants = workload.accesses, bool(workload.invariants)

    def of(self, request: Request, response: Response, error: BaseException | None) -> Answer:
        """Classify a response, for which the client may have raised an `error`."""
        if isinstance(response, Ok) or is_served(response):
            return "refused" if response.value is False and not self.has_model else "served"
        status = _http_status(error)
        is_server_error = status >= HTTPStatus.INTERNAL_SERVER_ERROR
        # A lock may have a holder that has crashed, and only its owner can release it.
        is_of_lock = request.f in {"acquire", "release"} and not is_server_error
        # Invariants count the effects, so gong cannot try later whether a rate limit has passed.
        if is_of_lock or (status == HTTPStatus.TOO_MANY_REQUESTS and self._has_invariants):
            return "refused"
        is_lost = not status and isinstance(error, HttpError | ConnectionError)
        is_lost |= isinstance(error, TimeoutError) and not isinstance(response, Fail)
        is_modelled_read = self.has_model and self._accesses.is_read(request.f, request.value)
        if is_server_error or is_lost or self.is_built_in or is_modelled_read:
            return "error"
        if response.error == NO_ANSWER:
            return "error" if self._has_invariants or not self.has_model else "refused"
        if status or isinstance(response, Fail):
            return "refused"
        return "error" if self.has_model else "unclear"


def _http_status(error: BaseException | None) -> int:
    """Return the status in an exception of gong, urllib, aiohttp, requests or httpx, or else 0."""
    response = getattr(error, "response", error)
    status = getattr(response, "status", None) or getattr(response, "status_code", None)
    return status if isinstance(status, int) and status in _HTTP_ERRORS else 0
