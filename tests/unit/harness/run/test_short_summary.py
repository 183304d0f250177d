"""The result of a run fits on one screen, and a pass still says what it did not test."""

from dataclasses import replace

import pytest
from msgspec import structs

from gong.findings import Finding
from gong.harness.formatting.plurals import duration
from gong.harness.loading.jobs import prepare
from gong.harness.run.display import summary
from gong.harness.run.result import Layout, RunResult, Violation
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.client_errors import ErrorGroup
from gong.harness.timeline.coverage import Coverage

ROW = Coverage(
    fault="kill",
    nodes=("n1",),
    start_s=1,
    seconds=1,
    hit_leader=None,
    leader_changed=None,
    reads=0,
    writes=0,
)
BUSY = {
    "run": "runs/x",
    "replay": "gong run --replay runs/x",
    "faults": {f"kill:role{n}": 2 for n in range(20)},
    "coverage": [ROW] * 40,
    "errors": [ErrorGroup(pattern="", message="refused", label="refused", count=1, fail=1, info=0)]
    * 20,
    "faults_skipped": {"power-cut": "no FUSE"},
    "notes": [
        "a log has a panic",
        "2 of 9 calls were tried.",
        *(f"Power cut {n} lost data." for n in range(20)),
    ],
    "findings": [
        Finding(level="note", kind="logged error", text="a log has a panic"),
        Finding(level="note", kind="coverage", text="2 of 9 calls were tried."),
    ],
}


def test_a_failure_has_its_explanation_first_and_its_command_last():
    result = RunResult(outcome="failed", counterexample=Violation(explanation="Stale read"), **BUSY)
    lines = (text := summary(result)).splitlines()
    assert lines[:2] == ["NOT LINEARIZABLE", "  Stale read"]
    assert lines[-1].endswith("gong run --replay runs/x")
    assert len(lines) < 15
    for shown in ("a log has a panic", "17 more notes", "kill 40"):
        assert shown in text
    for hidden in ("no FUSE", "2 of 9", "Power cut 0", "lasted", "refused", "latency"):
        assert hidden not in text
        assert hidden in summary(result, is_verbose=True)


def test_a_pass_names_its_system_and_says_in_one_line_what_it_did_not_test():
    result = RunResult(outcome="passed", tested="etcd", events={"seen": 9, "tried": 2}, **BUSY)
    lines = summary(result).splitlines()
    assert len(lines) == 8
    assert lines[1] == "  note: a log has a panic"
    assert lines[3] == "  system       etcd"
    assert lines[6] == "  not tested   power-cut and other faults; 7 of 9 events (see --verbose)"
    for text in ("not tested: power-cut: no FUSE", "2 of 9 calls were tried."):
        assert text in summary(result, is_verbose=True)


def test_a_pass_names_a_fault_for_each_reason_to_leave_faults_out():
    skipped = dict.fromkeys(["slow", "lag", "lose"], "one node") | {"power-cut": "no FUSE"}
    skipped |= {"membership": "no method", "upgrade": "one version"}
    result = RunResult(outcome="passed", run="runs/x", faults={"kill": 1}, faults_skipped=skipped)
    assert "not tested   membership, power-cut, slow and other faults" in summary(result)


def test_minor_faults_with_reasons_of_their_own_do_not_hide_important_ones():
    skipped = {"lose": "a", "duplicate": "b", "reorder": "c", "membership": "d"}
    skipped |= dict.fromkeys(["power-cut", "partition-one"], "no time")
    result = RunResult(outcome="passed", run="runs/x", faults={"kill": 1}, faults_skipped=skipped)
    assert "not tested   membership, partition-one, power-cut and other" in summary(result)


def test_a_pass_names_the_differences_from_its_compose_file():
    result = RunResult(outcome="passed", run="runs/x", differences=["A instead of a", "ignored: b"])
    assert "  differences  A instead of a; ignored: b" in summary(result).splitlines()


def test_a_pass_with_named_faults_mentions_the_others():
    text = summary(RunResult(outcome="passed", run="runs/x", faults={"kill": 1}))
    assert "not tested   other kinds of fault" in text


def test_a_failure_fits_on_the_screen_with_its_likeliest_fault(monkeypatch):
    faults = [f"  - kill on n{n} {'and so on ' * 20}" for n in range(6)]
    explanation = "\n".join(["Stale read", "  1. put", "Faults active at that time:", *faults])
    result = RunResult(outcome="failed", counterexample=Violation(explanation=explanation), **BUSY)
    result = structs.replace(result, layout=Layout(fault_lines=7))
    assert "kill on n5" in summary(result)
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")
    text = summary(result)
    assert len(text.splitlines()) < 24
    for shown in ("1. put", "kill on n0", "other faults, which the report lists", "a panic"):
        assert shown in text


def test_a_terminal_gets_whole_words_and_an_unbroken_command(monkeypatch):
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "24")
    text = summary(RunResult(outcome="failed", **BUSY))
    assert "a log has a\n    panic" in text
    assert text.endswith(BUSY["replay"])


def test_an_undecided_run_shows_the_most_common_errors():
    assert summary(RunResult(outcome="undecided", reason="too quiet", **BUSY)).count("refused") == 3


@pytest.mark.parametrize(
    ("test", "name"),
    [
        ("a/shop_test.py:test", "shop_test"),
        ("my shop.py:race", "my-shop-race"),
        ("<unnamed>", "test_a_run_is_named_after_its_test"),
    ],
)
def test_a_run_is_named_after_its_test(tmp_path, test, name):
    options = replace(prepare({"out": tmp_path}).options, workload="custom", test=test)
    assert RunDirectory.create(options).path.name.startswith(f"{name}-2")


def test_durations_have_a_unit_instead_of_an_exponent():
    texts = [duration(each) for each in (0, 3.54e-5, 0.9999, 2.5, 3600)]
    assert texts == ["0 s", "35.4 µs", "1 s", "2.5 s", "3,600 s"]
