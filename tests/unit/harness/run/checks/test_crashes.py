"""A failing disk excuses a crash on its own node while it lasts, and nothing else."""

from dataclasses import replace
from itertools import count, product

import pytest

from gong.harness.applications.run.checks import _crash_of
from gong.harness.cluster.lifetimes import Lifetimes, Suspect
from gong.harness.cluster.log_excerpt import Exit
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.faults import faults_of
from gong.history import Recorder, load
from tests.support.harness.ended_runs import OPTIONS, observed
from tests.support.harness.prepared import result_of_run

S = 10**9
BEGINS, REPAIRED = 2 * S, 2.5 * S
"""The fault ends at 3 s, when its node has restarted."""
CASES = list(product([1.9, 2.2, 2.7, 3.1, 10], ["n1", "n2"], [0, 1]))
ANY_LOAD = replace(OPTIONS, faults=(), rate=0.1)


def run_with_disk_fault(out, hits, fault="full"):
    run, ticks = RunDirectory.create(replace(OPTIONS, out=out)), count(0, S)
    with Recorder(run.history, ticks.__next__, header={"model": "kv"}) as recorder:
        recorder.ok(recorder.invoke(0, "put", 1, key="k"), 1)
        start = {"node": "n1", "starts": 1, "fault": fault, "declares": {"excuses_crashes": True}}
        recorder.annotate("nemesis", "disk-full", start)
        end = {"ends": 1, "affected_operations": hits, "exits_allowed_until": int(REPAIRED)}
        recorder.annotate("nemesis", "heal-disk-full", end)
        recorder.ok(recorder.invoke(0, "get", key="k"), 1)
    return run


@pytest.mark.medium
@pytest.mark.parametrize(("at_s", "node", "hits"), CASES)
def test_a_crash_is_excused_only_while_its_disk_fails(tmp_path, at_s, node, hits):
    run, time = run_with_disk_fault(tmp_path, hits), int(at_s * S)
    is_excused = BEGINS <= time <= REPAIRED and node == "n1" and hits > 0
    (run.path / "logs").mkdir()
    (run.path / f"logs/{node}.log").touch()
    (run.path / f"logs/{node}.signals").write_text(f"{time} 11 itself helper\n")
    result, _ = result_of_run(ANY_LOAD, run, observed(asked=()))
    assert result["outcome"] == ("passed" if is_excused else "failed")

    lifetimes = Lifetimes(exits=[(-11, 0, time)])
    restarted = Suspect(
        name=node, role=node, lifetimes=lifetimes, is_silent=False, last_words="", serves=True
    )
    assert (_crash_of(restarted, faults_of(load(run.history))) is None) == is_excused


@pytest.mark.parametrize(
    ("fault", "hits", "status", "outcome"),
    [
        ("write-error", 1, 3, "passed"),
        ("write-error", 0, 3, "failed"),
        ("write-error", 0, -9, "passed"),
        ("full", 0, 3, "undecided"),
    ],
)
def test_only_a_fault_with_an_effect_excuses_an_exit(tmp_path, fault, hits, status, outcome):
    run, seen = run_with_disk_fault(tmp_path, hits, fault), observed(asked=())
    seen.ends.last_words.allowed_exits.append(Exit(status, "goodbye", "n1", int(REPAIRED) + 1))
    result, _ = result_of_run(ANY_LOAD, run, seen)
    assert result["outcome"] == outcome
