"""Run a test that is marked `gong_virtual_time` in a second pytest, under the supervisor.

The whole test runs there, with its fixtures, so that its own calls and sleeps are in virtual time too.
In the first pytest, a `SupervisedTest` takes its place and repeats its outcome.
"""

import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import suppress
from datetime import date
from pathlib import Path
from random import SystemRandom
from subprocess import TimeoutExpired
from typing import Any, Final

import msgspec
import pytest

from gong.harness.testing.failures import Failures
from gong.harness.virtual import steady_trio, supervisor
from gong.harness.virtual.supervisor import MOUNT_POINT

_PROGRAM: Final = f"""
import {steady_trio.__name__} as steady; steady.import_trio()
import {__name__} as supervised; supervised.main()
"""
_REQUEST, _PHASES, _REPORT, _OUTPUT = "request.json", "phases.json", "report.json", "output.txt"
_EVIDENCE: Final = "evidence"
"""A copy of the failed test's folder. With a Compose file, only the run sees what it has written."""
_OUTPUT_LINES: Final = 20
_STOP_TIMEOUT_S: Final = 10.0


class _Request(msgspec.Struct, frozen=True):
    test: str
    arguments: list[str]
    import_path: list[str]
    day: date


class _Phase(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of the test's set-up, its call or its teardown."""

    outcome: str
    text: str
    """The failure as pytest prints it, or the reason for a skip or an expected failure."""
    sections: list[tuple[str, str]]


class SupervisedTest(pytest.Item):
    """Stands for a test that runs in another process."""

    def __init__(self, *, original: pytest.Item, **named: Any) -> None:  # noqa: ANN401 - pytest's
        super().__init__(nodeid=original.nodeid, **named)
        self._original = original
        self.relayed_sections: list[tuple[str, str]] = []
        """The captured output and gong's remarks, for the report of the test."""

    def reportinfo(self) -> tuple[Any, int | None, str]:
        """Return the place and the name of the original test."""
        return self._original.reportinfo()

    def iter_markers_with_node(self, name: str | None = None) -> Iterator[Any]:
        """Yield no marker, because the other process acts on those of the test and its module."""
        return iter(())

    def runtest(self) -> None:
        """Run the test under the supervisor, and fail or skip as it did."""
        if problem := supervisor.why_not():
            pytest.fail(f"gong_virtual_time: {problem}", pytrace=False)
        seed = self.config.getoption("--gong-seed")
        seed = SystemRandom().randrange(1_000_000) if seed is None else seed
        day = self.config.getoption("--gong-date") or supervisor.next_date()
        again = f"--gong-seed={seed} --gong-date={day}"
        # Only fixtures have public access to the factory of temporary directories.
        directory: Path = vars(self.config)["_tmp_path_factory"].mktemp("virtual")
        (directory / _REQUEST).write_bytes(msgspec.json.encode(self._request(seed, day)))
        _supervise(directory, seed, day, self.config.invocation_params.dir)

        report = supervisor.read_report(directory / _REPORT)
        if report is None or report.problem or not (directory / _PHASES).exists():
            reason = _why_unfinished(report, directory)
            pytest.fail(f"{reason}\nrerun with {again}", pytrace=False)
        stored = (directory / _PHASES).read_text().replace(str(MOUNT_POINT), str(directory))
        phases = msgspec.json.decode(stored, type=list[_Phase])
        if (directory / _EVIDENCE).exists():
            _failures_of(self.config).take_over(self.nodeid, directory / _EVIDENCE)
        self.relayed_sections = list(dict.fromkeys(s for each in phases for s in each.sections))
        self.user_properties += [("gong_seed", seed), ("gong_digest", report.digest)]
        self.user_properties.append(("gong_date", str(day)))
        if doubt := report.why_unrepeatable:
            self.warn(pytest.PytestWarning(f"gong_virtual_time: {doubt}"))
        if failures := [each.text for each in phases if each.outcome == "failed"]:
            advice = f"rerun with {again}, but {doubt}" if doubt else f"{again} repeats this run"
            failures.append(f"virtual time: {advice} ({report.digest})")
            pytest.fail("\n\n".join(failures), pytrace=False)
        for phase in phases:
            if phase.outcome == "xfailed":
                pytest.xfail(phase.text)
            if phase.outcome == "skipped":
                pytest.skip(phase.text)

    def _request(self, seed: int, day: date) -> _Request:
        """Repeat the options of this pytest. Where an option is given twice, the last one counts."""
        arguments = [*map(str, self.config.invocation_params.args), f"--gong-seed={seed}"]
        arguments += [f"--rootdir={self.config.rootpath}", f"--basetemp={MOUNT_POINT / 'tmp'}"]
        arguments += ["-W", "ignore::pytest.PytestAssertRewriteWarning"]  # gong is imported first
        if self.config.pluginmanager.hasplugin("cacheprovider"):
            arguments += ["-o", f"cache_dir={MOUNT_POINT / 'cache'}"]
        if hasattr(self.config.option, "numprocesses"):  # pytest-xdist
            arguments.append("--numprocesses=0")
        test = f"{self.fspath}::{self.nodeid.partition('::')[2]}"
        return _Request(test, arguments, sys.path, day)


def stand_in_for(test: pytest.Item) -> pytest.Item:
    """Return the item that runs a test in virtual time. Under the supervisor, that is the test."""
    if supervisor.is_supervised():
        return test
    assert test.parent is not None
    return SupervisedTest.from_parent(test.parent, name=test.name, original=test)


def _failures_of(config: pytest.Config) -> Failures:
    return Failures(Path(config.rootpath, config.getini("gong_failures")))


def _supervise(directory: Path, seed: int, day: date, start: Path) -> None:
    with (directory / _OUTPUT).open("wb") as output:
        process = supervisor.start(
            supervisor.python_command(_PROGRAM, name="pytest process, with the test"),
            seed=seed,
            day=day,
            output=output.fileno(),
            cwd=start,
            directory=directory,
            report=directory / _REPORT,
        )
    try:
        process.wait()
    finally:  # after Ctrl-C, the test may tear down its fixtures
        process.terminate()
        with suppress(TimeoutExpired):
            process.wait(_STOP_TIMEOUT_S)
        process.kill()
        process.wait()


def _why_unfinished(report: supervisor.Report | None, directory: Path) -> str:
    if report is not None and report.problem:
        return f"the test cannot go on in virtual time: {report.problem}"
    lines = (directory / _OUTPUT).read_text(errors="replace").strip().splitlines()
    return "\n".join(["pytest did not finish the test in virtual time:", *lines[-_OUTPUT_LINES:]])


class _Relay:
    """The plugin of the second pytest, which selects the test and stores its outcome."""

    def __init__(self, test: str) -> None:
        self._test = test
        self._phases: list[_Phase] = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_configure(self, config: pytest.Config) -> None:
        self._failures = _failures_of(config)
        config.args = [self._test]
        config.option.xmlpath = None  # the first pytest writes that file
        config.option.usepdb = config.option.trace = False

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, "context") and not report.failed:
            return  # a subtest that is skipped says nothing about the others
        outcome, text = str(report.outcome), report.longreprtext
        if report.skipped and hasattr(report, "wasxfail"):
            outcome, text = "xfailed", report.wasxfail
        elif isinstance(report.longrepr, tuple):
            text = report.longrepr[2].removeprefix("Skipped: ")
        self._phases.append(_Phase(outcome=outcome, text=text, sections=report.sections))
        if report.failed and (folder := self._failures.of(report.nodeid)).exists():
            shutil.copytree(folder, MOUNT_POINT / _EVIDENCE, dirs_exist_ok=True)
        if report.when == "teardown":
            (MOUNT_POINT / _PHASES).write_bytes(msgspec.json.encode(self._phases))


def main() -> None:
    """Run the test that the first pytest has asked for."""
    request = msgspec.json.decode((MOUNT_POINT / _REQUEST).read_bytes(), type=_Request)
    sys.path[:] = request.import_path
    os.environ[supervisor.DATE_VARIABLE] = str(request.day)
    sys.exit(pytest.main(request.arguments, plugins=[_Relay(request.test)]))
