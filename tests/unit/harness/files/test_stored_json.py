"""A damaged file of a run or a suite is refused by name, and does not affect other runs."""

import json
import os

import pytest

from gong.harness.errors import InputError
from gong.harness.files.stored_json import DELIMITERS_MAX
from gong.harness.overview.page import render_overview
from gong.harness.report import ReportError, write_run_report
from gong.harness.run.result import RunResult
from gong.harness.run.stored import observations
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.suite.definition import read_suite_file
from gong.harness.suite.store import SuiteDirectory
from tests.support.harness.ended_runs import STALE, judged

DAMAGE = {
    "nested too deeply": lambda path: path.write_text('{"x":' + "[" * 9999 + "]" * 9999 + "}"),
    "limit of 64 MB": lambda path: (path.touch(), os.truncate(path, 65 << 20)),
    "commas and brackets": lambda path: path.write_text("[" + "0," * DELIMITERS_MAX + "0]"),
    "truncated": lambda path: path.write_text('{"x": '),
    "Expected `object`": lambda path: path.write_text("[]"),
    "not a regular file": os.mkfifo,
}
READERS = {
    "run.json": [lambda run: RunDirectory(run).read_options(), write_run_report],
    "result.json": [lambda run: RunDirectory(run).read_result(), write_run_report],
    "plan.json": [lambda run: RunDirectory(run).read_plan()],
    "observations.json": [lambda run: observations.read(RunDirectory(run))],
    "suite.json": [SuiteDirectory.read],
}


@pytest.mark.medium
@pytest.mark.parametrize("problem", DAMAGE)
@pytest.mark.parametrize("name", READERS)
def test_every_reader_refuses_a_damaged_file(tmp_path, name, problem):
    judged(tmp_path, last_read=STALE)
    run = tmp_path / judged(tmp_path)["run"]
    (run / name).unlink(missing_ok=True)
    DAMAGE[problem](run / name)
    for read in READERS[name]:
        with pytest.raises((InputError, ReportError), match=f"{name}: .*{problem}"):
            read(run)
    assert b"stale read" in render_overview(tmp_path).lower()


@pytest.mark.slow
@pytest.mark.parametrize("value", [None, 10**400, "x", [[1]], {"x": [1]}], ids=range(5))
def test_a_field_of_the_wrong_type_is_shown_or_refused(tmp_path, value):
    run = tmp_path / judged(tmp_path, last_read=STALE)["run"]
    for file, nested in ((run / "result.json", "counterexample"), (run / "run.json", "options")):
        good = json.loads(file.read_text())
        changes = [{name: value} for name in (*good, "anomalies", "summary", "messages")]
        changes += [{nested: good[nested] | {name: value}} for name in good[nested]]
        for change in (*changes, {}):
            file.write_text(json.dumps(good | change))
            try:
                shown = write_run_report(run).read_text()
            except ReportError as error:
                shown = str(error)
            assert file.name in shown
            assert b"1 run: " in render_overview(tmp_path)


def test_a_report_lists_a_limited_number_of_fields(tmp_path):
    result = judged(tmp_path)
    run = RunDirectory(tmp_path / "latest")
    run.write_result(RunResult.of(result | {"x" * 9999: {f"field{n}": n for n in range(5000)}}))
    assert write_run_report(run.path).stat().st_size < 1_000_000


def test_a_suite_file_from_windows_is_read_if_it_is_utf_8(tmp_path):
    text = '[options]\r\nsystem = "é.py"\r\n'
    (tmp_path / "s.toml").write_bytes(text.encode("utf-16"))
    with pytest.raises(InputError, match="save the file as UTF-8"):
        read_suite_file(tmp_path / "s.toml")
    (tmp_path / "s.toml").write_bytes(text.encode("utf-8-sig"))
    assert read_suite_file(tmp_path / "s.toml").options == {"system": "é.py"}


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "defines nothing"),
        ("\ufeff# repeat = 3\n[options]\n[[matrix]]\n", "defines nothing"),
        ("seeds = " + "[" * 5000, "nested"),
        ("repeat = " + "9" * 5000, "digits"),
        ("#" * (2 << 20), "limit of 1 MB"),
        ("\nrepeat =\xa03", r"line 2.*repeat =\\xa03"),
    ],
    ids=["empty", "no entries", "nested", "long number", "large", "no-break space"],
)
def test_an_empty_or_invalid_suite_file_is_refused(tmp_path, text, problem):
    (tmp_path / "s.toml").write_bytes(text.encode())
    with pytest.raises(InputError, match=rf"s\.toml.*{problem}"):
        read_suite_file(tmp_path / "s.toml")
