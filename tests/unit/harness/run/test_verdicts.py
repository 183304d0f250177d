"""What a run concludes, and in which order the reasons count."""

from pathlib import Path
from typing import Any

import pytest

from gong.harness.cli import ExitCode
from gong.harness.faults.interface import FaultStats, Kill
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Observed
from gong.harness.run.stored.directory import RunDirectory
from gong.history import MISMATCH
from tests.support.harness.ended_runs import CAS, GET, OPTIONS, PUT, STALE, observed, write
from tests.support.harness.prepared import result_of_run


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory(tmp_path)


def conclude(
    run: RunDirectory, seen: Observed, options: RunOptions = OPTIONS
) -> tuple[str, str | None, ExitCode]:
    result, code = result_of_run(options, run, seen)
    return result["verdict"], result["reason"], code


@pytest.mark.medium
@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"stuck": "nobody serves"},
        {"problem": "interrupted by SIGINT"},
        {"unexpected_ends": ["replica-1 ended by itself"]},
        {"fault_stats": FaultStats()},
    ],
    ids=["alone", "stuck", "interrupted", "a replica ended", "too quiet"],
)
def test_a_violation_outranks_everything(run: RunDirectory, changes: dict[str, Any]) -> None:
    write(run, PUT, GET, CAS, read_finally=STALE)
    verdict = conclude(run, observed(**changes))
    assert verdict == ("not-linearizable", None, ExitCode.NOT_VALID)
    result, _ = result_of_run(OPTIONS, run, observed(**changes))
    assert result["counterexample"]["key"] == "k"
    assert result["counterexample"]["explanation"]


def test_a_replica_that_ended_by_itself_is_not_valid(run: RunDirectory) -> None:
    write(run, PUT, GET, CAS)
    seen = observed(unexpected_ends=["replica-1 ended", "replica-2 ended"])
    verdict = conclude(run, seen)
    assert verdict == ("linearizable", "replica-1 ended; replica-2 ended", ExitCode.NOT_VALID)


def test_an_aborted_run_is_undecided_regardless_of_its_history(run: RunDirectory) -> None:
    write(run, PUT, GET, CAS)
    seen = observed(
        problem="interrupted by SIGINT", stuck="x", unexpected_ends=["y"], fault_stats=FaultStats()
    )
    verdict = conclude(run, seen)
    assert verdict == ("undecided", "interrupted by SIGINT", ExitCode.UNDECIDED)


@pytest.mark.parametrize(
    ("fault_stats", "reason"),
    [
        (FaultStats(), "kill-leader was never injected"),
        (
            FaultStats({"kill-leader": 1}, [Kill(1, "2.1", 0, 0.4, "kill-leader")]),
            "no kill of the leader interrupted a request",
        ),
    ],
    ids=["no kill", "no crowd"],
)
def test_kills_that_prove_nothing_leave_the_run_undecided(
    run: RunDirectory, fault_stats: FaultStats, reason: str
) -> None:
    write(run, PUT, GET, CAS)
    verdict, why, code = conclude(run, observed(fault_stats=fault_stats))
    assert (verdict, code) == ("undecided", ExitCode.UNDECIDED)
    assert why is not None
    assert why.startswith("too quiet: ")
    assert reason in why


def test_every_nemesis_must_have_injected_a_fault(run: RunDirectory) -> None:
    write(run, PUT, GET, CAS)
    both = RunOptions(seed=1, faults=("kill-leader", "kill-all"))
    _, why, code = conclude(run, observed(), both)
    assert code is ExitCode.UNDECIDED
    assert why is not None
    assert why.startswith("too quiet: kill-all was never injected")


@pytest.mark.parametrize(
    ("missing", "operations"),
    [
        ("put", [("cas", [None, "v1"], "ok", [None, "v1"])]),
        ("cas", [("cas", ["x", "y"], "fail", "refused"), PUT]),
    ],
)
def test_every_kind_of_operation_must_have_succeeded(
    run: RunDirectory, missing: str, operations: list[tuple[str, Any, str, Any]]
) -> None:
    write(run, *operations, read_finally="v1")
    _, why, code = conclude(run, observed())
    assert code is ExitCode.UNDECIDED
    assert (why or "").startswith(f"too quiet: no {missing} succeeded, of ")


def test_no_fault_is_required_without_a_nemesis(run: RunDirectory) -> None:
    write(run, PUT, GET, CAS)
    verdict = conclude(run, observed(fault_stats=FaultStats()), RunOptions(seed=1))
    assert verdict == ("linearizable", None, ExitCode.VALID)


def test_the_figures_are_those_of_the_contract(run: RunDirectory) -> None:
    write(run, PUT, GET, CAS, ("cas", ["x", "y"], "fail", MISMATCH))
    result, _ = result_of_run(OPTIONS, run, observed(retries=7))
    assert result["run"] == str(run.path)
    assert (result["operations"], result["ok"], result["fail"], result["info"]) == (5, 5, 0, 0)
    assert (result["seconds"], result["throughput"], result["retries"]) == (0.009, 555.6, 7)
    assert result["latency_ms"] == {"p50": 1.0, "p99": 1.0, "max": 1.0}
    assert (result["faults"], result["leader_changes"]) == ({"kill-leader": 1}, 0)
    assert (result["unavailable_s"], result["longest_unavailable_s"]) == (0, 0)
    assert result["slowest_election_s"] == 0.4
    assert result["counterexample"] is None


def test_a_failed_start_proves_nothing_although_a_server_ended(run: RunDirectory) -> None:
    """Too little was asked: neither a broken promise nor a kept one was seen."""
    write(run, read_finally=None)
    seen = observed(problem="replica-2 did not start", unexpected_ends=["replica-2 ended"])
    assert conclude(run, seen) == ("undecided", "replica-2 did not start", ExitCode.UNDECIDED)


def test_a_failed_start_has_no_doubts_about_operations(run):
    run.history.write_text('{"history": 1, "model": "kv"}\n')
    result, _ = result_of_run(OPTIONS, run, observed(problem="web did not start"))
    assert [each for each in result["warnings"] if "attempted" in each] == []
