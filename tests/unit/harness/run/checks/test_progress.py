"""A majority must serve writes while the other nodes are still broken."""

from types import SimpleNamespace

import pytest
import trio
from trio.testing import MockClock

from gong import load
from gong.findings import Level
from gong.harness.faults.execution.progress import ProgressWait
from gong.harness.faults.record import HOLD, HOLD_ENDS
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.progress import check_progress
from gong.harness.run.observations import Observed
from gong.harness.run.rows import findings_of
from gong.harness.run.topology import Topology
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import MISMATCH, Recorder
from tests.support.harness.fault_schedule import Cluster, Run, fault

NODES = ("n1", "n2", "n3")
KILL = ("kill", {"node": "n1"})
CONFINED = {"declares": {"is_confined": True}}


@pytest.fixture
def findings(tmp_path):
    """Check a write per second to each node, with the faults in place from 2 s to 20 s."""

    def check(*faults, stall=range(2, 20), nodes=("n2", "n3"), f="put", promised_s=5, **header):
        path, second, waiting = tmp_path / "history.jsonl", 0, []
        path.unlink(missing_ok=True)
        with Recorder(path, lambda: second * 10**9, header={"nodes": 3} | header) as recorder:
            for second in range(25):
                for number, (name, value) in enumerate(faults, start=1):
                    if second == 2:
                        recorder.annotate("nemesis", name, value | {"starts": number})
                    if second == 20:
                        recorder.annotate("nemesis", "heal", {"ends": number})
                for _ in range(header.get("holds", 1) * ("hold" in header and second in {2, 20})):
                    recorder.annotate("nemesis", HOLD if second == 2 else HOLD_ENDS, header["hold"])
                if "other" in header:
                    recorder.ok(recorder.invoke(0, header["other"], node="n2"), 7)
                if "waiting" in header and second == 12:
                    waiting.append(recorder.invoke(1, header["waiting"], value=[1, 2], node="n3"))
                if waiting and second == header["answered_s"]:
                    recorder.fail(waiting.pop(), MISMATCH)
                for node in nodes:
                    request = recorder.invoke(0, f, value=second, node=node)
                    if second in stall:
                        recorder.fail(request, "no leader")
                    else:
                        recorder.ok(request, second)
            if "gap_s" in header:
                gap = [3 * 10**9, (3 + header["gap_s"]) * 10**9]
                recorder.annotate("nemesis", "load-ends")
                recorder.annotate("nemesis", "own-pauses", {"loop_gaps": [gap]})
        options = RunOptions(progress_within_s=promised_s)
        history = load(path)
        run = SimpleNamespace(
            test=SimpleNamespace(own_workload=None),
            history=history,
            verdict=None,
            timeline=Timeline(history),
            figures=Figures(Timeline(history)),
            observed=Observed(),
            options=options,
            nodes=NODES,
            topology=Topology(),
            more_time="wait",
        )
        found = [*findings_of(check_progress(run))]
        levels = {
            "failures": Level.FAILURE,
            "suspected": Level.SUSPECT,
            "gaps": Level.INCONCLUSIVE,
            "notes": Level.NOTE,
        }
        return SimpleNamespace(
            **{name: [f.text for f in found if f.level is level] for name, level in levels.items()}
        )

    return check


def test_a_stall_that_is_too_long_only_with_a_gap_of_gong_is_undecided(findings):
    assert findings(KILL, gap_s=4).failures
    found = findings(KILL, gap_s=14)
    assert not found.failures
    assert "The machine was too busy" in found.gaps[0]


@pytest.mark.parametrize(
    "broken",
    [
        KILL,
        ("pause", {"node": "n1"}),
        ("partition", {"node": "n1", "cut": ["n2→n1", "n3→n1"]}),
        ("mine", {"node": "n1", **CONFINED}),
    ],
)
def test_a_stall_breaks_the_promise(findings, broken):
    [failure] = findings(broken).failures
    assert failure == (
        f"no progress: no write succeeded for 18.0 s, starting at 2.0 s, although {broken[0]} on "
        "n1 left 2 of 3 nodes up and connected; the promise is 5 s"
    )


def test_an_operation_of_unknown_kind_proves_no_progress(findings):
    for f in "put", "deposit":
        found = findings(KILL, f=f, other="balance")
        assert (found.failures, found.notes) == ([], [])
        assert "reads=" in found.gaps[0]
        assert findings(KILL, f=f, other="balance", reads=["balance"]).failures


def test_a_stall_after_the_first_writes_counts_too(findings):
    assert "starting at 7.0 s" in findings(KILL, stall=range(8, 16)).failures[0]


@pytest.mark.parametrize(
    ("f", "answered_s", "is_stall"), [("cas", 21, True), ("cas", 13, False), ("get", 21, False)]
)
def test_a_mismatch_after_the_healing_does_not_hide_a_stall(findings, f, answered_s, is_stall):
    found = findings(KILL, nodes=["n2"], waiting=f, answered_s=answered_s)
    assert bool(found.failures) == is_stall


def test_a_refused_write_may_have_blocked_if_other_requests_were_served(findings):
    assert not findings(KILL, nodes=["n2"], waiting="cas", answered_s=21, other="get").failures


def test_a_stall_without_a_promise_is_a_suspected_defect(findings):
    found = findings(KILL, promised_s=None)
    assert not found.failures
    assert "no write succeeded for 18.0 s" in found.suspected[0]


def test_a_failover_within_the_bound_keeps_the_promise(findings):
    found = findings(KILL, stall=range(2, 6))
    assert not found.failures + found.suspected + found.gaps
    assert "during 1 of the 1 fault" in found.notes[0]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("faults", "options"),
    [
        ([], {}),
        ([KILL, ("pause", {"node": "n2"})], {}),
        ([KILL, ("lose", {})], {}),
        ([("reelect-leader", {"node": "n1", "cut": ["n2→n1", "n3→n1"]})], {}),
        ([("kill", {"node": "n1", "nemesis": "kill-voters"})], {}),
        ([("kill", {"node": "n1", "declares": {"is_confined": False}})], {}),
        ([KILL, ("mine", CONFINED)], {}),
        ([("disk-slow", {"node": "n1"})], {}),
        ([("partition", {"node": "n1", "cut": ["clients→n1"]})], {}),
        ([KILL], {"nodes": ["n1", "n2"]}),
        ([KILL], {"f": "get"}),
    ],
)
def test_a_majority_that_was_disturbed_or_not_asked_is_not_accused(findings, faults, options):
    found = findings(*faults, **options)
    assert not found.failures + found.suspected
    assert (found.gaps + found.notes)[0].startswith("the promise of progress was not tested")


DRILL = ("storm", {"node": "n1", "declares": {"is_confined": False}})
HELD = {"nodes": ["n2", "n3"], "grace_s": 10, "is_cut_short": False}


@pytest.mark.parametrize("holds", [1, 2, 3])
def test_a_majority_that_a_drill_has_held_breaks_the_promise(findings, holds):
    [failure] = findings(DRILL, hold=HELD, holds=holds).failures
    assert failure == (
        "no progress: no write succeeded for 18.0 s, starting at 2.0 s, although n2 and n3 were up "
        "and connected; the promise is 5 s"
    )


@pytest.mark.parametrize(
    ("faults", "options"),
    [
        ([DRILL], {"hold": HELD | {"grace_s": 15}}),
        ([DRILL], {"hold": HELD, "nodes": ["n2"]}),
        ([DRILL, ("lose", {})], {"hold": HELD}),
    ],
    ids=["within its grace", "not asked", "disturbed"],
)
def test_a_hold_proves_no_stall_by_itself(findings, faults, options):
    found = findings(*faults, **options)
    assert not found.failures + found.suspected + found.gaps


def test_a_hold_that_the_time_limit_has_ended_is_no_pass(findings):
    found = findings(DRILL, hold=HELD | {"grace_s": 15, "is_cut_short": True})
    assert not found.failures
    assert found.gaps[0].endswith("whether the system was only slow; wait")


def restarts(*plan, serves_from_s, promised_s=5, end=100):
    def writes():
        return max(trio.current_time(), serves_from_s)

    async def perform():
        wait = ProgressWait(
            writes, promised_s=promised_s, timeout_s=1, spare_nodes=Topology().spare_nodes
        )
        run = Run(Cluster(), *plan, writes=writes, progress=wait, bound_s=promised_s or 10)
        await run.schedule.run(end)
        return [round(time) for time, f, _ in run.events if f == "restart"]

    return trio.run(perform, clock=MockClock(autojump_threshold=0))


def test_a_fault_lasts_until_a_write_succeeds():
    assert restarts(fault("kill", 1, 1, 3), serves_from_s=4) == [4]


@pytest.mark.medium
def test_only_the_first_stall_is_waited_for():
    assert restarts(fault("kill", 1, 1, 3), fault("kill", 30, 1, 3), serves_from_s=99) == [9, 31]


def test_the_wait_ends_at_the_time_limit():
    assert restarts(fault("kill", 1, 1, 3), serves_from_s=99, end=6) == [6]


def test_only_long_faults_are_prolonged_without_a_promise():
    plan = fault("kill", 1, 1, 3), fault("kill", 5, 3, 3)
    assert restarts(*plan, serves_from_s=11, promised_s=None) == [2, 11]
