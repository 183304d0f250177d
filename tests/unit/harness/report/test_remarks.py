"""Crashes, skipped faults, warnings and notes appear wherever the verdict does."""

import json
import shlex
from dataclasses import replace
from xml.etree.ElementTree import fromstring

import pytest
import trio

from gong.findings import Finding
from gong.harness.cluster.clocks.offsets import UNHANDLED_CALLS
from gong.harness.cluster.log_excerpt import LastWords, excerpt
from gong.harness.diagnosis.failure import locate_failure
from gong.harness.errors import InputError
from gong.harness.faults import KINDS
from gong.harness.faults.interface import FaultStats
from gong.harness.planning.options import validate
from gong.harness.report import write_run_report
from gong.harness.run.checks.logs import log_findings
from gong.harness.run.display import show_progress, showing_phase
from gong.harness.run.job import Job
from gong.harness.run.observations import Progress
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.suite.definition import SuiteFile, define
from gong.harness.suite.execution import execute
from gong.harness.suite.formats import as_text
from gong.harness.suite.store import open_suite
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load
from tests.support.harness.ended_runs import (
    DEAD,
    OPTIONS,
    STALE,
    judged,
    observed,
)
from tests.support.harness.prepared import result_of_run, summary_of

CRASH = "n1 exited unexpectedly with status 2: n1.log says:\n    panic: bad page"


async def suite_of(out, *results):
    remaining = iter(results)

    async def perform(job, folder):
        return RunResult.of(next(remaining))

    definition = define(SuiteFile(repeat=len(results), seeds=(1,)), {})
    with open_suite(out, definition, resumes=False) as suite:
        await execute(suite, [Job()], perform, jobs=1, on_run=lambda run: None)
    return suite


async def displays(out, result):
    suite = await suite_of(out, result)
    return {
        "terminal": summary_of(result),
        "report": write_run_report(out / "latest").read_text().partition('class="figures"')[0],
        "suite": as_text(suite.result),
        "junit": "".join(fromstring((suite.path / "junit.xml").read_text()).itertext()),
        **{name: (suite.path / name).read_text() for name in ("summary.md", "result.json")},
    }


@pytest.mark.parametrize("last_read", ["v2", STALE])
async def test_skipped_faults_warnings_and_notes_are_shown_with_any_verdict(tmp_path, last_read):
    skipped = {"power-cut": "install FUSE", "disk-full": "install FUSE"}
    found = [Finding.hint("beware <i>\x1b"), Finding.note("7 lost writes")]
    result = judged(tmp_path, last_read=last_read, faults_skipped=skipped, findings=found)
    assert result["faults_skipped"] == skipped
    shown = await displays(tmp_path, result)
    for place, text in shown.items():
        for part in ("power-cut, disk-full: install FUSE", "beware", "7 lost writes"):
            assert part in text, place
        assert "\x1b" not in text
    assert "beware &lt;i&gt;" in shown["report"]


@pytest.mark.medium
@pytest.mark.parametrize("other", [{}, {"last_read": STALE}, {"stuck": "down"}, {"problem": "x"}])
async def test_no_other_finding_hides_a_crash(tmp_path, other):
    other = other | {"last_words": LastWords(lines={"n1.log": {"panic: bad page"}})}
    result = judged(tmp_path, log="panic: bad page\n", unexpected_ends=[CRASH], **other)
    assert CRASH in result["failures"]
    assert summary_of(result).count("    panic: bad page") == 1  # the fingerprint also names it
    for place, text in (await displays(tmp_path, result)).items():
        assert "panic: bad page" in text, place


@pytest.mark.parametrize(("node", "quotes"), [("n1", 1), ("n2", 2)])
def test_the_log_of_a_node_that_did_not_start_is_quoted_once(tmp_path, node, quotes):
    words = LastWords()
    first, second = (words.quote(n, f"from {n}\n    panic: bad page") for n in (node, "n1"))
    problem, crash = (
        f"{node} did not start: {first}",
        f"n1 exited unexpectedly with status 2: {second}",
    )
    shown = summary_of(judged(tmp_path, problem=problem, unexpected_ends=[crash], last_words=words))
    assert shown.count("panic: bad page") == quotes
    assert "n1 exited unexpectedly with status 2" in shown


@pytest.mark.parametrize("has_exited", [True, False])
def test_a_failure_is_located_by_its_quotes_whatever_its_wording(tmp_path, has_exited):
    words, run = LastWords(), tmp_path / "latest"
    exits = {"unexpected_ends": [words.quote("n1", "panic: bad page")], "last_words": words}
    seen = exits if has_exited else {"log_patterns": ["bad p"]}
    result = judged(tmp_path, log="panic: bad page\n", **seen) | {"reason": "reworded"}
    (run / "log-times.jsonl").write_text('{"log": "n1.log", "time": 15, "size": 99}\n')
    assert locate_failure(run, load(run / "history.jsonl"), result).time == 15
    assert {*RunResult.of(result).findings}, "a search keeps findings in sets"


async def test_a_suite_counts_the_runs_with_similar_doubts(tmp_path):
    warnings = [[], ["kill missed once"], ["kill missed 3 times"]]
    suite = await suite_of(tmp_path, *({"outcome": "undecided", "warnings": w} for w in warnings))
    assert "doubt (2 of 3 runs, first with seed 2): kill missed once\n\n" in as_text(suite.result)


async def test_a_cell_has_tested_a_fault_if_any_of_its_runs_has(tmp_path):
    skipped = [{"kill": "no time", "lag": "no time"}, {"pause": "no time", "lag": "no time"}]
    runs = [{"outcome": "passed", "faults_skipped": each} for each in skipped]
    suite = await suite_of(tmp_path, *runs, {"outcome": "undecided"})
    assert [remark.text for remark in suite.result.cells[0].remarks] == ["lag: no time"]


def test_a_line_that_only_mentions_a_panic_is_a_note_unless_the_adapter_forbids_it(tmp_path):
    result = judged(tmp_path, log="panic: bad page\n")
    assert result["outcome"] == "passed"
    assert "n1.log has a panic at line 1:\n    panic: bad page" in result["notes"]
    result = judged(tmp_path, log="panic: bad page\n", log_patterns=["bad p"])
    assert (result["outcome"], result["warnings"]) == ("failed", [])
    assert RunResult.of(result).anomaly == "log pattern"


@pytest.mark.parametrize(
    ("log", "kind"),
    [
        ("WARNING: DATA RACE\nWrite at 0x00c000012345 by goroutine 7:\n", "sanitizer report"),
        ("==7==ERROR: LeakSanitizer: detected memory leaks\n", "sanitizer report"),
        ("db: log.c:7: append: Assertion `n > 0' failed.\n", "crash"),
        ("http: panic serving 127.0.0.1:7: runtime error: index out of range\n", "crash"),
        ("http: panic serving 127.0.0.1:7: write: broken pipe\n", None),
        ('Traceback (most recent call last):\n  File "a.py", line 1\nOSError: no file\n', None),
    ],
)
def test_a_defect_in_a_log_fails_the_run_until_it_is_accepted(tmp_path, log, kind):
    result = judged(tmp_path, log=log)
    assert (RunResult.of(result).anomaly, result["warnings"]) == (kind, [])
    if kind:
        assert f"--known-failure {shlex.quote(kind)}" in summary_of(result)
        accepting = replace(OPTIONS, known_failure=kind)
        assert judged(tmp_path, log=log, options=accepting)["outcome"] == "passed"


def test_the_page_of_a_run_says_how_many_keys_have_violations(tmp_path):
    run = RunDirectory.create(replace(OPTIONS, out=tmp_path))
    with Recorder(run.history, iter(range(99)).__next__, header={"model": "kv"}) as recorder:
        for key, read in ("a", None), ("b", 1), ("c", None):
            recorder.ok(recorder.invoke(0, "put", 1, key=key), 1)
            recorder.ok(recorder.invoke(0, "get", key=key), read)
    run.write_result(RunResult.of(result_of_run(OPTIONS, run, observed())[0]))
    assert "2 of 3 keys" in write_run_report(run.path).read_text()


def test_a_known_failure_of_several_nodes_is_listed_once():
    known = [{"declaration": "crash", "anomaly": "crash", "text": node} for node in ("n1", "n2")]
    assert summary_of({"outcome": "passed", "known_failures": known}).count("  known  ") == 1


@pytest.mark.parametrize(
    ("last_lines", "outcome"),
    [
        ("AttributeError[n3] applied 71\n[n3] applied 72: no attribute 'stats'\n", "failed"),
        ("[n3] applied 70KeyError\n[n3] applied 71: 'stats'\n", "failed"),
        ("ConnectionResetError[n3] applied 71\n[n3] applied 72: reset\n", "passed"),
        ("    raise KeyError\n[n3] has started\n", "passed"),  # a kill has cut it off
    ],
)
def test_other_threads_may_write_into_the_report_of_a_dead_thread(tmp_path, last_lines, outcome):
    log = 'Exception in thread T-4:\nTraceback (most recent call last):\n  File "a.py", line 1\n'
    assert judged(tmp_path, log=log + last_lines)["outcome"] == outcome


def test_a_sanitizer_report_fails_the_run_while_the_server_stops_too(tmp_path):
    log = "==7==ERROR: LeakSanitizer: detected memory leaks\n"
    assert judged(tmp_path, log=log, final_log_sizes={"n1.log": 0})["outcome"] == "failed"


@pytest.mark.parametrize("vary", [False, True])
def test_a_dead_thread_fails_any_run(tmp_path, vary):
    result = RunResult.of(judged(tmp_path, log=DEAD, options=replace(OPTIONS, vary=vary)))
    assert (result.anomaly, result.warnings) == ("dead thread", [])
    assert "A.replicate" in result.reason


@pytest.mark.parametrize(
    ("options", "seen"),
    [
        ({"vary": True, "known_failure": r"other|A\.replicate"}, {}),
        ({"vary": True}, {"final_log_sizes": {"n1.log": 0}}),
    ],
)
def test_a_dead_thread_is_a_note_if_known_or_stopping(tmp_path, options, seen):
    result = judged(tmp_path, log=DEAD, options=replace(OPTIONS, **options), **seen)
    assert result["outcome"] == "passed"
    assert any("A.replicate" in each for each in result["notes"])


def test_a_known_failure_must_be_a_regular_expression():
    with pytest.raises(InputError, match="expected a regular expression"):
        validate({"known_failure": "("})


@pytest.mark.parametrize("fault", ["disk-full", "kill-main", "membership", "upgrade", "kill"])
def test_a_thread_may_die_while_a_fault_stops_its_server_but_not_in_recovery(tmp_path, fault):
    with Recorder(tmp_path / "h.jsonl", iter(range(10, 99, 10)).__next__) as recorder:
        recorder.annotate("nemesis", KINDS[fault].name, {"starts": 1, "node": "n1"})
        recorder.annotate("nemesis", "restart", {"ends": 1})
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs/n1.log").write_text(DEAD)
    (tmp_path / "log-times.jsonl").write_text('{"log": "n1.log", "time": 15, "size": 99}\n')
    (found,) = log_findings(tmp_path / "logs", Timeline(load(tmp_path / "h.jsonl")).faults, ())
    assert found.is_dead_thread == (fault == "kill")


def test_a_failing_disk_excuses_only_its_own_node_and_only_while_it_fails(tmp_path):
    with Recorder(tmp_path / "h.jsonl", iter(range(10, 99, 10)).__next__) as recorder:
        recorder.annotate("nemesis", "disk-full", {"starts": 1, "node": "n1"})
        recorder.annotate("nemesis", "restart", {"ends": 1})
        recorder.ok(recorder.invoke(0, "get"), None)
    (tmp_path / "logs").mkdir()
    with (tmp_path / "log-times.jsonl").open("w") as times:
        for log in ("n1.log", "n2.log"):
            (tmp_path / "logs" / log).write_text("panic: 1\npanic: 2\n")
            for time, size in ((15, 9), (25, 18)):
                print(json.dumps({"log": log, "time": time, "size": size}), file=times)
    found = log_findings(tmp_path / "logs", Timeline(load(tmp_path / "h.jsonl")).faults, ())
    assert [(each.log, each.line, each.during) for each in found] == [
        ("n1.log", 1, "disk-full"),
        ("n1.log", 2, None),
        ("n2.log", 1, None),
    ]


def test_only_a_violation_under_clock_faults_names_the_calls_that_they_miss(tmp_path):
    clock = FaultStats(faults={"mine": 1}, traits={"mine": KINDS["clock-jump"]})
    assert judged(tmp_path, last_read=STALE, fault_stats=clock)["notes"] == [UNHANDLED_CALLS]
    assert judged(tmp_path, fault_stats=clock)["notes"] == []
    assert judged(tmp_path, last_read=STALE)["notes"] == []


async def test_healing_and_checking_are_separate_phases(tmp_path, autojump_clock, capsys):
    progress = Progress()
    with trio.move_on_after(2):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(show_progress, progress)
            await trio.sleep(1)
            progress.phase = "healing"
    with showing_phase("checking"):
        result = judged(tmp_path, healing_s=12.0)
    assert capsys.readouterr().err == "starting …\nhealing …\nchecking …\n"
    assert "load 0.0 s, healing and final reads 12.0 s, checking " in summary_of(result)


@pytest.mark.parametrize(
    ("names", "expected"),
    [("send poll poll list-committed-offsets assign", (3, 1)), ("insert poll peek", (1, 2))],
)
def test_a_poll_reads_a_log_but_changes_a_priority_queue(tmp_path, names, expected):
    with Recorder(tmp_path / "h.jsonl", iter(range(99)).__next__) as recorder:
        recorder.annotate("nemesis", "slow", {"starts": 1})
        for name in names.split():
            recorder.ok(recorder.invoke(0, name, 1), 1)
    (fault,) = Timeline(load(tmp_path / "h.jsonl")).coverage
    assert (fault.reads, fault.writes) == expected


def test_the_error_of_a_script_that_keeps_retrying_is_quoted_once(tmp_path):
    (log := tmp_path / "web.log").write_text("Error: no driver\nwaiting\n.\n.\n" * 60)
    assert excerpt(log).count("no driver") == 1
