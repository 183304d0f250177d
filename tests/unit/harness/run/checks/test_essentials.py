"""When a fault of a run counts as one of a search's essentials."""

from dataclasses import replace

import pytest

from gong.harness.faults import KINDS
from gong.harness.faults.interface import FaultStats
from gong.harness.planning.options import RunOptions
from gong.harness.run.job import Allowance
from gong.harness.run.rows import Due, states_of
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.verdicts import judge
from tests.support.harness.prepared import observed_with, prepared
from tests.support.harness.scripted_run import ScriptedRun

pytestmark = pytest.mark.medium

CRASH = {"a crash", "a crash of the leader"}
PARTITION = {"a partition", "a partition of the leader"}


def essentials_after(path, fault, steps, effects=None):
    """`steps` has the operations and the leader, and brackets around the fault."""
    with ScriptedRun(path) as run:
        action, healing = ("kill", "restart") if "kill" in fault else ("partition", "heal")
        actions = {
            "put": lambda: run.put(1),
            "put-other": lambda: run.put(1, key="y"),
            "get": lambda: run.get(1),
            "n1-leads": lambda: run.mark("leader", node="n1"),
            "n2-leads": lambda: run.mark("leader", node="n2"),
            "[": lambda: run.mark(action, node="n1", nemesis=fault),
            "]": lambda: run.mark(healing, node="n1", nemesis=fault),
        }
        for step in steps.split():
            actions[step]()
    stats = FaultStats({fault: 1}, effects=effects or {}, traits=KINDS)
    test = prepared(RunOptions(seed=1, faults=("all",)))
    test = replace(test, allowance=Allowance(is_in_search=True))
    result = judge(test, RunDirectory(path), observed_with(fault_stats=stats))
    return {
        name for name, state in states_of(result.rows, Due.ESSENTIAL).items() if state == "passed"
    }


@pytest.mark.parametrize(
    ("fault", "steps", "tested"),
    [
        ("kill", "n1-leads put [ ] get", CRASH),
        ("kill", "n2-leads put [ ] get", {"a crash"}),
        ("kill", "put [ ] get", CRASH),
        ("kill-all", "put [ ] get", {"a restart of all nodes"}),
        ("kill-main", "put [ ] get", set()),
        ("kill", "[ put ] put get", set()),
        ("kill", "put get [ get ] put", set()),
        ("kill", "put-other [ ] put get", set()),
        ("partition-one", "[ put ] get", PARTITION),
        ("partition-one", "put [ get ] put", set()),
    ],
)
def test_a_fault_counts_if_an_earlier_write_was_read_afterwards(tmp_path, fault, steps, tested):
    assert essentials_after(tmp_path, fault, steps) == tested


def test_a_workload_without_reads_needs_only_the_fault(tmp_path):
    assert essentials_after(tmp_path, "kill", "put [ ] put") == CRASH


@pytest.mark.parametrize(("other", "tested"), [(9, set()), (0, PARTITION)])
def test_a_partition_must_meet_traffic_if_the_nodes_have_any(tmp_path, other, tested):
    effects = {"partition-one": 0, "partition-bridge": other}
    assert essentials_after(tmp_path, "partition-one", "put [ ] get", effects) == tested
