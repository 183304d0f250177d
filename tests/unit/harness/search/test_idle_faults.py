"""What a search says about a run that is undecided because its faults had no effect."""

from dataclasses import replace

import pytest
from msgspec import structs

from gong.findings import Finding, Kind
from gong.harness.cluster.disk.notes import FILES
from gong.harness.faults import KINDS
from gong.harness.faults.interface import FaultStats
from gong.harness.planning.options import RunOptions
from gong.harness.run.display import summary
from gong.harness.run.job import Allowance
from gong.harness.run.observations import Remarks
from gong.harness.run.rows import Due, Row
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.verdicts import judge
from gong.harness.search.tally import Tally
from tests.support.harness.prepared import observed_with, prepared
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def judged(tmp_path):
    """Return the result of a run that has injected each of these faults once."""

    def result_of(*faults, effects, error=None, is_in_search=True, **options):
        counts = dict.fromkeys(faults, 1)
        stats = FaultStats(counts, effects=dict.fromkeys(faults, effects), traits=KINDS)
        stats.survey.maintained.update(options.pop("maintained", ()))
        failed, remarks = options.pop("failed_maintenance", {}), Remarks()
        for text in options.pop("unreached", ()):
            remarks.findings.append(Finding.doubt(Kind.FAULT_GAP, text, FILES))
        if error:
            stats.errors[faults[0]] = [error]
        run = prepared(RunOptions(seed=1, **{"faults": ("all",), **options}))
        run = replace(run, allowance=Allowance(is_in_search=is_in_search))
        observed = observed_with(fault_stats=stats, failed_maintenance=failed, remarks=remarks)
        observed = replace(observed, load=replace(observed.load, asked=("get", "put")))
        return judge(run, RunDirectory(scripted.path), observed)

    with ScriptedRun(tmp_path) as scripted:
        scripted.put(0)
        scripted.get(0)
        yield result_of


def search_of(*results):
    tally = Tally(first_seed=1, limit_s=60)
    for result in results:
        tally.add(result)
    return tally.result(tally.deciding_run())


def test_a_fault_without_a_target_is_untested_and_is_no_mistake(judged):
    passed, idle = judged("kill", effects=1), judged("disk-slow", effects=0)
    result = search_of(passed, passed, idle)
    assert (idle.outcome, result.outcome, result.search.undecided) == ("undecided", "passed", 1)
    assert "no verdict" not in summary(result, is_verbose=True)
    assert "disk-slow, which had no effect" in summary(result)


@pytest.mark.parametrize("step", [1, -1], ids=["before", "after"])
def test_a_fault_is_tested_if_it_had_an_effect_in_another_run(judged, step):
    passed, idle = judged("disk-slow", effects=1), judged("disk-slow", effects=0)
    printed = summary(search_of(*[passed, passed, idle][::step]))
    assert "no verdict" not in printed
    assert "no effect" not in printed


def test_a_search_whose_faults_had_no_effect_is_undecided(judged):
    result = search_of(judged("disk-slow", effects=0), judged("disk-slow", effects=0))
    assert result.outcome == "undecided"
    assert result.reason == "too quiet: disk-slow affected no disk I/O"


@pytest.mark.parametrize(
    ("fault", "given", "said"),
    [
        ("disk-slow", {"faults": ("disk-slow",)}, "disk-slow affected no disk I/O"),
        ("disk-slow", {"error": "refused"}, "disk-slow failed in every attempt"),
        ("partition-one", {"network": "proxies"}, "no partition affected any traffic"),
    ],
    ids=["named", "failing", "bypassed"],
)
def test_a_mistake_in_the_test_is_still_noted(judged, fault, given, said):
    passed = judged("kill", effects=1)
    result = search_of(passed, passed, judged(fault, effects=0, **given))
    assert result.outcome == "passed"
    assert f"note: no verdict for 1 run: too quiet: {said}" in summary(result, is_verbose=True)


def test_an_idle_fault_does_not_hide_that_a_named_one_had_no_effect(judged):
    passed = judged("kill", effects=1)
    idle = judged("disk-slow", "disk-full", effects=0, faults=("all", "disk-slow"))
    printed = summary(search_of(passed, passed, idle), is_verbose=True)
    assert "note: no verdict for 1 run: too quiet: disk-slow affected no disk I/O" in printed


def test_an_idle_fault_does_not_hide_another_reason_for_an_undecided_run(judged):
    passed, idle = judged("kill", effects=1), judged("disk-slow", effects=0)
    kind = Kind.FAULT_GAP
    missed = Finding(level="inconclusive", kind=kind, text="it never hit n2", untested="n2")
    idle = idle.with_findings([*idle.findings, missed])
    printed = summary(search_of(passed, passed, idle), is_verbose=True)
    assert "note: no verdict for 1 run" in printed


def test_the_other_gaps_of_an_undecided_run_are_left_out(judged):
    passed, idle = judged("kill", effects=1), judged("disk-slow", effects=0)
    gap = Row.missed(Due.FAULT, "snapshots", "none", "snapshots")
    printed = summary(search_of(passed, passed, structs.replace(idle, rows=[*idle.rows, gap])))
    assert "disk-slow, which had no effect" in printed
    assert "snapshots" not in printed


@pytest.mark.parametrize(("maintained", "is_noted"), [("transfer", False), ("snapshot", True)])
def test_maintenance_must_succeed_in_some_run(judged, maintained, is_noted):
    failed = judged("kill", effects=1, failed_maintenance={"transfer": "refused"})
    result = search_of(judged("kill", effects=1, maintained=[maintained]), failed)
    assert ("transfer never succeeded" in str(result.notes)) == is_noted


@pytest.mark.parametrize(
    ("declared", "is_left"), [((), True), (("gap in a fault: elsewhere",), False)]
)
def test_a_run_leaves_a_required_miss_to_its_search_unless_it_is_declared(
    judged, declared, is_left
):
    given = {"faults": ("disk-slow",), "known_failure": declared, "unreached": ["elsewhere"]}
    run = judged("disk-slow", effects=1, **given)
    assert (run.outcome, bool(run.known_failures)) == ("passed", not is_left)
    assert any(row.is_required for row in run.rows) == is_left
    alone = judged("disk-slow", effects=1, is_in_search=False, **given)
    assert alone.outcome == ("undecided" if is_left else "passed")


def test_outside_a_search_idle_faults_are_more_than_a_gap(judged):
    [reason] = judged("disk-slow", effects=0, is_in_search=False).findings_of("inconclusive")
    assert reason.text == "too quiet: disk-slow affected no disk I/O"
    assert not reason.untested
