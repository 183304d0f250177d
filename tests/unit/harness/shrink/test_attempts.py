"""Shrinking does not exchange one broken assertion for another."""

import pytest

from gong.harness.run.result import Found, RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.attempts import read_failure


@pytest.mark.parametrize(("other", "expected"), [("paid", True), ("in stock", False), ("", True)])
def test_failures_of_one_kind_differ_if_their_subjects_are_known_to(tmp_path, other, expected):
    def failure(subject):
        found = Found(level="failure", kind="broken assertion", subject=subject)
        RunDirectory(tmp_path).write_result(RunResult(outcome="failed", findings=[found]))
        return read_failure(tmp_path)

    assert failure("paid").fails_like(failure(other)) == expected
