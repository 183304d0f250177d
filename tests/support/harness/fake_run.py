"""Call `gong run` with a fake in place of the cluster."""

import pytest
from click.testing import CliRunner, Result

from gong.harness.cli import ExitCode
from gong.harness.cli.run import command
from gong.harness.faults.interface import FaultStats, Kill
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Observed, Progress
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.store.system import OwnReplicas
from gong.history import Recorder
from tests.support.harness.prepared import observed_with

OBSERVED = observed_with(
    fault_stats=FaultStats(faults={"kill-leader": 1}, kills=[Kill(1, "1.1", 12, 0.4)]), load_s=1.0
)


class FakeRun:
    """In place of a cluster: writes a history and says what was observed."""

    def __init__(self, *, read_finally: str = "v2", observed: Observed = OBSERVED) -> None:
        self.options: RunOptions | None = None
        self._read_finally = read_finally
        self._observed = observed

    async def __call__(
        self,
        run: PreparedRun,
        directory: RunDirectory,
        _progress: Progress,
        keep: None,
    ) -> Observed:
        options, system, plan, kinds = run.options, run.system, run.plan, run.kinds
        assert {fault.kind for fault in plan} <= set(kinds)
        assert keep is None
        assert isinstance(system, OwnReplicas) == (options.system == "gong")
        self.options = options
        directory.write_plan(plan)
        times = iter(range(1000))
        with Recorder(
            directory.history, lambda: next(times), header=system.header(options)
        ) as recorder:
            for f, value, result in (
                ("put", "v1", "v1"),
                ("get", None, "v1"),
                ("cas", ["v1", "v2"], ["v1", "v2"]),
                ("get", None, self._read_finally),
            ):
                recorder.ok(recorder.invoke(0, f, value, key="k"), result)
        return self._observed


def run(
    monkeypatch: pytest.MonkeyPatch, fake: FakeRun, *arguments: object
) -> tuple[Result, ExitCode]:
    monkeypatch.setattr("gong.harness.run.launch.run_cluster", fake)
    result = CliRunner().invoke(
        command, [*map(str, arguments)], standalone_mode=False, catch_exceptions=False
    )
    return result, ExitCode(result.return_value)
