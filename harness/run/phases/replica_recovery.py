"""Find out whether healed replicas serve each kind of operation again.

The final reads cannot detect a store that has become permanently read-only, so gong sends more
requests. It sends them after the final reads, so that they cannot repair lost data, and does not
record them in the history.
"""

from collections.abc import Callable, Sequence
from itertools import cycle
from typing import Final

from gong.checker.models.built_in import is_built_in
from gong.harness.cluster.clients import NO_ANSWER
from gong.harness.run.phases.recovery import Answer, Recovery
from gong.harness.run.stored.changes import REMOVED
from gong.harness.timeline.access import Accesses
from gong.harness.workloads import Request, Worker, Workload
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.load import TXN, Answered
from gong.harness.workloads.steering import is_served
from gong.history import MISMATCH, Fail, Ok, Response

_WRITING: Final = "txn with writes"


class ReplicaRecovery(Recovery):
    """Requires that some node serves each operation. Which one leads may have changed."""

    requests_max = 100
    gap_s = 0.005

    def __init__(
        self, workload: Workload, *, nodes: int, is_pure: bool, has_faults: Callable[[], bool]
    ) -> None:
        """A request of a load that `is_pure` can be generated and discarded."""
        super().__init__()
        self.errors_min = max(self.errors_min, 2 * nodes)  # each node must have had its turn
        self.draws = 20 if is_pure else 1
        model = model_of(workload)
        self._is_built_in = is_pure or (model is not None and is_built_in(model))
        self._accesses: Accesses = workload.accesses
        self._has_faults = has_faults
        self._has_other_writes = False

    def follow(self, answered: Answered) -> None:
        """Count a response of the load or of the probes."""
        request, response = answered.request, answered.response
        if isinstance(response, Fail) and response.error == REMOVED:
            return  # `gong shrink` has kept this request from the system
        answer = self._answer_of(request, response)
        if answer == "served" and request.f != "cas":
            self._has_other_writes |= not self._accesses.is_read(request.f, request.value)
        kind = self.kind_of(request)
        self.note(response, answer, route=None, has_faults=self._has_faults(), kind=kind)

    def kind_of(self, request: Request) -> str:
        """Keep transactions that write apart from those that a read-only store would serve."""
        is_writing = request.f == TXN and not self._accesses.is_read(TXN, request.value)
        return _WRITING if is_writing else request.f

    def _answer_of(self, request: Request, response: Response) -> Answer:
        if is_served(response):
            is_mismatch = not isinstance(response, Ok) and response.error == MISMATCH
            return "refused" if is_mismatch and not self._has_other_writes else "served"
        assert not isinstance(response, Ok)
        # A lock may have a holder that has crashed, and only its owner can release it.
        if request.f in {"acquire", "release"}:
            return "refused"
        if self._is_built_in or self._accesses.is_read(request.f, request.value):
            return "error"
        # A user's operation may be turned down for a good reason, or may wait for another one.
        return "refused" if isinstance(response, Fail) or response.error == NO_ANSWER else "error"


def rotating(workers: Sequence[Worker]) -> Worker:
    """Return a worker that moves on to the next of these whenever a request is not served."""
    others = cycle(workers)
    current = next(others)

    async def perform(request: Request) -> Response:
        nonlocal current
        if not is_served(response := await current(request)):
            current = next(others)
        return response

    return perform
