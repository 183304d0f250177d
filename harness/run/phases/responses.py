"""Pass each response of an adapter's clients on to whatever learns from it."""

from functools import partial
from typing import Final

import trio

from gong.findings import Kind
from gong.harness.cluster.clients import Client
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.sole_writer import SoleWriter
from gong.harness.run.checks.refusals import has_own_operations, predictions_of
from gong.harness.run.phases.adapter_bugs import Bugs
from gong.harness.run.phases.never_worked import FirstSuccesses
from gong.harness.run.phases.rate_limits import RateLimits
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.phases.spare_writes import SpareWrites
from gong.harness.run.system_under_test import RunContext
from gong.harness.timeline.access import Access
from gong.harness.user_code import raised_by
from gong.harness.workloads import Request, Worker, Workload
from gong.history import Ok, Response


class Responses:
    """Turns the clients of one load into workers whose responses are followed."""

    def __init__(
        self,
        workload: Workload,
        context: RunContext,
        *,
        recovery: Recovery,
        service: Service,
        sole_writer: SoleWriter | None,
        client_type: type,
        bugs: Bugs,
        stop: trio.Event,
    ) -> None:
        """`stop` ends the load after one of `bugs`, or if a client cannot perform some operation."""
        self.recovery: Final = recovery
        self.rate_limits: Final = RateLimits(lambda: bool(context.fault_stats.faults))
        self.spare_writes: Final = SpareWrites(workload)
        self.early_answers: Final[dict[str, bool]] = {}
        """See `Loaded`."""
        self._first_successes = FirstSuccesses(
            context.progress.worked, partial(_is_predicted, context)
        )
        self._accesses, self._context = workload.accesses, context
        self._service, self._sole_writer = service, sole_writer
        self._describe, self._bugs, self._stop = partial(raised_by, client_type), bugs, stop

    def worker(self, client: Client, *, is_final: bool = False) -> Worker:
        """Return a worker for the load, or for the final reads."""
        send, stats = self.probing_worker(client), self._context.fault_stats

        async def perform(request: Request) -> Response:
            called = trio.current_time()
            if not stats.faults:
                self.early_answers.setdefault(client.node.name, False)
            response = await send(request)
            self._note_writer(client, request, response, called)
            self.spare_writes.follow(request, response)
            if not is_final and (bug := self._bugs.after(client, request.f, response)):
                self._end_run(bug, Kind.MISTAKE)
            self._note_first_success(client, request, response, is_final=is_final)
            is_write = self._accesses.of(request.f, request.value) is Access.WRITE
            is_ok, is_early = isinstance(response, Ok), not stats.faults
            self._service.note(
                client.node.number, is_write=is_write, is_ok=is_ok, is_early=is_early
            )
            if is_early and (is_ok or client.refusals):
                self.early_answers[client.node.name] = True
            return response

        return perform

    def probing_worker(self, client: Client) -> Worker:
        """Return a worker that only the checks of rate limits and of the recovery follow."""
        send = self.rate_limits.following(client)

        async def perform(request: Request) -> Response:
            response = await send(request)
            self.recovery.errors[request.client] = client.last_error
            return response

        return perform

    def end_load(self) -> None:
        """End the run if an operation has never worked, and the final reads cannot be trusted."""
        self._give_up(self._first_successes.after_load(self._accesses.is_read))

    def _note_writer(
        self, client: Client, request: Request, response: Response, called: float
    ) -> None:
        if self._sole_writer is None:
            return
        if self._accesses.has_only_read(request.f, request.value, response):
            return
        if self._accesses.of(request.f, request.value) is Access.WRITE:
            writer = response.node if isinstance(response, Ok) else None
            now = trio.current_time()
            self._sole_writer.note_write(client.node.name, writer=writer, called=called, now=now)

    def _note_first_success(
        self, client: Client, request: Request, response: Response, *, is_final: bool
    ) -> None:
        """End the run early if the client cannot perform some kind of operation."""
        first, now = self._first_successes, trio.current_time()
        first.add(
            request.f,
            response,
            client.last_error,
            now=now,
            has_faults=bool(self._context.fault_stats.faults),
            describe=self._describe,
        )
        if not is_final:
            self._give_up(first.hopeless(now))
        elif not client.defects and (problem := first.misread(request.f, now)):
            client.defects.append(problem)  # this ends the final reads

    def _give_up(self, problem: str | None) -> None:
        if problem:
            advice = "Check the client's method, or give the system more time to start"
            self._end_run(f"{problem}. {advice}", Kind.NO_SUCCESS)

    def _end_run(self, problem: str, kind: Kind) -> None:
        remarks = self._context.remarks
        if not remarks.problem:
            remarks.problem, remarks.problem_kind = problem, kind
            self._stop.set()


def _is_predicted(context: RunContext, f: str) -> bool:
    """Return whether the user's model has the latest error of an operation too."""
    workload = context.test.own_workload
    if not has_own_operations(workload):
        return False
    history = context.history()
    failed = [each for each in history.operations if each.f == f and each.error]
    predictions = predictions_of(workload, history, None)
    return bool(predictions and failed and predictions.refuses_alike(failed[-1]))
