"""Find out whether healed replicas serve each kind of operation again, and then each suspect key.

The final reads cannot detect a store that has become permanently read-only, so gong sends more
requests. It sends them after the final reads, so that they cannot repair lost data, and does not
record them in the history.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cache
from itertools import cycle
from typing import Final

from gong.harness.run.checks.refusals import Predictions
from gong.harness.run.observations import Probed, Unserved
from gong.harness.run.phases.answers import Answer, Answers
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.phases.retries import OVERWRITES, Retries, Write
from gong.harness.run.stored.changes import REMOVED
from gong.harness.timeline.access import Accesses
from gong.harness.workloads import Request, Worker, Workload
from gong.harness.workloads.load import TXN, Answered
from gong.harness.workloads.steering import is_served
from gong.history import MISMATCH, Fail, Ok, Response

_UNCONDITIONAL: Final = OVERWRITES | {"append"}
"""The writes of the built-in models that succeed in any state, even if they are sent twice."""


class ReplicaRecovery(Recovery):
    """Requires that some node serves each operation. Which one leads may have changed."""

    requests_max = 100
    gap_s = 0.005

    def __init__(
        self,
        workload: Workload,
        *,
        nodes: int,
        is_pure: bool,
        has_faults: Callable[[], bool],
        predictions: Callable[[], Predictions | None],
        has_known_failures: bool = False,
    ) -> None:
        """A request of a load that `is_pure` can be generated and discarded.

        `predictions` is called at most once, when a repeated write has failed.
        """
        super().__init__()
        self.errors_min = max(self.errors_min, 2 * nodes)  # each node must have had its turn
        self.draws = 20 if is_pure else 1
        self._answers = Answers(workload, is_gongs=is_pure)
        self._is_built_in, self._has_model = self._answers.is_built_in, self._answers.has_model
        self._accesses: Accesses = workload.accesses
        self._has_faults = has_faults
        self._predictions = cache(predictions)
        self._has_other_writes = False
        self._retries = Retries(
            self.probed, errors_min=self.errors_min, finds_all=has_known_failures
        )

    def follow(self, answered: Answered) -> None:
        """Count a response of the load or of the probes."""
        request, response = answered.request, answered.response
        if isinstance(response, Fail) and response.error == REMOVED:
            return  # `gong shrink` has kept this request from the system
        answer, has_faults = self._answer_of(request, response), self._has_faults()
        self.note(answered, answer, route=self.route_of(request), has_faults=has_faults)
        if self._accesses.is_read(request.f, request.value):
            return
        self._has_other_writes |= answer == "served" and request.f != "cas"
        self._retries.follow(self._write_of(answered), response.node, has_faults=has_faults)

    @property
    def has_failures(self) -> bool:
        """Whether some kind is failing, or some key. The other keys would hide that."""
        return super().has_failures or self._retries.has_failing_key

    def kind_of(self, request: Request) -> str:
        """Keep transactions that write apart from those that a read-only store would serve."""
        if request.f != TXN:
            return request.f
        return Accesses.kind_of(TXN, self._accesses.of(TXN, request.value))

    async def retry(
        self, workers: Sequence[Worker], by_node: Mapping[str, Worker]
    ) -> list[Unserved]:
        """Repeat the suspect writes, except for the kinds that no key has served."""

        async def send(request: Request, node: str) -> Write:
            worker = by_node[node] if node else workers[(request.client or 0) % len(workers)]
            answered = Answered(request, await worker(request))
            write = self._write_of(answered)
            if write.answer == "served":
                self._note_served_probe(answered)
            elif write.answer == "error" and self._is_predicted(write):
                write.answer = "refused"
            return write

        recovered = {kind for (kind, _), streak in self._streaks.items() if streak.is_recovered}
        suspects = [
            each for each in self._retries.suspects([*by_node]) if each[0].kind in recovered
        ]
        return await self._retries.retry(suspects, [*by_node], send, self._patience_s)

    def _is_predicted(self, write: Write) -> bool:
        if self._is_built_in or (predictions := self._predictions()) is None:
            return False
        return predictions.refuses_finally(write.request, write.error, self.probed.writes)

    def _note_served_probe(self, answered: Answered) -> None:
        """A read shows nothing about a node's writes."""
        request = answered.request
        if self._accesses.is_read(request.f, request.value):
            self.probed.served.add(Probed.of_key(self.kind_of(request), request.key))
        else:
            super()._note_served_probe(answered)

    def _write_of(self, answered: Answered) -> Write:
        request, response = answered.request, answered.response
        answer = self._answer_of(request, response)
        is_due = _is_unconditional(request) if self._is_built_in else self._has_model
        # A cas that finds another value has a response of its own, so its errors are no refusals.
        is_cas = self._is_built_in and request.f == "cas"
        if answer == "error" and isinstance(response, Fail) and not (is_due or is_cas):
            answer = "refused"  # this key may be absent, or may have this element already
        error = "" if isinstance(response, Ok) else str(response.error)
        return Write(self.kind_of(request), request, answer, is_due, error=error)

    def _answer_of(self, request: Request, response: Response) -> Answer:
        is_mismatch = isinstance(response, Fail) and response.error == MISMATCH
        if is_mismatch and not self._has_other_writes:
            return "refused"  # a store that has become read-only still compares
        return self._answers.of(request, response, self.errors.get(request.client))


def _is_unconditional(request: Request) -> bool:
    """A transaction may be refused if it deletes a row that is gone, or inserts one that exists."""
    if request.f == TXN:
        return not any(f in ("delete", "insert") for f, _, _ in request.value)
    return request.f in _UNCONDITIONAL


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
