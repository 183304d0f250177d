"""Maelstrom nodes with one of Maelstrom's workloads, as the system `maelstrom-test:PROGRAM`."""

import re
import shlex
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, Self

import msgspec
import trio

from gong.checker import find_model
from gong.findings import Finding, Kind as FindingKind, Level
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.log_findings import scan_logs
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.choices import SWARM
from gong.harness.faults.fault import Kind, Need
from gong.harness.faults.obstacle import advised
from gong.harness.faults.plan import Plan
from gong.harness.faults.when import standing_plan
from gong.harness.files.message_journal import JOURNAL, Journal, Traffic
from gong.harness.files.watching import watching_files
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.terminal import echo
from gong.harness.formatting.text import visible
from gong.harness.maelstrom.clients import Reactions
from gong.harness.maelstrom.diagram import write_message_diagram
from gong.harness.maelstrom.episodes import BASIC, PARTITIONS, left_out, plan_faults
from gong.harness.maelstrom.options import as_options, as_settings
from gong.harness.maelstrom.protocol.adapter import Program
from gong.harness.maelstrom.protocol.network import Wiring
from gong.harness.maelstrom.protocol.workloads import WORKLOADS, registers_for
from gong.harness.maelstrom.repertoire import FOR_MAELSTROM
from gong.harness.maelstrom.running import Running
from gong.harness.planning.options import PartialOptions, RunOptions, validate
from gong.harness.run.checks.coverage import why_faults_proved_nothing
from gong.harness.run.checks.findings import EndedRun, findings, hints
from gong.harness.run.factories.adapter import Adapted
from gong.harness.run.factories.configuration import (
    refuse_isolation,
    settings_of,
    with_defaults,
    with_guarantee,
)
from gong.harness.run.result import RunResult
from gong.harness.run.system_under_test import RunContext, SystemUnderTest
from gong.harness.run.user_tests.definition import Test
from gong.harness.streams import stream
from gong.history.analysis import counts

_OWN_RANGES: Final = ("nodes", "rate", "keys")
"""Maelstrom allows more nodes and keys than `gong run`, and the rate 0."""
_REQUESTS_MIN: Final = 50
"""With fewer requests, the rate can be far from its mean by chance."""
_TRACEBACK: Final = re.compile(
    rb"Traceback \(most recent|Exception in thread|panicked at|terminated with exception"
)
"""How Python, Java, Rust and Ruby report an exception that ends only one thread or task."""
_SEARCHED_BYTES: Final = 1 << 20
_BATCH_S: Final = 0.1
"""The lines that a node logs within this time are shown together."""


class _Seen(msgspec.Struct, frozen=True, kw_only=True):
    """What the checks need to know about the nodes' messages."""

    mismatch: str | None = None
    crash: str | None = None
    """See `Reactions` for both."""
    overflows: int = 0
    availability: float | None = None
    """The share of operations that must succeed."""
    messages: Traffic = msgspec.field(default_factory=Traffic)

    @classmethod
    def of(cls, run: EndedRun) -> Self:
        """A run whose process has died has seen nothing."""
        with as_input_error(msgspec.ValidationError, where=str(run.directory.observations)):
            return msgspec.convert(run.observed.system or {}, cls)


class Exercise(Adapted):
    """The nodes of one test, with Maelstrom's defaults, its rhythm of faults and its requirements."""

    def __init__(self, test: Test) -> None:
        with as_input_error(ValueError, where="--system"):
            self._command = shlex.split(str(test.system).partition(":")[2])
        if not self._command:
            raise InputError(
                "the run does not name its program; if an earlier version of `gong maelstrom test` "
                "made it, use the command under `replay` in its result.json"
            )
        super().__init__(test, Program(self._command))
        self.checks = (self._implements_workload, self._requirements, self._hints)
        self.varied_faults = (SWARM,)  # `configure` leaves out the rest, and says why
        self.repertoire = FOR_MAELSTROM
        self._reactions = Reactions()
        self._availability: float | None = None
        self._overflows = 0

    def configure(self, given: PartialOptions) -> RunOptions:
        """Derive Maelstrom's settings from the options."""
        validate(given, without_range=_OWN_RANGES)
        if self.test.own_workload or given.get("hosts"):
            raise InputError("a Maelstrom test runs one of Maelstrom's workloads, and only locally")
        if missing := self.adapter.missing():
            raise InputError(missing)
        settings = as_settings(self._command, given, settings_of(RunOptions.of(given)))
        if "keys" not in given and settings.workload == "lin-kv":
            settings = msgspec.structs.replace(settings, key_count=registers_for(settings))
        chosen = as_options(settings) | {"fault_interval_s": given.get("fault_interval_s")}
        chosen["write_once_keys"] = None
        chosen["consistency"] = chosen["consistency"] or given.get("consistency")
        options = with_defaults(given | chosen, {}, without_range=_OWN_RANGES)
        refuse_isolation(options)
        if options.mixes_faults and not options.drawn_faults:
            names = dict.fromkeys((*options.faults, *(f"-{name}" for name in left_out(settings))))
            options = replace(options, faults=tuple(names))
        workload = WORKLOADS[settings.workload](settings).workload
        return with_guarantee(options, find_model(workload.model))

    def apply(self, options: RunOptions) -> None:
        """Create the nodes' program and its network for the settings that the options have."""
        settings = as_settings(self._command, options.as_partial(), settings_of(options))
        if options.mixes_faults:
            reasons = left_out(settings).items()
            self.left_out = {n: why for n, why in reasons if why and f"-{n}" in options.faults}
        self.settings = settings
        self._binding = WORKLOADS[settings.workload](settings)
        self._journal = Journal(
            log_sent=_log if settings.log_net_send else None,
            log_received=_log if settings.log_net_recv else None,
        )
        wiring = Wiring(
            names=settings.nodes,
            latency_s=settings.latency_ms / 1000,
            distribution=settings.latency_distribution,
            journal=self._journal,
        )
        self.adapter = self._program = Program(self._command, wiring)

    def plan(self, options: RunOptions, kinds: Mapping[str, Kind]) -> Plan | None:
        """Plan named faults in Maelstrom's rhythm, which is too slow for a varied run."""
        if options.mixes_faults or (options.vary and options.nodes > 2):
            return None
        standing = standing_plan([kinds[name] for name in options.named_faults], options.seed)
        return (*standing, *plan_faults(self.settings, stream(options.seed, "plan"), kinds))

    def node_names(self, options: RunOptions) -> Sequence[str]:
        """Return the names that the settings give."""
        return self.settings.nodes

    def header(self, options: RunOptions) -> Mapping[str, Any]:
        """Return the model and the settings."""
        model, settings = self._binding.workload.model, msgspec.to_builtins(self.settings)
        return {"model": model, "nodes": options.nodes, "maelstrom": settings}

    @asynccontextmanager
    async def open(self, context: RunContext) -> AsyncIterator[SystemUnderTest]:
        """Also store the messages, and show the nodes' logs if the settings ask for that."""
        may_exit = Need.KILL in context.needs or Need.DISK in context.needs
        self._reactions = Reactions(expects_exits=may_exit)
        self._availability = self.settings.availability
        if self._availability is None and not (may_exit or context.options.mixes_faults):
            self._availability = self._binding.availability
        logs = context.directory.path / "logs"
        with self._journal.storing(context.directory.path / JOURNAL):
            async with super().open(context) as running, trio.open_nursery() as showing:
                for name in self.settings.nodes if self.settings.log_stderr else ():
                    showing.start_soon(_follow, logs / f"{name}.log")
                try:
                    yield running
                finally:
                    self._overflows = self._program.messages.overflows
                showing.cancel_scope.cancel()

    def _running(self, cluster: SystemCluster, context: RunContext) -> SystemUnderTest:
        return Running(
            cluster,
            context,
            settings=self.settings,
            binding=self._binding,
            messages=self._program.messages,
            reactions=self._reactions,
        )

    def observed(self) -> object:
        """Return the nodes' reactions, and the counts of messages."""
        seen = _Seen(
            mismatch=self._reactions.mismatch(),
            crash=self._reactions.crash,
            overflows=self._overflows,
            availability=self._availability,
            messages=self._journal.traffic,
        )
        return msgspec.to_builtins(seen)

    def _implements_workload(self, run: EndedRun) -> Iterator[Finding]:
        """The history says nothing about nodes that were written for another workload."""
        settings, observed, seen = self.settings, run.observed, _Seen.of(run)
        if evidence := seen.mismatch:
            # The last lines of a node that has exited usually say which request it did not expect.
            exits = [each.text for each in observed.ends.last_words.exits]
            reason = (
                f"the node does not implement the workload {settings.workload}: {evidence}. If it "
                "was written for another workload, pass that one with -w."
            )
            yield Finding(
                Level.MEANINGLESS, "\n  ".join((reason, *exits[:1])), kind=FindingKind.MISTAKE
            )
        if run.is_violated and (dropped := seen.overflows):
            yield Finding(
                Level.MEANINGLESS,
                f"gong dropped {count_of(dropped, 'message')} because the nodes sent messages "
                "faster than they could be delivered; lower --rate or --node-count",
                kind=FindingKind.NOT_CHECKED,
            )
        if not settings.rate and observed.problem is None and not observed.ends.unexpected_ends:
            reason = "the nodes ran without errors, but --rate 0 leaves no operations to check"
            yield Finding(Level.MEANINGLESS, reason, kind=FindingKind.TOO_QUIET)

    def _requirements(self, run: EndedRun) -> Iterator[Finding]:
        """Enough operations must succeed, and a fault that waits for something must happen."""
        tally, observed = counts(run.timeline.timings), run.observed
        required = _Seen.of(run).availability
        is_cut_short = observed.problem or observed.ends.unexpected_ends
        if required is not None and tally.ok < required * tally.total and not is_cut_short:
            yield Finding(
                Level.FAILURE,
                f"unavailable: {tally.ok:,} of {count_of(tally.total, 'operation')} succeeded, but "
                f"{'all' if required == 1 else f'{required * 100:g}%'} must succeed",
                kind=FindingKind.UNAVAILABLE,
            )
        # Maelstrom's own faults may find no traffic, and so may those that a search puts in their place.
        excused = (*BASIC, *PARTITIONS, *run.options.drawn_faults)
        if aimed := tuple(n for n in run.options.named_faults if n not in excused):
            why = why_faults_proved_nothing(replace(run.options, faults=aimed), observed.faults)
            why = why and advised(why, run.more_time)
            yield from findings(Level.INCONCLUSIVE, [why], kind=FindingKind.TOO_QUIET)

    def _hints(self, run: EndedRun) -> Iterator[Finding]:
        """Point at the usual causes of a disappointing result."""
        observed, sent, rate = run.observed, len(run.history.operations), self.settings.rate
        if crash := _Seen.of(run).crash:
            advice = "if the node was written for another workload, pass that one with -w"
            yield from hints([f"{crash}; {advice}"])
        load_s = observed.load.load_s
        is_slow = rate * load_s >= _REQUESTS_MIN and sent < rate * load_s / 2
        if is_slow and not run.options.vary:
            text = (
                f"the clients sent only {sent / load_s:,.0f} of {rate:g} requests per "
                "second, because they waited for responses or for the CPU"
            )
            yield from hints([text])
        # A node that survived an exception usually explains a missing response. `check_logs` quotes
        # most of them, but not a traceback that the node has wrapped in a line of its own.
        logs = (run.directory.path / "logs" / f"{node}.log" for node in self.settings.nodes)
        unquoted = (log for log in logs if log.name not in observed.ends.last_words.lines)
        log = next(filter(_has_traceback, unquoted), None)
        if log and not observed.ends.unexpected_ends and not scan_logs(log.parent):
            text = f"{log.stem} logged an exception: {excerpt(log)}"
            yield from hints([text], ["failed", "undecided"])

    def complete(self, run: EndedRun, result: RunResult) -> RunResult:
        """Add the counts of messages and the availability."""
        follow_ups = self._binding.follow_ups  # Maelstrom does not count these as operations
        seen = _Seen.of(run)
        messages = seen.messages.statistics(
            sum(o.f not in follow_ups for o in run.history.operations)
        )
        share = result.ok / result.operations if result.operations else None
        details = {
            "messages": messages,
            "availability": {"ok_fraction": share, "required": seen.availability},
        }
        result = msgspec.structs.replace(result, details=result.details | details)
        if share is not None:
            servers = messages["servers"]
            figures = {
                "messages": f"{servers['per_operation']:,.2f} per operation between servers "
                f"({count_of(servers['sent'], 'message')}), "
                f"{messages['all']['per_operation']:,.2f} including clients",
                "availability": f"{int(share * 10_000) / 100:g}% of the operations succeeded",
            }
            result = msgspec.structs.replace(result, system_figures=figures)
        return result

    def write_files(self, run: EndedRun, result: RunResult) -> None:
        """Write the diagram of messages."""
        if result.outcome != "passed" or not run.options.vary:  # a search discards those runs
            write_message_diagram(run.directory, run.history, self.settings, result)


def _has_traceback(log: Path) -> bool:
    with suppress(FileNotFoundError), log.open("rb") as file:  # the node may not have started
        return bool(_TRACEBACK.search(file.read(_SEARCHED_BYTES)))
    return False


def _log(line: str) -> None:
    echo(line, err=True)


async def _follow(path: Path) -> None:
    """Show each line that is appended to a node's log, until cancelled."""
    shown = 0

    def show_new_lines() -> None:
        nonlocal shown
        with suppress(FileNotFoundError), path.open("rb") as file:  # the node may not have started
            file.seek(shown)
            lines, newline, _ = file.read().rpartition(b"\n")
            shown += len(lines + newline)
            for line in lines.decode(errors="replace").splitlines():
                _log(f"{path.stem} {visible(line)}")

    try:
        with watching_files(path.parent) as watch:
            while True:
                show_new_lines()
                await watch.wait()
                await trio.sleep(_BATCH_S)
    finally:
        show_new_lines()
