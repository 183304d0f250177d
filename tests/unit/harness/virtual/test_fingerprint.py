"""A replay that differs from its run says in what, and which files may be the cause."""

import os
from pathlib import Path

import msgspec
import pytest

from gong.harness.virtual.fingerprint import (
    Fingerprint,
    evicted_pages,
    fingerprint_of,
    how_logs_differ,
    likely_causes,
    only_logs_differ,
    what_is_known,
)
from gong.harness.virtual.supervisor import Report, environment


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    return directory


def fingerprint(directory, *programs, schedule="a"):
    report = Report(
        digest=schedule, status=0, steps=1, elapsed_ns=1, programs=[*map(str, programs)]
    )
    found = fingerprint_of(directory, report, (), was_interrupted=False, variables={})
    return msgspec.json.decode(msgspec.json.encode(found), type=Fingerprint), report


@pytest.mark.parametrize(
    ("name", "cause"),
    [
        ("notes.txt", "notes.txt appeared"),
        (os.fsdecode(b"\xff"), "\ufffd appeared"),
        ("__pycache__/api.pyc", "__pycache__ appeared"),
        ("shop/__pycache__/orders.pyc", "shop/__pycache__/orders.pyc appeared"),
        ("api.py", "api.py changed"),
        ("shop/__init__.py", "shop/__init__.py changed"),
        ("README", None),
        ("runs/second/run.json", None),
    ],
)
def test_the_changes_that_python_can_see_in_a_working_directory_are_named(tmp_path, name, cause):
    files = (
        "api.py",
        "README",
        "shop/__init__.py",
        "shop/__pycache__/a.pyc",
        "runs/first/run.json",
    )
    write(tmp_path, dict.fromkeys(files, ""))
    earlier, _ = fingerprint(tmp_path, tmp_path / "uvicorn")
    later, _ = fingerprint(write(tmp_path, {name: "new"}), tmp_path / "uvicorn")
    assert next(likely_causes(earlier, later), None) == (cause and f"{tmp_path}/{cause}")


@pytest.mark.parametrize(
    ("name", "schedule", "expected"),
    [("logs/a.log", "a", True), ("logs/a.log", "b", False), ("history.jsonl", "a", False)],
)
def test_another_schedule_or_history_is_more_than_other_logs(tmp_path, name, schedule, expected):
    earlier, _ = fingerprint(write(tmp_path, {"logs/a.log": "", "history.jsonl": ""}))
    later = fingerprint(write(tmp_path, {name: "new"}), schedule=schedule)
    assert only_logs_differ(earlier, *later) == expected


@pytest.mark.parametrize(
    ("other", "words"),
    [
        ({"b": "sum 0x10"}, "only in memory addresses; a first differs at line 1"),
        ({"b": "sum 0x11"}, "b first differs at line 1 in more than a memory address"),
        ({}, "No such file or directory"),
    ],
)
def test_addresses_do_not_hide_another_difference_in_the_logs(tmp_path, other, words):
    earlier = write(tmp_path / "1", {"a": "<A at 0x7ffff4bce050>", "b": "sum 0x10"})
    later = write(tmp_path / "2", {"a": "<A at 0x7ffff27eeb90>", **other})
    assert how_logs_differ(earlier, later, ["a", "b"]).endswith(words)


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({}, ["does not know"]),
        ({"traps_cpuid": False}, ["does not know", "rdrand"]),
        ({"traps_counter": False}, ["does not know", "CNTVCT_EL0"]),
        ({"preempted": ["process 7 (java)"]}, ["process 7 (java)"]),
    ],
)
def test_a_divergence_is_explained_only_by_what_was_observed(tmp_path, facts, expected):
    later, report = fingerprint(tmp_path)
    report = msgspec.structs.replace(report, **facts)
    text = what_is_known(
        fingerprint_of(tmp_path, report, (), was_interrupted=False, variables={}), later
    )
    candidates = ("does not know", "rdrand", "CNTVCT_EL0", "process 7 (java)", "file")
    assert [each for each in candidates if each in text] == expected
    assert ("may not repeat" in str(report.why_unrepeatable)) == ("preempted" in facts)


def test_the_variables_of_an_application_stay_even_if_they_resemble_those_of_a_job(monkeypatch):
    own = {"TERMINATION_GRACE_S", "SSH_HOST", "GITHUB_TOKEN", "RUNNER_THREADS", "CI_ENVIRONMENT"}
    others = {"TERM", "SSH_TTY", "GITHUB_ACTIONS", "GITHUB_RUN_ID", "RUNNER_NAME"}
    own, others = own | {"CI", "GITLAB_CI"}, others | {"CI_JOB_ID"}
    for name in own | others:
        monkeypatch.setenv(name, "1")
    assert environment().keys() & (own | others) == own


def test_only_evicted_pages_of_files_are_counted(tmp_path):
    counters = tmp_path / "vmstat"
    assert evicted_pages(counters) == 0
    counters.write_text("pgsteal_kswapd 90\npgsteal_direct 3\n")
    assert evicted_pages(counters) == 0
    counters.write_text("pgscan_file 99\npgsteal_anon 7\npgsteal_file 86\npginodesteal 1\n")
    assert evicted_pages(counters) == 86
    counters.write_text("pgsteal_file 86\ndrop_pagecache 1\n")
    assert evicted_pages(counters) == 87


@pytest.mark.skipif(not os.access("/proc/vmstat", os.R_OK), reason="there is no /proc/vmstat")
def test_evictions_are_read_from_the_kernel():
    before, lines = evicted_pages(), Path("/proc/vmstat").read_text().splitlines()
    counts = dict(map(str.split, lines))
    total = sum(int(counts.get(name, 0)) for name in ("pgsteal_file", "drop_pagecache"))
    assert before <= total <= evicted_pages()


def test_evictions_are_mentioned_only_if_a_run_had_them():
    fields = {"digest": "", "outputs": {}, "files": {}, "variables": {}, "machine": {}}
    calm, evicted = Fingerprint(**fields), Fingerprint(**fields, had_evictions=True)
    assert "evicted" not in what_is_known(calm, calm)
    assert "evicted" in what_is_known(evicted, calm)
    assert "evicted" in what_is_known(calm, evicted)
