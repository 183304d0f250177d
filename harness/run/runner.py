"""Perform a test run against a cluster of real processes.

    start ── wait until ready ── load, faults ── heal ── wait until serving ── final reads ── probe ── stop

With `--fail-fast`, an alarm of the streaming checker skips the remaining phases. The servers are
then killed with the faults still in place, so that nothing rewrites their data or logs.

The history is written as the run proceeds. This module only reports what it did and observed;
`gong.harness.run.verdicts` stores that and decides the verdict.
"""

import signal
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from math import inf
from traceback import format_exception
from typing import Any, Final

import trio

from gong.findings import Kind
from gong.harness.cluster.disk.mount import DiskError
from gong.harness.cluster.hosts.shell import HostError
from gong.harness.cluster.interface import System
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.concurrency.own_pauses import (
    counting_pauses,
    loop_gaps,
    skipped_s,
    skipping_pauses,
)
from gong.harness.concurrency.waiting import move_on_when, until
from gong.harness.errors import Mistake, StartError, UserCodeError
from gong.harness.faults import Target
from gong.harness.faults.aimed import confined_needs
from gong.harness.faults.coverage.housekeeping import Survey
from gong.harness.faults.drills.drill import take_over
from gong.harness.faults.execution.progress import PATIENCE_S, TRIAL_BOUND_S, ProgressWait
from gong.harness.faults.execution.schedule import Schedule
from gong.harness.faults.execution.trials import Trials
from gong.harness.faults.injected import Injected
from gong.harness.faults.interface import BOUND_DEFAULT_S, ProgressLimits
from gong.harness.faults.plan import Plan
from gong.harness.faults.selection import never_injected
from gong.harness.faults.traits import Need
from gong.harness.files.log_times import timing_logs
from gong.harness.planning.episodes.plans import FAILOVER_S
from gong.harness.run.checks.mistakes import kind_of_problem
from gong.harness.run.facts import declared_facts, why_facts_are_unused
from gong.harness.run.job import Allowance
from gong.harness.run.observations import DRAINING, Observed, Progress, Remarks
from gong.harness.run.phases.blocked_loop import interrupting_hangs
from gong.harness.run.phases.fail_fast import Watch, open_watch
from gong.harness.run.phases.testbed import Testbed, open_testbed
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored.changes import follow_branches, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.system_under_test import NodePlace, RunContext
from gong.harness.streams import stream
from gong.harness.timeline.load import LOAD_ENDS, LOOP_GAPS, OWN_PAUSES
from gong.harness.user_code import blaming_methods
from gong.harness.workloads import LoadError
from gong.history import Recorder
from gong.node.runtime.nursery import bare_errors

type Keep = Callable[[Observed, Sequence[NodePlace]], Awaitable[None]]
"""A function that is awaited after the last phase. The cluster stays up until it returns or a signal arrives."""

_PROBLEMS: Final = (DiskError, HostError, LoadError, UserCodeError)
"""The errors that end a run as undecided."""
_FIRST_SUCCESS_S: Final = 15.0
"""The least time for which a varied run waits for its first success. It may have drawn a time limit
that is shorter than the first election."""
_KEPT: Final = "kept"
_PROBING: Final = "checking recovery"


async def run_cluster(
    run: PreparedRun, directory: RunDirectory, progress: Progress, keep: Keep | None = None
) -> Observed:
    """Perform all phases of a run, but do not check the history.

    SIGINT, SIGTERM and SIGHUP end the run early. All processes have ended when this returns.
    """
    options, stats, remarks = run.options, progress.fault_stats, Remarks()
    opened: list[_Run] = []
    for points in stats.points:
        points.remember(options.already_tried)
    stats.survey = _new_survey(run)
    if options.handover:
        take_over(options.handover, stats)
    directory.write_plan(_faults_of(run, directory))
    header = _header_of(run)
    if why := why_facts_are_unused(run.system, options):
        remarks.note(f"The declared facts are not used: {why}.")
    waits_for_quiet = run.system.topology.waits_for_quiet(run.test.own_workload)

    def is_idle() -> bool:
        """Return whether the run only waits. Healing may take long if a pause outlasts a lease."""
        is_slow = waits_for_quiet or stats.backoff_s > 0
        return progress.phase == DRAINING or (is_slow and progress.phase == "healing")

    def note_signal(number: int) -> None:
        if progress.phase != _KEPT:
            remarks.problem = f"interrupted by {signal.Signals(number).name}"
            remarks.signal = number

    async with until_signal(note_signal):
        with (
            timing_logs(directory.path / "logs", time.monotonic_ns, is_idle),
            Recorder(
                directory.history, time.monotonic_ns, header=header, keep_events=waits_for_quiet
            ) as recorder,
        ):
            context = RunContext(
                test=run.test,
                options=options,
                needs={need for fault in run.plan for need in run.kinds[fault.kind].needs},
                confined=confined_needs([run.kinds[fault.kind] for fault in run.plan]),
                directory=directory,
                recorder=recorder,
                random=stream(options.seed, "load"),
                remarks=remarks,
                progress=progress,
            )
            # A search's lower limit is for CPU time, and would not suit a busy machine here.
            limit_s = options.busy_limit_s or Allowance().busy_s
            async with (
                interrupting_hangs(limit_s, run.allowance, remarks),
                open_watch(options, directory.history, header, progress.streaming) as watch,
            ):
                await _open_and_run(run, context, watch, keep, opened.append)
    if opened:
        return opened[0].observed()
    return Observed(remarks=remarks, system=run.system.observed())


def _new_survey(run: PreparedRun) -> Survey:
    """Tell the run's drills, if it has any, how much they may write and what they may call."""
    has_drill = any(Need.REQUESTS in kind.needs for kind in run.kinds.values())
    declared = run.system.declared() if has_drill else None
    maintenance = declared.maintenance if declared else ()
    return Survey(writes_max=run.options.drill_writes, maintenance=maintenance)


def _header_of(run: PreparedRun) -> dict[str, Any]:
    """Return the fields that describe the run in its history."""
    options = run.options
    header = {
        "workload": options.workload,
        "seed": options.seed,
        "system": options.system,
        "clients": options.clients,
        "concurrency": options.clients + 1,
        "nemesis": list(options.faults),
        **run.system.header(options),
    }
    if options.virtual_time:
        header["virtual_time"] = True
    if options.consistency:
        header["consistency"] = options.consistency
    if why_facts_are_unused(run.system, options) is None:
        header |= declared_facts(options).header
    return header


def _faults_of(run: PreparedRun, directory: RunDirectory) -> Plan:
    """Return the faults to inject. A shrunk run is set up for its original plan, but has fewer."""
    fewer = read_changes(directory.path).faults
    return run.plan if fewer is None else fewer


async def _open_and_run(
    prepared: PreparedRun,
    context: RunContext,
    watch: Watch,
    keep: Keep | None,
    on_open: Callable[[_Run], None],
) -> None:
    try:
        owner = prepared.system.topology.terms.system
        with blaming_methods(System, owner, Mistake, _PROBLEMS), bare_errors(*_PROBLEMS):
            async with open_testbed(prepared.system, context) as testbed:
                run = _Run(prepared, testbed, context, watch, keeps=keep is not None)
                on_open(run)
                try:
                    await run.perform()
                    if keep is not None:
                        context.progress.phase = _KEPT
                        await keep(run.observed(), testbed.tested.places())
                finally:
                    run.halt_after_alarm()
    except _PROBLEMS as error:
        context.remarks.problem = _message_of(error)
        if context.remarks.problem_kind is Kind.CUT_SHORT:  # a watchdog may have named it
            context.remarks.problem_kind = kind_of_problem(error)


def _message_of(error: Exception) -> str:
    """Return a message that is not empty, because the checks would take that for no problem."""
    return str(error) or f"the run ended with a {type(error).__name__} that has no message"


def _progress_limits(run: PreparedRun, system: System) -> ProgressLimits | None:
    """Return what the drills may expect of a majority."""
    promised_s, topology = run.options.progress_within_s, run.system.topology
    if not promised_s and Kind.NO_PROGRESS in run.system.known_doubts:
        return None
    return ProgressLimits(
        spare_nodes=topology.spare_nodes(run.options.nodes),
        margin_s=system.operation_timeout_s + 2 * PATIENCE_S,
        bound_s=promised_s or BOUND_DEFAULT_S,
        unpromised_s=0.0 if promised_s else TRIAL_BOUND_S - BOUND_DEFAULT_S,
        recovery_s=max(topology.heal_limits(system).serving_s, system.settle_s),
    )


def _schedule_of(
    run: PreparedRun, testbed: Testbed, context: RunContext, target: Target
) -> tuple[Schedule, Trials | None]:
    """Return what injects the faults. A search has no trials, and so keeps its timetable."""
    options, shown, plan = context.options, context.progress, _faults_of(run, context.directory)
    has_bound = options.progress_within_s or options.max_unavailable_s
    progress = ProgressWait(
        lambda: shown.writes,
        promised_s=options.progress_within_s,
        timeout_s=run.system.operation_timeout_s,
        spare_nodes=run.system.topology.spare_nodes,
        trial_bound_s=target.failover_bound_s if has_bound else TRIAL_BOUND_S,
        extends_load=options.extends_load,
    )
    named, trials = options.named_faults, None
    if not options.vary:
        trials = Trials(
            target, plan, progress, required=named, kinds=run.kinds, note_wait=shown.note_wait
        )
    schedule = Schedule(
        target,
        plan,
        required=named,
        kinds=run.kinds,
        writes=lambda: shown.writes,
        store=context.directory.write_plan,
        progress=progress,
        successes=(lambda: shown.ok) if options.limits_downtime else None,
        cues=testbed.tested.cues,
        calls=testbed.calls if options.fault_order == "repeated outage" else None,
        trials=trials,
    )
    return schedule, trials


class _Run:
    """The phases of one run against one system."""

    def __init__(
        self, run: PreparedRun, testbed: Testbed, context: RunContext, watch: Watch, *, keeps: bool
    ) -> None:
        self._plan = run.plan
        self._kinds = run.kinds
        self._changes = read_changes(context.directory.path)
        self._watch = watch
        self._keeps = keeps
        self._startup_s = 0.0
        self._topology = run.system.topology
        self._testbed = testbed
        tested = testbed.tested
        self._tested = tested
        self._context = context
        self._options = context.options
        self._remarks, self._system = context.remarks, run.system
        self._load_s = self._load_ended = self._healing_s = 0.0
        self._stuck: str | None = None
        self._failed_restarts: list[str] = []
        self._skipped: dict[str, str] = {}
        self._progress = context.progress
        self._true_time = ExitStack()
        """It is open during the load."""
        target = Target(
            cluster=tested.cluster,
            recorder=context.recorder,
            barrier=tested.barrier,
            clients=context.options.clients,
            interval_s=0.0,  # the plan gives the lengths
            random=stream(context.options.seed, "faults"),
            fault_stats=context.fault_stats,
            processes=context.options.nodes,
            disks=testbed.disks,
            clocks=testbed.clocks,
            maintenance=context.options.maintenance,
            left_out=[name.removeprefix("-") for name in context.options.exclusions],
            is_varied=context.options.vary,
            at_full_minutes=context.options.fault_order == "full minutes",
            secrets=run.secrets,
            failover_bound_s=context.options.progress_within_s
            or max(BOUND_DEFAULT_S, context.options.max_unavailable_s or 0),
            # A search looks for the bugs of nodes that are catching up.
            rejoin_max_s=0 if context.options.vary else tested.cluster.system.start_timeout_s,
            progress_limits=_progress_limits(run, tested.cluster.system),
        )
        self._schedule, self._trials = _schedule_of(run, testbed, context, target)

    async def perform(self) -> None:
        """Go through all phases, and then record what is known only at the end."""
        try:
            async with trio.open_nursery() as branching:
                branching.start_soon(follow_branches, self._changes, self._schedule.redraw)
                with skipping_pauses():
                    await self._all_phases()
                branching.cancel_scope.cancel()
        finally:
            if gaps := loop_gaps():
                self._context.recorder.annotate("nemesis", OWN_PAUSES, {LOOP_GAPS: gaps})
        self._watch.end()
        self._tested.end()
        if not (self._remarks.problem or self._watch.alarm or self._progress.early_failure):
            self._skipped = never_injected(
                self._kinds, self._context.fault_stats, has_success=self._progress.ok > 0
            )

    def observed(self) -> Observed:
        """Return the results of all phases, as far as they have come."""
        found, progress = self._tested.observed(), self._progress
        exits = [*self._failed_restarts, *found.ends.unexpected_ends]
        sizes = self._testbed.final_log_sizes
        return replace(
            found,
            load=replace(found.load, load_s=self._load_s, early_failure=progress.early_failure),
            faults=Injected.of(progress.fault_stats, self._skipped),
            healing=replace(found.healing, healing_s=self._healing_s, stuck=self._stuck),
            ends=replace(found.ends, unexpected_ends=exits, final_log_sizes=sizes),
            streaming=progress.streaming,
            remarks=self._remarks,
            system=self._system.observed(),
        )

    async def _all_phases(self) -> None:
        """Start the system, run the workload with faults, heal, and perform the final reads."""
        began, is_healed = trio.current_time(), False
        try:
            problem = await self._testbed.start()
            self._startup_s = self._topology.restart_guess_s(trio.current_time() - began)
        except StartError as error:
            self._remarks.problem = _message_of(error)
            self._remarks.problem_kind = kind_of_problem(error)
            return
        async with self._tested.watched():
            self._remarks.problem = problem or await self._tested.wait_ready()
            if self._remarks.problem is None:
                await self._load_with_faults()
                await self._watch.catch_up()
            if self._remarks.problem is None and self._watch.alarm is None:
                with self._watch.until_alarm():
                    self._stuck = await self._heal_and_read()
                    await self._watch.catch_up()
                is_healed = True
        if is_healed:  # by now no request is in flight, so none can see what the probes write
            if not (self._remarks.problem or self._stuck or self._watch.alarm):
                self._progress.phase = _PROBING
                await self._tested.probe_recovery()
            self._healing_s = trio.current_time() + skipped_s() - self._load_ended

    def halt_after_alarm(self) -> None:
        """Kill the servers if there was an alarm. No fault may be running any more."""
        if self._watch.alarm is not None:
            self._tested.halt()

    async def _load_with_faults(self) -> None:
        await self._testbed.sync_disks()
        if not self._options.virtual_time:
            # The first traceback imports a large module, which would delay the first failover.
            format_exception(Exception())
        self._true_time.enter_context(counting_pauses())
        self._progress.phase = "loading"
        self._progress.started_at = trio.current_time()
        try:
            async with trio.open_nursery() as loading:
                loading.start_soon(self._load, loading.cancel_scope)
                with self._watch.until_alarm():
                    await self._inject_until(await self._time_to_end())
                if self._watch.alarm is not None:
                    loading.cancel_scope.cancel()
                    if not self._keeps:
                        self.halt_after_alarm()  # closing the clients can take a second
        finally:
            self._stop_loading()

    async def _inject_until(self, end: float) -> None:
        """Inject the faults, and stop the load at `end`, at a failure, or when `Changes` say."""
        overtime_s = self._changes.overtime_s
        first_success = end - self._options.time_limit_s
        early_end = first_success + (self._changes.load_s or inf)
        all_injected = trio.Event()
        async with trio.open_nursery() as injecting:
            injecting.start_soon(self._inject_faults, end + overtime_s, all_injected)
            with move_on_when(lambda: self._progress.early_failure):
                with trio.move_on_at(min(end, early_end)):
                    if self._options.trials:
                        await all_injected.wait()
                        await self._load_after_trials()
                    else:
                        await trio.sleep_forever()
                if self._options.extends_load and self._trials:
                    with trio.move_on_at(early_end):
                        await self._trials.wait_results(all_injected)
                if overtime_s:
                    with trio.move_on_after(overtime_s):
                        await all_injected.wait()
            self._stop_loading()  # undoing the last fault counts as healing
            if early_end <= trio.current_time() or early_end < end or self._progress.early_failure:
                await self._schedule.end_early()
                injecting.cancel_scope.cancel()

    async def _load_after_trials(self) -> None:
        """Give the node that has restarted last some writes to lose. A drill has sent its own."""
        if Need.REQUESTS not in self._context.needs:
            await trio.sleep(2 * FAILOVER_S)

    def _stop_loading(self) -> None:
        """Send no more requests. Those in flight may finish, or their outcomes would be unknown."""
        if self._progress.phase == "loading":
            self._progress.phase = "healing"
            self._tested.stop_loading()
            self._true_time.close()
            self._context.recorder.annotate("nemesis", LOAD_ENDS)
            now = trio.current_time()
            self._load_s, self._load_ended = now - self._progress.started_at, now + skipped_s()

    async def _load(self, loading: trio.CancelScope) -> None:
        await self._tested.load()
        if self._remarks.problem is not None or not self._plan:  # nothing is left to wait for
            loading.cancel()
        elif self._progress.phase == "loading":
            seconds = trio.current_time() - self._progress.started_at
            self._remarks.hint(
                f"the load ended after {seconds:.1f} s, so later faults hit an idle system"
            )

    async def _time_to_end(self) -> float:
        """Wait for the first successful response, and return the time at which the load ends.

        The time limit counts from that response, because faults on an idle system prove nothing. If
        no request succeeds within the time limit, the load ends at once.
        """
        limit_s = self._options.time_limit_s
        wait_s = max(limit_s, _FIRST_SUCCESS_S) if self._options.vary else limit_s
        with trio.move_on_after(wait_s):
            await until(lambda: self._progress.ok)
            return trio.current_time() + limit_s
        return trio.current_time()

    async def _inject_faults(self, end: float, done: trio.Event) -> None:
        """Carry out the plan. A node that cannot be restarted ends it."""
        try:
            with bare_errors(StartError):
                await self._schedule.run(end, startup_s=self._startup_s)
        except StartError as error:
            self._failed_restarts.append(str(error))
        done.set()

    async def _heal_and_read(self) -> str | None:
        """Heal, wait until the system serves, and do the final reads. Return any problem."""
        try:
            await self._schedule.heal()
        except StartError as error:
            return str(error)
        self._context.recorder.annotate("nemesis", "heal")
        stuck = await self._tested.wait_serving()
        if stuck is None:
            self._progress.phase = "final reads"
            stuck = await self._tested.read_finally()
        return stuck
