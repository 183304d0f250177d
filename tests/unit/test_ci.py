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

EVERY_COMMIT = ["install", "check", "test", "demo", "released"]


@pytest.fixture
def ci(tmp_path):
    """Run a copy of the script whose `make` only prints its arguments, and fails for `dist`."""
    if not (TESTS.parent / ".ci").exists():
        pytest.skip("the sdist has no .ci")
    bash = shutil.which("bash") or is_missing("apt install bash")
    shutil.copytree(TESTS.parent / ".ci", tmp_path / ".ci")
    (tmp_path / ".venv/bin").mkdir(parents=True)
    (tmp_path / "build").mkdir()
    fakes = {"make": 'echo make "$@"; [ "$1" != dist ]', "dpkg-query": "echo installed"}
    for name, script in (fakes | {".venv/bin/python": ""}).items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)

    def run(*arguments, minute=0):
        variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "SECONDS": str(minute * 60)}
        command = [bash, tmp_path / ".ci" / "run", *arguments]
        return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)

    return run


@pytest.fixture
def commit(tmp_path):
    """Change files in a repository that has a release, and return the new commit."""
    program = shutil.which("git") or is_missing("apt install git")

    def git(*arguments, hour=0):
        date = f"{1_700_000_000 + hour * 3600} +0000"
        variables = {"GIT_AUTHOR_DATE": date, "GIT_COMMITTER_DATE": date}
        command = [program, "-c", "user.name=A", "-c", "user.email=a@example.org", *arguments]
        return subprocess.check_output(command, cwd=tmp_path, env=variables, text=True).strip()

    def change(*names, hour=100, line="changed"):
        for name in names:
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            with (tmp_path / name).open("a") as file:
                print(line, file=file)
        git("add", *names)
        git("commit", "--message=change", hour=hour)
        return git("rev-parse", "HEAD")

    git("init", "--quiet")
    old, new = (change("checker/check.py", hour=0)[:7] for _ in range(2))
    change("CHANGELOG.md", hour=0, line=f"| 0.2.0 | `{new}` |\n| 0.1.0 | `{old}` |")
    return change


def listed(done, words=""):
    """Return the stages whose lines in the output of `--list` have these words."""
    assert done.returncode == 0, done.stderr
    return [line.split()[0] for line in done.stdout.splitlines() if words in line]


@pytest.mark.medium
def test_every_group_of_tests_has_a_stage_that_runs_it(ci):
    groups = set(GROUPS) - {"fast", "medium"}
    assert " test test-medium\n" in ci("test").stdout
    assert {*groups, "test"} <= set(ci("--list", "--all").stdout.split())
    for group in groups - {"wheel"}:
        assert f"make test-{group}\n" in ci(group).stdout


def test_every_stage_that_is_defined_has_a_place(ci):
    defined = re.findall(r"(?m)^stage_(\S+)\(\)", (TESTS.parent / ".ci" / "run").read_text())
    defined.remove("aarch64")  # it runs only on request
    assert ci("--list", "aarch64").stdout == "aarch64\n"
    assert sorted(listed(ci("--list"))) == sorted(defined)  # outside a repository, all has changed
    assert sorted(ci("--list", "--all").stdout.split()) == sorted(defined)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "stages"),
    [
        ("LICENSE", ""),
        ("checker/check.py", "slow-checker truth"),
        (".ci/free-threaded", "free-threaded slow-other"),
        ("history/pairing.py", "slow-checker truth"),
        ("checker/native/zones/order.cpp", "slow-checker truth sanitize-checker"),
        ("tests/unit/checker/models/test_set.py", "slow-checker"),
        ("tests/property/node/test_digests.py", "slow-other"),
        ("tests/process/store/test_tls.py", "store"),
        ("node/core/log.py", "store simulate slow-simulator slow-other"),
        ("tests/simulation/test_mutants.py", "slow-simulator"),
        ("harness/report/static/charts.js", "harness browser virtual truth slow-other"),
        ("tests/truth/runs.py", "truth"),
        ("README.md", "docs manual"),
    ],
)
def test_only_the_stages_of_a_changed_path_run(ci, commit, path, stages):
    commit(path)
    commit("LICENSE", hour=102)
    done = ci("--list")
    changed = listed(done, "changed since")
    assert set(changed) == set(stages.split())
    assert listed(done) == EVERY_COMMIT + changed


@pytest.mark.slow
def test_an_old_change_of_the_checker_is_tested_unless_the_base_has_it(ci, commit):
    base = commit("checker/check.py", hour=1)
    commit("tests/browser/test_page.py", hour=2)
    commit("LICENSE")
    done = ci("--list")
    assert listed(done, "always") == ["slow-checker"]
    assert listed(done) == [*EVERY_COMMIT, "slow-checker"]
    assert listed(ci("--list", "--base", base), "changed since") == ["browser"]


@pytest.mark.slow
def test_an_unknown_base_counts_as_a_change_of_everything(ci, commit):
    commit("LICENSE")
    done = ci("--list", "--base", "0" * 40)
    assert "every path counts as changed" in done.stderr
    assert listed(done) == EVERY_COMMIT + listed(done, "(changed)")
    assert set(listed(done, "always")) == {"slow-checker", "harness"}


@pytest.mark.medium
def test_wide_changes_give_each_stage_a_turn_after_the_required_ones(ci, tmp_path):
    stages = listed(ci("--list", "--all"))[len(EVERY_COMMIT) :]
    first = set()
    for number in range(len(stages)):
        (tmp_path / "git").write_text(f'#!/bin/sh\n[ "$1" = log ] && echo {number:08x}abc 0\n')
        (tmp_path / "git").chmod(0o755)
        first.update(listed(ci("--list"))[len(EVERY_COMMIT) :][:3])
    assert first == set(stages)


@pytest.mark.slow
def test_a_late_run_leaves_out_stages_and_names_them_but_tests_the_checker(ci, commit):
    def ran(done):
        return set(re.findall(r"(?m)^=== (\S+)$", done.stdout))

    commit("checker/check.py", "tests/browser/test_page.py")
    assert ran(ci(minute=40)) == {*EVERY_COMMIT, "slow-checker", "truth", "browser"}
    late = ci(minute=80)
    assert (late.returncode, ran(late)) == (0, {*EVERY_COMMIT, "slow-checker"})
    assert re.search("their paths have changed: (truth browser|browser truth)\n", late.stdout)
    assert ran(ci("browser", minute=80)) == {"browser"}


@pytest.mark.slow
def test_a_small_stage_runs_beside_the_others_and_can_fail_the_run(ci, tmp_path):
    # `docs` ends only after `browser` has begun, although it comes first.
    wait = "for _ in $(seq 600); do [ -e began ] && echo overlapped && exit 1; sleep 0.1; done"
    script = f"case $1 in test-browser) touch began;; docs) {wait};; esac"
    (tmp_path / "make").write_text(f"#!/bin/sh\n{script}\n")
    done = ci("install", "docs", "browser")
    assert done.returncode == 1
    assert "overlapped" in done.stdout
    assert re.search(r"docs +\S+  FAILED\nbrowser +\S+  passed\ntotal.*FAILED", done.stdout)


@pytest.mark.usefixtures("ci")
def test_the_paths_of_the_stages_exist():
    script = (TESTS.parent / ".ci" / "run").read_text()
    rows = re.findall(r'(?m)^(?:  "\S+ |(?:build|bytecode|compiling)=")(.*)"$', script)
    paths = {path.removeprefix(":!") for row in rows for path in row.split() if path[0] != "$"}
    assert "checker" in paths
    assert [path for path in paths if "*" not in path and not (TESTS.parent / path).exists()] == []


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


@pytest.mark.parametrize("arguments", ["slow", "--base --all", "--base", "--all docs", "--help"])
def test_unknown_arguments_are_refused(ci, arguments):
    done = ci(*arguments.split())
    assert (done.returncode, done.stdout) == (2, "")


def test_a_medium_test_stays_in_the_group_of_any_other_mark():
    file = "unit/checker/test_check.py"
    assert group_of(file, {"medium"}) == "medium"
    for mark in ("slow", "process", "browser"):
        assert group_of(file, {"medium", mark}) == group_of(file, {mark})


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


@pytest.mark.slow
def test_a_fast_test_may_wait_but_not_compute_for_long(pytester, monkeypatch):
    monkeypatch.setenv("GONG_FAST_RULE", "1")
    monkeypatch.setenv("PYTHONPATH", str(TESTS.parent))
    pytester.makeini("[pytest]\nmarkers = slow")
    pytester.makepyfile(
        """
        import time
        import pytest
        from tests.support import fast_rule

        fast_rule.LIMIT_S = fast_rule._USUAL_LOOP_S

        def compute():
            for _ in range(5):
                fast_rule._slowness()

        def test_computing():
            compute()

        @pytest.mark.slow
        def test_marked():
            compute()

        def test_kept_from_the_processor():
            time.sleep(0.5)
        """
    )
    result = pytester.runpytest_subprocess("-p", "tests.support.fast_rule")
    assert result.ret == 1
    assert re.findall(r"(?m)^[\d.]+ s  .*::(\w+)$", result.stdout.str()) == ["test_computing"]
