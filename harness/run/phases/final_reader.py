"""Perform final reads with the clients of any kind of system, and note when and how they went."""

import time
from dataclasses import replace
from functools import partial
from random import Random

from gong.harness.run.observations import FinalReads
from gong.harness.run.phases.control import LoadControl
from gong.harness.workloads import Load, Played, Request, Worker, play
from gong.history import Ok, Response


class FinalReader:
    """Keeps `result` up to date, because the checks also need it if the reads are cancelled."""

    def __init__(self, control: LoadControl, random: Random) -> None:
        self.result: FinalReads | None = None
        self._control, self._random = control, random

    async def play(self, reads: Load, *workers: Worker, counts_retries: bool = True) -> Played:
        """Perform final reads with these clients.

        Without `counts_retries`, a read that keeps failing counts as one failure, provided that at
        least as many others succeed.
        """
        failing: set[str] = set()

        async def perform(worker: Worker, request: Request) -> Response:
            response = await worker(request)
            if not isinstance(response, Ok):
                failing.add(repr((request.f, request.key, request.value)))
            return response

        self.result = self.result or FinalReads(time.monotonic_ns())
        readers = [partial(perform, self._control.counted(each)) for each in workers]
        played = await play(reads, readers, random=self._random)
        self.result = replace(
            self.result,
            ended=time.monotonic_ns(),
            has_successes=self.result.has_successes or played.ok > 0,
            has_failures=self.result.has_failures or played.failed + played.unknown > 0,
        )
        if not counts_retries and played.ok >= len(failing):
            return Played(ok=played.ok, failed=len(failing))
        return played
