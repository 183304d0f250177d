"""A bug in the judging of a run loses no failure, causes no pass, and is stored with the run."""

from dataclasses import replace

import pytest

from gong.findings import Kind
from gong.harness.cli import ExitCode
from gong.harness.overview.scan import scan
from gong.harness.run.launch import save
from gong.harness.run.observations import FinalReads
from gong.harness.run.stored import observations
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.verdicts import judge, judge_again
from gong.history import load
from tests.support.harness.ended_runs import CAS, GET, OPTIONS, PUT, STALE, observed, write
from tests.support.harness.prepared import prepared

pytestmark = pytest.mark.slow

VERDICTS = "gong.harness.run.verdicts"
BEFORE_CONCLUSION = [
    "gong.harness.run.checks.history.doubts_about",
    "gong.harness.run.checks.history.find_mistake",
    "gong.harness.run.checks.final_reads.losses_in",
    f"{VERDICTS}.Timeline",
    f"{VERDICTS}.KnownFailures.accept_violation",
    f"{VERDICTS}.check_judged",
    f"{VERDICTS}.evidence_of",
    f"{VERDICTS}.KnownFailures.conclusion",
]
OF_VIOLATION = [
    "gong.harness.timeline.fault_context.with_damage",
    "gong.harness.timeline.fault_context.faults_in_words",
    f"{VERDICTS}.request_story",
    f"{VERDICTS}.with_violated_keys",
    f"{VERDICTS}.errors_behind",
    "gong.harness.run.launch.store_real_shell",
]
AFTER_CONCLUSION = [
    f"{VERDICTS}.shard_summaries",
    f"{VERDICTS}.error_groups",
    f"{VERDICTS}.linearization.store",
    "gong.harness.run.launch.mask_files",
    "gong.harness.run.launch.write_run_report",
]


def finished(out, last_read="v2", *, known=(), **seen):
    options = replace(OPTIONS, out=out, known_failure=known)
    directory = RunDirectory.create(options)
    (directory.path / "data").mkdir(exist_ok=True)
    write(directory, PUT, GET, CAS, read_finally=last_read)
    reads = FinalReads(0, has_successes=True)
    return save(directory, judge(prepared(options), directory, observed(final_reads=reads, **seen)))


def assert_says_so(done, out, capsys):
    assert done.directory.read_result().as_json() == done.result
    assert Kind.INTERNAL_ERROR in [each["kind"] for each in done.result["findings"]]
    assert (done.path / "internal-errors.txt").read_text().count("Traceback") == 1
    assert "this is a bug in gong" in capsys.readouterr().err
    (row,) = scan(out).runs
    assert (row.outcome, "gong could not" in row.details) == (done.outcome, True)


@pytest.mark.parametrize(
    "step", [s for s in BEFORE_CONCLUSION if "losses" not in s] + OF_VIOLATION + AFTER_CONCLUSION
)
def test_a_violation_is_printed_and_stored(tmp_path, step, break_step, capsys):
    break_step(step)
    done = finished(tmp_path, STALE)
    assert done.code is ExitCode.NOT_VALID
    assert str(done).startswith('NOT LINEARIZABLE\n  Stale read on key "k"')
    assert_says_so(done, tmp_path, capsys)


@pytest.mark.parametrize("step", [*BEFORE_CONCLUSION, f"{VERDICTS}.check_run", f"{VERDICTS}.load"])
def test_a_run_does_not_pass_without_one_of_its_checks(tmp_path, step, break_step, capsys):
    break_step(step)
    done = finished(tmp_path)
    assert done.code is ExitCode.UNDECIDED
    assert str(done).startswith("UNDECIDED: gong could not")
    assert_says_so(done, tmp_path, capsys)


@pytest.mark.parametrize("step", AFTER_CONCLUSION)
def test_a_pass_needs_no_step_after_its_conclusion(tmp_path, step, break_step, capsys):
    break_step(step)
    done = finished(tmp_path)
    assert done.code is ExitCode.VALID
    assert_says_so(done, tmp_path, capsys)


@pytest.mark.parametrize("step", [f"{VERDICTS}.check_judged", f"{VERDICTS}.shard_summaries"])
def test_a_failure_that_no_history_shows_is_kept_too(tmp_path, step, break_step):
    break_step(step)
    done = finished(tmp_path, stuck="n1 does not serve")
    assert (done.outcome, done.result["reason"]) == ("failed", "stuck: n1 does not serve")


def test_a_declared_violation_does_not_pass_after_a_bug(tmp_path, break_step):
    assert finished(tmp_path, STALE, known=("violation",)).outcome == "passed"
    break_step("gong.harness.timeline.fault_context.with_damage")
    assert finished(tmp_path, STALE, known=("violation",)).outcome == "failed"


def test_the_violation_is_printed_without_a_summary(tmp_path, break_step):
    done = finished(tmp_path, STALE)
    break_step("gong.harness.run.display._summary")
    assert str(done).startswith('FAILED\nStale read on key "k"')


def test_judging_again_keeps_the_violation_and_changes_no_file(tmp_path, break_step):
    directory = finished(tmp_path, STALE).directory
    files = sorted(directory.path.iterdir())
    break_step(f"{VERDICTS}.Timeline")
    stored = observations.read(directory)
    result = judge_again(prepared(OPTIONS), directory, stored, load(directory.history))
    assert (result.outcome, result.anomaly) == ("failed", "stale read")
    assert sorted(directory.path.iterdir()) == files
