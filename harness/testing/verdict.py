"""Give each system of a pytest test the verdict, the run directory and the report of `gong run`."""

import os
import shlex
import shutil
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, Self

import msgspec

from gong.checker import Invalid, NotLinearizable, Undecided, Verdict
from gong.findings import Kind
from gong.harness.cluster.fatal_signals import read_fatal_signals
from gong.harness.cluster.interface import System
from gong.harness.faults.injected import Injected
from gong.harness.loading.jobs import prepare
from gong.harness.loading.kinds import topology_of
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.run.checks.mistakes import find_mistake, outline_of
from gong.harness.run.factories.adapter import Adapted
from gong.harness.run.launch import FinishedRun, save
from gong.harness.run.observations import Observed, Progress, Remarks
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.references import PYTEST, UNNAMED, model_name
from gong.harness.run.verdicts import judge
from gong.harness.streams import stream
from gong.harness.testing.recording import Marks, SharedRecording
from gong.harness.timeline.load import LOOP_GAPS, OWN_PAUSES
from gong.harness.virtual.supervisor import DATE_VARIABLE, is_supervised
from gong.harness.workloads import Workload
from gong.harness.workloads.workload import Invariant
from gong.history import History, Info
from gong.history.formats.saving import save as save_history
from gong.history.pairing import NEMESIS

ASKING: Final = 10
"""The default number of clients of a load."""


class _ByHand(Adapted):
    """An adapter whose test function starts the loads and injects the faults."""

    watches_hosts = False  # the test's own calls raise an error if a host cannot do what they ask

    def __init__(self, test: Test) -> None:
        assert isinstance(test.system, System)
        # The test may look at the adapter, so it is not copied.
        super().__init__(test, test.system, topology_of(test.system))

    def configure(self, given: PartialOptions) -> RunOptions:
        return replace(super().configure(given), workload="pytest", write_once_keys=None)

    def header(self, options: RunOptions) -> Mapping[str, Any]:
        return {"model": UNNAMED}  # the loads and the calls of the test determine it


def prepare_manual(adapter: System, seed: int, out: Path, given: Mapping[str, Any]) -> PreparedRun:
    """Prepare a run that has no plan. An option that is None is not given. Raises InputError."""
    options = {name: value for name, value in given.items() if value is not None}
    options |= {"test": PYTEST, "clients": ASKING, "seed": seed, "out": out}
    options["virtual_time"] = is_supervised()
    return prepare(options, test=Test(adapter), factory=_ByHand)


@dataclass(slots=True)
class ManualRun:
    """A run whose loads and faults the test function starts."""

    prepared: PreparedRun
    context: RunContext
    recording: SharedRecording
    end: Callable[..., None] = lambda **_: None
    """Calls `RunningSystem.end`, if the servers are still running."""
    observe: Callable[[], Observed] = Observed
    """Returns the results of the phases of all loads."""
    client: object = None
    """The adapter's client that the test or a load has created last."""
    final_log_sizes: Mapping[str, int] = field(default_factory=dict)
    workload: Workload | None = None
    """The model of the test's loads, with the invariants of all of them."""
    reported: set[str] = field(default_factory=set)
    """The failures that the test has already seen as an exception."""
    finished: FinishedRun | None = None
    open_loads: int = 0
    """The number of loads whose final reads are still to come."""
    loop_gaps: Sequence[tuple[int, int]] = ()
    """The periods in which gong's loop did not run. Only the stored history has them."""
    _signals: int = 0
    """The number of fatal signals that the verdict has seen."""

    @classmethod
    def create(
        cls, prepared: PreparedRun, recording: SharedRecording, needs: Collection[object] = ()
    ) -> Self:
        """Create the run directory. `needs` says which faults the test may inject."""
        options = prepared.options
        context = RunContext(
            test=prepared.test,
            options=options,
            needs=needs,
            directory=RunDirectory.create(options, model=prepared.model),
            recorder=Marks(recording),  # each load has its own
            random=stream(options.seed, "load"),
            remarks=Remarks(),
            progress=Progress(),
        )
        return cls(prepared, context, recording)

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """The invariants of the test's loads."""
        return self.workload.invariants if self.workload else ()

    def add_workload(self, workload: Workload) -> None:
        """Check the history with this workload's invariants and model too."""
        model = workload.model or (self.workload and self.workload.model)
        invariants = tuple(dict.fromkeys((*self.invariants, *workload.invariants)))
        self.workload = replace(workload, model=model, invariants=invariants)

    def remove_data_unless_failed(self) -> None:
        """Remove the data of the nodes, which must have stopped."""
        self.context.directory.close_data()
        if self.finished is None or self.finished.outcome != "failed":
            shutil.rmtree(self.context.directory.path / "data", ignore_errors=True)

    def conclude(
        self, name: str, verdict: Verdict | None, *, has_failed: bool = False
    ) -> FinishedRun:
        """Store the run of the named test. `verdict` is that of the model, if it has one."""
        self.end(probes=not has_failed)
        history = self._store_history()
        observed = self._observed(has_failed=has_failed)
        # Each fault was asked for by name. Without a load, none can interrupt a request.
        options = replace(self.context.options, faults=tuple(observed.faults.faults))
        known = [*options.known_failures, *self.recording.known_failures]
        options = replace(options, known_failure=tuple(known))
        options = options if self.workload else replace(options, clients=0)
        # An invariant may rely on the final reads, which a failed test may not have reached.
        test = replace(self.prepared.test, workload=None if has_failed else self.workload)
        if verdict is None and not (test.own_workload and test.own_workload.model is None):
            verdict = Undecided("gong did not check the history", doubt=Kind.NOT_CHECKED)
        run, directory = replace(self.prepared, test=test, options=options), self.context.directory
        self._signals = self._count_signals()
        result = judge(run, directory, observed, history=history, by_model=verdict)
        replay = shlex.join(["pytest", name, f"--gong-seed={options.seed}"])
        if day := os.environ.get(DATE_VARIABLE):
            replay += f" --gong-date={day}"
        self.finished = save(
            directory, msgspec.structs.replace(result, replay=replay), run.secrets, keeps_data=True
        )
        return self.finished

    def _observed(self, *, has_failed: bool) -> Observed:
        found, remarks = self.observe(), copy(self.context.remarks)
        exits, stuck = found.ends.unexpected_ends, found.healing.stuck
        if not has_failed:  # the test has caught those exceptions, and so expects them
            exits = [each for each in exits if each not in self.reported]
            stuck = None if stuck in self.reported else stuck
        elif not (exits or stuck or remarks.problem):
            remarks.problem = "the test function failed"
        return replace(
            found,
            start=replace(found.start, client=outline_of(self.client)),
            faults=Injected.of(self.context.fault_stats),
            healing=replace(found.healing, stuck=stuck),
            ends=replace(found.ends, unexpected_ends=exits, final_log_sizes=self.final_log_sizes),
            remarks=remarks,
        )

    def has_crashed_since_verdict(self) -> bool:
        """Return whether a process has died of a signal while the system was being stopped."""
        return self.finished is not None and self._count_signals() > self._signals

    def _count_signals(self) -> int:
        return len([*read_fatal_signals(self.context.directory.path / "logs")])

    def mistake(self, verdict: Verdict | None) -> str | None:
        """Describe a mistake in the test that makes the verdict worthless, if there is one."""
        history, client = self.recording.history, outline_of(self.client)
        is_violated = isinstance(verdict, NotLinearizable | Invalid)
        return find_mistake(
            history,
            client,
            self.workload and self.workload.model,
            self.invariants,
            is_violated=is_violated,
        )

    def _store_history(self) -> History:
        recording, path = self.recording, self.context.directory.history
        history = recording.history
        named = {
            "model": model_name(recording.model) or UNNAMED,
            "consistency": recording.consistency,
            "seed": self.context.options.seed,
            "nodes": self.context.options.nodes,
        }
        history = replace(history, header={**history.header, **named})
        if gaps := self.loop_gaps:
            mark = Info(
                time=time.perf_counter_ns(),
                process=NEMESIS,
                f=OWN_PAUSES,
                value={LOOP_GAPS: [*gaps]},
            )
            history = replace(history, annotations=[*history.annotations, mark])
        try:
            save_history(path, history)
        except TypeError, ValueError:  # JSON cannot represent every Python value
            shown = [
                msgspec.structs.replace(
                    o, key=repr(o.key), value=repr(o.value), output=repr(o.output)
                )
                for o in history.operations
            ]
            header = {"model": UNNAMED, "nodes": named["nodes"]}
            save_history(path, replace(history, operations=shown, header=header))
            self.context.remarks.note("The history shows Python values by their repr.")
        return history
