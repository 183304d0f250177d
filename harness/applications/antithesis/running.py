"""The phases of a run of test templates.

    start ── setup_complete ── first_ ── drivers and anytime_, with faults ── heal ── eventually_
                                                                                  or finally_

The result of an operation has the command's exit status and the end of its output. Its outcome is
unknown if a fault, or the start of an eventually_ command, has killed it.
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from math import inf
from pathlib import Path
from typing import Final

import trio

from gong.findings import Kind as FindingKind
from gong.harness.applications.antithesis.commands import Command, Kind, drivers_among, of_kind
from gong.harness.applications.antithesis.load import Pace, load_of, request_for
from gong.harness.applications.antithesis.stack import TemplateStack, quiet_requests
from gong.harness.applications.run.early_end import FailureWatch, ending_at_failure
from gong.harness.applications.run.start import start_stack
from gong.harness.applications.run.unused_roles import with_unused_roles
from gong.harness.cluster import assertions
from gong.harness.cluster.in_image import OUTPUT
from gong.harness.cluster.log_findings import OF_COMMANDS
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.concurrency.waiting import notify
from gong.harness.containers.execution import Completed, NotRunning
from gong.harness.faults.interface import ClientBarrier
from gong.harness.files.watching import watching_files
from gong.harness.run.observations import Probed, Unserved
from gong.harness.run.phases.adapter_end import collect_ends
from gong.harness.run.phases.adapter_healing import node_down, wait_healthy
from gong.harness.run.phases.cluster_run import ClusterRun
from gong.harness.run.phases.load import play_load
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.streams import stream
from gong.harness.workloads import Request
from gong.harness.workloads.steering import Steering
from gong.history import Ok, Response
from gong.node.runtime.nursery import bare_errors

KILLED_BY_FAULT: Final = "killed with its container"
KILLED_BY_GONG: Final = "gong killed it"
TIMED_OUT: Final = f"{KILLED_BY_GONG} at its time limit"
_OUTPUT_MAX: Final = 2000
"""The history has so many characters of a command's output, and the log has all."""
_PROBES_MAX, _PROBE_PAUSE_S = 3, 10.0
_UNREAD: Final = assertions.output_file(Path("/dev/shm/probe.log"), 0)  # noqa: S108
"""The file for the assertions of a probe, which may follow a command that has destroyed the data."""
_SETUP_POLL_S: Final = 0.5


def launch_of(call_time: float | None) -> str:
    """Return the `Assertion.launch` of a command. No two invocations have the same time."""
    return f"command-{call_time}"


@dataclass(frozen=True, slots=True)
class _OpenBarrier:
    """A `ClientBarrier` for drivers, which `Pace` has already started when a fault begins."""

    steering: Steering

    async def gather(self, size: int, *, timeout_s: float) -> None:
        """Return at once, because the running drivers would end during a wait."""


class TemplateRun(ClusterRun):
    """The containers of one run, and the commands in them."""

    def __init__(self, cluster: SystemCluster, context: RunContext, topology: Topology) -> None:
        super().__init__(cluster, context)
        self._topology = topology
        assert isinstance(cluster.system, TemplateStack)
        self._stack = cluster.system
        assert context.test.own_workload is not None
        self._workload = context.test.own_workload
        names = context.options.commands
        self._commands = [each for each in self._stack.commands if each.name in names]
        self._random = stream(context.options.seed, "commands")
        self._numbers = {place.name: place.number for place in cluster.places}
        self._process_of = [*range(context.options.clients + 1)]
        self._new_processes = count(len(self._process_of))
        self._serials = count(1)
        self._running: dict[int, trio.CancelScope] = {}
        self._pace = Pace(stream(context.options.seed, "cues"), self.control.gate.steering)
        self.cues = self._pace
        self._is_prepared = self._have_all_completed = True
        self._has_driver_finished = self._is_abrupt = False
        self._worked: set[str] = set()
        self._ending = ""
        """The eventually_ or finally_ command that has run."""

    @property
    def barrier(self) -> ClientBarrier:
        """A barrier that never closes."""
        return _OpenBarrier(self.control.gate.steering)

    async def start(self) -> None:
        """Start all containers; raises StartError."""
        await start_stack(self.cluster, self._stack, self.context)

    async def wait_ready(self) -> str | None:
        """Wait for `setup_complete`, and run the first_ command."""
        context = self.context
        context.progress.phase = "waiting for setup_complete"
        limit_s = self._stack.start_timeout_s
        with trio.move_on_after(limit_s) as waiting:
            while not assertions.is_set_up(context.directory.path):
                if down := node_down(self.cluster):
                    return "; ".join(self.cluster.unexpected_ends) or down
                await trio.sleep(_SETUP_POLL_S)
        if waiting.cancelled_caught:
            return (
                f"no container reported setup_complete within {limit_s:.0f} s; call it through an "
                "SDK in an entry point, or write its event to $ANTITHESIS_OUTPUT_DIR/sdk.jsonl. A "
                "test command cannot do that, because commands start only afterwards"
            )
        for command in of_kind(self._commands, Kind.FIRST):
            context.progress.phase = f"running {command.name}"
            self._is_prepared = await self._run_alone(command)
        return None

    async def load(self) -> None:
        """Run the drivers and the anytime_ commands."""
        context, options = self.context, self.context.options
        if self._is_prepared:
            context.progress.count(is_ok=True, is_unknown=False)  # faults wait for a success
            # A singleton may end within moments, so it waits for the first fault.
            delay_s = options.time_limit_s / 3 if options.faults else 0
            load = load_of(
                self._commands,
                self._pace,
                drivers=options.clients,
                rate=options.rate or inf,
                delay_s=delay_s,
            )
            workers = [partial(self._perform, client) for client in range(options.clients + 1)]
            workload, control = self._workload, self.control
            watch = FailureWatch(self.cluster, context, workload)
            async with (
                self._granting_quiet_periods(),
                ending_at_failure(watch, context, control.stop),
            ):
                await play_load(
                    workload, load, workers, context, control, recovery=None, paces=False
                )
            # `check_commands` says which of them never succeeded.
            self.results.loaded = replace(self.results.loaded, asked=())
        if options.faults:
            await self.control.stop.wait()

    def stop_loading(self) -> None:
        """Kill the running commands if the run ends with an eventually_ command alone.

        They may go on if no driver has finished yet, because the run would then be undecided.
        """
        super().stop_loading()
        endings = [each.kind for each in of_kind(self._commands, Kind.EVENTUALLY, Kind.FINALLY)]
        self._is_abrupt = endings == [Kind.EVENTUALLY] and self._has_driver_finished
        wait_s = 0 if self._is_abrupt else self._stack.operation_timeout_s
        for scope in self._running.values():
            scope.relative_deadline = wait_s

    async def wait_serving(self) -> str | None:
        """Wait until every container is healthy."""
        return await wait_healthy(self.cluster, self.context, self._topology, self._workload)

    async def read_finally(self) -> str | None:
        """Run one last command, which may destroy what another one would check."""
        self.cluster.check_alive()
        endings = of_kind(self._commands, Kind.EVENTUALLY)
        if self._have_all_completed:
            endings = of_kind(self._commands, Kind.FINALLY) or endings
        if endings and self._is_prepared:
            self._ending = endings[0].name
            await self._run_alone(endings[0])
        return None

    async def probe_recovery(self) -> None:
        """Run each driver that has worked once more. A singleton must not run twice."""
        began = trio.current_time()
        if not self.context.fault_stats.faults or node_down(self.cluster):
            return
        self.results.healed = replace(self.results.healed, probed=Probed())
        for command in of_kind(self._commands, Kind.PARALLEL, Kind.SERIAL):
            errors: list[str] = []
            nodes = [n for n in command.nodes if not self.cluster.has_finished(self._numbers[n])]
            while nodes and command.name in self._worked and len(errors) < _PROBES_MAX:
                await trio.sleep(len(errors) * _PROBE_PAUSE_S)
                if not (error := await self._try_again(command, self._random.choice(nodes))):
                    break
                errors.append(error)
            if len(errors) < _PROBES_MAX:
                continue
            # The last command may destroy the system, so that a failure after it proves nothing.
            after = f", perhaps because {self._ending} had run before" if self._ending else ""
            unserved = Unserved(
                "untested" if self._ending else "broken",
                command.name,
                "",
                len(errors),
                errors[-1] + after,
                trio.current_time() - began,
            )
            self.results.healed = replace(
                self.results.healed, unserved=(*self.results.healed.unserved, unserved)
            )

    def end(self) -> None:
        """Collect the unexpected exits, and the roles to which no container has connected."""
        remarks = self.context.remarks
        ends = collect_ends(self.cluster, self._topology, remarks)
        self.results.ends = with_unused_roles(ends, self.cluster, self._stack, remarks)

    async def _try_again(self, command: Command, node: str) -> str:
        """Run a command without a record of it or of its assertions. Describe its failure, if any."""
        try:
            with trio.move_on_after(self._stack.operation_timeout_s):
                status = (await self._execute(command, node, _UNREAD)).status
                return "" if status == 0 else f"a command that {ending_of(status)}"
        except NotRunning:
            return f"the container {node} not running"
        return f"a command that was {TIMED_OUT}"

    async def _run_alone(self, command: Command) -> bool:
        """Run a command while no fault is active, and return whether it has succeeded."""
        request, limit_s = request_for(command, self._random), self._stack.operation_timeout_s
        response = await self.control.counted(partial(self._perform, 0, limit_s=limit_s))(request)
        if not isinstance(response, Ok):
            if str(response.error).startswith(TIMED_OUT):
                self.context.remarks.problem_kind = FindingKind.HUNG_RUN
            self.context.remarks.add_problems(
                [f"{command.name} did not finish: {response.error}. {remedy_for(response.error)}"]
            )
            return False
        return isinstance(response.value, dict) and response.value["status"] == 0

    async def _perform(self, client: int, request: Request, *, limit_s: float = inf) -> Response:
        """Run a command in the container that the request's key names, and record it."""
        recorder, node, began = self.context.recorder, request.key, trio.current_time()
        [command] = (each for each in self._commands if each.name == request.f)
        call = recorder.invoke(self._process_of[client], request.f, node=node)
        reports = assertions.output_file(OUTPUT / f"{node}.log", launch_of(call.time))
        try:
            with trio.move_on_after(limit_s) as self._running[client]:
                completed = await self._execute(command, node, reports)
        except NotRunning:
            return recorder.fail(call, error=f"the container {node} was not running")
        finally:
            scope = self._running.pop(client)
        if scope.cancelled_caught:
            how = KILLED_BY_GONG if self._is_abrupt and limit_s == inf else TIMED_OUT
            problem = f"{how} after {trio.current_time() - began:.0f} s"
        elif completed.was_interrupted or not self.cluster.is_up(self._numbers[node]):
            problem = KILLED_BY_FAULT  # after `terminate`, it may also have exited with an error
        else:
            self._has_driver_finished |= command in drivers_among(self._commands)
            if completed.status == 0:
                self._worked.add(command.name)
            self._pace.durations_s.append(trio.current_time() - began)
            output = completed.output.decode(errors="replace")[-_OUTPUT_MAX:]
            return recorder.ok(call, {"status": completed.status, "output": output})
        self._have_all_completed = False
        self._process_of[client] = next(self._new_processes)
        return recorder.info(call, error=problem)

    async def _execute(self, command: Command, node: str, reports: Path) -> Completed:
        """Run the command, and copy its output to the log of the container's commands."""
        log = self.cluster.logs / f"{node}{OF_COMMANDS}"
        variables = {assertions.VARIABLE: str(reports)}
        prefix = f"[{next(self._serials)}] ".encode()  # it tells concurrent commands apart
        with (
            self._stack.containers[node].start([command.path], env=variables) as running,
            log.open("ab", buffering=0) as file,
        ):

            def write(lines: Sequence[bytes]) -> None:
                file.write(b"".join(prefix + line + b"\n" for line in lines))

            write([f"{command.name} has started".encode()])
            completed = await running.follow(write)
            write([f"{command.name} {ending_of(completed.status)}".encode()])
            return completed

    @asynccontextmanager
    async def _granting_quiet_periods(self) -> AsyncIterator[None]:
        """Suspend the faults whenever a container has run $ANTITHESIS_STOP_FAULTS."""
        cues, requests = self.cues, quiet_requests(self.cluster.logs)

        async def grant() -> None:
            with watching_files(requests.parent) as watch, requests.open(errors="replace") as lines:
                while True:
                    for line in lines:
                        with suppress(ValueError):  # the program has refused such a request
                            until = trio.current_time() + float(line)
                            cues.quiet_until = max(cues.quiet_until, until)
                            self.context.recorder.annotate("nemesis", "quiet", float(line))
                    notify()
                    await watch.wait()

        with bare_errors():
            async with trio.open_nursery() as granting:
                granting.start_soon(grant)
                yield
                granting.cancel_scope.cancel()


def remedy_for(error: object) -> str:
    """Say what lets a command finish that has ended with this error."""
    if str(error).startswith(KILLED_BY_GONG):
        return (
            "A command must exit by itself; its output is in the run's logs. If it needs longer, "
            "raise `operation_timeout_s` in gong.template_test"
        )
    return (
        "Leave out the faults that kill its container, and keep the container running, as with "
        "`sleep infinity`"
    )


def ending_of(status: int | None) -> str:
    """Say how a command has ended."""
    if status is None:
        return f"was {KILLED_BY_FAULT}"
    return f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
