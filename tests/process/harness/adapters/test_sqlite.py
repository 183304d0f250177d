"""A healthy SQLite passes the workloads of transactions under faults."""

import pytest

from gong.harness.virtual.supervisor import why_not
from tests.support.command_line import caller
from tests.support.needed import is_missing

pytestmark = pytest.mark.process


def test_repeating_a_delete_after_the_healing_is_no_failure(tmp_path, capsys):
    if reason := why_not():
        is_missing(reason)
    test = "--system sqlite --workload txn-predicate --faults stall-threads"
    options = "--virtual-time --time-limit 4 --seed 1"
    done = caller(capsys)("run", *test.split(), *options.split(), "--out", tmp_path)
    assert done.code == 0, done.out
    assert "warning" not in done.out
