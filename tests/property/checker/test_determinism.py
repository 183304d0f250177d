"""A history gets the same verdict and evidence under any clock and any hash seed."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from gong.checker.linearizability.search.lowering import native_search

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(native_search() is None, reason="no native engine in this build"),
]

NAMES = ("members", "directory", "queue")
CASES = (
    *(f"{name}:{undone}" for name in NAMES for undone in (0, 20)),
    "tags:0",
    "profile:20",
    "account:0",
    "queue:20:fifo-queue",
    "text:20:kv",
)
"""The workload, the number of operations that a crash undoes, and a built-in model in place of the user's."""


def results(clock, hash_seed):
    command = sys.executable, "-m", "tests.support.programs.check_with_clock", clock, *CASES
    environment = os.environ | {"PYTHONHASHSEED": hash_seed}
    output = subprocess.check_output(
        command, cwd=Path(__file__).parents[3], env=environment, timeout=300
    )
    return [json.loads(line) for line in output.splitlines()]


def test_neither_the_clock_nor_the_hash_seed_changes_a_result():
    calm, busy = results("frozen", "1"), results("racing", "2")
    assert {result["valid"] for _, result, _ in calm} == {True, False}
    for one, other in zip(calm, busy, strict=True):
        assert one == other, one[0]
