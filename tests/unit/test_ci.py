"""`.ci/run` leaves no test out, and its plugins report what would otherwise go unnoticed."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.support.groups import GROUPS, group_of
from tests.support.needed import is_missing
from tests.support.paths import TESTS

pytest_plugins = ["pytester"]

EVERY_COMMIT = ["install", "check", "test", "demo", "released", "harness"]


@pytest.fixture
def ci(tmp_path):
    """Run a copy of the script whose `make` only prints its arguments, and fails for `dist`."""
    if not (TESTS.parent / ".ci").exists():
        pytest.skip("the sdist has no .ci")
    bash = shutil.which("bash") or is_missing("apt install bash")
    shutil.copytree(TESTS.parent / ".ci", tmp_path / ".ci")
    for name, script in {"make": 'echo make "$@"; [ "$1" != dist ]', "git": "echo $COMMIT"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)

    def run(*arguments, commit=0):
        variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "COMMIT": f"{commit:08x}abc"}
        command = [bash, tmp_path / ".ci" / "run", *arguments]
        return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)

    return run


def test_every_group_of_tests_has_a_stage_that_runs_it(ci):
    groups = set(GROUPS) - {"fast"}
    assert {*groups, "test"} <= set(ci("--list", "--all").stdout.split())
    for group in groups - {"wheel"}:
        assert f"make test-{group}\n" in ci(group).stdout


def test_the_turns_cover_every_stage_that_is_defined(ci):
    runs = [ci("--list", commit=commit).stdout.split() for commit in range(10)]
    assert all(run[: len(EVERY_COMMIT)] == EVERY_COMMIT for run in runs)
    defined = re.findall(r"(?m)^stage_(\S+)\(\)", (TESTS.parent / ".ci" / "run").read_text())
    defined.remove("aarch64")  # it runs only on request
    assert ci("--list", "aarch64").stdout == "aarch64\n"
    assert {stage for run in runs for stage in run} == set(defined)
    assert sorted(ci("--list", "--all").stdout.split()) == sorted(defined)


def test_a_stage_ends_at_its_first_error_and_fails_the_run(ci):
    done = ci("wheel", "docs")
    assert done.returncode == 1
    assert "test-wheel" not in done.stdout
    assert re.search(r"wheel +\d+:\d\d  FAILED\ndocs +\d+:\d\d  passed\ntotal.*FAILED", done.stdout)
    assert "Not run: install check" in done.stdout
    assert ci("docs").returncode == 0


def test_a_stage_that_lacks_its_inputs_is_skipped_and_does_not_pass(ci):
    done = ci("released")
    assert done.returncode == 0
    assert re.search(r"released +\d+:\d\d  skipped\ntotal.*skipped", done.stdout)
    assert ci("wheel", "released").returncode == 1


@pytest.mark.slow
def test_a_stage_whose_tests_all_skip_does_not_pass(ci, tmp_path):
    (tmp_path / "test-browser.py").write_text("import pytest\ndef test(): pytest.skip('absent')")
    (tmp_path / "test-store.py").write_text("def test(): pass")
    command = f"PYTHONPATH='{TESTS.parent}' '{sys.executable}' -m pytest -p tests.support.needed"
    (tmp_path / "make").write_text(f"#!/bin/sh\n{command} -n 1 $1.py\n")
    assert re.search(r"browser +\S+  skipped\nstore +\S+  passed", ci("browser", "store").stdout)


@pytest.mark.parametrize("arguments", ["slow", "--turn 0", "--turn", "--all docs", "--help"])
def test_unknown_arguments_are_refused(ci, arguments):
    done = ci(*arguments.split())
    assert (done.returncode, done.stdout) == (2, "")


def test_every_process_test_is_in_the_folder_of_a_group():
    files = [path.relative_to(TESTS).as_posix() for path in TESTS.glob("process/**/test_*.py")]
    assert {group_of(file, {"process"}) for file in files} == {"harness", "store", "virtual"}


@pytest.mark.slow
def test_extra_tries_are_listed_and_a_missing_package_fails_in_ci(pytester, monkeypatch):
    monkeypatch.setenv("GONG_NEEDS_ALL", "1")
    monkeypatch.setenv("PYTHONPATH", str(TESTS.parent))
    pytester.makepyfile(
        """
        import pytest
        from tests.support.tries import report_extra_try

        def test_again():
            report_extra_try("the bug was missed")

        def test_import():
            pytest.importorskip("no_such_package")

        @pytest.mark.skipif(True, reason="chromium is not installed")
        def test_program():
            pass

        def test_kernel():
            pytest.skip("needs Linux 7")
        """
    )
    plugins = ("-p", "tests.support.tries", "-p", "tests.support.needed")
    result = pytester.runpytest_subprocess(*plugins, "-n", "1")
    result.assert_outcomes(passed=1, failed=1, errors=1, skipped=1)
    result.stdout.fnmatch_lines(["*needed extra tries*", "*::test_again: the bug was missed"])
