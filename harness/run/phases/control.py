"""What the runner and the faults can do to a load: pace it, steer it and stop it."""

from typing import Any, Final

import trio

from gong.harness.concurrency.waiting import note_disturbance
from gong.harness.run.observations import Progress
from gong.harness.workloads import Gate, Played, Request, Worker
from gong.history import MISMATCH, Fail, Info, Ok, Response

_STALL_S: Final = 0.3
"""A request that takes longer may have waited for an election."""


class LoadControl:
    """The controls of one load, and the counts of its requests."""

    def __init__(self, progress: Progress, *, rate: float | None) -> None:
        self.rate: Final = rate
        self.stop: Final = trio.Event()
        self.gate: Final = Gate()
        self.played: Final = Played(keeps_latencies=False)  # the history has them
        self._progress = progress

    @property
    def keys(self) -> tuple[Any, ...]:
        """The keys for the final reads."""
        return self.gate.steering.keys.for_final_reads(self.played.keys)

    def counted(self, worker: Worker) -> Worker:
        """Return a worker whose operations count as progress, on which the faults wait."""
        was_ok = True

        async def perform(request: Request) -> Response:
            nonlocal was_ok
            began = trio.current_time()
            response = await worker(request)
            is_mismatch = isinstance(response, Fail) and response.error == MISMATCH
            is_ok = isinstance(response, Ok) or is_mismatch
            is_read = self.gate.steering.accesses.has_only_read(request.f, request.value, response)
            self._progress.count(is_ok, isinstance(response, Info), is_read=is_read)
            if is_ok != was_ok or (is_ok and trio.current_time() - began > _STALL_S):
                note_disturbance()
            was_ok = is_ok
            return response

        return perform
