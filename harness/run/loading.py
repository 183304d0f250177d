"""Run a workload's load and final reads with the clients of any kind of system."""

from collections.abc import Sequence
from typing import Any, Final

import trio

from gong.harness.cluster.interface import System
from gong.harness.faults.interface import ClientBarrier
from gong.harness.run.system_under_test import RunContext
from gong.harness.workloads import Gate, Load, Played, Request, Worker, Workload, play, stagger
from gong.harness.workloads.per_client import READS
from gong.harness.workloads.write_once import WriteOnce
from gong.history import MISMATCH, Fail, Info, Ok, Response

_FAR_KEY: Final = 10**8
"""A load with appends keeps moving on to new keys, but does not get this far."""


class Loading:
    """The part of a `SystemUnderTest` that paces, stops and counts its requests."""

    def __init__(self, context: RunContext) -> None:
        self._context = context
        self._rate = context.options.rate
        self._value_bytes_max = System.value_bytes_max
        self._stop = trio.Event()
        self._gate = Gate()
        self.played = Played(keeps_latencies=False)  # the history has them

    @property
    def barrier(self) -> ClientBarrier:
        """The barrier with which a fault makes clients send their requests at the same time."""
        return self._gate

    def stop_loading(self) -> None:
        """Stop sending new requests."""
        self._stop.set()

    @property
    def _keys(self) -> tuple[Any, ...]:
        """The keys that the load has used."""
        return tuple(self.played.keys)

    async def _play_load(
        self, workload: Workload, load: Load, workers: Sequence[Worker], *, counts: bool = True
    ) -> None:
        """Run `load`, a form of the workload's load, until it ends or is stopped.

        Without `counts`, the workers count their operations themselves.
        """
        context, observed = self._context, self._context.observed
        load = self._with_write_once_keys(workload, load)
        await play(
            stagger(load, rate=self._rate) if self._rate else load,
            [self._counted(worker) for worker in workers] if counts else workers,
            random=context.random,
            stop=self._stop,
            gate=self._gate,
            log=self._log,
            played=self.played,
        )
        if dropped := self.played.given_up:
            observed.warnings.append(f"no client was free in time for {dropped:,} of the requests")
        observed.asked = workload.operations or tuple(self.played.sent)
        if not observed.asked:
            observed.problem = observed.problem or "the load sent no request"
        elif observed.workload is not None:
            sent = ", ".join(f"{f} {count:,}" for f, count in self.played.sent.items())
            observed.notes.append(f"The load sent these requests: {sent}.")

    def _with_write_once_keys(self, workload: Workload, load: Load) -> Load:
        options, stats = self._context.options, self._context.observed.fault_stats
        if not (count := options.write_once_keys):
            return load
        first = _FAR_KEY if "append" in workload.operations else options.keys
        return WriteOnce(
            load,
            keys=range(first, first + count),
            interval_s=options.time_limit_s / count,
            value_bytes_max=self._value_bytes_max,
            recoveries=lambda: stats.crash_points.recoveries,
        )

    async def _play_final(self, reads: Load, worker: Worker) -> Played:
        """Perform final reads with one client."""
        return await play(reads, [self._counted(worker)], random=self._context.random)

    def _log(self, line: str) -> None:
        with (self._context.directory.path / "load.log").open("a") as file:
            file.write(f"{line}\n")

    def _counted(self, worker: Worker) -> Worker:
        async def perform(request: Request) -> Response:
            response = await worker(request)
            is_mismatch = isinstance(response, Fail) and response.error == MISMATCH
            self._context.progress.count(
                isinstance(response, Ok) or is_mismatch,
                isinstance(response, Info),
                is_read=request.f in READS or is_mismatch,
            )
            return response

        return perform
